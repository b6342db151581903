package sim

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestTokenSecret(t *testing.T) {
	runScenarios(t, 0, map[string]func(scenario){"tokens": func(s scenario) {
		s.create("secrets", `{metadata: {name: s, annotations: {kubernetes.io/service-account.name: robot}}, type: kubernetes.io/service-account-token}`)
		s.wantEvent("ServiceAccountNotFound")
		s.create("serviceaccounts", `{metadata: {name: robot}}`)
		secret, err := s.cluster.Admin.CoreV1().Secrets(s.namespace).Get(s.Context(), "s", metav1.GetOptions{})
		if err != nil || string(secret.Data["namespace"]) != s.namespace || string(secret.Data["ca.crt"]) != "a CA" {
			s.Errorf("Secret %v, %v", secret, err)
		}
		review := s.send("POST", "/apis/authentication.k8s.io/v1/tokenreviews", fmt.Sprintf(`{spec: {token: %q}}`, secret.Data["token"]))
		if user, _, _ := unstructured.NestedString(review.Object, "status", "user", "username"); user != "system:serviceaccount:tokens:robot" {
			s.Errorf("token review: %v", review.Object["status"])
		}
		s.send("DELETE", "serviceaccounts/robot", "")
		s.wantNames("secrets", "")
	}})
}

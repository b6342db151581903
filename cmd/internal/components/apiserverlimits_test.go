package components

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/keyutil"
)

// startAPIServer runs kube-apiserver with an embedded etcd and returns an administrator's client.
func startAPIServer(t *testing.T, args ...string) kubernetes.Interface {
	t.Helper()
	dir := t.TempDir()
	keyFile, tokens := filepath.Join(dir, "sa.key"), filepath.Join(dir, "tokens")
	key, err := keyutil.MakeEllipticPrivateKeyPEM()
	if err := errors.Join(err, os.WriteFile(keyFile, key, 0o600), os.WriteFile(tokens, []byte("secret,admin,1,system:masters\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	// No other test uses this loopback address, so the port stays free.
	const address = "127.0.64.43"
	free, err := net.Listen("tcp", address+":0")
	if err != nil {
		t.Fatal(err)
	}
	free.Close()
	cmd := KubeAPIServerCommand()
	cmd.SetArgs(append(args, "--bind-address="+address, fmt.Sprint("--secure-port=", free.Addr().(*net.TCPAddr).Port), "--endpoint-reconciler-type=none",
		"--etcd-data-dir="+filepath.Join(dir, "etcd"), "--token-auth-file="+tokens, "--service-cluster-ip-range=10.96.0.0/16",
		"--service-account-issuer=https://issuer.example", "--service-account-key-file="+keyFile, "--service-account-signing-key-file="+keyFile))
	running, stopped := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		defer stopped()
		done <- cmd.ExecuteContext(running)
	}()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	client := kubernetes.NewForConfigOrDie(&rest.Config{Host: "https://" + free.Addr().String(), BearerToken: "secret", QPS: -1, TLSClientConfig: rest.TLSClientConfig{Insecure: true}})
	if err := wait.PollUntilContextTimeout(running, 20*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		_, err := client.CoreV1().Namespaces().Get(ctx, "default", metav1.GetOptions{})
		return err == nil, nil
	}); err != nil {
		t.Fatal(err)
	}
	return client
}

func TestAPIServerLimitFlags(t *testing.T) {
	ctx := t.Context()
	core := startAPIServer(t, "--service-account-max-token-expiration=2h", "--service-account-extend-token-expiration=false",
		"--default-not-ready-toleration-seconds=0", "--default-unreachable-toleration-seconds=7", "--min-request-timeout=1").CoreV1()
	watch, err := core.Secrets("default").Watch(ctx, metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Stop()
	accounts, meta := core.ServiceAccounts("default"), metav1.ObjectMeta{Name: "default"}
	if _, err := accounts.Create(ctx, &corev1.ServiceAccount{ObjectMeta: meta}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	pod, err := core.Pods("default").Create(ctx, &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "a", Image: "a"}}}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if got := pod.Spec.Tolerations; len(got) != 2 || *got[0].TolerationSeconds != 0 || *got[1].TolerationSeconds != 7 {
		t.Errorf("got tolerations %v, want 0 and 7 seconds", got)
	}
	for requested, want := range map[int64]int64{86400: 7200, 3607: 3607} {
		token, err := accounts.CreateToken(ctx, "default", &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
			ExpirationSeconds: &requested, BoundObjectRef: &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: pod.Name},
		}}, metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		var claims struct{ Exp, Iat int64 }
		payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token.Status.Token, ".")[1])
		if err := errors.Join(err, json.Unmarshal(payload, &claims)); err != nil || claims.Exp-claims.Iat != want {
			t.Errorf("requested %d seconds: got %d, %v, want %d", requested, claims.Exp-claims.Iat, err, want)
		}
	}
	select {
	case <-watch.ResultChan():
	case <-time.After(time.Minute):
		t.Error("the watch outlived --min-request-timeout")
	}
}

package join

import (
	"context"
	"crypto/x509"
	"fmt"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/kubelet/certificates"
)

// usualApproval is how long automatic approval may take before the user is told what to check.
const usualApproval = 15 * time.Second

// workerNameFree also rejects the name of a stopped control plane, for which a token gets no
// certificate. A joining control plane may reuse such a name, because it signs its own.
func workerNameFree(ctx context.Context, client kubernetes.Interface, name string) error {
	node, err := client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err == nil && metav1.HasLabel(node.ObjectMeta, "node-role.kubernetes.io/control-plane") {
		return fmt.Errorf("node name %q is taken by a control plane; choose another with --node-name, or, if that control plane was removed, run: kubectl delete node %s", name, name)
	}
	return NameFree(ctx, client, name)
}

// requestCertificate waits for the node's client certificate, which an administrator may have to approve.
func (o *JoinOptions) requestCertificate(ctx context.Context, client kubernetes.Interface, name string) (cert, key []byte, err error) {
	fmt.Fprintf(o.Progress, "token accepted; waiting for the certificate of node %s\n", name)
	done := make(chan struct{})
	go func() {
		defer close(done)
		cert, key, err = certificates.Request(ctx, client, &x509.CertificateRequest{Subject: admin.NodeSubject(name)},
			certificatesv1.KubeAPIServerClientKubeletSignerName, certificatesv1.UsageClientAuth, o.Logger)
	}()
	select {
	case <-done:
	case <-time.After(usualApproval):
		fmt.Fprintln(o.Progress, "the certificate is still pending: look for the reason in the control plane's log, or approve it with kubectl get csr and kubectl certificate approve NAME; Ctrl-C cancels")
		<-done
	}
	return cert, key, err
}

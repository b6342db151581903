package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/serving"
)

func waitAPI(ctx context.Context, c *config.Config, p config.Paths) error {
	ca, err := os.ReadFile(p.PKI() + "/ca.crt")
	if err != nil {
		return fmt.Errorf("read CA: %w", err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}}}
	defer client.CloseIdleConnections()
	return serving.Poll(ctx, 10*time.Millisecond, func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Server()+"/readyz", nil)
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			text, _ := io.ReadAll(io.LimitReader(resp.Body, 4096))
			return fmt.Errorf("/readyz returned %s: %s", resp.Status, text)
		}
		return nil
	})
}

func waitNode(ctx context.Context, c *config.Config, p config.Paths) error {
	return waitReady(ctx, p, c.NodeName)
}

// waitReady returns once all these nodes are.
func waitReady(ctx context.Context, p config.Paths, names ...string) error {
	client, err := admin.Client(p)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := waitOneReady(ctx, client, name); err != nil {
			return err
		}
	}
	return nil
}

func waitOneReady(ctx context.Context, client kubernetes.Interface, name string) error {
	reason := fmt.Errorf("node %s is not registered", name)
	opts := metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("metadata.name", name).String()}
	for {
		w, err := client.CoreV1().Nodes().Watch(ctx, opts)
		if err != nil {
			return fmt.Errorf("watch node: %w", err)
		}
		for ev := range w.ResultChan() {
			node, ok := ev.Object.(*corev1.Node)
			if !ok {
				break
			}
			ready, why := nodeReady(node)
			if ready {
				w.Stop()
				return nil
			}
			reason = why
		}
		w.Stop()
		if ctx.Err() != nil {
			return reason
		}
	}
}

func nodeReady(n *corev1.Node) (bool, error) {
	for _, cond := range n.Status.Conditions {
		if cond.Type == corev1.NodeReady {
			return cond.Status == corev1.ConditionTrue, fmt.Errorf("node %s is not ready: %s: %s", n.Name, cond.Reason, cond.Message)
		}
	}
	return false, fmt.Errorf("node %s has not reported yet", n.Name)
}

// waitDNS asks the cluster IP, so that it proves Services as well.
func waitDNS(ctx context.Context, c *config.Config, _ config.Paths) error {
	server := net.JoinHostPort(c.ServiceIP(config.DNSServiceIndex).String(), "53")
	r := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		d := net.Dialer{Timeout: time.Second}
		return d.DialContext(ctx, network, server)
	}}
	return serving.Poll(ctx, 20*time.Millisecond, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := r.LookupHost(ctx, "kubernetes.default.svc."+c.Domain+".")
		return err
	})
}

// steps prints what is done with the time that it took.
type steps struct {
	mu   sync.Mutex
	w    io.Writer
	last time.Time
}

func newSteps(w io.Writer) *steps { return &steps{w: w, last: time.Now()} }

// run prints the step if it succeeds, and otherwise names it in the error.
func (s *steps) run(what string, do func() error) error {
	if err := do(); err != nil {
		return fmt.Errorf("step %q failed: %w", what, err)
	}
	s.done(what)
	return nil
}

func (s *steps) done(what string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	fmt.Fprintf(s.w, "  %-42s %6.2f s\n", what, now.Sub(s.last).Seconds())
	s.last = now
}

package join

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/controllers/bootstraptokens"
)

const (
	clusterInfoPath = "/api/v1/namespaces/kube-public/configmaps/cluster-info"
	// clockTolerance is what the cluster's signers backdate certificates by.
	clockTolerance = 5 * time.Minute
	// unreachablePause is how long after a failure a server is tried again, and unreachableSay
	// how often the user is told.
	unreachablePause, unreachableSay = time.Second, 10 * time.Second
)

// ErrNotYet says that a server may answer otherwise in a moment.
var ErrNotYet = errors.New("not yet")

// Discover returns the cluster's CA, by which the server is proved to be the one that the
// token is from: first it is asked without being believed, then as the CA has it.
func (o *JoinOptions) Discover(ctx context.Context, server string, token admin.Token) ([]byte, error) {
	var ca []byte
	err := o.untilReached(ctx, server, func(ctx context.Context) (err error) {
		info, err := FetchInfo(ctx, server, nil)
		if err != nil {
			return err
		}
		ca, err = trusted(info, token, server)
		return err
	})
	if err != nil {
		return nil, err
	}
	// Now whoever answers must have a certificate of that CA.
	err = o.untilReached(ctx, server, func(ctx context.Context) error {
		_, err := FetchInfo(ctx, server, ca)
		return err
	})
	return ca, err
}

// trusted is the CA in cluster-info, if the token's hash or signature proves it.
func trusted(info *corev1.ConfigMap, token admin.Token, server string) ([]byte, error) {
	text := info.Data["kubeconfig"]
	cfg, err := clientcmd.Load([]byte(text))
	if err != nil {
		return nil, fmt.Errorf("%s: the ConfigMap kube-public/cluster-info holds no kubeconfig: %w", server, err)
	}
	var ca []byte
	for _, c := range cfg.Clusters {
		ca = c.CertificateAuthorityData
	}
	if token.CAHash != "" {
		return pinned(ca, token.CAHash, server)
	}
	want, err := bootstraptokens.Sign(text, token.ID, token.Secret)
	if err != nil {
		return nil, err
	}
	switch info.Data["jws-kubeconfig-"+token.ID] {
	case want:
		return ca, nil
	case "":
		return nil, unknownToken(server)
	}
	return nil, fmt.Errorf("%s does not know the secret of the token %s: it is another cluster, or the connection is being intercepted", server, token.ID)
}

func unknownToken(server string) error {
	return fmt.Errorf("%s does not know the token, or it has expired; create a new one on the server: skiff token create", server)
}

// FetchInfo reads cluster-info as anyone may; without a CA whoever answers is not believed.
func FetchInfo(ctx context.Context, server string, ca []byte) (*corev1.ConfigMap, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: ca == nil}
	if ca != nil {
		conf.RootCAs = x509.NewCertPool()
		conf.RootCAs.AppendCertsFromPEM(ca)
	}
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: conf}}
	defer client.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, server+clusterInfoPath, nil)
	if err != nil {
		return nil, fmt.Errorf("request %s: %w", server, err)
	}
	req.Header.Set("Accept", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return nil, Explain(server, err)
	}
	defer resp.Body.Close()
	if err := checkClock(resp.Header.Get("Date"), time.Now()); err != nil {
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return nil, fmt.Errorf("%w: read the response of %s: %w", ErrNotYet, server, err)
	}
	switch {
	case resp.StatusCode == http.StatusOK:
	case resp.StatusCode == http.StatusTooManyRequests, resp.StatusCode >= 500:
		return nil, fmt.Errorf("%w: %s returned %s", ErrNotYet, server, resp.Status)
	case resp.StatusCode == http.StatusNotFound && strings.Contains(string(body), `"cluster-info"`):
		return nil, fmt.Errorf("%w: %s has not published its discovery information (ConfigMap kube-public/cluster-info)", ErrNotYet, server)
	default:
		return nil, fmt.Errorf("%s returned %s for %s: it is not an API server that nodes can join", server, resp.Status, clusterInfoPath)
	}
	var info corev1.ConfigMap
	if err := json.Unmarshal(body, &info); err != nil {
		return nil, fmt.Errorf("%s: read the ConfigMap cluster-info: %w", server, err)
	}
	return &info, nil
}

// checkClock compares the server's clock, as a Date header tells it, with ours.
func checkClock(date string, now time.Time) error {
	there, err := http.ParseTime(date)
	if err != nil {
		return nil // a proxy may leave it out
	}
	off, how := now.Sub(there), "ahead of"
	if off < 0 {
		off, how = -off, "behind"
	}
	if off <= clockTolerance {
		return nil
	}
	return fmt.Errorf("this machine's clock is %s %s the server's (%s here, %s there), so certificates and tokens would be invalid: correct the clock that is wrong (timedatectl set-ntp true)",
		off.Round(time.Second), how, now.UTC().Format(time.RFC3339), there.UTC().Format(time.RFC3339))
}

// Explain says what an error of a connection or request means to somebody who joins. Those
// that time may mend are errNotYet.
func Explain(server string, err error) error {
	var invalid x509.CertificateInvalidError
	var name x509.HostnameError
	var unknown x509.UnknownAuthorityError
	var record tls.RecordHeaderError
	var network *net.OpError
	var dns *net.DNSError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("the certificate of %s is valid from %s to %s, but this machine's time is %s: correct the clock, or restart the server to renew its certificate", server,
			invalid.Cert.NotBefore.UTC().Format(time.RFC3339), invalid.Cert.NotAfter.UTC().Format(time.RFC3339), time.Now().UTC().Format(time.RFC3339))
	case errors.As(err, &name):
		return fmt.Errorf("the certificate of %s is not for that name (%w); use one of its names, or start the server with --tls-san", server, name)
	case errors.As(err, &unknown):
		return fmt.Errorf("the certificate of %s is not signed by the cluster's CA: the connection is being intercepted, or the address belongs to another server", server)
	case errors.As(err, &record), err != nil && strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return fmt.Errorf("%s does not speak TLS, so it is not an API server", server)
	case apierrors.IsUnauthorized(err):
		return unknownToken(server)
	case apierrors.IsForbidden(err):
		return fmt.Errorf("the token does not let nodes join (%w); create another: skiff token create", err)
	case errors.As(err, &dns), errors.As(err, &network), errors.Is(err, context.DeadlineExceeded), errors.Is(err, io.EOF):
		return fmt.Errorf("%w: %s cannot be reached: %w", ErrNotYet, server, err)
	}
	return err
}

// untilReached tries until the server has been reached, and tells what it waits for.
func (o *JoinOptions) untilReached(ctx context.Context, server string, try func(context.Context) error) error {
	var told time.Time
	var last string
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted while joining %s", server)
		}
		if !errors.Is(err, ErrNotYet) {
			return err
		}
		if text := err.Error(); text != last || time.Since(told) >= unreachableSay {
			last, told = text, time.Now()
			fmt.Fprintf(o.Progress, "%s; trying again, Ctrl-C cancels\n", strings.TrimPrefix(text, ErrNotYet.Error()+": "))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("interrupted while joining %s", server)
		case <-time.After(unreachablePause):
		}
	}
}

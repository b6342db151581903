package image

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"strings"
)

const (
	maxRedirects = 10
	maxResumes   = 5
)

// RoundTrip implements http.RoundTripper. It adds what the registry client lacks: limits on
// redirects and manifests, blob stores on private addresses, and resumed downloads.
func (g *reach) RoundTrip(r *http.Request) (*http.Response, error) {
	first := r
	for hops := 0; first.Response != nil; hops++ {
		if hops == maxRedirects {
			return nil, fmt.Errorf("registry exceeds the limit of %d redirects", maxRedirects)
		}
		first = first.Response.Request
	}
	resp, err := g.send(r)
	if err != nil || r.Method != http.MethodGet {
		return resp, err
	}
	switch kind := path.Base(path.Dir(first.URL.Path)); {
	case kind == "manifests" && resp.StatusCode == http.StatusOK:
		if err := bufferManifest(resp); err != nil {
			return nil, fmt.Errorf("read manifest: %w", err)
		}
	case kind == "blobs" && resp.StatusCode == http.StatusOK:
		resp.Body = &resuming{ReadCloser: resp.Body, transport: g, request: r}
	case kind == "blobs" && resp.StatusCode/100 == 3:
		if to, err := resp.Location(); err == nil && isPrivateStore(first.URL, to) {
			_ = resp.Body.Close()
			return g.fromStore(resp, to)
		}
	}
	return resp, nil
}

func bufferManifest(resp *http.Response) error {
	defer resp.Body.Close()
	if p := progressOf(resp.Request.Context()); p != nil && p.manifests.Add(1) > maxNesting+1 {
		return errNestedTooDeep
	}
	raw, err := readDocument(resp.Body)
	if err != nil {
		return err
	}
	resp.Body = io.NopCloser(bytes.NewReader(raw))
	return checkEmbedded(raw, 0)
}

// isPrivateStore reports whether a redirect leads to a blob store on the site's own network. The
// registry client rejects all others to local addresses, link-local ones in particular.
func isPrivateStore(registry, to *url.URL) bool {
	addr, err := netip.ParseAddr(to.Hostname())
	return err == nil && to.Hostname() != registry.Hostname() && (addr.IsPrivate() || addr.IsLoopback() && isLoopback(registry.Host))
}

func isLoopback(hostport string) bool {
	host := (&url.URL{Host: hostport}).Hostname()
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}

// fromStore follows a redirect without the registry's credentials. The body of an error response
// is dropped: it would show a private server's content in the pod's events.
func (g *reach) fromStore(redirect *http.Response, to *url.URL) (*http.Response, error) {
	r, err := http.NewRequestWithContext(redirect.Request.Context(), http.MethodGet, to.String(), nil)
	if err != nil {
		return nil, err
	}
	r.Response = redirect
	resp, err := g.RoundTrip(r)
	if err == nil && resp.StatusCode != http.StatusOK {
		_ = resp.Body.Close()
		return nil, fmt.Errorf("blob store %s returned status %d", to.Host, resp.StatusCode)
	}
	return resp, err
}

// resuming is the body of a blob. When the connection breaks, it requests the remaining bytes.
type resuming struct {
	io.ReadCloser
	transport *reach
	request   *http.Request
	offset    int64
	resumes   int
}

func (b *resuming) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.offset += int64(n)
	if err == nil || errors.Is(err, io.EOF) || b.resumes == maxResumes || b.request.Context().Err() != nil {
		return n, err
	}
	b.resumes++
	if resumeErr := b.resume(); resumeErr != nil {
		return n, fmt.Errorf("%w; resume at byte %d: %w", err, b.offset, resumeErr)
	}
	return n, nil
}

func (b *resuming) resume() error {
	_ = b.Close()
	r := b.request.Clone(b.request.Context())
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-", b.offset))
	resp, err := b.transport.send(r)
	if err != nil {
		return err
	}
	b.ReadCloser = resp.Body
	switch {
	case resp.StatusCode == http.StatusOK: // the server ignores ranges
		_, err := io.CopyN(io.Discard, resp.Body, b.offset)
		return err
	case resp.StatusCode == http.StatusPartialContent && strings.HasPrefix(resp.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", b.offset)):
		return nil
	}
	return fmt.Errorf("unexpected response with status %d", resp.StatusCode)
}

package streams

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"io"
	"net/http"
	"strings"
)

// maxRewrittenHTML bounds the pages whose links the proxy rewrites, which it does in memory.
const maxRewrittenHTML = 4 << 20

// boundedHTML makes the proxy stream larger pages unchanged.
type boundedHTML struct{ next http.RoundTripper }

func (t boundedHTML) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	parameters, isHTML := strings.CutPrefix(strings.TrimSpace(resp.Header.Get("Content-Type")), "text/html")
	if !isHTML {
		return resp, nil
	}
	head, err := io.ReadAll(io.LimitReader(resp.Body, maxRewrittenHTML+1))
	if err != nil {
		_ = resp.Body.Close()
		return nil, err
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(head), resp.Body), resp.Body}
	if !rewritable(head, resp.Header.Get("Content-Encoding")) {
		// Media types are case-insensitive, but the library rewrites only the lower-case spelling.
		resp.Header.Set("Content-Type", "text/HTML"+parameters)
	}
	return resp, nil
}

func rewritable(page []byte, encoding string) bool {
	var decoded io.Reader = bytes.NewReader(page)
	switch encoding {
	case "gzip":
		var err error
		if decoded, err = gzip.NewReader(decoded); err != nil {
			return false
		}
	case "deflate":
		decoded = flate.NewReader(decoded)
	case "":
	default:
		return false
	}
	n, err := io.Copy(io.Discard, io.LimitReader(decoded, maxRewrittenHTML+1))
	return err == nil && max(int(n), len(page)) <= maxRewrittenHTML
}

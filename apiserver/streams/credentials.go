package streams

import (
	"net/http"
	"slices"
	"strings"

	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// withoutCredentials copies a request without the headers that identify its client to the API
// server. A client can send several credentials, and authentication consumes only one.
func withoutCredentials(req *http.Request) *http.Request {
	req = req.Clone(req.Context())
	for name := range req.Header {
		if slices.Contains([]string{"Authorization", "X-Remote-User", "X-Remote-Uid", "X-Remote-Group"}, name) ||
			strings.HasPrefix(name, "X-Remote-Extra-") || strings.HasPrefix(name, "Impersonate-") {
			delete(req.Header, name)
		}
	}
	var protocols []string
	for p := range strings.SplitSeq(strings.Join(req.Header.Values(wsstream.WebSocketProtocolHeader), ","), ",") {
		if p = strings.TrimSpace(p); p != "" && !strings.HasPrefix(p, "base64url.bearer.authorization.k8s.io.") {
			protocols = append(protocols, p)
		}
	}
	req.Header.Del(wsstream.WebSocketProtocolHeader)
	if len(protocols) > 0 {
		req.Header.Set(wsstream.WebSocketProtocolHeader, strings.Join(protocols, ", "))
	}
	return req
}

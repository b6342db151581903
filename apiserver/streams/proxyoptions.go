package streams

import (
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apiserver/pkg/endpoints/request"
)

// proxyPath is, for admission, the path that the backend will be asked for.
func proxyPath(req *http.Request) string {
	path := ""
	if info, ok := request.RequestInfoFrom(req.Context()); ok && len(info.Parts) > 3 {
		path = "/" + strings.Join(info.Parts[3:], "/")
	}
	if strings.HasSuffix(req.URL.Path, "/") {
		path += "/"
	}
	return utilnet.JoinPreservingTrailingSlash(path)
}

func podProxyOptions(req *http.Request) runtime.Object {
	return &corev1.PodProxyOptions{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodProxyOptions"}, Path: proxyPath(req)}
}

func serviceProxyOptions(req *http.Request) runtime.Object {
	return &corev1.ServiceProxyOptions{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ServiceProxyOptions"}, Path: proxyPath(req)}
}

func nodeProxyOptions(req *http.Request) runtime.Object {
	return &corev1.NodeProxyOptions{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeProxyOptions"}, Path: proxyPath(req)}
}

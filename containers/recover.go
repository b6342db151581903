package containers

import (
	"context"
	"log/slog"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/skiff-k8s/skiff/internal/panics"
)

// maxResponse is what the kubelet accepts for a list. The list of sandboxes carries up to 256 KiB
// of annotations for each, and no pod is managed properly while it fails.
const maxResponse = 128 << 20

// newServer returns a gRPC server on which a panic fails only the call that caused it.
func newServer(log *slog.Logger) *grpc.Server {
	call := func(f func() error) error {
		err := panics.Call(log, "cri", f)
		if panics.Is(err) {
			return status.Error(codes.Internal, err.Error())
		}
		return err
	}
	return grpc.NewServer(grpc.MaxRecvMsgSize(16<<20), grpc.MaxSendMsgSize(maxResponse),
		grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (resp any, err error) {
			err = call(func() (err error) {
				resp, err = handle(ctx, req)
				return err
			})
			return resp, err
		}),
		grpc.StreamInterceptor(func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			return call(func() error { return handle(server, stream) })
		}))
}

package cri

import (
	"context"
	"math"
	"time"

	"google.golang.org/grpc"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

const (
	requestTimeout = 2 * time.Minute
	// diskTimeout is for calls that may unpack or delete a large file system.
	diskTimeout = 10 * time.Minute
)

// withTimeout keeps a stalled runtime call from holding a pod worker or a shared loop forever.
func withTimeout(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	timeout := requestTimeout
	switch r := req.(type) {
	case *runtimeapi.PullImageRequest, *runtimeapi.ExecSyncRequest:
		// Pulls and hooks may take any time; their callers cancel them.
		return invoke(ctx, method, req, reply, conn, opts...)
	case *runtimeapi.StopContainerRequest:
		timeout += time.Duration(min(max(r.Timeout, 0), math.MaxInt32)) * time.Second
	case *runtimeapi.RunPodSandboxRequest, *runtimeapi.CreateContainerRequest,
		*runtimeapi.RemovePodSandboxRequest, *runtimeapi.RemoveContainerRequest, *runtimeapi.RemoveImageRequest:
		timeout = diskTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return invoke(ctx, method, req, reply, conn, opts...)
}

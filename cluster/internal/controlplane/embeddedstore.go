package controlplane

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/store/etcd"
)

// exitGrace is how long the other components get to stop after the store has failed.
const exitGrace = 5 * time.Second

// embeddedStore is an etcd member whose failure always stops the process.
type embeddedStore struct{ *etcd.Server }

// Run expects ctx to be canceled once the components that use the store have stopped. They can
// block forever inside a failed etcd, so the process exits if that takes longer than exitGrace.
func (s embeddedStore) Run(ctx context.Context) error {
	err := admin.WithRecovery(s.Server.Run(ctx))
	if err != nil {
		exit := time.AfterFunc(exitGrace, func() {
			fmt.Fprintln(os.Stderr, "skiff:", err)
			os.Exit(1)
		})
		context.AfterFunc(ctx, func() { exit.Stop() })
	}
	return err
}

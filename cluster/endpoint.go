package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/skiff-k8s/skiff/cluster/internal/admin"
	"github.com/skiff-k8s/skiff/cluster/internal/join"
)

// lookAround tells what is not as it should be between control planes, although this one works.
func (r *Running) lookAround(ctx context.Context) error {
	c := r.Config
	if c.ControlPlaneEndpoint == "" {
		return nil
	}
	ca, err := os.ReadFile(r.Paths.PKI() + "/ca.crt")
	if err != nil {
		return fmt.Errorf("read the cluster's CA: %w", err)
	}
	try, cancel := context.WithTimeout(ctx, join.EndpointPatience)
	defer cancel()
	if _, err := join.FetchInfo(try, c.PublicServer(), ca); err != nil {
		fmt.Fprintf(r.opts.Progress, "  warning: the control-plane endpoint %s does not route to this API server yet, and other machines need it: %s\n", c.ControlPlaneEndpoint, strings.TrimPrefix(err.Error(), join.ErrNotYet.Error()+": "))
	}
	if !c.SeveralMembers() {
		return nil
	}
	admin, err := admin.EtcdAdmin(c, r.Paths)
	if err != nil {
		return err
	}
	defer admin.Close()
	members, err := admin.Members(ctx)
	if err != nil {
		return err
	}
	if line := evenMembers(len(members)); line != "" {
		fmt.Fprintln(r.opts.Progress, line)
	}
	return nil
}

// evenMembers says what an even number of members is worth.
func evenMembers(n int) string {
	if n%2 != 0 {
		return ""
	}
	return fmt.Sprintf("  warning: %d control planes tolerate the loss of %d, as %d would; join one more", n, (n-1)/2, n-1)
}

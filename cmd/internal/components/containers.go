package components

import (
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/skiff-k8s/skiff/cluster"
	"github.com/skiff-k8s/skiff/containers/image"
)

// runtimeFlags are the flags of skiff containers.
type runtimeFlags struct {
	root, listen       string
	podCIDRs           []string
	bridge, cgroupRoot string
	handlers           []string
	plainHTTP          []string
}

func ContainersCommand() *cobra.Command {
	var f runtimeFlags
	var down bool
	cmd := &cobra.Command{
		Use: "containers", Short: "Run the container runtime standalone", Args: cobra.NoArgs,
	}
	flags := cmd.Flags()
	flags.StringVar(&f.root, "root", "/var/lib/skiff-containers", "directory for images, containers and IP address allocations")
	flags.StringVar(&f.listen, "listen", "", "socket to listen on, unix:///… (default ROOT/run/cri.sock)")
	flags.StringSliceVar(&f.podCIDRs, "pod-cidr", []string{"10.88.0.0/16"}, "pod address range, or one range per IP family")
	flags.StringVar(&f.bridge, "bridge", "skiffc", "name of the bridge to create for pods")
	flags.StringVar(&f.cgroupRoot, "cgroup-root", "/skiff-containers", "parent cgroup for pods that do not specify one")
	flags.StringSliceVar(&f.handlers, "runtime-handler", nil, "additional RuntimeClass handler names for this runtime")
	flags.StringSliceVar(&f.plainHTTP, "plain-http-registry", nil, "registry host[:port] to pull from over plain HTTP; may be given several times")
	flags.BoolVar(&down, "down", false, "stop and remove the containers and network under --root, then exit; images are kept")
	logging := bindLogging(flags)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		log, err := logging.logger(cmd)
		if err != nil {
			return err
		}
		c, err := f.config(log)
		if err != nil {
			return err
		}
		if down {
			return cluster.DownContainers(cmd.Context(), c)
		}
		return cluster.RunContainers(cmd.Context(), c)
	}
	return cmd
}

func (f *runtimeFlags) config(log *slog.Logger) (cluster.ContainersConfig, error) {
	none := func(err error) (cluster.ContainersConfig, error) { return cluster.ContainersConfig{}, err }
	root, err := filepath.Abs(f.root)
	if err != nil {
		return none(fmt.Errorf("--root: %w", err))
	}
	c := cluster.ContainersConfig{
		Root: root, Bridge: f.bridge, CgroupRoot: f.cgroupRoot, RuntimeHandlers: f.handlers,
		Registries: image.Registries{PlainHTTP: f.plainHTTP}, Logger: log,
	}
	if f.listen != "" {
		path, ok := strings.CutPrefix(f.listen, "unix://")
		if !ok || !filepath.IsAbs(path) {
			return none(fmt.Errorf("--listen=%s is not a unix socket; use unix:///path", f.listen))
		}
		c.Socket = path
	}
	families := map[bool]string{}
	for _, s := range f.podCIDRs {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			return none(fmt.Errorf("--pod-cidr=%s is not a CIDR such as 10.88.0.0/16", s))
		}
		if other, twice := families[p.Addr().Is6()]; twice {
			return none(fmt.Errorf("--pod-cidr=%s: %s has the same IP family; use one range per family", s, other))
		}
		families[p.Addr().Is6()] = s
		c.PodCIDRs = append(c.PodCIDRs, p)
	}
	if len(c.PodCIDRs) == 0 {
		return none(fmt.Errorf("--pod-cidr is required: sandboxes get their addresses from it"))
	}
	return c, nil
}

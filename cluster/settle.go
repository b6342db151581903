package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/skiff-k8s/skiff/cluster/check"
	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/hostnet"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/host/netlink"
)

// settle gives a new cluster ranges and ports that nobody on this host has; of one that is
// there it finds out whether another that runs is in its way. It returns what others have.
func settle(c *config.Config, o UpOptions, fresh, running bool) ([]hostnet.Claim, error) {
	if !running {
		if err := hostnet.CheckProxyMode(c, o.Dir); err != nil {
			return nil, err
		}
	}
	if !fresh {
		if !running {
			if err := inTheWay(c, o.Dir); err != nil {
				return nil, err
			}
		}
		return hostnet.HostClaims(o.Dir)
	}
	taken, err := hostnet.HostClaims(o.Dir)
	if err != nil {
		return nil, err
	}
	g := o.Settings
	return taken, choose(c, config.Wanted{
		APIPort: settings.APIPort.In(g), KubeletPort: settings.KubeletPort.In(g),
		PodCIDRs: settings.PodCIDRs.In(g), ServiceCIDRs: settings.ServiceCIDRs.In(g),
	}, settings.NodeIPs.In(g), taken)
}

// choose decides ranges and ports of a new cluster.
func choose(c *config.Config, w config.Wanted, nodeIPs []netip.Addr, taken []hostnet.Claim) error {
	taken, err := hostnet.ChooseRanges(c, w, nodeIPs, taken)
	if err != nil {
		return err
	}
	for _, x := range []struct {
		flag    string
		lacking bool
		want    uint16
		step    int
		out     *uint16
	}{
		{"--api-port", c.Lacks(config.APIServer), w.APIPort, 1, &c.APIPort},
		{"--kubelet-port", c.Lacks(config.Kubelet), w.KubeletPort, 10, &c.KubeletPort},
	} {
		if x.want == 0 {
			if x.lacking {
				continue // others listen there, on purpose
			}
			var err error
			if *x.out, err = hostnet.FreePort(*x.out, x.step, taken); err != nil {
				return err
			}
		} else if t, clash := hostnet.Listening(x.want, taken); clash {
			return fmt.Errorf("%s=%d is a port of %s; choose another, or remove the setting", x.flag, x.want, t.Who)
		} else if err := check.PortFree(x.want); err != nil && !x.lacking {
			return fmt.Errorf("%s=%d: port %d: %w (stop the process that listens on it: ss -ltnp 'sport = :%d'), choose another, or remove the setting", x.flag, x.want, x.want, err, x.want)
		} else {
			*x.out = x.want
		}
		taken = append(taken, hostnet.Claim{Port: *x.out, Who: "this cluster"})
	}
	return chooseBridge(c)
}

// chooseBridge: names of links begin with four digits of the id, which two clusters may share.
func chooseBridge(c *config.Config) error {
	for range 10 {
		has, err := netlink.HasLink(c.Bridge)
		if err != nil || !has {
			return err
		}
		if c.ID, err = config.RandomID(); err != nil {
			return err
		}
		c.Bridge = "sk" + c.ID[:4]
	}
	return errors.New("all names for the pod network's link are taken on this host; ip -br link shows them")
}

// inTheWay finds another cluster that runs with ranges of this one: both were made where the
// other could not be seen.
func inTheWay(c *config.Config, dir string) error {
	own := hostnet.Claims(c)
	for _, o := range hostnet.OtherClusters(dir) {
		if running, err := anyRunning(config.Paths{Dir: o.Dir}); err != nil || !running {
			continue // nobody's lock can be looked at: nobody runs
		}
		for _, mine := range own {
			if !mine.CIDR.IsValid() {
				continue // ports are looked at where they are listened on
			}
			if t, clash := hostnet.Overlapping(mine.CIDR, hostnet.Claims(o.Config)); clash {
				return fmt.Errorf("range %s of cluster %q overlaps %s of cluster %q, which is running; stop it first: skiff down --data-dir %s", mine.CIDR, c.Name, t.CIDR, o.Name, o.Dir)
			}
		}
	}
	return nil
}

// settleNodes decides how many further nodes there are and where.
func settleNodes(c *config.Config, p config.Paths, n int, taken []hostnet.Claim) error {
	if n < 0 {
		return fmt.Errorf("--nodes %d: must be 1 or more", n)
	}
	if n > 0 {
		if err := growNodes(c, n); err != nil {
			return err
		}
	}
	return placeNodes(c, p, append(hostnet.Claims(c), taken...))
}

// noteElsewhere lets other clusters find one that is not below the default directory.
func noteElsewhere(c *config.Config, dir string) error {
	if filepath.Dir(dir) == filepath.Dir(config.DefaultDir("x")) {
		return nil
	}
	if err := os.MkdirAll(hostnet.ClustersElsewhere, 0o755); err != nil {
		return fmt.Errorf("register the data directory: %w", err)
	}
	link := filepath.Join(hostnet.ClustersElsewhere, c.ID+hostnet.NoteSuffix())
	if to, err := os.Readlink(link); err == nil && to == dir {
		return nil
	}
	if err := os.Remove(link); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("register the data directory: %w", err)
	}
	if err := os.Symlink(dir, link); err != nil {
		return fmt.Errorf("register the data directory: %w", err)
	}
	return nil
}

// forgetElsewhere takes the note away, and those of clusters that are gone.
func forgetElsewhere(id string) error {
	entries, err := os.ReadDir(hostnet.ClustersElsewhere)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("unregister the data directory: %w", err)
	}
	var errs []error
	for _, e := range entries {
		link := filepath.Join(hostnet.ClustersElsewhere, e.Name())
		if _, err := os.Stat(filepath.Join(link, "cluster.json")); strings.HasPrefix(e.Name(), id) || errors.Is(err, os.ErrNotExist) {
			if err := os.Remove(link); err != nil && !errors.Is(err, os.ErrNotExist) {
				errs = append(errs, fmt.Errorf("unregister the data directory: %w", err))
			}
		}
	}
	for dir := hostnet.ClustersElsewhere; strings.HasPrefix(dir, "/var/lib/skiff"); dir = filepath.Dir(dir) {
		if os.Remove(dir) != nil { // not empty: others have notes or data there
			break
		}
	}
	return errors.Join(errs...)
}

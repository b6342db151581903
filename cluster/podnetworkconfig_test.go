package cluster

import (
	"reflect"
	"strings"
	"testing"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
	"github.com/skiff-k8s/skiff/cluster/internal/settings"
	"github.com/skiff-k8s/skiff/network/routes"
)

func TestPodNetworkChange(t *testing.T) {
	text := func(s string) *string { return &s }
	port, off := uint16(4789), false
	for _, test := range []struct {
		to   config.PodNetworkChange
		want config.PodNetworkConfig
		err  string
	}{
		{config.PodNetworkChange{}, config.PodNetworkConfig{Mode: routes.Never, CNIConfDir: "/old"}, ""},
		{config.PodNetworkChange{Mode: text("auto"), VXLANPort: &port}, config.PodNetworkConfig{VXLANPort: 4789, CNIConfDir: "/old"}, ""},
		{config.PodNetworkChange{Mode: text("vxlan"), CNIConfDir: text(""), CNIBinDirs: []string{"/bin"}}, config.PodNetworkConfig{Mode: routes.Always, CNIBinDirs: []string{"/bin"}}, ""},
		{config.PodNetworkChange{Policy: &off}, config.PodNetworkConfig{Mode: routes.Never, CNIConfDir: "/old", NoPolicy: true}, ""},
		{config.PodNetworkChange{ProxyMode: text("iptables")}, config.PodNetworkConfig{Mode: routes.Never, CNIConfDir: "/old", ProxyMode: config.ProxyIPTables}, ""},
		{config.PodNetworkChange{ProxyMode: text("userspace")}, config.PodNetworkConfig{}, `--proxy-mode: unknown value "userspace"`},
		{config.PodNetworkChange{Mode: text("host-gw")}, config.PodNetworkConfig{}, `--pod-network: unknown value "host-gw"`},
		{config.PodNetworkChange{CNIConfDir: text("net.d")}, config.PodNetworkConfig{}, `--cni-conf-dir: "net.d" must be an absolute path`},
		{config.PodNetworkChange{CNIBinDirs: []string{"/a", "b"}}, config.PodNetworkConfig{}, `--cni-bin-dir: "b" must be an absolute path`},
	} {
		before := baseConfig()
		before.PodNetwork = config.PodNetworkConfig{Mode: routes.Never, CNIConfDir: "/old"}
		after := *before
		err := applyOptions(&after, UpOptions{PodNetwork: test.to}, settings.InUse)
		c, changed := after.PodNetwork, restarted(before, &after) != 0
		if test.err != "" {
			if err == nil || !strings.Contains(err.Error(), test.err) {
				t.Errorf("%+v: error is %v, want %s", test.to, err, test.err)
			}
			continue
		}
		if err != nil || !reflect.DeepEqual(c, test.want) || changed == reflect.DeepEqual(test.to, config.PodNetworkChange{}) {
			t.Errorf("%+v: got %+v, %t, %v, want %+v", test.to, c, changed, err, test.want)
		}
	}
}

package routes

import (
	"encoding/json"
	"errors"
	"net/netip"
	"os"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

// savedNode is an entry of Config.StateFile.
type savedNode struct {
	Created  int64          `json:"created"`
	IPs      []netip.Addr   `json:"ips"`
	PodCIDRs []netip.Prefix `json:"podCIDRs"`
	Tunnel   *tunnel        `json:"vxlan,omitempty"`
}

// load queues the nodes that the previous run knew, and returns their names.
func (r *Router) load() (names []string) {
	var saved map[string]savedNode
	text, err := os.ReadFile(r.cfg.StateFile)
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			r.log.Warn("cannot read the nodes of the previous run; waiting for the API server", "file", r.cfg.StateFile, "err", err)
		}
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, n := range saved {
		r.changed[name] = &peer{name: name, created: n.Created, ips: n.IPs, podCIDRs: n.PodCIDRs, tunnel: n.Tunnel}
		names = append(names, name)
	}
	return names
}

// dropDeleted queues the removal of loaded nodes that the synced informer does not have.
func (r *Router) dropDeleted(loaded []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range loaded {
		if _, exists, _ := r.cfg.Nodes.GetStore().GetByKey(name); !exists {
			r.changed[name] = nil
		}
	}
	r.dirty = true
}

func (r *Router) save() error {
	if r.cfg.StateFile == "" {
		return nil
	}
	saved := map[string]savedNode{}
	add := func(p peer) { saved[p.name] = savedNode{p.created, p.ips, p.podCIDRs, p.tunnel} }
	add(r.nodes.self.peer)
	for _, p := range r.nodes.peers {
		add(p)
	}
	text, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	return atomicfile.Write(r.cfg.StateFile, text, 0o600, atomicfile.Volatile)
}

package sandbox

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestSharedInitIsConfined(t *testing.T) {
	for hostID, ids := range map[int][]Mapping{65535: nil, 265535: {{Host: 200000, Length: 65536}}, 200009: {{Host: 200000, Length: 10}}} {
		cfg := config(t)
		cfg.PID, cfg.UIDs, cfg.GIDs = true, ids, ids
		if err := Create(cfg); err != nil {
			t.Fatal(err)
		}
		pause, err := readPause(cfg.Dir)
		if err != nil {
			t.Fatal(err)
		}
		proc := fmt.Sprintf("/proc/%d/", pause.PID)
		status, err := os.ReadFile(proc + "status")
		for _, want := range []string{fmt.Sprintf("Uid:\t%d\t", hostID), fmt.Sprintf("Gid:\t%d\t", hostID), "CapPrm:\t0000000000000000"} {
			if !strings.Contains(string(status), want) {
				t.Errorf("no %q in %s, %v", want, status, err)
			}
		}
		for _, dir := range []string{"root", "root/..", "cwd"} {
			if entries, err := os.ReadDir(proc + dir); err != nil || len(entries) != 1 || entries[0].Name() != "pause" {
				t.Errorf("%s shows %v, %v", dir, entries, err)
			}
		}
	}
}

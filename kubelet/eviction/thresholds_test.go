package eviction

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
	"k8s.io/utils/ptr"
)

func TestThresholds(t *testing.T) {
	n := ptr.To[uint64]
	stats := statsapi.NodeStats{
		Memory: &statsapi.MemoryStats{AvailableBytes: n(100), WorkingSetBytes: n(900)},
		Fs:     &statsapi.FsStats{AvailableBytes: n(200), CapacityBytes: n(1000), InodesFree: n(300), Inodes: n(1000)},
	}
	images := &statsapi.FsStats{AvailableBytes: n(400), CapacityBytes: n(1000), InodesFree: n(500), Inodes: n(1000)}
	for i, name := range signalNames {
		free := 100 * (i + 1)
		for value, want := range map[string]int{
			fmt.Sprint(free): 0, fmt.Sprint(free + 1): 1, fmt.Sprint(free/10, "%"): 0, fmt.Sprint(free/10, ".5%"): 1, "0%": 0, "100%": 0,
		} {
			hard, err := ParseThresholds(map[string]string{name: value})
			if got := hard.crossed(stats, images, [2]uint64{400, 1000}); err != nil || len(got) != want {
				t.Errorf("%s<%s: %v, %v", name, value, got, err)
			}
		}
	}
	for _, bad := range [][2]string{{"disk", "1"}, {pidAvailable, "-1"}, {pidAvailable, "101%"}, {pidAvailable, "NaN%"}, {pidAvailable, ""}} {
		if _, err := ParseThresholds(map[string]string{bad[0]: bad[1]}); err == nil || !strings.Contains(err.Error(), bad[0]) {
			t.Errorf("%v: %v", bad, err)
		}
	}
}

func TestResumedPressureLastsTheTransitionPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{}
		m := New(Config{Pods: w, Stats: w, Hard: Thresholds{}, TransitionPeriod: time.Minute})
		m.Resume(&corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
			{Type: corev1.NodeDiskPressure, Status: corev1.ConditionTrue, LastHeartbeatTime: metav1.Now()},
			{Type: corev1.NodeMemoryPressure, Status: corev1.ConditionFalse, LastHeartbeatTime: metav1.Now()},
		}}})
		go m.Run(t.Context())
		for i, want := range []bool{true, true, false} {
			if got := m.Pressure(); got.Disk != want || got.Memory {
				t.Errorf("after %d s: %+v", 45*i, got)
			}
			time.Sleep(45 * time.Second)
		}
	})
}

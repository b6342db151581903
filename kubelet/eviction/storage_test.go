package eviction

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/skiff-k8s/skiff/kubelet/pods"
)

func TestStorageLimits(t *testing.T) {
	const (
		small         = `resources: {limits: {ephemeral-storage: 1Mi}}`
		large         = `resources: {limits: {ephemeral-storage: 1Gi}}`
		single        = `containers: [{name: c, ` + small + `}]`
		pair          = `containers: [{name: c, ` + small + `}, {name: d, ` + large + `}]`
		volumeFile    = "volumes/kubernetes.io~empty-dir/v/f"
		logFile       = "logs/_p_p/c/0.log.1"
		overPod       = "Pod ephemeral local storage usage exceeds the total limit of containers 1Mi. "
		overContainer = `Container c exceeded its local ephemeral storage limit "1Mi". `
	)
	for name, tc := range map[string]struct {
		spec  string
		layer uint64 // of container c
		file  string // gets 2 MiB
		want  string
	}{
		"at the limit":               {single, 1 << 20, "", ""},
		"layer over the pod's limit": {single, 1<<20 + 1, "", overPod},
		"layer over its own limit":   {pair, 2 << 20, "", overContainer},
		"logs over the pod's limit":  {single, 0, logFile, overPod},
		"logs over their own limit":  {pair, 0, logFile, overContainer},
		"hosts file":                 {single, 0, "etc-hosts", overPod},
		"termination message":        {single, 0, "containers/c/1", overPod},
		"init container":             {`initContainers: [{name: c, ` + small + `}], containers: [{name: d, ` + large + `}]`, 2 << 20, "", overContainer},
		"sidecar":                    {`initContainers: [{name: c, restartPolicy: Always, ` + small + `}], containers: [{name: d, ` + large + `}]`, 2 << 20, "", overContainer},
		"sidecar adds to the limit":  {single + `, initContainers: [{name: d, restartPolicy: Always, ` + large + `}], volumes: [{name: v, emptyDir: {}}]`, 0, volumeFile, ""},
		"emptyDir":                   {single + `, volumes: [{name: v, emptyDir: {}}]`, 0, volumeFile, overPod},
		"emptyDir in memory":         {single + `, volumes: [{name: v, emptyDir: {medium: Memory}}]`, 0, volumeFile, ""},
		"over sizeLimit":             {`volumes: [{name: v, emptyDir: {sizeLimit: 1Mi}}]`, 0, volumeFile, `Usage of EmptyDir volume "v" exceeds the limit "1Mi". `},
		"within sizeLimit":           {`volumes: [{name: v, emptyDir: {sizeLimit: 3Mi}}]`, 1 << 30, volumeFile, ""},
		"critical pod":               {single + `, priority: 2000000000`, 2 << 20, "", ""},
		"terminating pod":            {single, 2 << 20, "", overPod},
	} {
		t.Run(name, func(t *testing.T) {
			dir, p := t.TempDir(), pod("p", 0, "")
			err := yaml.UnmarshalStrict([]byte("{"+tc.spec+"}"), &p.Spec)
			if path := filepath.Join(dir, tc.file); tc.file != "" {
				err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, make([]byte, 2<<20), 0o600))
			}
			if err != nil {
				t.Fatal(err)
			}
			if name == "terminating pod" {
				p.DeletionTimestamp = &metav1.Time{}
			}
			broken := p.DeepCopy()
			broken.UID = "broken"
			w := &world{evicted: map[types.UID]pods.Eviction{}, pods: []*corev1.Pod{broken, p}}
			New(Config{
				Pods: w, Stats: w, PodDir: func(types.UID) string { return dir }, PodLogsDir: dir + "/logs", Logger: slog.New(slog.DiscardHandler),
				WritableLayers: func(_ context.Context, uid types.UID) (map[string]uint64, error) {
					if uid == broken.UID {
						panic("must not affect the next pod")
					}
					return map[string]uint64{"c": tc.layer}, nil
				},
			}).enforceLimits(t.Context())
			if got := w.evicted[p.UID]; got.Message != tc.want || got.Condition != nil {
				t.Errorf("eviction %+v, want message %q", got, tc.want)
			}
		})
	}
}

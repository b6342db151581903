package pods

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/skiff-k8s/skiff/kubelet/cri"
	"github.com/skiff-k8s/skiff/kubelet/logs"
)

// Limits of termination messages, as upstream.
const (
	maxMessage      = 4096
	maxMessageLog   = 2048
	maxMessageLines = 80
	maxPodMessages  = 12 << 10
)

// ReadTerminationMessage is what a finished container left in its termination
// message file, or, if it failed without a word and its policy says so, the end of
// its log.
func ReadTerminationMessage(st *runtimeapi.ContainerStatus) string {
	path, policy := cri.TerminationMessage(st.Annotations)
	if path == "" {
		return ""
	}
	for _, m := range st.Mounts {
		if filepath.Clean(m.ContainerPath) != filepath.Clean(path) {
			continue
		}
		if raw := tail(m.HostPath, maxMessage); len(raw) > 0 {
			return string(raw)
		}
		break
	}
	if policy == corev1.TerminationMessageFallbackToLogsOnError && st.ExitCode != 0 && st.LogPath != "" {
		return logs.Tail(st.LogPath, maxMessageLines, maxMessageLog)
	}
	return ""
}

// tail reads the last bytes of a file that a container wrote: no link is followed.
func tail(path string, limit int64) []byte {
	fi, err := os.Lstat(path)
	if err != nil || !fi.Mode().IsRegular() {
		return nil
	}
	// The file may have been replaced since, or be under a lease: neither may block.
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	if fi, err = f.Stat(); err != nil || !fi.Mode().IsRegular() {
		return nil
	}
	raw := make([]byte, min(fi.Size(), limit))
	n, _ := f.ReadAt(raw, fi.Size()-int64(len(raw))) // short if it was truncated meanwhile
	return raw[:n]
}

// messageShare is each container's share of the termination messages in a pod's status.
func messageShare(pod *corev1.Pod) int {
	return maxPodMessages / max(1, len(pod.Spec.Containers)+len(pod.Spec.InitContainers)+len(pod.Spec.EphemeralContainers))
}

// truncate cuts s to at most limit bytes without splitting a character.
func truncate(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.Clone(strings.ToValidUTF8(s[:limit], ""))
}

// pruneMessageFiles keeps the newest termination message files of a container. Every run adds
// one, and they count towards the pod's ephemeral storage.
func pruneMessageFiles(dir string, keep int) {
	entries, _ := os.ReadDir(dir) // what is missed here is deleted with the pod
	var files []fs.FileInfo
	for _, e := range entries {
		if fi, err := e.Info(); err == nil {
			files = append(files, fi)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, fi := range files[min(keep, len(files)):] {
		_ = os.Remove(filepath.Join(dir, fi.Name()))
	}
}

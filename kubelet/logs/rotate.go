package logs

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
	"github.com/skiff-k8s/skiff/internal/panics"
)

// Rotator keeps container logs below a size: the log is moved aside, the runtime
// opens a new one, older ones are compressed and in the end removed.
type Rotator struct {
	// MaxSize of a log (10 MiB) and MaxFiles of one container (5), as upstream.
	MaxSize  int64
	MaxFiles int
	// Running lists running containers: id → log path.
	Running func(context.Context) (map[string]string, error)
	// Reopen has the runtime open the container's log anew.
	Reopen func(ctx context.Context, id string) error
	Logger *slog.Logger
}

// Run rotates every 10 s until the context ends.
func (r *Rotator) Run(ctx context.Context) {
	t := time.NewTicker(10 * time.Second)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			_ = panics.Call(r.Logger, "log rotation", func() error { r.Rotate(ctx); return nil })
		}
	}
}

// Rotate looks at all running containers once.
func (r *Rotator) Rotate(ctx context.Context) {
	running, err := r.Running(ctx)
	if err != nil {
		r.Logger.Debug("list containers to rotate logs of", "error", err)
		return
	}
	for id, path := range running {
		fi, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			// A rotation was interrupted or the log was deleted: the old file would grow without limit.
			if err := r.reopen(ctx, id); err != nil {
				r.Logger.Debug("reopen missing container log", "path", path, "error", err)
			}
		}
		if err != nil || fi.Size() < r.MaxSize {
			continue
		}
		if err := r.rotate(ctx, id, path); err != nil {
			r.Logger.Warn("rotate container log", "path", path, "error", err)
		}
	}
}

const stamp = "20060102-150405"

func (r *Rotator) reopen(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return r.Reopen(ctx, id)
}

// rotated lists a log's rotated files, oldest first.
func rotated(path string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Dir(path))
	var files []string
	for _, e := range entries {
		suffix, ok := strings.CutPrefix(e.Name(), filepath.Base(path)+".")
		if _, err := time.Parse(stamp, strings.TrimSuffix(suffix, ".gz")); ok && err == nil {
			files = append(files, path+"."+suffix)
		}
	}
	return files, err
}

func (r *Rotator) rotate(ctx context.Context, id, path string) error {
	dir := filepath.Dir(path)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries { // left by a compression that was killed
		if n := e.Name(); strings.HasPrefix(n, atomicfile.TempPrefix) || strings.HasPrefix(n, filepath.Base(path)+".") && strings.HasSuffix(n, ".tmp") {
			_ = os.Remove(filepath.Join(dir, n))
		}
	}
	keep, err := rotated(path)
	if err != nil {
		return err
	}
	// The log itself and the one that it becomes make two.
	for len(keep) > max(r.MaxFiles-2, 0) {
		if err := os.Remove(keep[0]); err != nil {
			return err
		}
		keep = keep[1:]
	}
	for _, f := range keep {
		if !strings.HasSuffix(f, ".gz") {
			if err := compress(f); err != nil {
				// On a full disk it is rotation that frees space.
				r.Logger.Warn("compress container log", "path", f, "error", err)
			}
		}
	}
	aside := path + "." + time.Now().Format(stamp)
	if err := os.Rename(path, aside); err != nil {
		return err
	}
	if err := r.reopen(ctx, id); err != nil {
		if _, serr := os.Stat(path); serr == nil {
			return nil // only the runtime's answer was lost
		}
		// The runtime writes on into the old file: give it its name back.
		return errors.Join(fmt.Errorf("reopen the log: %w", err), os.Rename(aside, path))
	}
	return nil
}

func compress(path string) error {
	in, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer in.Close()
	err = atomicfile.Fill(path+".gz", 0o640, atomicfile.Durable, func(w io.Writer) error {
		z := gzip.NewWriter(w)
		_, err := io.Copy(z, in)
		return errors.Join(err, z.Close())
	})
	if err != nil {
		return err
	}
	return os.Remove(path)
}

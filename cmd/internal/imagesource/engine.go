package imagesource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
)

var (
	// notAName matches paths, archives, and anything that a program would read as an option.
	notAName = regexp.MustCompile(`^[-./~]|/$|\.(tar|tgz|gz|zst|zstd|xz|bz2|oci)$`)
	imageID  = regexp.MustCompile(`^[0-9a-f]{12,64}$`)
)

func isImageName(s string) bool {
	_, err := name.ParseReference(s)
	return err == nil && !notAName.MatchString(s)
}

// export saves an image to f from the first container engine that has it.
func export(ctx context.Context, f *os.File, image string) error {
	if !strings.Contains(path.Base(image), ":") && !imageID.MatchString(image) {
		image += ":latest" // docker would save every tag
	}
	var failures []string
	for _, engine := range []string{"docker", "podman"} {
		switch err := save(ctx, f, engine, image); {
		case err == nil:
			return nil
		case !errors.Is(err, exec.ErrNotFound):
			failures = append(failures, fmt.Sprintf("%s save: %v", engine, err))
		}
	}
	if len(failures) == 0 {
		return errors.New("no such archive or OCI layout, and neither docker nor podman is in PATH")
	}
	return fmt.Errorf("no such archive or OCI layout; %s; for a rootless engine, pipe its save command to sudo skiff image load -", strings.Join(failures, "; "))
}

func save(ctx context.Context, f *os.File, engine, image string) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, engine, "save", image)
	cmd.Stderr, cmd.WaitDelay = &stderr, 10*time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if err = spool(f, out); err != nil && !errors.Is(err, errEmpty) {
		_, _ = cmd.Process.Kill(), cmd.Wait() // err is the cause
		return err
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%.300s (%w)", strings.Join(strings.Fields(stderr.String()), " "), err)
	}
	return err
}

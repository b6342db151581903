package logs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func record(second int, tag, text string) string {
	return fmt.Sprintf("2026-01-01T00:00:%02dZ stdout %s %s\n", second, tag, text)
}

func TestFollowSeveralRotationsBehind(t *testing.T) {
	for _, expired := range []bool{false, true} {
		path := write(t, record(0, "F", "0"))
		rotateThenStop := func(context.Context) (running bool, err error) {
			for i := 1; i <= 3; i++ {
				aside := fmt.Sprintf("%s.20260101-00000%d", path, i)
				err = errors.Join(err, os.Rename(path, aside), os.WriteFile(path, []byte(record(i, "F", fmt.Sprint(i))), 0o600))
				if i < 3 && expired {
					err = errors.Join(err, os.Remove(aside))
				} else if i < 3 {
					err = errors.Join(err, compress(aside))
				}
			}
			return false, err
		}
		var out strings.Builder
		err := Read(t.Context(), path, Options{Follow: true, Running: rotateThenStop}, &out, nil)
		if expired && !errors.Is(err, errBehind) || !expired && (err != nil || out.String() != "0\n1\n2\n3\n") {
			t.Errorf("old files deleted: %t: got %q, %v", expired, out.String(), err)
		}
	}
}

func TestTailOfLongLines(t *testing.T) {
	for _, size := range []int{1, 16<<10 - 31, 16 << 10, piece - 30, 5 * piece} {
		long := strings.Repeat("x", size)
		path := write(t, record(0, "F", "first")+record(1, "P", long)+record(1, "P", long)+record(1, "F", long)+record(2, "F", long))
		lines := []string{"first\n", long + long + long + "\n", long + "\n"}
		for _, n := range []int64{1, 2, 3, 1 << 62} {
			var out strings.Builder
			err := Read(t.Context(), path, Options{Tail: &n}, &out, nil)
			if want := strings.Join(lines[3-min(n, 3):], ""); err != nil || out.String() != want {
				t.Errorf("records of %d bytes, tail %d: got %d bytes, want %d: %v", size, n, out.Len(), len(want), err)
			}
		}
	}
}

func TestMissingLogIsReopened(t *testing.T) {
	reopened := ""
	r := Rotator{
		MaxSize: 1, Logger: slog.New(slog.DiscardHandler),
		Running: func(context.Context) (map[string]string, error) {
			return map[string]string{"id": filepath.Join(t.TempDir(), "0.log")}, nil
		},
		Reopen: func(_ context.Context, id string) error { reopened = id; return nil },
	}
	if r.Rotate(t.Context()); reopened != "id" {
		t.Error("the runtime was not asked to reopen the log")
	}
}

package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"
)

// savedImage is an archive as docker save writes it, whose layer is a link to target.
func savedImage(t *testing.T, config, target string, blob []byte) []byte {
	t.Helper()
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	for name, content := range map[string]string{
		"./manifest.json": `[{"Config":"c.json","RepoTags":["example.com/app:1"],"Layers":["1/layer.tar"]}]`,
		"c.json":          fmt.Sprintf(`{"config":{%s},"rootfs":{"diff_ids":[%q]}}`, config, digest.FromBytes(blob)),
		"blob":            string(blob),
	} {
		must(t, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}))
		_, err := io.WriteString(w, content)
		must(t, err)
	}
	must(t, w.WriteHeader(&tar.Header{Name: "1/layer.tar", Typeflag: tar.TypeSymlink, Linkname: target}), w.Close())
	return buf.Bytes()
}

func TestLoadArchives(t *testing.T) {
	blob, outside := layerTar(t, "f", "x"), filepath.Join(t.TempDir(), "layer.tar")
	plain := savedImage(t, "", "../blob", blob)
	var gzipped bytes.Buffer
	gw := gzip.NewWriter(&gzipped)
	_, err := gw.Write(plain)
	must(t, err, gw.Close(), os.WriteFile(outside, blob, 0o600))
	zw, err := zstd.NewWriter(nil)
	must(t, err)
	for name, tc := range map[string]struct {
		archive []byte
		err     string
	}{
		"plain":          {plain, ""},
		"gzip":           {gzipped.Bytes(), ""},
		"zstd":           {zw.EncodeAll(plain, nil), ""},
		"truncated gzip": {gzipped.Bytes()[:100], "unexpected EOF"},
		"link outside":   {savedImage(t, "", outside, blob), "does not exist"},
		"link loop":      {savedImage(t, "", "layer.tar", blob), "too many levels"},
		"huge config":    {savedImage(t, strings.Repeat(" ", maxDocument), "../blob", blob), "limit of 4 MiB"},
		"huge user":      {savedImage(t, `"User":"`+strings.Repeat("u", maxUser+1)+`"`, "../blob", blob), "user exceeds"},
		"256 MiB window": {savedImage(t, "", "../blob", []byte("\x28\xb5\x2f\xfd\x00\x90\x01\x00\x00")), "exceed"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "archive")
			must(t, os.WriteFile(path, tc.archive, 0o600))
			s := newStore(t, t.TempDir(), Registries{})
			names, err := s.Load(t.Context(), path)
			if tc.err != "" {
				wantError(t, err, tc.err)
			} else if err != nil || fmt.Sprint(names) != "[example.com/app:1]" {
				t.Errorf("%v, %v", names, err)
			}
			if left, _ := filepath.Glob(s.cfg.Root + "/.*"); len(left) > 0 {
				t.Errorf("temporary files: %v", left)
			}
		})
	}
}

func TestLoadOpensOnlyRegularFilesOfTheLayout(t *testing.T) {
	s, fifo, linked := newStore(t, t.TempDir(), Registries{}), t.TempDir(), t.TempDir()
	must(t, unix.Mkfifo(fifo+"/index.json", 0o600), os.Symlink(fifo+"/index.json", linked+"/index.json"))
	for path, want := range map[string]string{fifo: "not a regular file", fifo + "/index.json": "not a regular file", linked: "no index.json"} {
		_, err := s.Load(t.Context(), path)
		wantError(t, err, want)
	}
}

package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

// Shared holds settings for other machines. Files travel by content: in Values, each path is
// replaced by a key of Files.
type Shared struct {
	// Values has an entry for every setting that the sender knows, including defaults.
	Values config.Saved      `json:"values"`
	Files  map[string][]byte `json:"files,omitempty"`
}

// Share returns the settings of c that reach at least the given scope.
func Share(c *config.Config, scope Scope) (Shared, error) {
	out := Shared{Values: config.Saved{}, Files: map[string][]byte{}}
	for _, s := range All() {
		if s.Scope < scope {
			continue
		}
		var err error
		if out.Values[s.Flag], err = s.portable(c, out.Files); err != nil {
			return Shared{}, fmt.Errorf("--%s: %w", s.Flag, err)
		}
	}
	return out, nil
}

// portable returns the value with digests in place of paths, and adds the contents to files.
func (s *Setting) portable(c *config.Config, files map[string][]byte) ([]string, error) {
	return s.mapInputs(s.get(c), func(path string) (string, error) {
		content, err := readInput(path)
		files[digest(content)] = content
		return digest(content), err
	})
}

// Update copies the settings of own that are missing from sh or differ from synced, the values
// at this machine's previous update. Changes made on other control planes are thus kept. It
// returns the flags whose published value was replaced.
func (sh *Shared) Update(own Shared, synced config.Saved) (changed []string) {
	if sh.Values == nil {
		sh.Values = config.Saved{}
	}
	files := map[string][]byte{}
	for _, s := range All() {
		text, ok := own.Values[s.Flag]
		if !ok {
			continue
		}
		old, published := sh.Values[s.Flag]
		if !published || !slices.Equal(text, synced[s.Flag]) {
			sh.Values[s.Flag] = text
			if published && !slices.Equal(old, text) {
				changed = append(changed, "--"+s.Flag)
			}
		}
		_, _ = s.mapInputs(sh.Values[s.Flag], func(key string) (string, error) { // never fails
			if files[key] = own.Files[key]; files[key] == nil {
				files[key] = sh.Files[key]
			}
			return key, nil
		})
	}
	sh.Files = files
	return changed
}

// Inherit sets in c the shared settings of at least the given scope, and stores their files in
// the data directory. A setting in local, or one that was overridden earlier, is left alone.
func (sh Shared) Inherit(c *config.Config, p config.Paths, scope Scope, local Given) error {
	next := *c
	next.Synced = config.Saved{}
	for _, s := range All() {
		text, ok := sh.Values[s.Flag]
		if !ok || s.Scope < scope {
			continue
		}
		if s.Scope == Cluster {
			next.Synced[s.Flag] = text
		}
		have, err := s.portable(c, map[string][]byte{})
		v, given := local[s]
		if given && s.Uniform && !slices.Equal(have, text) {
			cluster := *c
			if err := s.set(&cluster, text); err != nil {
				return v.wrap(err)
			}
			return fmt.Errorf("%s: the cluster uses %s, and all machines must agree; remove the setting", v.From, s.show(&cluster))
		}
		if overridden := err == nil && !slices.Equal(have, c.Synced[s.Flag]); given || overridden && !s.Uniform {
			continue
		}
		if text, err = s.mapInputs(text, func(key string) (string, error) { return sh.store(p, key) }); err == nil {
			err = s.set(&next, text)
		}
		if err != nil {
			return fmt.Errorf("the cluster's setting --%s: %w", s.Flag, err)
		}
	}
	*c = next
	return nil
}

func (sh Shared) store(p config.Paths, key string) (string, error) {
	if digest(sh.Files[key]) != key { // this also keeps the path inside the directory
		return "", fmt.Errorf("file %q is missing or damaged", key)
	}
	if err := os.MkdirAll(p.InheritedFiles(), 0o700); err != nil {
		return "", err
	}
	path := filepath.Join(p.InheritedFiles(), key)
	return path, config.WriteIfChanged(path, sh.Files[key], 0o600)
}

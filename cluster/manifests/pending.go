package manifests

import (
	"fmt"
	"slices"
	"strings"
)

func (s stamp) revision() string { return fmt.Sprintf("%d-%o-%d", s.size, s.mode, s.mtime.UnixNano()) }

// CurrentStatus is ReadStatus brought up to date with dir: a file that was added, changed or
// removed since the control plane last reported is Waiting, or Invalid if it cannot be parsed.
func CurrentStatus(dir, statusFile string) ([]Status, error) {
	reported, err := ReadStatus(statusFile)
	if err != nil {
		return nil, err
	}
	files, err := look(dir)
	if err != nil {
		return nil, err
	}
	var all []Status
	for _, s := range reported {
		switch now, exists := files[s.File]; {
		case !exists:
			s.State, s.Errors = Waiting, []string{s.File + ": the file was removed; its objects have not been deleted yet"}
		case s.Revision != "" && s.Revision != now.revision():
			continue
		}
		all = append(all, s)
		delete(files, s.File)
	}
	for name, now := range files {
		objects, err := read(dir, name, now)
		s := Status{File: name, Objects: len(objects), State: Waiting, Since: now.mtime}
		if err != nil {
			s.State, s.Errors = Invalid, []string{err.Error()}
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Status) int { return strings.Compare(a.File, b.File) })
	return all, nil
}

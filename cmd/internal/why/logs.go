package why

import (
	"slices"
	"strings"
)

const maxLogLines = 5

type logSource struct {
	pod, container string
	previous       bool
}

// attachLogs runs last, so that logs are read only for the pods that the report shows.
func (d *diagnosis) attachLogs(o *Object) {
	for i := range o.Steps {
		s := &o.Steps[i]
		if s.log == nil {
			continue
		}
		text, err := d.read.Log(s.log.pod, s.log.container, s.log.previous)
		if err != nil {
			s.Details = append(s.Details, "cannot read the log: "+err.Error())
			continue
		}
		lines := slices.Collect(strings.Lines(strings.TrimSpace(text)))
		for _, line := range lines[max(0, len(lines)-maxLogLines):] {
			s.Details = append(s.Details, "log: "+line)
		}
	}
	for _, child := range o.Children {
		d.attachLogs(child)
	}
}

package why

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// String returns the state's label in a report.
func (s State) String() string {
	return [...]string{"ok", "warning", "waiting", "UNKNOWN", "BLOCKED"}[s]
}

// String formats the chain and the verdict for a terminal.
func (o *Object) String() string {
	var b strings.Builder
	o.render(&b, "")
	at, s := o.Cause()
	where := Printable(fmt.Sprintf("%s (%s %s)", s.Stage, at.Kind, at.Name))
	verdict := map[State]string{
		OK:      "Healthy",
		Warning: "Healthy, with a warning at " + where,
		Waiting: "In progress at " + where,
		Unknown: "Unknown: a read failed at " + where,
		Blocked: "Blocked at " + where,
	}[s.State]
	return b.String() + "\n" + verdict + ".\n"
}

func (o *Object) render(b *strings.Builder, indent string) {
	title := o.Kind + " " + o.Name
	if o.Similar > 0 {
		title += fmt.Sprintf(" (and %d similar)", o.Similar)
	}
	if o.Summary != "" {
		title += ": " + o.Summary
	}
	fmt.Fprintf(b, "%s%s\n", indent, Printable(title))
	row := func(state, stage, text string) {
		fmt.Fprintf(b, "%s  %-7s  %-10s  %s\n", indent, state, stage, Printable(text))
	}
	for _, s := range o.Steps {
		row(s.State.String(), string(s.Stage), s.Text)
		for _, detail := range s.Details {
			row("", "", detail)
		}
		switch {
		case s.Fix == "":
		case s.State == Waiting:
			row("", "If stuck:", s.Fix)
		default:
			row("", "Fix:", s.Fix)
		}
	}
	for _, child := range o.Children {
		child.render(b, indent+"  ")
	}
}

const maxTextRunes = 800

// Printable returns text as one bounded line with control and formatting characters escaped.
// It shortens the middle, because a wrapped error has its cause at the end.
func Printable(text string) string {
	runes := []rune(strings.TrimSpace(text))
	if n := len(runes); n > maxTextRunes {
		runes = []rune(string(runes[:maxTextRunes/2]) + " [...] " + string(runes[n-maxTextRunes/2:]))
	}
	var b strings.Builder
	for _, r := range runes {
		switch {
		case r == '\n' || r == '\t':
			b.WriteByte(' ')
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

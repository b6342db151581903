package process

import (
	"io"
	"os"
	"slices"
	"strings"
)

// maxLogTail leaves room for a dump of all goroutines after the line that names the cause.
const maxLogTail = 4 << 20

// LastError returns the line of a log that best explains why its process exited, or "".
func LastError(logPath string) string { return lastError(logPath, 0) }

func lastError(path string, from int64) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	if from > info.Size() { // the log was rotated
		from = 0
	}
	text, err := io.ReadAll(io.NewSectionReader(f, max(from, info.Size()-maxLogTail), maxLogTail))
	if err != nil {
		return ""
	}
	return exitReason(string(text))
}

// exitReason finds the error or panic that a log ends with, and otherwise returns its last line.
func exitReason(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for _, line := range slices.Backward(lines) {
		if message, ok := strings.CutPrefix(line, "skiff: "); ok {
			return message
		}
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return line
		}
		if strings.HasPrefix(line, "time=") { // an earlier error belongs to an earlier process
			break
		}
	}
	return lines[len(lines)-1]
}

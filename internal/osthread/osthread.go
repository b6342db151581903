// Package osthread runs code that changes the namespaces or credentials of its thread.
package osthread

import (
	"runtime"
	"syscall"
)

// Go starts f on a thread that exits when f returns. It never uses the main thread, which cannot
// exit and whose namespaces /proc/PID reports as those of the process.
func Go(f func()) { go run(f, make(chan struct{})) }

func run(f func(), locked chan struct{}) {
	runtime.LockOSThread()
	if syscall.Gettid() == syscall.Getpid() {
		go run(f, locked)
		<-locked // occupy the main thread until f has another
		runtime.UnlockOSThread()
		return
	}
	close(locked)
	f()
}

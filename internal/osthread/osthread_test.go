package osthread

import (
	"syscall"
	"testing"
)

func TestMainThreadIsNeverUsed(t *testing.T) {
	thread := make(chan int)
	for range 200 {
		Go(func() { thread <- syscall.Gettid() })
		if <-thread == syscall.Getpid() {
			t.Fatal("ran on the main thread")
		}
	}
}

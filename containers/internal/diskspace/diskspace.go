// Package diskspace stops the content of an image from filling a file system that the store and
// the node's own state may share. The unpacked size of an image is not known in advance, and
// eviction reacts too late.
package diskspace

import (
	"errors"
	"fmt"
	"io"

	"golang.org/x/sys/unix"
)

// The reserve is below the default eviction thresholds, so that image garbage collection and
// eviction act first on a disk that fills gradually.
const (
	reservedBytesPercent  = 5
	maxReservedBytes      = 1 << 30
	reservedInodesPercent = 2
	maxReservedInodes     = 20_000

	// checkEvery is how many bytes may be written between two measurements.
	checkEvery = 256 << 10
	// entryCost is what a file or directory counts for besides its content.
	entryCost = 16 << 10
)

// ErrNearlyFull reports that a write would use the reserve.
var ErrNearlyFull = errors.New("the file system is nearly full")

// Guard watches the file system of one directory. One goroutine at a time.
type Guard struct {
	dir       string
	unchecked int // bytes until the next measurement
}

// NewGuard returns a Guard for writes below dir.
func NewGuard(dir string) *Guard { return &Guard{dir: dir} }

// AddEntry fails if there is no room for another file or directory.
func (g *Guard) AddEntry() error { return g.spend(entryCost) }

// Copy is io.Copy that stops at the reserve.
func (g *Guard) Copy(to io.Writer, from io.Reader) (total int64, err error) {
	for {
		if err := g.spend(0); err != nil {
			return total, err
		}
		// Not io.CopyN, which drops an error that arrives with the last byte, such as a wrong digest.
		n, err := io.Copy(to, io.LimitReader(from, checkEvery))
		total += n
		g.unchecked -= int(n)
		if err != nil || n < checkEvery {
			return total, err
		}
	}
}

func (g *Guard) spend(n int) error {
	if g.unchecked -= n; g.unchecked > 0 {
		return nil
	}
	var st unix.Statfs_t
	if err := unix.Statfs(g.dir, &st); err != nil {
		return fmt.Errorf("measure free space in %s: %w", g.dir, err)
	}
	// A file system without a fixed size or number of inodes reports 0, and so has no reserve.
	block := uint64(st.Bsize)
	if reserve := min(st.Blocks*block/100*reservedBytesPercent, maxReservedBytes); st.Bavail*block < reserve {
		return fmt.Errorf("%w (%d MiB must stay free): free up disk space on the node or use a smaller image", ErrNearlyFull, reserve>>20)
	}
	if reserve := min(st.Files/100*reservedInodesPercent, maxReservedInodes); st.Ffree < reserve {
		return fmt.Errorf("%w (%d inodes must stay free): delete files on the node or use a smaller image", ErrNearlyFull, reserve)
	}
	g.unchecked = checkEvery
	return nil
}

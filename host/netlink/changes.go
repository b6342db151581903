package netlink

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// Changes reports, for the cost of one system call, whether any link, address or route of a
// network namespace has changed. One goroutine at a time.
type Changes struct{ fd int }

// OpenChanges starts to record changes in the calling thread's network namespace.
func OpenChanges() (*Changes, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("watch links and routes: %w", err)
	}
	const groups = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR | unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV6_ROUTE
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		return nil, errors.Join(fmt.Errorf("watch links and routes: %w", err), unix.Close(fd))
	}
	return &Changes{fd}, nil
}

// Pending reports whether anything may have changed since the last call.
func (c *Changes) Pending() bool {
	const maxEvents = 4096 // more than the socket holds
	var discard [1]byte
	for n := range maxEvents {
		if _, err := unix.Read(c.fd, discard[:]); errors.Is(err, unix.EAGAIN) {
			return n > 0
		}
	}
	return true
}

// Close releases the socket, and with it the namespace.
func (c *Changes) Close() { _ = unix.Close(c.fd) }

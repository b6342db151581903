package dns

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

// Limits on concurrent work. One client gets at most half of each.
const (
	maxQueries     = 2048
	maxForwards    = 512
	maxConnections = 512
)

const (
	// maxRecords is more than the largest DNS message holds.
	maxRecords   = 4096
	writeTimeout = 5 * time.Second
)

// quota counts concurrent uses of something, in total and by client.
type quota struct {
	limit int

	mu       sync.Mutex
	total    int
	byClient map[netip.Addr]int
}

func newQuota(limit int) *quota { return &quota{limit: limit, byClient: map[netip.Addr]int{}} }

func (q *quota) acquire(client netip.Addr) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.total >= q.limit || q.byClient[client] >= q.limit/2 {
		return false
	}
	q.total++
	q.byClient[client]++
	return true
}

func (q *quota) release(client netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.total--
	if q.byClient[client]--; q.byClient[client] == 0 {
		delete(q.byClient, client)
	}
}

func clientOf(a net.Addr) netip.Addr {
	if ip, ok := a.(interface{ AddrPort() netip.AddrPort }); ok {
		return ip.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

// limitedListener closes connections beyond its quota, and all open ones when it is closed.
type limitedListener struct {
	net.Listener
	quota *quota

	mu   sync.Mutex
	open map[net.Conn]bool // nil once closed
}

func limitListener(l net.Listener, q *quota) *limitedListener {
	return &limitedListener{Listener: l, quota: q, open: map[net.Conn]bool{}}
}

func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.admit(c) {
			return &limitedConn{c, sync.OnceFunc(func() { l.release(c) })}, nil
		}
		_ = c.Close()
	}
}

func (l *limitedListener) admit(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil || !l.quota.acquire(clientOf(c.RemoteAddr())) {
		return false
	}
	l.open[c] = true
	return true
}

func (l *limitedListener) release(c net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, c)
	l.quota.release(clientOf(c.RemoteAddr()))
}

func (l *limitedListener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.open {
		_ = c.Close()
	}
	l.open = nil
	return l.Listener.Close()
}

// limitedConn adds the write timeout that the DNS library does not apply.
type limitedConn struct {
	net.Conn
	release func()
}

func (c *limitedConn) Write(b []byte) (n int, err error) {
	if err = c.SetWriteDeadline(time.Now().Add(writeTimeout)); err == nil {
		n, err = c.Conn.Write(b)
	}
	if err != nil {
		_ = c.Close()
	}
	return n, err
}

func (c *limitedConn) Close() error {
	c.release()
	return c.Conn.Close()
}

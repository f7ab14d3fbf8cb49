package ports

import (
	"net"
	"sync"
)

type nullListener struct {
	once   sync.Once
	closed chan struct{}
}

// NullListener returns a listener that never accepts a connection. It stands in for the cluster port of a node without
// peers, and of a command that only visits nodes.
func NullListener() net.Listener { return &nullListener{closed: make(chan struct{})} }

// Accept blocks until Close is called.
func (l *nullListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close unblocks Accept.
func (l *nullListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr returns a placeholder address.
func (l *nullListener) Addr() net.Addr { return &net.UnixAddr{Name: "none", Net: "none"} }

package server

import (
	"net"
	"sync"
)

// nullListener is a net.Listener that never accepts a connection. It stands in for the cluster port of a node
// without peers.
type noListener struct {
	once   sync.Once
	closed chan struct{}
}

func newNoListener() *noListener { return &noListener{closed: make(chan struct{})} }

// Accept blocks until Close is called.
func (l *noListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close unblocks Accept.
func (l *noListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr returns a placeholder address.
func (l *noListener) Addr() net.Addr { return &net.UnixAddr{Name: "none", Net: "none"} }

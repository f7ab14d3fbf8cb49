package pgwire

import (
	"context"
	"net"
	"slices"
)

// pendingConn is an accepted connection that has not completed startup and authentication.
type pendingConn struct {
	net.Conn
	host   string
	ctx    context.Context // cancelled when startup ends or times out
	cancel context.CancelFunc
}

// admit registers a new, unauthenticated connection, or returns nil if the server is shutting down. Pending
// connections have their own limit, so that a flood of them cannot use up the slots for sessions. At that limit,
// admit closes the oldest pending connection of the host that has the most.
func (s *Server) admit(conn net.Conn) *pendingConn {
	one := &pendingConn{Conn: conn, host: hostOf(conn.RemoteAddr())}
	one.ctx, one.cancel = context.WithTimeout(s.base, s.cfg.StartupTimeout)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		one.cancel()
		return nil
	}
	s.serving.Add(1)
	if s.pending = append(s.pending, one); len(s.pending) > s.cfg.MaxConnections+extraPendingConns {
		perHost := make(map[string]int)
		for _, other := range s.pending {
			perHost[other.host]++
		}
		busiest := slices.MaxFunc(s.pending, func(a, b *pendingConn) int { return perHost[a.host] - perHost[b.host] })
		i := slices.IndexFunc(s.pending, func(other *pendingConn) bool { return other.host == busiest.host })
		s.pending[i].cancel()
		_ = s.pending[i].Close()
		s.pending = slices.Delete(s.pending, i, i+1)
	}
	return one
}

// extraPendingConns is the amount by which the limit on pending connections exceeds MaxConnections.
const extraPendingConns = 64

// removePending unregisters a connection whose startup has ended, successfully or not.
func (s *Server) removePending(one *pendingConn) {
	one.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.pending, one); i >= 0 {
		s.pending = slices.Delete(s.pending, i, i+1)
	}
}

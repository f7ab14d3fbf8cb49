package pgwire

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/socket"
	"github.com/ssmr/ssmr/internal/security/certs"
	"github.com/ssmr/ssmr/internal/sql/session"
)

// ErrStatementStuck is returned by Shutdown if a statement keeps running after it was cancelled. The only remedy is
// to exit the process.
var ErrStatementStuck = errors.New("pgwire: statement did not stop after being cancelled")

// ErrServerClosed is returned by Serve after Shutdown.
var ErrServerClosed = errors.New("pgwire: server closed")

// Server serves clients of the PostgreSQL protocol.
type Server struct {
	cfg     Config
	backend session.Backend

	base             context.Context // parent of all statement contexts; cancelled by a forced shutdown
	cancelBase       context.CancelCauseFunc
	serving          sync.WaitGroup
	tlsLimiter       *certs.HandshakeLimiter
	statementStarted chan struct{} // wakes watchDisconnects when a statement starts
	// cancelTimeout is how long Shutdown waits for statements to stop after cancelling them.
	cancelTimeout time.Duration
	drains        atomic.Int32 // number of calls of Drain that are in effect

	mu         sync.Mutex // guards the fields below
	listeners  map[net.Listener]struct{}
	conns      map[uint32]*conn // by process id
	pending    []*pendingConn   // connections not yet authenticated, oldest first
	lastPID    uint32           // last assigned process ID, modulo pidsPerNode
	nodeNumber uint32
	closed     bool // Shutdown has been called
	watching   bool
}

// New returns a Server that opens its sessions on backend.
func New(cfg Config, backend session.Backend) (*Server, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	base, cutOff := context.WithCancelCause(context.Background())
	return &Server{
		cfg: cfg, backend: backend, base: base, cancelBase: cutOff, tlsLimiter: certs.NewHandshakeLimiter(), cancelTimeout: 15 * time.Second,
		listeners:        make(map[net.Listener]struct{}),
		conns:            make(map[uint32]*conn),
		statementStarted: make(chan struct{}, 1),
	}, nil
}

// Serve accepts clients until Shutdown, and then returns ErrServerClosed. It may
// be called for several listeners, which it closes.
func (s *Server) Serve(l net.Listener) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		_ = l.Close()
		return ErrServerClosed
	}
	s.listeners[l] = struct{}{}
	if !s.watching {
		s.watching = true
		go s.watchDisconnects()
	}
	s.mu.Unlock()
	for {
		c, err := l.Accept()
		if err != nil {
			if s.isClosed() {
				return ErrServerClosed
			}
			if errors.Is(err, net.ErrClosed) {
				return err
			}
			s.cfg.Logger.Warn("could not accept client connection", "error", err)
			time.Sleep(50 * time.Millisecond)
			continue
		}
		one := s.admit(c)
		if one == nil {
			_ = c.Close()
			continue
		}
		go func() {
			defer s.serving.Done()
			s.serve(one)
		}()
	}
}

// disconnectPollInterval is the minimum interval at which the server checks whether clients with running statements
// are still connected. With hundreds of clients the interval grows, to keep polling below 1% of a CPU. It is then
// the sum of pollDelayPerClient for each connection and pollDelayPerStatement for each running statement.
const disconnectPollInterval, pollDelayPerClient, pollDelayPerStatement = 50 * time.Millisecond, 10 * time.Microsecond, 100 * time.Microsecond

// watchDisconnects cancels the statements of clients that have disconnected, until the server has shut down. A
// statement that does no network I/O would not notice otherwise.
func (s *Server) watchDisconnects() {
	var conns []*conn
	var sockets []net.Conn
	for running := 0; ; {
		if running == 0 {
			select {
			case <-s.statementStarted:
			case <-time.After(time.Second): // wake periodically to notice a shutdown
			}
		}
		time.Sleep(max(disconnectPollInterval, time.Duration(len(conns))*pollDelayPerClient+time.Duration(running)*pollDelayPerStatement))
		s.mu.Lock()
		conns = slices.AppendSeq(conns[:0], maps.Values(s.conns))
		ended := s.closed && len(conns) == 0
		s.mu.Unlock()
		if ended {
			return
		}
		sockets = sockets[:0]
		for _, c := range conns {
			if c.needsDisconnectCheck() {
				sockets = append(sockets, c.socket)
			}
		}
		if running = len(sockets); socket.MayHaveHungUp(sockets) {
			for _, c := range conns {
				c.cancelIfDisconnected()
			}
		}
		clear(sockets)
		clear(conns)
	}
}

// register assigns a connection its process ID and cancel key. It returns false if no connection slot is free or
// the server is draining.
func (s *Server) register(c *conn) bool {
	var secret [4]byte
	_, _ = rand.Read(secret[:])
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isDraining() || len(s.conns) >= s.cfg.MaxConnections+s.cfg.ReservedConnections {
		return false
	}
	c.reserved = len(s.conns) >= s.cfg.MaxConnections
	c.pid = s.nextPID()
	c.secret = binary.BigEndian.Uint32(secret[:])
	s.conns[c.pid] = c
	return true
}

// SetNodeNumber sets the number that identifies this node within the cluster. It must be less than NodeNumberLimit. It
// is part of every later backend process ID, which makes the IDs unique across nodes.
func (s *Server) SetNodeNumber(number uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodeNumber = number
}

// NewPID returns a process ID for a short session that has no connection. The ID is not assigned again until the
// node's range of IDs wraps around.
func (s *Server) NewPID() uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nextPID()
}

// nextPID returns the next process ID that no connection has. The caller must hold mu.
func (s *Server) nextPID() uint32 {
	for {
		s.lastPID = (s.lastPID + 1) % pidsPerNode
		pid := s.nodeNumber*pidsPerNode + s.lastPID
		if _, taken := s.conns[pid]; !taken && s.lastPID > 0 {
			return pid
		}
	}
}

func (s *Server) unregister(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.pid)
}

// handleCancelRequest handles a CancelRequest for a session on any node.
func (s *Server) handleCancelRequest(ctx context.Context, pid, secret uint32) {
	s.mu.Lock()
	own := NodeOfPID(pid) == s.nodeNumber
	s.mu.Unlock()
	if own {
		s.CancelWithKey(pid, secret)
	} else if s.cfg.ForwardCancel != nil {
		s.cfg.ForwardCancel(ctx, pid, secret)
	}
}

// CancelWithKey cancels the statement of a local session. A wrong key is silently ignored, as the protocol requires.
func (s *Server) CancelWithKey(pid, secret uint32) {
	if c := s.connection(pid); c != nil && c.secret == secret {
		c.cancelRunning(errCancelRequest)
	}
}

// Connections returns the number of clients that are being served.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

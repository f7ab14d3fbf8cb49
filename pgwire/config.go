package pgwire

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

const (
	// NodeNumberLimit is the exclusive upper limit of the argument of Server.SetNodeNumber.
	NodeNumberLimit = 1 << 7
	// pidsPerNode is the size of each node's range of backend process IDs.
	pidsPerNode = 1 << 31 / NodeNumberLimit
)

// NodeOfPID returns the number of the node that owns a backend process ID.
func NodeOfPID(pid uint32) uint32 { return pid / pidsPerNode }

// Config configures a Server. Zero values select the defaults.
type Config struct {
	// MaxConnections limits the number of concurrent sessions. Further clients get SQLSTATE 53300. Default: 1000.
	MaxConnections int
	// ReservedConnections is the number of extra connections beyond MaxConnections that are reserved for
	// superusers. The backend enforces that restriction (see session.Startup.Reserved).
	ReservedConnections int
	// MaxMessageBytes limits the size of a client message. Default: 64 MiB.
	MaxMessageBytes int
	// StartupTimeout limits the time from accepting a connection to the end of authentication. Default: 1 minute, like
	// authentication_timeout in PostgreSQL.
	StartupTimeout time.Duration
	// Memory is the budget that clients' messages, statements and results are charged to. nil means unlimited.
	Memory *memory.Budget
	// TimeSlices schedules clients that pipeline many messages without waiting for responses. nil disables this
	// scheduling.
	TimeSlices *timeslice.Scheduler
	// Access supplies the authentication rules and password secrets. If it is nil, every client is admitted without
	// authentication.
	Access AccessControl
	// ForwardCancel receives the cancel requests for the process IDs of other nodes, which a load balancer may send
	// here. It should pass them to Server.CancelWithKey there. If it is nil, they are ignored.
	ForwardCancel func(ctx context.Context, pid, secret uint32)
	// TLS returns the TLS configuration for a new connection. If it is nil, TLS is not offered.
	TLS    func() *tls.Config
	Logger *slog.Logger // nil discards log output
	// Audit logs successful and rejected logins. If it is nil, rejected logins go to Logger.
	Audit *slog.Logger
}

const (
	defaultMaxConnections  = 1000
	defaultMaxMessageBytes = 64 << 20
	defaultStartupTimeout  = time.Minute
)

func (c Config) withDefaults() (Config, error) {
	if c.MaxConnections < 0 || c.MaxMessageBytes < 0 || c.StartupTimeout < 0 {
		return c, fmt.Errorf("pgwire: negative limit in %+v", c)
	}
	c.MaxConnections = cmp.Or(c.MaxConnections, defaultMaxConnections)
	c.MaxMessageBytes = cmp.Or(c.MaxMessageBytes, defaultMaxMessageBytes)
	if c.MaxMessageBytes < maxStartupBytes {
		return c, errors.New("pgwire: MaxMessageBytes is smaller than a startup packet")
	}
	c.StartupTimeout = cmp.Or(c.StartupTimeout, defaultStartupTimeout)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c, nil
}

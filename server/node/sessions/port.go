// Package sessions admits clients to a node, and reaches the sessions of all nodes.
//
// A Port opens first, so that a port conflict is found before anything else starts. Its clients get a "starting up" error
// that says what the node is waiting for, until the node calls Admit. A Cluster lists and signals the sessions of all
// nodes.
package sessions

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// Catalog is the node's view of the oracle. See oracle.Cache.
type Catalog interface {
	Catalog() *catalog.Snapshot
	Refresh(context.Context) error
}

// Config configures a Port.
type Config struct {
	// Protocol configures the server. Listen sets its fields Access and ForwardCancel.
	Protocol pgwire.Config
	Rules    auth.Rules
	Fail     func(error) // stops the node
	Logger   *slog.Logger
}

// Backend contains the parts of a node that logins and sessions need.
type Backend struct {
	Planner session.Backend
	Catalog Catalog
	Peers   *rpc.Peers
	// Secret is unique to the cluster. See pgwire.AccessControl.
	Secret []byte
}

// Port is the client port. It authenticates clients by the access rules and the catalog's roles, and opens their
// sessions. It is safe for concurrent use.
type Port struct {
	*pgwire.Server
	cfg      Config
	listener net.Listener
	served   sync.WaitGroup

	backend       atomic.Pointer[Backend] // nil until Admit
	startupStatus atomic.Value            // a string
	background    sync.Map                // process ID -> context.CancelCauseFunc
}

// Listen starts serving l, and takes ownership of it.
func Listen(l net.Listener, cfg Config) (_ *Port, err error) {
	p := &Port{cfg: cfg, listener: l}
	cfg.Protocol.Access, cfg.Protocol.ForwardCancel = p, p.forwardCancel
	if p.Server, err = pgwire.New(cfg.Protocol, p); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	p.served.Go(func() {
		if err := p.Serve(l); !errors.Is(err, pgwire.ErrServerClosed) {
			cfg.Fail(fmt.Errorf("client port: %w", err))
		}
	})
	return p, nil
}

// Close waits for the open transactions and closes the port. Call Shutdown first to limit the wait.
func (p *Port) Close() error {
	defer p.served.Wait()
	return p.Shutdown(context.Background())
}

// Addr returns the address that clients connect to.
func (p *Port) Addr() net.Addr { return p.listener.Addr() }

// SetStartupStatus records why startup is waiting, or "" if there is no reason to report. Rejected clients see the text
// in the error detail.
func (p *Port) SetStartupStatus(what string) { p.startupStatus.Store(what) }

// Admit lets clients log in.
func (p *Port) Admit(b Backend) { p.backend.Store(&b) }

// Serving reports whether Admit has been called.
func (p *Port) Serving() bool { return p.backend.Load() != nil }

// Catalog returns the node's catalog, or nil while the node is starting.
func (p *Port) Catalog() *catalog.Snapshot {
	if b := p.backend.Load(); b != nil {
		return b.Catalog.Catalog()
	}
	return nil
}

// Open implements session.Backend.
func (p *Port) Open(ctx context.Context, start session.Startup) (session.Session, error) {
	if b := p.backend.Load(); b != nil {
		return b.Planner.Open(ctx, start)
	}
	e := errStartingUp()
	if what, _ := p.startupStatus.Load().(string); what != "" {
		e.Detail = "The node is " + what + "."
	}
	return nil, e
}

func errStartingUp() *pgerror.Error {
	return pgerror.New(pgerror.CannotConnectNow, "the database system is starting up")
}

// EndSession terminates a session on this node.
func (p *Port) EndSession(pid uint32, reason *pgerror.Error) { p.Terminate(pid, reason) }

// Connectionless opens sessions that have no client connection, such as the console's.
type Connectionless struct{ Port *Port }

// Open assigns a process ID and opens the session.
func (c Connectionless) Open(ctx context.Context, start session.Startup) (session.Session, error) {
	start.PID = c.Port.NewPID()
	return c.Port.Open(ctx, start)
}

// Rule returns the access rule that matches a client. During startup, it fails unless the client is
// trusted whatever its role's memberships are. Only such a client may learn from Open what the node is waiting for.
func (p *Port) Rule(c *auth.Client) (rule *auth.Rule, err error) {
	snap := p.Catalog()
	if snap == nil {
		c.Member = func(string) bool {
			err = errStartingUp()
			return false
		}
	} else if snap.Role(c.User) != nil {
		c.Member = func(of string) bool {
			group := snap.Role(of)
			return group != nil && snap.IsMember(snap.Role(c.User).ID, group.ID)
		}
	}
	rule = p.cfg.Rules.Match(c)
	if snap == nil && (rule == nil || rule.Method != auth.Trust || rule.RequireCert) {
		return nil, errStartingUp() // pg_isready takes any other rejection for a server that is ready
	}
	return rule, err
}

// Secret returns a user's password verifier, or "" if the role does not exist or has expired. It first refreshes
// the catalog from the oracle. If the oracle is unreachable, it uses the cached catalog. It fails during startup,
// when the catalog may be empty and a correct password would appear to be wrong.
func (p *Port) Secret(ctx context.Context, user string) (string, error) {
	if !p.Serving() {
		return "", errStartingUp()
	}
	cache := p.backend.Load().Catalog
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := cache.Refresh(ctx); err != nil && ctx.Err() == nil {
		p.cfg.Logger.Debug("could not refresh the catalog; authenticating with the cached catalog", "error", err)
	}
	role := cache.Catalog().Role(user)
	if role == nil || !role.ValidUntil.IsZero() && time.Now().After(role.ValidUntil) {
		return "", nil
	}
	return role.Secret, nil
}

// ClusterSecret returns a value that is unique to this cluster. It may be called only after Secret has succeeded.
func (p *Port) ClusterSecret() []byte { return p.backend.Load().Secret }

package sessions

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// Signal is the request of rpc.MethodSignal. End terminates the session instead of canceling its statement.
type Signal struct {
	PID uint32 `json:"pid"`
	End bool   `json:"end"`
	// Key is the secret key of a client's cancel request. It is nil if the sender has checked the privileges.
	Key *uint32 `json:"key,omitempty"`
	// QueryBegan, if not 0, restricts the signal to the statement that began at that time.
	QueryBegan int64 `json:"query_began,omitempty"`
}

// Cluster implements admin.ClusterSessions, which provides access to the sessions of all nodes.
type Cluster struct {
	Port  *Port
	Peers *rpc.Peers
	// Local lists this node's sessions.
	Local func() []pgcatalog.Activity
}

// Serve starts answering other nodes.
func (c Cluster) Serve() {
	rpc.Provide(c.Peers, rpc.MethodActivity, c.Local)
	rpc.Serve(c.Peers, rpc.MethodSignal, func(_ context.Context, s Signal) (bool, error) { return c.deliver(s), nil })
}

// Activity returns the activity of the sessions on all nodes.
func (c Cluster) Activity(ctx context.Context) ([]pgcatalog.Activity, error) {
	return rpc.Gather[pgcatalog.Activity](ctx, c.Peers, rpc.MethodActivity, nil)
}

// Signal cancels the statement of a session on any node, or terminates the session if end is true. It reports
// whether the session exists.
func (c Cluster) Signal(ctx context.Context, pid uint32, end bool) (exists bool, err error) {
	return c.send(ctx, Signal{PID: pid, End: end})
}

// CancelStatement cancels the statement that Activity has reported, unless its session has begun another one.
func (c Cluster) CancelStatement(ctx context.Context, of *pgcatalog.Activity) error {
	s := Signal{PID: uint32(of.PID)}
	hasClient := of.Client != "" // all statements of an internal session belong to one job
	if hasClient {
		s.QueryBegan = of.QueryBegan
	}
	_, err := c.send(ctx, s)
	return err
}

func (c Cluster) deliver(s Signal) (exists bool) {
	isTarget := func(a pgcatalog.Activity) bool { return uint32(a.PID) == s.PID && a.QueryBegan == s.QueryBegan }
	if s.QueryBegan != 0 && !slices.ContainsFunc(c.Local(), isTarget) {
		return false
	}
	return c.Port.signal(s)
}

func (c Cluster) send(ctx context.Context, s Signal) (exists bool, err error) {
	node := membership.MemberWithNumber(c.Peers.Members.Record(), pgwire.NodeOfPID(s.PID))
	if node == nil {
		return false, nil
	} else if node.Name == c.Peers.Self() {
		return c.deliver(s), nil
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	return rpc.Call[bool](ctx, c.Peers, node.Name, rpc.MethodSignal, s)
}

// forwardCancel passes a client's cancel request to the session's node.
func (p *Port) forwardCancel(ctx context.Context, pid, key uint32) {
	if b := p.backend.Load(); b != nil {
		_, _ = Cluster{Port: p, Peers: b.Peers}.send(ctx, Signal{PID: pid, Key: &key})
	}
}

// RunInBackground calls work with a new process ID, and with a context that ends if that process is signaled.
func (c Cluster) RunInBackground(ctx context.Context, work func(ctx context.Context, pid uint32) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	pid := c.Port.NewPID()
	c.Port.background.Store(pid, cancel)
	defer c.Port.background.Delete(pid)
	return work(ctx, pid)
}

func (p *Port) signal(s Signal) (exists bool) {
	if s.Key != nil {
		p.CancelWithKey(s.PID, *s.Key)
		return false // the client gets no answer
	}
	if cancel, found := p.background.Load(s.PID); found {
		cancel.(context.CancelCauseFunc)(pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request"))
		return true
	}
	if s.End {
		return p.Terminate(s.PID, nil)
	}
	return p.Cancel(s.PID)
}

const (
	// sweepInterval is the interval between searches for orphaned temporary tables.
	sweepInterval      = time.Minute
	sweepRetryInterval = time.Second
)

// Planner drops the temporary tables of ended sessions. See planner.Backend.
type Planner interface {
	DropTemporary(ctx context.Context, own func(pid uint32) bool) error
}

// SweepTemporaryTables periodically drops the temporary tables that the sessions of node self have left behind,
// including those from before the last restart, and those of removed nodes. Dropping them requires other nodes, so a
// failed sweep is retried soon. It returns when ctx ends.
func SweepTemporaryTables(ctx context.Context, self object.NodeID, cache Catalog, planner Planner) {
	own := func(pid uint32) bool {
		// A catalog that has a session's temporary tables also has the session's node.
		node := membership.MemberWithNumber(&cache.Catalog().Cluster, pgwire.NodeOfPID(pid))
		return node == nil || node.Name == self
	}
	for ctx.Err() == nil {
		pause := sweepInterval
		if planner.DropTemporary(ctx, own) != nil {
			pause = sweepRetryInterval
		}
		backoff.Sleep(ctx, pause)
	}
}

package planner

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/sysviews/activity"
)

// proxySession stands in for the sessions of other nodes that have the same delegation.Session. It runs one statement at a
// time, holds nothing in between, and does not appear in pg_stat_activity.
type proxySession struct {
	*Session
	cancel context.CancelCauseFunc // ends the running statement
	// sequenceFunctions implements nextval. Only statements with routines have the transaction that it needs.
	sequenceFunctions func(function, name string) (int64, error)
}

const (
	// maxIdleProxies limits the proxy sessions that a node keeps for reuse.
	maxIdleProxies = 256
	// maxIdleCacheBytes limits the parsed routines of these sessions, which no account is charged for.
	maxIdleCacheBytes = 32 << 20
)

// proxyPool holds the idle proxy sessions, by their encoded delegation.Session.
type proxyPool struct {
	mu          sync.Mutex // guards the fields below
	idle        map[string][]*proxySession
	count       int
	cachedBytes int64
}

func (pp *proxyPool) take(key string) *proxySession {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	list := pp.idle[key]
	if len(list) == 0 {
		return nil
	}
	s := list[len(list)-1]
	pp.idle[key] = list[:len(list)-1]
	pp.count--
	pp.cachedBytes -= s.routines.CachedBytes()
	return s
}

func (pp *proxyPool) put(key string, s *proxySession) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	if pp.idle == nil || max(pp.count, len(pp.idle)) >= maxIdleProxies || pp.cachedBytes > maxIdleCacheBytes {
		pp.idle = make(map[string][]*proxySession)
		pp.count, pp.cachedBytes = 0, 0
	}
	pp.idle[key] = append(pp.idle[key], s)
	pp.count++
	pp.cachedBytes += s.routines.CachedBytes()
}

func (b *Backend) openProxy(encoded string) (*proxySession, error) {
	if s := b.proxies.take(encoded); s != nil {
		return s, nil
	}
	d, err := delegation.DecodeSession([]byte(encoded))
	if err != nil {
		return nil, err
	}
	s := new(proxySession)
	if s.Session, err = newSession(b, session.Startup{User: d.Login.Name, Database: d.Database, Memory: b.cfg.Memory.Open()}); err != nil {
		return nil, err
	}
	s.conn.Activity, s.catalog.Database, s.names.TempSchema = new(activity.Entry), d.DatabaseOID, cmp.Or(d.TempSchema, s.names.TempSchema)
	s.identity.Login, s.identity.AssumedRoles = d.Login.ID, map[string]object.RoleID{d.User.Name: d.User.ID, d.Current.Name: d.Current.ID}
	s.settings.Values = settings.NewValues(s.conn.Memory) // without this node's defaults
	for _, v := range d.Settings {
		s.settings.Values.SetInitial(v.Key, v.Value)
	}
	s.isProxy, s.conn.Client = true, s
	s.restrictFunctions()
	s.refreshSettings()
	return s, nil
}

// restrictFunctions leaves only the functions that give the same result as in the client's session. A call of any other fails
// with 0A000, so that the statement runs there.
func (s *proxySession) restrictFunctions() {
	all := s.functions
	s.sequenceFunctions = all.Sequence
	s.functions = sqlfn.Session{
		Database: all.Database, Version: all.Version, Clock: all.Clock, CheckSchemaUsage: all.CheckSchemaUsage, Privilege: all.Privilege,
		Setting: func(name string) (string, bool) {
			if strings.HasPrefix(strings.ToLower(name), "transaction") {
				s.cancel(delegation.ErrUnsuitable)
			}
			return all.Setting(name)
		},
		Channels: func() []string {
			s.cancel(delegation.ErrUnsuitable)
			return nil
		},
	}
}

// Notice implements session.Client. The client must get a notice while the statement runs, so the statement goes back.
func (s *proxySession) Notice(session.Notice) { s.cancel(delegation.ErrUnsuitable) }

// ParameterStatus implements session.Client. Only the SET clauses of routines change settings here, and they end with the call.
func (s *proxySession) ParameterStatus(string, string) {}

// Join implements execute.Proxy.
func (s *proxySession) Join(tx *txn.Transaction) (leave func()) {
	s.tx.Step(txnblock.OnFirstStatement)
	s.tx.Txn = tx
	s.tx.Modes = txnblock.Modes{Isolation: "read committed"}
	if tx.Isolation() == txn.Serializable {
		s.tx.Modes.Isolation = txnblock.LevelSerializable
	}
	s.tx.Replay.Disable()
	s.functions.Sequence = s.sequenceFunctions
	return func() {
		s.functions.Sequence = nil
		s.portals.CloseAll()
		s.tx.Step(txnblock.OnRollback)
		s.tx.Reset()
	}
}

// HasCursors implements execute.Proxy.
func (s *proxySession) HasCursors() bool { return s.portals.HasOthers() }

// Generated implements execute.Proxy.
func (s *proxySession) Generated() []delegation.Generated { return s.sequences.Generated() }

// RunDelegated runs a statement that a session of another node has delegated, and returns the encoded delegation.Reply.
func (b *Backend) RunDelegated(ctx context.Context, message []byte) []byte {
	reply, err := b.runDelegated(ctx, message)
	if err != nil {
		reply = &delegation.Reply{Verdict: delegation.Interrupted}
	}
	return delegation.AppendReply(make([]byte, 0, 512), reply)
}

func (b *Backend) runDelegated(ctx context.Context, message []byte) (*delegation.Reply, error) {
	request, err := delegation.DecodeRequest(message)
	if err != nil {
		return nil, err
	}
	if b.deps.Catalog.Catalog().Version != request.CatalogVersion {
		return nil, routing.ErrReplan
	}
	s, err := b.openProxy(request.Session)
	if err != nil {
		return nil, err
	}
	reply, err := s.run(ctx, request)
	b.proxies.put(request.Session, s)
	return reply, err
}

func (s *proxySession) run(ctx context.Context, request *delegation.Request) (_ *delegation.Reply, err error) {
	ctx, s.cancel = context.WithCancelCause(ctx)
	defer func() {
		s.cancel(nil)
		s.endCall()
		s.frame.Starting = nil
		s.sequences.Restore(sessionenv.SequenceValues{})
		s.frame.ReleaseMemory()
		s.conn.Memory.Close()
	}()
	s.conn.ChargeTo(s.identity.QuotaRole()) // the role may have been altered while the proxy was idle
	f := &s.functions
	f.PID, f.TransactionTime, f.StatementTime, f.LastUUIDTime = request.PID, request.TransactionTime, request.StatementTime, request.LastUUIDTime
	s.frame.Began = s.backend.deps.Clock.Now()
	s.frame.Ctx, s.catalog.CaughtUp, s.settings.Derived.Format.Now = ctx, false, request.TransactionTime
	var p *plan.Plan
	params := request.Params
	if request.Text != "" {
		if p, params, err = s.plan(ctx, &request.Statement); err != nil {
			return nil, err
		}
	}
	var effects sessionenv.Effects
	defer s.frame.Compute(p, &effects)()
	return s.backend.deps.Executor.RunDelegated(ctx, request, p, params, s.settings.Derived.Execution, s), nil
}

// plan returns the plan of a delegated statement, and the values of its parameters.
func (s *proxySession) plan(ctx context.Context, d *delegation.Statement) (p *plan.Plan, params []datum.Datum, err error) {
	st := &prepared.Statement{Text: d.Text, Declared: d.Types}
	if err := s.frame.PlanningMemory.Set(ctx, lexer.EstimateMemory(ctx, st.Text)); err != nil {
		return nil, nil, err
	}
	if err := s.planner.Analyze(ctx, st); err != nil {
		return nil, nil, err
	}
	if p, params = st.Plan, d.Params; st.Literals != nil {
		params = st.Literals
	}
	if p == nil || st.Snap.Version != d.CatalogVersion || len(params) != len(p.Params) {
		return nil, nil, routing.ErrReplan
	}
	s.frame.Starting = st
	s.settings.Derived.Execution.Planning = st.PlanningTime
	if p.HasVariants() {
		p, err = s.planner.VariantFor(ctx, st, params, true)
	}
	return p, params, err
}

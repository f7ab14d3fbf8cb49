package planner

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/activity"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/settings"
)

// delegationModes maps the values of ssmr.delegation.
var delegationModes = map[string]delegation.Mode{"off": delegation.Off, "auto": delegation.Auto, "always": delegation.Always}

// describeForDelegate implements stmt.Settings.Describe.
func (s *Session) describeForDelegate(out *delegation.Statement) (key uint64, ok bool) {
	if s.frame.outer != nil || s.identity.security.active() { // the statements of routines have variables
		return 0, false
	}
	snap := s.catalog.current()
	if st := s.frame.starting; st != nil {
		if st.deferred || st.cursor || st.scope != nil || st.snap != snap || len(st.text) > delegation.MaxStatementBytes {
			return 0, false
		}
		if out.Text, out.Types = st.text, st.declared; st.literals != nil {
			out.Types, out.Params = nil, nil
		}
		key = uint64(st.normalized(cmp.Or(s.frame.ctx, context.Background())).ID) + uint64(s.catalog.database)
	}
	f := &s.functions
	out.Session, out.CatalogVersion, out.PID = s.encodeForDelegate(snap), snap.Version, f.PID
	out.TransactionTime, out.StatementTime, out.LastUUIDTime = f.TransactionTime, f.StatementTime, f.LastUUIDTime
	return key, out.Session != ""
}

// encodedSession caches the result of encodeForDelegate.
type encodedSession struct {
	text          string
	hasTempSchema bool
}

// encodeForDelegate returns the encoded delegation.Session, or "" if a proxy cannot stand in for the session.
func (s *Session) encodeForDelegate(snap *catalog.Snapshot) string {
	cached, hasTempSchema := &s.settings.derived.encoded, snap.Schema(s.names.tempSchema) != nil
	if s.settings.values.Reserved() > delegation.MaxSessionBytes {
		return ""
	}
	if cached.text != "" && cached.hasTempSchema == hasTempSchema {
		return cached.text
	}
	ident := &s.identity
	d := delegation.Session{
		Database: s.conn.Database, DatabaseOID: s.catalog.database,
		Login:   delegation.Role{ID: ident.login, Name: s.conn.User},
		User:    delegation.Role{ID: ident.owner.id, Name: ident.owner.name},
		Current: delegation.Role{ID: ident.acting.id, Name: ident.acting.name},
	}
	if hasTempSchema {
		d.TempSchema = s.names.tempSchema
	}
	for _, key := range s.settings.values.ExplicitKeys() {
		value, _ := s.settings.values.Explicit(key)
		if key == settings.ReplicationRole && value == "replica" { // its effect depends on the privileges at the time of SET
			return ""
		}
		d.Settings = append(d.Settings, delegation.Setting{Key: key, Value: value})
	}
	*cached = encodedSession{string(delegation.AppendSession(nil, &d)), hasTempSchema}
	return cached.text
}

// proxySession stands in for the sessions of other nodes that have the same delegation.Session. It runs one statement at a
// time, holds nothing in between, and does not appear in pg_stat_activity.
type proxySession struct {
	*Session
	cancel context.CancelCauseFunc // ends the running statement
}

// maxIdleProxies limits the proxy sessions that a node keeps for reuse.
const maxIdleProxies = 256

// proxyPool holds the idle proxy sessions, by their encoded delegation.Session.
type proxyPool struct {
	mu    sync.Mutex // guards the fields below
	idle  map[string][]*proxySession
	count int
}

func (pp *proxyPool) take(key string) *proxySession {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	list := pp.idle[key]
	if len(list) == 0 {
		return nil
	}
	pp.idle[key], pp.count = list[:len(list)-1], pp.count-1
	return list[len(list)-1]
}

func (pp *proxyPool) put(key string, s *proxySession) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	if pp.idle == nil || max(pp.count, len(pp.idle)) >= maxIdleProxies {
		pp.idle, pp.count = make(map[string][]*proxySession), 0
	}
	pp.idle[key], pp.count = append(pp.idle[key], s), pp.count+1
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
	s.conn.activity, s.catalog.database, s.names.tempSchema = new(activity.Entry), d.DatabaseOID, cmp.Or(d.TempSchema, s.names.tempSchema)
	s.identity.login, s.identity.assumedRoles = d.Login.ID, map[string]object.RoleID{d.User.Name: d.User.ID, d.Current.Name: d.Current.ID}
	s.settings.values = settings.NewValues(s.conn.Memory) // without this node's defaults
	for _, v := range d.Settings {
		s.settings.values.SetInitial(v.Key, v.Value)
	}
	s.restrictFunctions()
	s.refreshSettings()
	return s, nil
}

// restrictFunctions leaves only the functions that give the same result as in the client's session. A call of any other fails
// with 0A000, so that the statement runs there.
func (s *proxySession) restrictFunctions() {
	all := s.functions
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
		s.frame.releaseMemory()
		s.conn.Memory.Close()
	}()
	s.conn.chargeTo(s.identity.quotaRole()) // the role may have been altered while the proxy was idle
	f := &s.functions
	f.PID, f.TransactionTime, f.StatementTime, f.LastUUIDTime = request.PID, request.TransactionTime, request.StatementTime, request.LastUUIDTime
	s.frame.ctx, s.catalog.caughtUp, s.settings.derived.format.Now = ctx, false, request.TransactionTime
	var p *plan.Plan
	params := request.Params
	if request.Text != "" {
		if p, params, err = s.plan(ctx, &request.Statement); err != nil {
			return nil, err
		}
	}
	return s.backend.deps.Executor.RunDelegated(ctx, request, p, params, s.settings.derived.execution), nil
}

// plan returns the plan of a delegated statement, and the values of its parameters.
func (s *proxySession) plan(ctx context.Context, d *delegation.Statement) (p *plan.Plan, params []datum.Datum, err error) {
	st := &statement{text: d.Text, declared: d.Types}
	if err := s.frame.planningMemory.Set(ctx, lexer.EstimateMemory(ctx, st.text)); err != nil {
		return nil, nil, err
	}
	if err := s.planner.analyze(ctx, st); err != nil {
		return nil, nil, err
	}
	if p, params = st.plan, d.Params; st.literals != nil {
		params = st.literals
	}
	if p == nil || st.snap.Version != d.CatalogVersion || len(params) != len(p.Params) {
		return nil, nil, routing.ErrReplan
	}
	s.settings.derived.execution.Planning = st.planningTime
	if len(p.Assumptions) > 0 {
		p, err = s.planner.variantFor(ctx, st, params, true)
	}
	return p, params, err
}

package planner

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sqllog"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// portal is a portals.Portal together with its execution. It implements portals.Run.
type portal struct {
	portals.Portal
	run     statementRun
	elapsed time.Duration // total time spent in Execute
}

// newPortal implements portals.Set.New.
func (s *Session) newPortal() *portals.Portal {
	p := &portal{run: statementRun{s: s}}
	p.Run = p
	return &p.Portal
}

// portalOf returns the portal that newPortal has created around p.
func portalOf(p *portals.Portal) *portal { return p.Run.(*portal) }

// bind gives a new portal its statement and parameter values.
func (p *portal) bind(st *prepared.Statement, params []datum.Datum) {
	p.Statement = st
	p.run = statementRun{s: p.run.s, st: st, params: params, columns: st.Description.Columns}
}

// Bind creates a portal from a prepared statement and parameter values.
func (s *Session) Bind(ctx context.Context, name, statement string, params []datum.Datum, formats []int16) error {
	if st := s.statements.Get(statement); st != nil && s.settings.Derived.LogMinDuration >= 0 { // Bind can wait for a schema change
		var timer sqllog.Timer
		ctx, timer = s.log.StartTimer(ctx)
		timer.Began = s.backend.deps.Clock.Now()
		defer timer.LogStep("bind", st.Text)
	}
	err := s.bindPortal(ctx, name, statement, params, formats)
	if err != nil {
		err = s.clientError(ctx, err)
		s.log.CountFailure(0, err)
		s.abortOnError()
	}
	return err
}

func (s *Session) bindPortal(ctx context.Context, name, statement string, params []datum.Datum, formats []int16) error {
	st := s.statements.Get(statement)
	if st == nil {
		return prepared.ErrNotFound(statement)
	}
	if s.tx.Aborted() && (!ast.ClassOf(st.Tree).EndsAbort || len(params) > 0) {
		return txnblock.ErrAborted
	}
	if len(params) != len(st.Description.Params) {
		return pgerror.New(pgerror.ProtocolViolation, "bind message supplies %d parameters, but prepared statement \"%s\" requires %d",
			len(params), statement, len(st.Description.Params))
	}
	if st.Plan != nil && st.Snap != s.catalog.Current() {
		if _, err := s.planner.PlanFor(ctx, st); err != nil {
			return err
		}
	}
	s.refreshColumns(st)
	if old := s.portals.Get(name); old != nil {
		if name != "" {
			return portals.ErrExists(name)
		}
		s.portals.Drop(old)
	}
	p, err := s.portals.Create(name)
	if err != nil {
		return err
	}
	p.Description = session.Portal{Columns: st.Description.Columns, Formats: append(p.Description.Formats[:0], formats...)}
	if err := p.Held.Add(ctx, int64(len(name)+2*len(formats))+parameterBytes(params)); err != nil {
		s.portals.Drop(p)
		return err
	}
	portalOf(p).bind(st, params)
	st.RefCount++
	if st.Plan == nil {
		return nil
	}
	if lock := st.Plan.RowLock(); lock != nil && s.tx.Modes.ReadOnly && !s.temporary.WritesOnlyTempTables(st.Plan) {
		return txnblock.ErrReadOnly(st.Plan, lock)
	}
	if isConstantQuery(st.Plan) {
		return portalOf(p).evaluateConstants(ctx)
	}
	return nil
}

// evaluateConstants computes the first row of a constant query. PostgreSQL evaluates constants during planning,
// which happens at Bind, so errors in them must be reported by Bind.
func (p *portal) evaluateConstants(ctx context.Context) error {
	ctx, end := p.run.s.beginCall(ctx)
	defer end()
	if err := p.Start(ctx); err != nil {
		return err
	}
	return p.run.peek(ctx)
}

// Start starts executing the portal's statement.
func (p *portal) Start(ctx context.Context) error {
	p.Begun, p.run.startedAt = true, p.run.s.frame.Began
	if err := p.startRun(ctx); err != nil {
		return err
	}
	if !prepared.SameResult(p.Description.Columns, p.run.columns) {
		return prepared.ErrResultChanged()
	}
	return nil
}

func (p *portal) startRun(ctx context.Context) error {
	defer p.markRunning()()
	return p.run.start(ctx)
}

// markRunning keeps the routines of the portal's statement from using or closing the portal, until end is called.
func (p *portal) markRunning() (end func()) {
	p.Running = true
	return func() { p.Running = false }
}

// Portal describes a portal.
func (s *Session) Portal(name string) (*session.Portal, error) {
	p := s.portals.Get(name)
	if p == nil {
		return nil, s.clientError(context.Background(), portals.ErrNotFound(name))
	}
	if s.tx.Aborted() && p.Description.Columns != nil {
		return nil, txnblock.ErrAborted
	}
	return &p.Description, nil
}

// ClosePortal closes the named portal, if it exists.
func (s *Session) ClosePortal(name string) {
	if p := s.portals.Get(name); p != nil {
		s.portals.Drop(p)
	}
}

// Execute runs a portal or resumes a suspended one.
func (s *Session) Execute(ctx context.Context, name string, maxRows int64, last bool, sink session.RowSink) (session.Completion, error) {
	ctx, timer, end := s.beginStatement(ctx)
	defer end()
	p := s.portals.Get(name)
	if p == nil {
		err := s.clientError(ctx, portals.ErrNotFound(name))
		timer.Failed("", err)
		s.abortOnError()
		return session.Completion{}, err
	}
	text := p.Statement.Text
	s.setActive(text)
	s.log.Statement(ctx, p.Statement, portalOf(p).run.params)
	s.frame.Alone, s.portals.Active = last, p
	done, err := portalOf(p).execute(ctx, maxRows, sink)
	s.portals.Active = nil
	if err == nil {
		timer.Succeeded(text, done)
		if !done.Suspended {
			s.batch.executed++
		}
		if p.CloseAfterExecute {
			s.portals.Drop(p)
		}
		return done, nil
	}
	p.Done = true
	portalOf(p).run.close()
	err = s.clientError(ctx, err)
	timer.Failed(text, err)
	s.abortOnError()
	return session.Completion{}, err
}

func (p *portal) execute(ctx context.Context, maxRows int64, sink session.RowSink) (session.Completion, error) {
	switch {
	case p.run.st.Text == "" && p.run.st.Tree == nil:
		return session.Completion{}, nil
	case p.run.s.tx.Aborted() && (p.Done || !ast.ClassOf(p.run.st.Tree).EndsAbort):
		return session.Completion{}, txnblock.ErrAborted
	case p.Done:
		return p.executeCompleted()
	case !p.Begun:
		p.run.rowLimit = max(maxRows, 0)
		if err := p.Start(ctx); err != nil {
			p.run.record("", err)
			return session.Completion{}, err
		}
	}
	before := p.run.rowCount
	done, err := p.run.drain(ctx, maxRows, sink)
	p.elapsed += p.run.s.backend.deps.Clock.Now().Sub(p.run.s.frame.Began)
	switch {
	case err != nil:
		p.run.record("", err)
	case done.Suspended:
		p.run.s.tx.Replay.Disable() // a partly fetched portal cannot be replayed
	default:
		p.run.record(done.Tag, nil)
		p.run.recordUsage(ctx, done.Tag, p.elapsed)
		if before > 0 {
			done.Tag = p.tagOf(p.run.rowCount-before, done.Tag)
		}
		p.Done, p.CommandTag = true, done.Tag
		p.run.close()
	}
	return done, err
}

// executeCompleted handles Execute on a portal that has already run to completion. If the statement returns rows,
// the result is empty. Otherwise it is an error.
func (p *portal) executeCompleted() (session.Completion, error) {
	if p.Description.Columns == nil || p.CommandTag == "" {
		return session.Completion{}, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "portal \"%s\" cannot be run", p.Name)
	}
	return session.Completion{Tag: p.tagOf(0, p.CommandTag)}, nil
}

// tagOf returns the command tag for an Execute call that returned only part of the portal's rows. The tag counts
// only the rows of that call.
func (p *portal) tagOf(rows int64, tag string) string {
	if p.run.plan == nil {
		return tag
	}
	switch root := p.run.plan.Root.(type) {
	case *plan.Query:
		if root.IsPlacementHistory() {
			return tag
		}
		return p.run.plan.CountTag(rows)
	case *plan.Insert, *plan.Modify, *plan.ModifyRows:
		return p.run.plan.CountTag(rows)
	}
	return tag
}

func parameterBytes(params []datum.Datum) (size int64) {
	for i := range params {
		size += params[i].MemoryBytes()
	}
	return size
}

package planner

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// portal is a statement with bound parameter values. Once started, it also holds the statement's execution state.
type portal struct {
	name        string
	description session.Portal
	run         statementRun
	begun       bool
	starting    bool // the statement is being started, so its routines may be running
	done        bool
	tag         string        // command tag, set when the portal is done
	elapsed     time.Duration // total time spent in Execute

	createdAt         int64  // creation time, for pg_cursors
	serial            uint64 // distinguishes the portal from earlier ones with the same name
	savepointDepth    int    // number of savepoints when the portal was created
	binary            bool   // true for a BINARY cursor
	closeAfterExecute bool   // its own statement ended the portal's transaction or savepoint

	scroll   *scrollBuffer // nil unless the cursor is scrollable
	hold     bool          // true for a cursor WITH HOLD
	pinned   bool          // see routine.Cursor
	detached bool          // the cursor has outlived its transaction and belongs to the session

	held memory.Reservation // memory for the name, parameter values and buffered rows

	owner quota.Owner // see portalSet.takeQuota
}

// Bind creates a portal from a prepared statement and parameter values.
func (s *Session) Bind(ctx context.Context, name, statement string, params []datum.Datum, formats []int16) error {
	if st := s.statements.get(statement); st != nil && s.settings.derived.logMinDuration >= 0 { // Bind can wait for a schema change
		var timer statementTimer
		ctx, timer = s.startTimer(ctx)
		timer.began = s.backend.deps.Clock.Now()
		defer timer.logStep("bind", st.text)
	}
	err := s.bindPortal(ctx, name, statement, params, formats)
	if err != nil {
		err = s.clientError(ctx, err)
		s.countFailure(0, err)
		s.abortOnError()
	}
	return err
}

func (s *Session) bindPortal(ctx context.Context, name, statement string, params []datum.Datum, formats []int16) error {
	st := s.statements.get(statement)
	if st == nil {
		return errNoStatement(statement)
	}
	if s.tx.aborted() && (!ast.ClassOf(st.tree).EndsAbort || len(params) > 0) {
		return errAborted
	}
	if len(params) != len(st.description.Params) {
		return pgerror.New(pgerror.ProtocolViolation, "bind message supplies %d parameters, but prepared statement \"%s\" requires %d",
			len(params), statement, len(st.description.Params))
	}
	if st.plan != nil && st.snap != s.catalog.current() {
		if _, err := s.planner.planFor(ctx, st); err != nil {
			return err
		}
	}
	s.planner.refreshColumns(st)
	if old := s.portals.get(name); old != nil {
		if name != "" {
			return errPortalExists(name)
		}
		s.portals.drop(old)
	}
	p, err := s.portals.create(name)
	if err != nil {
		return err
	}
	p.description = session.Portal{Columns: st.description.Columns, Formats: append(p.description.Formats[:0], formats...)}
	if err := p.held.Add(ctx, int64(len(name)+2*len(formats))+parameterBytes(params)); err != nil {
		s.portals.drop(p)
		return err
	}
	p.run = statementRun{s: s, st: st, params: params, columns: st.description.Columns}
	st.refCount++
	if st.plan == nil {
		return nil
	}
	if lock := lockOf(st.plan); lock != nil && s.tx.modes.readOnly && !s.temporary.writesOnlyTempTables(st.plan) {
		return errReadOnly(st.plan, lock)
	}
	if isConstantQuery(st.plan) {
		return p.evaluateConstants(ctx)
	}
	return nil
}

// evaluateConstants computes the first row of a constant query. PostgreSQL evaluates constants during planning,
// which happens at Bind, so errors in them must be reported by Bind.
func (p *portal) evaluateConstants(ctx context.Context) error {
	ctx, end := p.run.s.beginCall(ctx)
	defer end()
	if err := p.start(ctx); err != nil {
		return err
	}
	return p.run.peek(ctx)
}

// start starts executing the portal's statement.
func (p *portal) start(ctx context.Context) error {
	p.begun, p.run.startedAt = true, p.run.s.frame.began
	if err := p.startRun(ctx); err != nil {
		return err
	}
	if !sameResult(p.description.Columns, p.run.columns) {
		return errResultChanged()
	}
	return nil
}

func (p *portal) startRun(ctx context.Context) error {
	p.starting = true
	defer func() { p.starting = false }()
	return p.run.start(ctx)
}

// Portal describes a portal.
func (s *Session) Portal(name string) (*session.Portal, error) {
	p := s.portals.get(name)
	if p == nil {
		return nil, s.clientError(context.Background(), errNoPortal(name))
	}
	if s.tx.aborted() && p.description.Columns != nil {
		return nil, errAborted
	}
	return &p.description, nil
}

// ClosePortal closes the named portal, if it exists.
func (s *Session) ClosePortal(name string) {
	if p := s.portals.get(name); p != nil {
		s.portals.drop(p)
	}
}

// Execute runs a portal or resumes a suspended one.
func (s *Session) Execute(ctx context.Context, name string, maxRows int64, last bool, sink session.RowSink) (session.Completion, error) {
	ctx, timer, end := s.beginStatement(ctx)
	defer end()
	p := s.portals.get(name)
	if p == nil {
		err := s.clientError(ctx, errNoPortal(name))
		timer.failed("", err)
		s.abortOnError()
		return session.Completion{}, err
	}
	text := p.run.st.text
	s.setActive(text)
	s.logStatement(ctx, p.run.st, p.run.params)
	s.frame.alone, s.portals.active = last, p
	done, err := p.execute(ctx, maxRows, sink)
	s.portals.active = nil
	if err == nil {
		timer.succeeded(text, done)
		if !done.Suspended {
			s.batch.executed++
		}
		if p.closeAfterExecute {
			s.portals.drop(p)
		}
		return done, nil
	}
	p.done = true
	p.run.close()
	err = s.clientError(ctx, err)
	timer.failed(text, err)
	s.abortOnError()
	return session.Completion{}, err
}

func (p *portal) execute(ctx context.Context, maxRows int64, sink session.RowSink) (session.Completion, error) {
	switch {
	case p.run.st.text == "" && p.run.st.tree == nil:
		return session.Completion{}, nil
	case p.run.s.tx.aborted() && (p.done || !ast.ClassOf(p.run.st.tree).EndsAbort):
		return session.Completion{}, errAborted
	case p.done:
		return p.executeCompleted()
	case !p.begun:
		p.run.hasRowLimit = maxRows > 0
		if err := p.start(ctx); err != nil {
			p.run.s.tx.recordStatement(&p.run, "", err)
			return session.Completion{}, err
		}
	}
	before := p.run.rowCount
	done, err := p.run.drain(ctx, maxRows, sink)
	p.elapsed += p.run.s.backend.deps.Clock.Now().Sub(p.run.s.frame.began)
	switch {
	case err != nil:
		p.run.s.tx.recordStatement(&p.run, "", err)
	case done.Suspended:
		p.run.s.tx.replay.disable() // a partly fetched portal cannot be replayed
	default:
		p.run.s.tx.recordStatement(&p.run, done.Tag, nil)
		p.run.recordUsage(ctx, done.Tag, p.elapsed)
		if before > 0 {
			done.Tag = p.tagOf(p.run.rowCount-before, done.Tag)
		}
		p.done, p.tag = true, done.Tag
		p.run.close()
	}
	return done, err
}

// executeCompleted handles Execute on a portal that has already run to completion. If the statement returns rows,
// the result is empty. Otherwise it is an error.
func (p *portal) executeCompleted() (session.Completion, error) {
	if p.description.Columns == nil || p.tag == "" {
		return session.Completion{}, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "portal \"%s\" cannot be run", p.name)
	}
	return session.Completion{Tag: p.tagOf(0, p.tag)}, nil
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

func errResultChanged() error {
	e := pgerror.New(pgerror.FeatureNotSupported, "cached plan must not change result type")
	e.Routine = "RevalidateCachedQuery"
	return e
}

func parameterBytes(params []datum.Datum) (size int64) {
	for i := range params {
		size += params[i].MemoryBytes()
	}
	return size
}

package planner

import (
	"cmp"
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/operations/publication"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// Split splits a simple query into statements. If there are several, it parses all of them first, so that a syntax
// error in any statement prevents all of them from running.
func (s *Session) Split(ctx context.Context, query string) ([]session.StatementText, error) {
	texts, err := s.split(ctx, query)
	if err != nil {
		s.log.CountFailure(0, err)
	}
	return texts, err
}

func (s *Session) split(ctx context.Context, query string) ([]session.StatementText, error) {
	s.statements.Drop("")
	s.ClosePortal("")
	s.batch.preparsed = s.batch.preparsed[:0]
	if s.replication.ForgetExport(); s.conn.Replication && publication.IsCommand(query) {
		return []session.StatementText{{SQL: query}}, nil
	}
	ctx, cancel := s.settings.WithStatementTimeout(ctx)
	defer cancel()
	if err := s.frame.PlanningMemory.Set(ctx, lexer.EstimateMemory(ctx, query)); err != nil {
		return nil, s.clientError(ctx, err)
	}
	texts, err := lexer.Split(ctx, query)
	if err != nil {
		return nil, s.clientError(ctx, err)
	}
	if len(texts) < 2 {
		return texts, nil
	}
	for _, t := range texts {
		if ctx.Err() != nil {
			return nil, s.clientError(ctx, ctx.Err())
		}
		st := &prepared.Statement{Text: t.SQL, Offset: t.Offset}
		if err := s.planner.Preparse(ctx, st); err != nil {
			return nil, s.clientError(ctx, prepared.ShiftErrorPosition(err, t.Offset))
		}
		if len(texts) <= maxPreparsedStatements {
			s.batch.preparsed = append(s.batch.preparsed, st)
		}
	}
	return texts, nil
}

// maxPreparsedStatements is the maximum number of statements in a simple query for which Split retains the syntax
// trees. The statements of a longer query are parsed twice.
const maxPreparsedStatements = 64

// Query executes one statement of a simple query.
func (s *Session) Query(ctx context.Context, text session.StatementText, index, count int, sink session.RowSink) (session.Completion, error) {
	if s.conn.Replication && count == 1 && publication.IsCommand(text.SQL) {
		return s.runReplicationCommand(ctx, text.SQL, sink)
	}
	ctx, timer, end := s.beginStatement(ctx)
	defer end()
	s.setActive(text.SQL)
	if count > 1 && s.tx.State == txnblock.ImplicitBlock {
		s.tx.Step(txnblock.OnMultiStatementQuery)
	}
	s.frame.Alone = count == 1
	var st *prepared.Statement
	if index < len(s.batch.preparsed) {
		st, s.batch.preparsed[index] = s.batch.preparsed[index], nil
	}
	if st == nil {
		st = &prepared.Statement{Text: text.SQL, Offset: text.Offset}
	}
	var done session.Completion
	var err error
	if index > 0 { // utility statements do not check for cancellation themselves
		err = ctx.Err()
	}
	if err == nil {
		done, err = s.query(ctx, st, sink)
	}
	if err == nil && index == count-1 && s.tx.Implicit() {
		err = s.commit(ctx)
	}
	if err == nil {
		s.batch.executed++
		timer.Succeeded(text.SQL, done)
		return done, nil
	}
	err = s.clientError(ctx, err)
	timer.Failed(text.SQL, err)
	s.abortOnError()
	return session.Completion{}, err
}

func (s *Session) query(ctx context.Context, st *prepared.Statement, sink session.RowSink) (session.Completion, error) {
	if err := s.tx.RejectIfAborted(ctx, st); err != nil {
		return session.Completion{}, prepared.ShiftErrorPosition(err, st.Offset)
	}
	err := s.planner.Analyze(ctx, st)
	s.log.Statement(ctx, st, nil)
	if err != nil {
		return session.Completion{}, prepared.ShiftErrorPosition(err, st.Offset)
	}
	if st.Tree == nil && st.Plan == nil {
		return session.Completion{}, nil
	}
	if len(st.Description.Params) > 0 {
		return session.Completion{}, prepared.ShiftErrorPosition(s.planner.RejectParams(ctx, st), st.Offset)
	}
	st.Simple = true
	r := &statementRun{s: s, st: st}
	defer r.close()
	done, err := r.executeAndSend(ctx, sink)
	r.record(done.Tag, err)
	if err == nil {
		r.recordUsage(ctx, done.Tag, s.backend.deps.Clock.Now().Sub(r.startedAt))
	}
	return done, err
}

// executeAndSend executes a statement of a simple query and sends its rows to sink.
func (r *statementRun) executeAndSend(ctx context.Context, sink session.RowSink) (session.Completion, error) {
	if err := r.start(ctx); err != nil {
		return session.Completion{}, err
	}
	if r.columns != nil {
		var failed error
		if r.plan != nil && (len(r.plan.Tables) > 0 || isConstantQuery(r.plan)) { // until the first row, replanning may change the columns
			if failed = r.peek(ctx); failed != nil && isConstantQuery(r.plan) {
				return session.Completion{}, failed
			}
		}
		if err := cmp.Or(sink.Columns(r.columns), failed); err != nil {
			return session.Completion{}, err
		}
	}
	return r.drain(ctx, 0, sink)
}

// isConstantQuery reports whether a query returns only constants. PostgreSQL evaluates those during planning, so it
// reports an error in them before it sends the row description.
func isConstantQuery(p *plan.Plan) bool {
	q, ok := p.Root.(*plan.Query)
	return ok && len(p.Tables) == 0 && !p.Routines.Any() && constantStage(q.Stage)
}

func constantStage(s plan.Stage) bool {
	var exprs []expr.Expr
	switch s := s.(type) {
	case *plan.Values:
		for _, row := range s.Rows {
			exprs = append(exprs, row...)
		}
	case *plan.Project:
		if !constantStage(s.Input) {
			return false
		}
		exprs = s.Exprs
	default:
		return false
	}
	for _, e := range exprs {
		if expr.VolatilityOf(e) != expr.Immutable || expr.HasRoutine(e) {
			return false
		}
	}
	return true
}

// runReplicationCommand executes a query for which publication.IsCommand is true. statement_timeout does not apply.
func (s *Session) runReplicationCommand(ctx context.Context, query string, sink session.RowSink) (session.Completion, error) {
	_, end := s.beginCall(ctx)
	defer end()
	s.frame.Ctx = ctx
	s.setActive(query)
	c, err := publication.Parse(query)
	if c == nil {
		c = &publication.Command{Name: publication.CommandName(query)}
	}
	var once sync.Once
	audit := func(err error) { once.Do(func() { s.log.AuditReplication(c, err) }) }
	if err == nil {
		err = s.replication.Execute(ctx, c, sink, func() { audit(nil) })
	}
	if err != nil {
		err = s.clientError(ctx, err)
		audit(err)
		s.abortOnError()
		return session.Completion{}, err
	}
	audit(nil)
	return session.Completion{Tag: c.Name}, nil
}

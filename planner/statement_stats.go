package planner

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/usage"
)

// normalized returns the normalized form under which the statement appears in statement statistics. It is computed
// at most once, and is taken from the plan if that was cached.
func (st *statement) normalized(ctx context.Context) plan.NormalizedStatement {
	if st.normal.ID == 0 && st.plan != nil {
		st.normal = st.plan.Normalized
	}
	if st.normal.ID == 0 {
		st.normal.Text, st.normal.ID = lexer.Normalize(ctx, st.text, usage.MaxText)
	}
	return st.normal
}

// recordUsage adds a successful statement to the statistics in ssmr.statements. EXECUTE is counted as the prepared
// statement that it runs.
func (r *statementRun) recordUsage(ctx context.Context, tag string, took time.Duration) {
	s := r.s
	if s.conn.Untracked {
		return
	}
	switch r.st.tree.(type) {
	case *ast.Prepare, *ast.Deallocate: // applications generate an unbounded number of statement names
		return
	}
	call := usage.Call{Time: took, Rows: r.rowCount}
	if r.columns == nil {
		call.Rows = rowsOf(tag)
	}
	if inner, ok := r.result.(*nestedResult); ok {
		r = &inner.statementRun
	}
	contacted := s.routines.contacted
	contacted.add(r.execution)
	call.Partitions, call.Rounds = contacted.partitions, contacted.rounds
	normal := r.st.normalized(ctx)
	if normal.ID == 0 {
		return
	}
	key := usage.Key{Role: s.identity.role(), Database: catalog.DatabaseOrInitial(s.catalog.database), Query: normal.ID}
	s.backend.usage.Count(key, normal.Text, s.conn.PID, call)
}

// startingStatement identifies the statement that is being started, for the samples of the workload.
func (s *Session) startingStatement() workload.Statement {
	out := workload.Statement{Role: s.identity.role(), Database: catalog.DatabaseOrInitial(s.catalog.database)}
	if st := s.frame.starting; st != nil {
		out.Text = st.normalized(cmp.Or(s.frame.ctx, context.Background())).Text
	}
	return out
}

// rowsOf returns the row count at the end of a command tag, or 0 if there is none.
func rowsOf(tag string) int64 {
	last := tag[strings.LastIndexByte(tag, ' ')+1:]
	if last == "" || last[0] > '9' {
		return 0
	}
	rows, _ := strconv.ParseInt(last, 10, 64)
	return rows
}

// resetUsage implements pg_stat_statements_reset. Its optional arguments select a role, a database and a query.
// Zero matches everything. A complete reset also discards the samples of all nodes.
func (s *Session) resetUsage(args []datum.Datum) (datum.Datum, error) {
	if !s.identity.actor().Superuser {
		return datum.Null, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for function pg_stat_statements_reset")
	}
	if err := s.tx.replay.guardSideEffect(); err != nil {
		return datum.Null, err
	}
	var only [3]int64
	for i := range args {
		only[i] = args[i].Int()
	}
	s.backend.usage.Reset(usage.Key{Role: object.RoleID(only[0]), Database: object.OID(only[1]), Query: only[2]}, s.backend.deps.Clock.Now())
	if only == [3]int64{} {
		if err := s.backend.deps.Executor.ResetSamples(cmp.Or(s.frame.ctx, context.Background())); err != nil {
			return datum.Null, err
		}
	}
	return datum.NewText(""), nil
}

package planner

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// recordUsage adds a successful statement to the statistics in ssmr.statements. EXECUTE is counted as the prepared
// statement that it runs.
func (r *statementRun) recordUsage(ctx context.Context, tag string, took time.Duration) {
	s := r.s
	if s.conn.Untracked {
		return
	}
	switch r.st.Tree.(type) {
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
	contacted := s.contacted
	contacted.add(r.execution)
	call.Partitions, call.Rounds = contacted.partitions, contacted.rounds
	call.RowsRead = contacted.rowsRead
	normal := r.st.Normalized(ctx)
	if normal.ID == 0 {
		return
	}
	key := usage.Key{Role: s.identity.Role(), Database: catalog.DatabaseOrInitial(s.catalog.Database), Query: normal.ID}
	s.backend.usage.Count(key, normal.Text, s.conn.PID, call)
}

// startingStatement identifies the statement that is being started, for the samples of the workload.
func (s *Session) startingStatement() workload.Statement {
	out := workload.Statement{Role: s.identity.Role(), Database: catalog.DatabaseOrInitial(s.catalog.Database)}
	if st := s.frame.Starting; st != nil {
		out.Text = st.Normalized(cmp.Or(s.frame.Ctx, context.Background())).Text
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

// contacts describes the communication of several statements with partitions, for statement statistics.
type contacts struct {
	partitions int64 // the maximum of any statement
	rounds     int64 // the sum
	rowsRead   int64 // the sum
}

func (c *contacts) add(e *execute.Execution) {
	if e != nil {
		partitions, rounds := e.PartitionsAndRounds()
		c.partitions, c.rounds = max(c.partitions, partitions), c.rounds+rounds
		c.rowsRead += e.RowsRead()
	}
}

// databaseCounters returns this node's counters of the session's database, or nil if the session is not tracked.
func (s *Session) databaseCounters() *counters.Set {
	if s.conn.Untracked {
		return nil
	}
	return s.backend.deps.Executor.CumulativeStatistics().Child(catalog.DatabaseOrInitial(s.catalog.Database))
}

// count counts an event of the session's database.
func (s *Session) count(k counters.Kind) { s.settings.Derived.Execution.Counters.Add(k, 1) }

// callCounters sends a request to all nodes, or only to this one if Dependencies.Counters is nil.
func (b *Backend) callCounters(ctx context.Context, req counters.Request) ([]counters.Report, error) {
	if b.deps.Counters == nil {
		return b.deps.Executor.CumulativeStatistics().Handle(req), nil
	}
	reports := b.deps.Counters(ctx, req)
	return reports, context.Cause(ctx)
}

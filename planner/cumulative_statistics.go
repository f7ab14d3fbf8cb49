package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/counters"
)

// databaseCounters returns this node's counters of the session's database, or nil if the session is not tracked.
func (s *Session) databaseCounters() *counters.Set {
	if s.conn.Untracked {
		return nil
	}
	return s.backend.deps.Executor.CumulativeStatistics().Child(catalog.DatabaseOrInitial(s.catalog.database))
}

// count counts an event of the session's database.
func (s *Session) count(k counters.Kind) { s.settings.derived.execution.Counters.Add(k, 1) }

// callCounters sends a request to all nodes, or only to this one if Dependencies.Counters is nil.
func (b *Backend) callCounters(ctx context.Context, req counters.Request) ([]counters.Report, error) {
	if b.deps.Counters == nil {
		return b.deps.Executor.CumulativeStatistics().Handle(req), nil
	}
	reports := b.deps.Counters(ctx, req)
	return reports, context.Cause(ctx)
}

// statementCounters caches the counters of all nodes for the duration of one statement.
type statementCounters struct {
	statementTime int64
	byDatabase    map[object.OID]counters.Totals
}

// readCounters implements pgcatalog.Session.Counters.
func (cl *clusterAccess) readCounters(database object.OID) (counters.Totals, error) {
	if cl.counters.byDatabase == nil || cl.counters.statementTime != cl.frame.statementTime() {
		cl.counters = statementCounters{cl.frame.statementTime(), make(map[object.OID]counters.Totals)}
	}
	if cl.counters.byDatabase[database] == nil {
		reports, err := cl.backend.callCounters(cl.frame.ctx, counters.Request{Database: database})
		if err != nil {
			return nil, err
		}
		cl.counters.byDatabase[database] = counters.Sum(reports)
	}
	return cl.counters.byDatabase[database], nil
}

func (cl *clusterAccess) forgetCounters() { cl.counters = statementCounters{} }

// resetCounters implements pg_stat_reset and pg_stat_reset_single_table_counters.
func (cl *clusterAccess) resetCounters(function string, args []datum.Datum) error {
	if !cl.identity.actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for function %s", function)
	}
	if err := cl.tx.replay.guardSideEffect(); err != nil {
		return err
	}
	req := counters.Request{Database: catalog.DatabaseOrInitial(cl.catalog.database), ResetAt: datum.Micros(cl.backend.deps.Clock.Now())}
	if len(args) > 0 {
		if req.Only = object.OID(args[0].Int()); req.Only == 0 {
			return nil
		}
	}
	cl.forgetCounters()
	_, err := cl.backend.callCounters(cl.frame.ctx, req)
	return err
}

package admin

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// statementCounters caches the counters of all nodes for the duration of one statement.
type statementCounters struct {
	statementTime int64
	byDatabase    map[object.OID]counters.Totals
	changes       map[object.OID]statistics.Report
}

func (m *Monitor) expireCounters() {
	if m.counters.byDatabase == nil || m.counters.statementTime != m.Frame.StatementTime() {
		m.counters = statementCounters{statementTime: m.Frame.StatementTime(), byDatabase: make(map[object.OID]counters.Totals)}
	}
}

// UnanalyzedChanges implements pgcatalog.Session.UnanalyzedChanges.
func (m *Monitor) UnanalyzedChanges(table object.OID) int64 {
	m.expireCounters()
	if m.counters.changes == nil {
		m.counters.changes = m.Executor.Statistics().Changes(m.Frame.Ctx)
	}
	return m.counters.changes[table].Changes
}

// ReadCounters implements pgcatalog.Session.Counters.
func (m *Monitor) ReadCounters(database object.OID) (counters.Totals, error) {
	m.expireCounters()
	if m.counters.byDatabase[database] == nil {
		reports, err := m.CallCounters(m.Frame.Ctx, counters.Request{Database: database})
		if err != nil {
			return nil, err
		}
		m.counters.byDatabase[database] = counters.Sum(reports)
	}
	return m.counters.byDatabase[database], nil
}

// ForgetCounters discards the results that ReadCounters has cached.
func (m *Monitor) ForgetCounters() { m.counters = statementCounters{} }

// ResetCounters implements pg_stat_reset and pg_stat_reset_single_table_counters.
func (m *Monitor) ResetCounters(function string, args []datum.Datum) error {
	if !m.Identity.Actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for function %s", function)
	}
	if err := m.Tx.Replay.GuardSideEffect(); err != nil {
		return err
	}
	req := counters.Request{Database: catalog.DatabaseOrInitial(m.Catalog.Database), ResetAt: datum.Micros(m.Clock.Now())}
	if len(args) > 0 {
		req.Only = object.OID(args[0].Int())
		if req.Only == 0 {
			return nil
		}
	}
	m.ForgetCounters()
	_, err := m.CallCounters(m.Frame.Ctx, req)
	return err
}

// ResetUsage implements pg_stat_statements_reset. Its optional arguments select a role, a database and a query.
// Zero matches everything. A complete reset also discards the samples of all nodes.
func (m *Monitor) ResetUsage(args []datum.Datum) (datum.Datum, error) {
	if !m.Identity.Actor().Superuser {
		return datum.Null, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for function pg_stat_statements_reset")
	}
	if err := m.Tx.Replay.GuardSideEffect(); err != nil {
		return datum.Null, err
	}
	var only [3]int64
	for i := range args {
		only[i] = args[i].Int()
	}
	m.Usage.Reset(usage.Key{Role: object.RoleID(only[0]), Database: object.OID(only[1]), Query: only[2]}, m.Clock.Now())
	if only == [3]int64{} {
		if err := m.Executor.ResetSamples(cmp.Or(m.Frame.Ctx, context.Background())); err != nil {
			return datum.Null, err
		}
	}
	return datum.NewText(""), nil
}

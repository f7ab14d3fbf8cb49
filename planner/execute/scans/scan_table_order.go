package scans

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// This file implements plan.Scan.TableOrder. See "Table order" in ../DESIGN.md.

// trimOf returns the columns that a range scan needs only for its first rows. A merge looks one row ahead.
func (sc *Scanner) trimOf(s *plan.Scan) command.ReadTrim {
	if len(s.Program.OrderKey) == 0 || !sc.svc.deps.Catalog.Catalog().Cluster.Has(format.TrimmedReads) {
		return command.ReadTrim{}
	}
	return command.ReadTrim{After: plan.TableOrderRows + 1, Columns: len(s.Program.OrderKey)}
}

// limitForTableOrder returns the row limit of each partition, for a scan of which the given number of rows is needed. If
// partitions store the rows in another order than the table order, a small table is read entirely.
func (sc *Scanner) limitForTableOrder(s *plan.Scan, needed int64) int64 {
	if s.TableOrder == nil || s.TableOrder.Stored || needed <= 0 {
		return needed
	}
	if rows, _ := sc.TableRows(sc.Run.Context(), s.Table); rows > 2*plan.TableOrderRows { // the count is approximate
		return needed
	}
	return max(needed, plan.TableOrderRows)
}

// inTableOrder turns the rows that partitions return for s into its result. It sorts the first rows unless they are
// already ordered, and removes the columns that only the order needs.
func (sc *Scanner) inTableOrder(s *plan.Scan, rows operator.Rows, ordered bool) operator.Rows {
	if s.TableOrder != nil && !ordered {
		rows = sc.Run.SortFirst(rows, s.TableOrder.Keys, plan.TableOrderRows)
	}
	if len(s.Program.OrderKey) > 0 {
		rows = operator.TrimColumns(rows, s.Columns)
	}
	return rows
}

// sortInTableOrder sorts all the locked rows, if the scan has a table order.
func (r *lockingScan) sortInTableOrder() error {
	if r.s.TableOrder == nil || len(r.ids) < 2 {
		return nil
	}
	type keptRow struct {
		id     object.ID
		values []datum.Datum
	}
	rows := make([]keptRow, len(r.ids))
	for i := range rows {
		rows[i] = keptRow{r.ids[i], r.kept.Rows[i]}
	}
	err := datum.Sort(&r.sc.Env, rows, func(a, b keptRow) int {
		return r.sc.Run.Compare(a.values, b.values, r.s.TableOrder.Keys)
	})
	for i, row := range rows {
		r.ids[i], r.kept.Rows[i] = row.id, row.values
	}
	return err
}

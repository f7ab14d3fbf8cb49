package scans

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file implements plan.Scan.TableOrder. See "Table order" in ../DESIGN.md.

// trimOf returns the columns that a range scan needs only for its first rows. A merge looks one row ahead.
func (sc *Scanner) trimOf(s *plan.Scan) command.ReadTrim {
	if len(s.Program.OrderKey) == 0 {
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

// rowsInTableOrder returns the locked rows. It sorts all of them if the scan has a table order.
func (r *lockingScan) rowsInTableOrder(ctx context.Context) (rows operator.Rows, err error) {
	order, run := r.s.TableOrder, &r.sc.Run
	if r.result.earlier == nil {
		if order != nil && r.result.count > 1 {
			err = datum.Sort(&r.sc.Env, r.result.batch.Rows, func(a, b []datum.Datum) int { return run.Compare(a, b, order.Keys) })
		}
		return &r.result.batch, err
	}
	if rows = r.result.earlier; order != nil {
		rows = run.Sort(rows, order.Keys, -1)
	}
	return rows, r.result.store(ctx, run)
}

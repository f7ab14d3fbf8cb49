package scans

import (
	"context"
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/counters"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

const (
	// batchGrowth is the factor by which each batch is larger than the previous one. unsortedBatchGrowth applies if no key
	// provides the order, so that each batch costs a full scan.
	batchGrowth         = 8
	unsortedBatchGrowth = 64
	// maxBatchRows limits that growth, in rows per partition. A scan that needs more reads all rows.
	maxBatchRows = 1 << 14
)

// batchedScan implements a plan.Scan with a row goal. It merges the first rows of each partition, until it has used all
// that one of them was asked for. If the consumer wants more, it repeats the read with a larger limit and skips the rows
// that it has already returned. The limits grow geometrically, so the repetition adds only a fraction to the work.
//
// Each batch is an ordinary read with a limit. It sees the statement's snapshot and the transaction's writes, and it adds
// only the keys up to its last rows to the read set.
type batchedScan struct {
	sc    *Scanner
	plan  *plan.Scan
	rows  operator.Rows
	limit int64           // rows per partition in the current batch; -1 for all rows
	used  map[int64]int64 // rows taken from each partition in the current batch
	// shared means that the limit applies to all partitions together, which count as partition 0.
	shared bool
	spent  bool // the rest of the current batch may lack rows
	// last is the last row that an earlier batch returned, until the current batch has passed it.
	last     []datum.Datum
	previous int64 // limit of the previous batch
	examined counters.Counter
}

func (sc *Scanner) openBatched(s *plan.Scan, examined counters.Counter) (operator.Rows, error) {
	r := &batchedScan{sc: sc, plan: s, limit: s.Goal.Rows(&sc.Env), used: map[int64]int64{}, examined: examined}
	if r.limit > 0 {
		r.limit = shareOf(r.limit, sc.partitionsSharing(s))
	}
	return r, r.open()
}

// partitionsSharing returns the number of partitions among which a scan's limit may be divided.
func (sc *Scanner) partitionsSharing(s *plan.Scan) int64 {
	if s.Access.SinglePartition() || s.Table.Placement.Replicated || sc.hasOwnWrites(s) {
		return 1
	}
	return int64(max(len(sc.svc.deps.Catalog.Catalog().PartitionsOf(s.Table)), 1))
}

// shareOf returns how many of some rows one partition may have. It allows for three standard deviations, if rows are placed
// at random.
func shareOf(rows, partitions int64) int64 {
	mean := float64(rows) / float64(partitions)
	return min(rows, int64(mean+3*math.Sqrt(mean))+2)
}

// hasOwnWrites reports whether the transaction has written to the table. A read includes only as many of those rows as
// its limit, in all partitions together.
func (sc *Scanner) hasOwnWrites(s *plan.Scan) bool { return sc.Tx.Wrote(s.Table) }

func (r *batchedScan) open() error {
	rows, err := r.sc.openFirstRows(r.plan, r.limit, true, r.examined)
	if err == nil {
		_, locks := rows.(*lockingScan)
		r.rows, r.spent, r.shared = rows, false, locks || r.sc.hasOwnWrites(r.plan)
	}
	return err
}

// Next implements operator.Rows.
func (r *batchedScan) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		if r.spent {
			if err := r.nextBatch(); err != nil {
				return nil, false, err
			}
		}
		row, ok, err := r.rows.Next(ctx)
		if !ok {
			return nil, false, err
		}
		var partition int64
		_, locks := r.rows.(*lockingScan)
		if !r.shared {
			partition = row[r.plan.Columns].Int()
		}
		row = row[:r.plan.Columns]
		r.used[partition]++
		r.spent = r.used[partition] == r.limit
		if locks && r.used[partition] <= r.previous || !locks && r.last != nil && r.sc.Run.Compare(row, r.last, r.plan.Order) <= 0 {
			continue // locked rows are skipped by position, because their sort keys may be newer than the snapshot
		}
		if r.last = nil; r.spent {
			r.last = operator.Clone(row)
		}
		return row, true, nil
	}
}

func (r *batchedScan) nextBatch() error {
	r.rows.Close()
	growth := int64(unsortedBatchGrowth)
	if r.plan.Presorted() {
		growth = batchGrowth
	}
	if r.previous, r.limit = r.limit, r.limit*growth; r.limit > maxBatchRows {
		r.limit = -1
	}
	clear(r.used)
	return r.open()
}

// Close implements operator.Rows.
func (r *batchedScan) Close() { r.rows.Close() }

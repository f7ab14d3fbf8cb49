package scans

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

const (
	// batchGrowth is the factor by which each batch is larger than the previous one. unsortedBatchGrowth applies if no key
	// provides the order, so that each batch costs a full scan.
	batchGrowth         = 4
	unsortedBatchGrowth = 64
	// shareGrowth is the factor for a partition that has only been asked for its share of the goal.
	shareGrowth = 8
	// maxBatchRows limits that growth, in rows per partition. A scan that needs more reads all rows.
	maxBatchRows = 1 << 14
)

// batchedScan implements a plan.Scan with a row goal. It merges the first rows of each partition, until it has used all
// that one of them was asked for. If the consumer wants more, it repeats the read with a larger limit and skips the rows
// that it has already returned. The limits grow geometrically, so the repetition adds only a fraction to the work.
//
// Each batch is an ordinary read with a limit. It sees the statement's snapshot and the transaction's writes, and it adds
// only the keys up to its last rows to the read set.
//
// If the batches read the same snapshot and need no read set, only the partitions that run out of rows are read again. The
// first rows of a table with placement groups often come from a few large ones.
type batchedScan struct {
	sc   *Scanner
	plan *plan.Scan
	rows operator.Rows
	goal int64
	// params are those of the first batch. A later one skips the rows of the earlier ones, so a change of a setting must not affect it.
	params []datum.Datum
	// limit is the number of rows per partition in the last batch that read all of them, or -1 for all rows. raised holds the
	// limits of the partitions that have been read again since.
	limit  int64
	raised map[object.PartitionID]int64
	used   map[object.PartitionID]int64 // rows taken from the latest batch of each partition
	// shared means that the limit applies to all partitions together, which count as partition 0.
	shared    bool
	spent     bool               // the remaining rows may lack some of the partition exhausted
	exhausted object.PartitionID // the partition of the last row
	// last is the last row that an earlier batch returned, until the current batch has passed it.
	last     []datum.Datum
	previous int64 // limit of the previous batch
	examined counters.Counter
}

// partitionBatch asks a scan for the first rows of each partition, with the partition in an additional column.
type partitionBatch struct {
	only   []object.PartitionID // if not nil, the scan may omit the other partitions
	params []datum.Datum
}

func (sc *Scanner) openBatched(s *plan.Scan, examined counters.Counter) (operator.Rows, error) {
	params, err := sc.ParamsOf(&s.Program)
	if err != nil {
		return nil, err
	}
	r := &batchedScan{sc: sc, plan: s, params: params, goal: s.Goal.Rows(&sc.Env), used: map[object.PartitionID]int64{}, examined: examined}
	r.limit = r.goal
	if r.goal > 0 {
		r.limit = shareOf(r.goal, sc.partitionsSharing(s))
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
	rows, err := r.sc.openFirstRows(r.plan, r.limit, &partitionBatch{params: r.params}, r.examined)
	if err == nil {
		_, locks := rows.(*lockingScan)
		r.rows, r.spent, r.shared = rows, false, locks || r.sc.hasOwnWrites(r.plan)
	}
	return err
}

func (r *batchedScan) limitOf(p object.PartitionID) int64 { return cmp.Or(r.raised[p], r.limit) }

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
		var partition object.PartitionID
		_, locks := r.rows.(*lockingScan)
		if !r.shared {
			partition = partitionOfRow(row, r.plan)
		}
		row = row[:r.plan.Columns]
		r.used[partition]++
		r.spent = r.used[partition] == r.limitOf(partition)
		r.exhausted = partition
		if locks && r.used[partition] <= r.previous || !locks && r.last != nil && r.sc.Run.Compare(row, r.last, r.plan.Order) <= 0 {
			continue // locked rows are skipped by position, because their sort keys may be newer than the snapshot
		}
		if r.last = nil; r.spent {
			r.last = operator.Clone(row)
		}
		return row, true, nil
	}
}

// partitionOfRow returns the partition of a row of a partitionBatch.
func partitionOfRow(row []datum.Datum, s *plan.Scan) object.PartitionID {
	return object.PartitionID(row[s.Columns].Int())
}

func (r *batchedScan) nextBatch() error {
	r.previous = r.limitOf(r.exhausted)
	limit := r.previous * batchGrowth
	if !r.plan.Presorted() {
		limit = r.previous * unsortedBatchGrowth
	} else if r.previous < r.goal { // the partition has more than its share, and may have all rows
		limit = min(r.previous*shareGrowth, r.goal)
	}
	if limit > maxBatchRows {
		limit = -1
	}
	sameSnapshot := r.sc.SnapshotOf(r.plan.Table) != nil && !r.sc.Tx.ValidatesReads() && !r.sc.Tx.RepeatableRead()
	if sameSnapshot && !r.shared && !r.sc.hasOwnWrites(r.plan) && r.sc.partitionsSharing(r.plan) > 1 {
		return r.raiseLimits(limit)
	}
	r.rows.Close()
	r.limit, r.raised = limit, nil
	clear(r.used)
	return r.open()
}

// raiseLimits reads the exhausted partition again with a higher limit. It includes the partitions that are likely to be
// next, which saves their round trips.
func (r *batchedScan) raiseLimits(limit int64) error {
	var parts []object.PartitionID
	for _, p := range slices.Sorted(maps.Keys(r.used)) {
		if present := r.limitOf(p); present > 0 && present <= r.previous && 2*r.used[p] > present {
			parts = append(parts, p)
		}
	}
	more, err := r.sc.openFirstRows(r.plan, limit, &partitionBatch{only: parts, params: r.params}, r.examined)
	if err != nil {
		return err
	}
	if r.raised == nil {
		r.raised = map[object.PartitionID]int64{}
	}
	for _, p := range parts {
		r.raised[p], r.used[p] = limit, 0
	}
	r.rows = r.sc.Run.Merge([]operator.Rows{
		&partitionFilter{Rows: r.rows, plan: r.plan, parts: parts},
		&partitionFilter{Rows: more, plan: r.plan, parts: parts, keeps: true},
	}, r.plan.Order)
	r.spent = false
	return nil
}

// Close implements operator.Rows.
func (r *batchedScan) Close() { r.rows.Close() }

// partitionFilter removes the rows of the listed partitions from a partitionBatch, or all other rows if keeps is set.
type partitionFilter struct {
	operator.Rows
	plan  *plan.Scan
	parts []object.PartitionID
	keeps bool
}

// Next implements operator.Rows.
func (f *partitionFilter) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for {
		row, ok, err := f.Rows.Next(ctx)
		if !ok || slices.Contains(f.parts, partitionOfRow(row, f.plan)) == f.keeps {
			return row, ok, err
		}
	}
}

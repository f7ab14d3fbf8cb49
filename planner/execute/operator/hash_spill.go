package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// hashSpiller writes rows to disk when their keys no longer fit into an operator's hash table. It splits them into
// batches by key hash, so that each batch is likely to fit when it is processed. Rows with the same key go to the
// same batch and keep their order. A batch that still does not fit is split again.
type hashSpiller struct {
	run     *Runtime
	depth   int          // recursion depth of the batches being written
	writing []spillBatch // indexed by hash bits; nil if nothing has spilled
	waiting []spillBatch // stack of batches still to process
	batches int          // number of batches created
	disk    int64        // bytes written
}

// spillBatch holds the spilled rows for a subset of the keys, with one run for each side of a join or set
// operation. Operators with one input use the left side.
type spillBatch struct {
	sides [2]*spill.Run
	depth int
}

const (
	leftSide = iota
	rightSide
)

// Each split produces 1<<batchBits batches, and splits nest at most maxSpillDepth deep. If a batch is still too
// large at that depth, its keys have the same hash, so another split would not help.
const (
	batchBits     = 5
	maxSpillDepth = 8
)

// put writes row to the batch that the hash of its key selects.
func (o *hashSpiller) put(side int, hash uint64, row []datum.Datum) error {
	if o.writing == nil {
		o.writing = make([]spillBatch, 1<<batchBits)
	}
	at := &o.writing[hash>>(64-batchBits*(o.depth+1))&(1<<batchBits-1)].sides[side]
	if *at == nil {
		*at = o.run.newRun()
	}
	return o.run.write(*at, row)
}

// hasSpilled reports whether any row of the current input has spilled.
func (o *hashSpiller) hasSpilled() bool { return o.writing != nil }

// atMaxDepth reports whether further splitting is pointless, because all rows would go to the same batch.
func (o *hashSpiller) atMaxDepth() bool { return o.depth >= maxSpillDepth }

// next returns the next batch to process. Rows that spill afterwards go to sub-batches of that batch.
func (o *hashSpiller) next() (p spillBatch, ok bool, err error) {
	for i := len(o.writing) - 1; i >= 0; i-- {
		p := o.writing[i]
		p.depth = o.depth + 1
		if p.sides[leftSide] == nil && p.sides[rightSide] == nil {
			continue
		}
		for _, run := range p.sides {
			if run != nil {
				o.disk += run.Size()
				if err := run.Finish(); err != nil {
					return spillBatch{}, false, err
				}
			}
		}
		o.waiting = append(o.waiting, p)
		o.batches++
	}
	o.writing = nil
	last := len(o.waiting) - 1
	if last < 0 {
		return spillBatch{}, false, nil
	}
	p, o.waiting = o.waiting[last], o.waiting[:last]
	o.depth = p.depth
	return p, true, nil
}

// rows returns a stream of one side of the batch.
func (p *spillBatch) rows(side int) Rows {
	if p.sides[side] == nil {
		return EmptyRows{}
	}
	return &runRows{run: p.sides[side]}
}

// used returns the memory and disk usage of the operator that owns o and m.
func (o *hashSpiller) used(m *Memory) plan.StageUsage {
	return plan.StageUsage{Batches: o.batches + 1, Memory: m.peak, Disk: o.disk}
}

// close releases all batches that next has not returned.
func (o *hashSpiller) close() {
	for _, parts := range [][]spillBatch{o.writing, o.waiting} {
		for _, p := range parts {
			for _, run := range p.sides {
				if run != nil {
					run.Release()
				}
			}
		}
	}
	o.writing, o.waiting = nil, nil
}

// nextInput returns the rows of the next batch for an operator with one input, or nil if no batch is left.
func (o *hashSpiller) nextInput() (Rows, error) {
	p, ok, err := o.next()
	if !ok || err != nil {
		return nil, err
	}
	return p.rows(leftSide), nil
}

// insertOrSpill adds entry, which is a key or a row that starts with its key, to the hash table. If the entry does
// not fit, it spills row instead. After the first spill nothing more is added to the table, because a spilled row
// may have the same key.
func (o *hashSpiller) insertOrSpill(ctx context.Context, t *hashTable, side int, hash uint64, entry, row []datum.Datum) (kept bool, err error) {
	if o.atMaxDepth() || len(t.entries) == 0 {
		return true, t.addUnspillable(ctx, hash, entry)
	}
	if !o.hasSpilled() {
		if kept, err = t.add(ctx, hash, entry); kept || err != nil {
			return kept, err
		}
	}
	return false, o.put(side, hash, row)
}

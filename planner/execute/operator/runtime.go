package operator

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/planner/plan"
)

// Runtime is what the operators of one execution share. It belongs to one goroutine.
type Runtime struct {
	Env *expr.Env
	// Sources opens the stages that read something outside of the execution.
	Sources Sources
	// Held is what the execution holds, until it ends.
	Held *memory.Hold
	// Values is what expressions have made for the row in hand. It is released before the next.
	Values *memory.Hold
	// WorkMem bounds the bytes that each operator keeps in memory.
	WorkMem int64
	// Disk takes what does not fit; nil: that is an error.
	Disk *spill.Account
	// Watch, if not nil, gets each stream that is opened, and returns what is pulled from.
	Watch func(plan.Stage, Rows) Rows
	// Plan has the subqueries, and what several stages share.
	Plan *plan.Plan

	given      rowValues // of the row that Next has given out
	subqueries []subquery
	filters    map[*expr.Param]datum.Datum // of the joins that are open
	shared     []*shared
	working    map[int][][]datum.Datum // what WorkingTable stages read, by number
	space      *spill.Space            // of Disk; nil until something does not fit
	encoded    []byte                  // the last row that went there, or into a hash table
	widest     int64                   // bytes of the largest of these, if it is larger than a buffer
	sent       int64                   // bytes that are held for parameters
}

// Sources opens the leaves of a plan that read something.
type Sources interface {
	// OpenSource opens a *plan.Scan, *plan.Virtual, *plan.PlacementHistory, *plan.CopyInput, *plan.Changed, *plan.Colocated or *plan.LockRows.
	OpenSource(s plan.Stage) (Rows, error)
	// TableRows is about how many rows a table has now; false where that is not known.
	TableRows(ctx context.Context, t *catalog.Table) (int64, bool)
}

func internalError(format string, args ...any) error { return fmt.Errorf("operator: "+format, args...) }

// Open makes the stream of a stage. It is to be closed, except after an error.
func (r *Runtime) Open(s plan.Stage) (Rows, error) {
	rows, err := r.open(s)
	if err != nil {
		return nil, err // a stage whose input could not be opened has nothing to close
	}
	if r.Watch != nil {
		rows = r.Watch(s, rows)
	}
	return rows, nil
}

// openSource holds what the parameters take where they are sent to partitions: they may be one large value many times.
func (r *Runtime) openSource(s plan.Stage) (Rows, error) {
	if more := datum.TupleBytes(r.Env.Params) - r.sent; more > spill.BufferBytes {
		if err := r.Held.Add(r.Context(), more); err != nil {
			return nil, err
		}
		r.sent += more
	}
	return r.Sources.OpenSource(s)
}

func (r *Runtime) open(s plan.Stage) (Rows, error) {
	switch s := s.(type) {
	case *plan.Scan, *plan.Virtual, *plan.PlacementHistory, *plan.CopyInput, *plan.Changed, *plan.Colocated, *plan.LockRows:
		return r.openSource(s)
	case *plan.Values:
		return &valuesRows{run: r, values: rowValues{run: r}, rows: s.Rows}, nil
	case *plan.Series:
		return &seriesRows{env: r.Env, args: rowValues{run: r}, series: s}, nil
	case *plan.RowsFrom:
		return &rowsFromRows{env: r.Env, args: rowValues{run: r}, plan: s}, nil
	case *plan.Filter:
		input, err := r.Open(s.Input)
		if selective, ok := input.(Selective); ok {
			selective.Where(s.Cond)
		}
		return &filterRows{env: r.Env, values: r.Values, input: input, cond: s.Cond}, err
	case *plan.Project:
		return r.openProject(s)
	case *plan.Cut:
		input, err := r.Open(s.Input)
		return Cut(input, s.Columns), err
	case *plan.Aggregate:
		return r.openAggregate(s)
	case *plan.Distinct:
		return r.openDistinct(s)
	case *plan.Sort:
		first, err := s.Limit.Needed(r.Env)
		if err != nil {
			return nil, err
		}
		input, err := r.Open(s.Input)
		return r.Sort(input, s.Order, first), err
	case *plan.Limit:
		offset, count, err := s.Rows(r.Env)
		if err != nil {
			return nil, err
		}
		input, err := r.Open(s.Input)
		rows := &limitRows{input: input, skip: offset, count: count}
		if s.WithTies {
			rows.env, rows.ties = r.Env, s.Order
		}
		return rows, err
	case *plan.Window:
		return r.openWindow(s)
	case *plan.Join:
		if s.Sorted {
			return r.openMergeJoin(s)
		}
		return r.openJoin(s)
	case *plan.Apply:
		return r.openApply(s)
	case *plan.Attempt:
		return &attemptRows{run: r, plan: s, memory: r.Memory("The query")}, nil
	case *plan.SetOperation:
		return r.openSetOperation(s)
	case *plan.Shared:
		return r.openShared(s)
	case *plan.Recursive:
		return r.openRecursive(s)
	case *plan.WorkingTable:
		return &workingRows{run: r, rows: r.working[s.Number]}, nil
	}
	return nil, internalError("cannot execute stage %T", s)
}

// Next is that of the stream that the execution gives out. What was made for a row counts until the next, which a cursor may ask
// for much later.
func (r *Runtime) Next(ctx context.Context, rows Rows) ([]datum.Datum, bool, error) {
	r.given.run = r
	r.given.release()
	row, ok, err := rows.Next(ctx)
	if ok {
		r.given.keep()
	}
	return row, ok, err
}

// Measured is a stream that can tell what it has taken, for EXPLAIN ANALYZE.
type Measured interface {
	// Used is asked at the end.
	Used() plan.StageUse
}

// Close ends what several stages share, and gives back the disk. All streams are closed before.
func (r *Runtime) Close() {
	for _, s := range r.shared {
		if s != nil {
			s.end()
		}
	}
	r.space.Close()
	r.space = nil
}

// Sort sorts an input, of which only so many first rows are needed; -1: all.
func (r *Runtime) Sort(input Rows, order []command.Order, first int64) Rows {
	if first < 0 {
		PassOn(input)
	}
	return &sortRows{run: r, input: input, order: order, first: first, memory: r.Memory("The sort")}
}

// Memory is what one operator keeps. what names it in errors.
func (r *Runtime) Memory(what string) Memory {
	return Memory{what: what, limit: r.WorkMem, held: r.Held, disk: r.Disk != nil}
}

// states is what an operator keeps beside its rows, and cannot put on disk.
func (r *Runtime) states(what string) Memory {
	m := r.Memory(what)
	if m.disk {
		m.limit = max(m.limit, smallMemory)
	}
	return m
}

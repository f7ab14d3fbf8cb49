package operator

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// Runtime is the state that all operators of one execution share. It is not safe for concurrent use.
type Runtime struct {
	Env *expr.Env
	// Sources opens the stages that read data from outside the execution.
	Sources Sources
	// Held accounts for the execution's memory. It is released when the execution ends.
	Held *memory.Reservation
	// Values accounts for the values that expressions allocate for the current row. It is released before the next
	// row.
	Values *memory.Reservation
	// WorkMem limits the bytes that each operator buffers in memory.
	WorkMem int64
	// Disk receives the data that exceeds WorkMem. If Disk is nil, exceeding WorkMem is an error.
	Disk *spill.Account
	// Watch, if not nil, wraps every stream that is opened.
	Watch func(plan.Stage, Rows) Rows
	// Plan supplies the subqueries and shared stages.
	Plan *plan.Plan
	// Rules says which optimizations the operators may use.
	Rules rule.Set
	// SortedBySource, if not nil, is a stage whose source has sorted the rows, and must not be read ahead. The source sets it
	// while it is opened.
	SortedBySource *plan.Sort
	// Stored, if not nil, is a stage whose rows are all computed when it is opened.
	Stored plan.Stage
	// Computing is the innermost stage of Plan.Shared that is computing a row, or nil.
	Computing plan.Stage
	// Program, if not nil, computes the stages that it has compiled, in place of the operators.
	Program Program
	// CallSet runs a user-defined set-returning function. It is nil if there is no session.
	CallSet func(call *expr.RoutineCall, args []datum.Datum) (routine.Rows, error)

	resultRow  rowMemory // memory of the row that Next last returned
	subqueries []subqueryState
	filters    map[*expr.Param]datum.Datum // Bloom filters of the open joins
	shared     []*materializedCTE
	indexed    map[*plan.Materialize]*indexedRows
	batches    map[*plan.Scan]*scanBatch
	readAheads map[*plan.ReadAhead]*keySourceRows // those that are open
	working    map[int][][]datum.Datum            // rows of each WorkingTable stage, by number
	space      *spill.TempFile                    // allocated from Disk; nil until the first spill
	encoded    []byte                             // buffer that encode reuses
	widest     int64                              // size of the largest encoded row, if it exceeds a spill buffer
	paramBytes int64                              // bytes reserved for encoded parameters
}

// Sources opens the leaves of a plan that read data.
type Sources interface {
	// OpenSource opens a *plan.Scan, *plan.VirtualScan, *plan.PlacementHistory, *plan.CopyInput, *plan.ModifyingCTE, *plan.Colocated or *plan.LockRows.
	OpenSource(s plan.Stage) (Rows, error)
	// TableRows returns a table's approximate current row count, or false if it is unknown.
	TableRows(ctx context.Context, t *catalog.Table) (int64, bool)
}

// Program computes some stages of a plan; see package program.
type Program interface {
	// Open returns the rows of a stage. If compiled is false, an operator must compute the stage.
	Open(s plan.Stage) (_ Rows, compiled bool, _ error)
}

func internalError(format string, args ...any) error { return fmt.Errorf("operator: "+format, args...) }

// Open returns the row stream of a stage. The caller must close it unless Open fails.
func (r *Runtime) Open(s plan.Stage) (Rows, error) {
	rows, err := r.open(s)
	if err != nil {
		return nil, err // a stage whose input could not be opened has nothing to close
	}
	if r.Watch != nil {
		rows = r.Watch(s, rows)
	}
	if s == r.Stored {
		return r.Materialize(r.Context(), rows)
	}
	return rows, nil
}

// ReserveParams reserves memory for encoding the parameters of a scan, since one large value may occur in them many times.
func (r *Runtime) ReserveParams(params []datum.Datum) error {
	if more := datum.TupleBytes(params) - r.paramBytes; more > spill.BufferBytes {
		if err := r.Held.Add(r.Context(), more); err != nil {
			return err
		}
		r.paramBytes += more
	}
	return nil
}

func (r *Runtime) open(s plan.Stage) (Rows, error) {
	if r.Program != nil {
		if rows, compiled, err := r.Program.Open(s); compiled {
			return rows, err
		}
	}
	switch s := s.(type) {
	case *plan.Scan:
		if s.Batch != nil {
			return &batchedScanRows{run: r, plan: s}, nil
		}
		return r.Sources.OpenSource(s)
	case *plan.ReadAhead:
		return r.openReadAhead(s)
	case *plan.VirtualScan, *plan.PlacementHistory, *plan.CopyInput, *plan.ModifyingCTE, *plan.Colocated, *plan.LockRows:
		return r.Sources.OpenSource(s)
	case *plan.Values:
		return &valuesRows{run: r, values: rowMemory{run: r}, rows: s.Rows}, nil
	case *plan.Series:
		return &seriesRows{env: r.Env, args: rowMemory{run: r}, series: s}, nil
	case *plan.RowsFrom:
		return &rowsFromRows{env: r.Env, args: rowMemory{run: r}, values: rowMemory{run: r}, plan: s}, nil
	case *plan.Filter:
		if s.OneTime {
			return &oneTimeFilterRows{run: r, plan: s}, nil
		}
		input, err := r.Open(s.Input)
		return &filterRows{env: r.Env, values: r.Values, input: input, cond: s.Cond}, err
	case *plan.Project:
		return r.openProject(s)
	case *plan.TrimColumns:
		input, err := r.Open(s.Input)
		return TrimColumns(input, s.Columns), err
	case *plan.Aggregate:
		return r.openAggregate(s)
	case *plan.Distinct:
		return r.openDistinct(s)
	case *plan.Sort:
		first, err := s.Limit.RowsNeeded(r.Env)
		if err != nil {
			return nil, err
		}
		input, err := r.Open(s.Input)
		if r.SortedBySource == s {
			return input, err
		}
		return r.bySegment(input, s.Order[:s.Presorted], func(rows Rows) Rows { return r.Sort(rows, s.Order, first) }), err
	case *plan.Limit:
		offset, count, err := s.Rows(r.Env)
		if err != nil {
			return nil, err
		}
		if count == 0 { // opening the input would compute its keys
			return EmptyRows{}, nil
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
	case *plan.SetOperation:
		return r.openSetOperation(s)
	case *plan.SharedScan:
		return r.openShared(s)
	case *plan.WithScope:
		return r.openWithScope(s)
	case *plan.Materialize:
		return r.openMaterialize(s)
	case *plan.Recursive:
		return r.openRecursive(s)
	case *plan.WorkingTable:
		return &workTableRows{run: r, rows: r.working[s.Number]}, nil
	}
	return nil, internalError("cannot execute stage %T", s)
}

// Next returns the next row of the execution's top-level stream. The row's values stay charged until the next call,
// which for a cursor may come much later.
func (r *Runtime) Next(ctx context.Context, rows Rows) ([]datum.Datum, bool, error) {
	r.resultRow.run = r
	r.resultRow.release()
	row, ok, err := rows.Next(ctx)
	if ok {
		r.resultRow.keep()
	}
	return row, ok, err
}

// UsageReporter is implemented by streams that report their memory and disk usage for EXPLAIN ANALYZE.
type UsageReporter interface {
	// Used returns the usage. It is called at the end of the execution.
	Used() plan.StageUsage
}

// Close closes the shared stages and releases the temporary files. All streams must be closed first.
func (r *Runtime) Close() {
	for _, s := range r.shared {
		if s != nil {
			s.end()
		}
	}
	for _, s := range r.indexed {
		s.end()
	}
	r.space.Close()
	r.space = nil
}

// Sort returns input in sorted order. The argument first is the number of leading rows that the caller needs, or -1
// for all rows.
func (r *Runtime) Sort(input Rows, order []command.SortKey, first int64) Rows {
	if first < 0 {
		AllowInPlaceDecoding(input)
	}
	return &sortRows{run: r, input: input, order: order, limit: first, memory: r.Memory("The sort")}
}

// Memory returns a new memory account for one operator. The argument what names the operator in errors.
func (r *Runtime) Memory(what string) Memory {
	return Memory{what: what, limit: inject.Shrink(inject.WorkMem, r.WorkMem, 512), held: r.Held, canSpill: r.Disk != nil}
}

// stateMemory returns a memory account for operator state that cannot spill, such as accumulators.
func (r *Runtime) stateMemory(what string) Memory {
	m := r.Memory(what)
	if m.canSpill {
		m.limit = max(m.limit, inject.Shrink(inject.WorkMem, int64(minSpillBytes), 0))
	}
	return m
}

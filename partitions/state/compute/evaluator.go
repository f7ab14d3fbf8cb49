package compute

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// MaxCommandWork limits the work that the expressions of one write may do. It corresponds to a few seconds, during
// which the partition executes nothing else. It affects the result of a command, so it must be the same on all
// replicas.
const MaxCommandWork = 1 << 31

// RowWork is the fixed cost of examining one object, in the units of expr.Env.Spend. The object's size is charged
// separately.
const RowWork = 256

// maxRetainedOutBytes limits the row encoding buffer that an idle Evaluator retains.
const maxRetainedOutBytes = 64 << 10

// Evaluator evaluates pushed-down expressions and reuses its buffers between rows. It is not safe for concurrent
// use.
type Evaluator struct {
	Env         expr.Env
	Row         []datum.Datum // backs Env.Row for a single row
	ConflictRow []datum.Datum // the existing row followed by EXCLUDED, for ON CONFLICT
	newAndOld   []datum.Datum // the new row followed by the old row
	Values      []datum.Datum
	Stored      []byte // the stored encoding of Row, if it can be sent as it is; otherwise nil
	Out         []byte
	selected    []uint16 // result buffer for Select
	arena       []byte   // holds result rows; see copyResultRow
	resultBytes int      // total size of the result rows so far

	// rowMemory is the memory that expressions have reserved from budget for the current row. It is used only
	// outside the apply goroutine, because running out of memory must not affect the replicated state.
	rowMemory memory.Reservation
	budget    *memory.Budget
	arrays    memory.Reservation // memory for the row with the most array elements since Suspend
	cached    memory.Reservation // see evaluatorCacheMemory
}

// Open makes the evaluator charge its memory to budget and wait for time slices from t. The caller must call Close.
func (w *Evaluator) Open(budget *memory.Budget, t *timeslice.Scheduler) {
	if w.Env.Reserve == nil {
		w.Env.Reserve, w.Env.Cache = w.reserve, (*evaluatorCacheMemory)(w)
	}
	w.budget, w.Env.TimeSlices = budget, t
}

// Close releases the evaluator's memory and its time slice.
func (w *Evaluator) Close() {
	w.Suspend()
	w.Env.Interrupt = nil
	w.Env.LimitWork(0) // also drops cached values
	w.cached.Account.Close()
	w.rowMemory.Account, w.arrays.Account, w.cached.Account = nil, nil, nil
}

// reserve reserves memory for a value that is about to be created (see expr.Env.Reserve).
func (w *Evaluator) reserve(bytes int64) error {
	w.openAccount()
	return w.rowMemory.Add(w.Context(), bytes)
}

func (w *Evaluator) openAccount() {
	if w.rowMemory.Account == nil {
		w.rowMemory.Account = w.budget.Open()
		w.arrays.Account = w.rowMemory.Account
	}
}

// DecodeArray implements datum.ArrayDecoder. Outside the apply goroutine, it reserves the memory first and honours
// cancellation.
func (w *Evaluator) DecodeArray(encoded []byte, elements int) (datum.Datum, error) {
	if bytes := int64(elements) * datum.SlotBytes; w.Env.Reserve != nil && bytes > w.arrays.Bytes() {
		w.openAccount()
		if err := w.arrays.Set(w.Context(), bytes); err != nil {
			return datum.Null, err
		}
	}
	d, _, err := datum.DecodeDatumCancelable(w.Env.Interrupt, encoded)
	return d, err
}

// Context returns the context of the current request.
func (w *Evaluator) Context() context.Context { return w.Env.Context() }

// evaluatorCacheMemory implements expr.Env.Cache for an Evaluator. It has its own memory account because cached
// values outlive Suspend.
type evaluatorCacheMemory Evaluator

func (c *evaluatorCacheMemory) Add(ctx context.Context, bytes int64) error {
	if c.cached.Account == nil {
		c.cached.Account = c.budget.Open()
	}
	return c.cached.Add(ctx, bytes)
}

// Suspend releases the evaluator's time slice and its per-row memory until the next row is evaluated.
func (w *Evaluator) Suspend() {
	w.Env.Yield()
	w.shrink()
	if cap(w.arena) > maxArenaBytes {
		w.arena = nil
	}
	w.rowMemory.Release()
	if w.arrays.Bytes() > 0 {
		clear(w.Row)
		clear(w.ConflictRow)
		clear(w.newAndOld)
		w.arrays.Release()
	}
	w.rowMemory.Account.Close()
}

// Start prepares the evaluator for a command or read on rows with width columns.
func (w *Evaluator) Start(c *ExprCache, ctx *command.EvalContext, width int) *pgerror.Error {
	format, err := c.format(ctx.Format)
	if err != nil {
		return err
	}
	w.Env.SetParams(ctx.Params)
	w.Env.Format, w.Env.Rand = format, sqlfn.NewRand(ctx.Seed)
	w.ResetRow(width)
	return nil
}

// Release drops the references to the request that was passed to Start.
func (w *Evaluator) Release() {
	clear(w.Row)
	clear(w.ConflictRow)
	clear(w.newAndOld)
	w.shrink()
	w.Env.Params, w.Env.Row, w.Env.Format, w.Env.Interrupt = nil, nil, nil, nil
	w.Env.LimitWork(0)
	w.resultBytes, w.Stored = 0, nil
	if cap(w.arena) > minArenaBytes {
		w.arena = nil
	}
}

// shrink drops the references to the last row and frees an oversized output buffer.
func (w *Evaluator) shrink() {
	clear(w.Values[:cap(w.Values)])
	if cap(w.Out) > maxRetainedOutBytes {
		w.Out = nil
	}
}

// ResetRow sets Env.Row to an empty row with width columns.
func (w *Evaluator) ResetRow(width int) {
	w.Row = Resize(w.Row, width)
	w.Env.Row = w.Row
}

// WithOld returns one slice that holds the values of the new row followed by those of the old row. Pass nil for old
// if there was no previous row.
func (w *Evaluator) WithOld(row, old []datum.Datum) []datum.Datum {
	w.newAndOld = Resize(w.newAndOld, 2*len(row))
	copy(w.newAndOld, row)
	copy(w.newAndOld[len(row):], old)
	return w.newAndOld
}

func Resize(row []datum.Datum, n int) []datum.Datum {
	if cap(row) < n {
		return make([]datum.Datum, n)
	}
	row = row[:n]
	clear(row)
	return row
}

// NextRow releases the memory that was reserved for the previous row.
func (w *Evaluator) NextRow() { w.rowMemory.Release() }

// Holds evaluates a condition on Env.Row; a nil condition is true. It calls NextRow, so it must be the first
// evaluation for a row.
func (w *Evaluator) Holds(cond expr.Expr) (bool, error) {
	w.NextRow()
	if cond == nil {
		return true, nil
	}
	return expr.EvalFilter(cond, &w.Env)
}

// Evaluate evaluates expressions on Env.Row into Values, and returns their approximate encoded size.
func (w *Evaluator) Evaluate(list []expr.Expr) (bytes int64, err error) {
	if w.Values, err = w.Env.AppendValues(w.Values[:0], list); err != nil {
		return 0, err
	}
	return datum.TupleBytes(w.Values), nil
}

// Encode encodes Values. bytes is the size that Evaluate returned. The result is valid until the evaluator is used
// again.
func (w *Evaluator) Encode(bytes int64) (_ []byte, err error) {
	if err = w.Env.ChargeCopies(1, bytes); err != nil {
		return nil, err
	}
	if w.Out, err = timeslice.Grow(w.Env.Interrupt, w.Out[:0], int(bytes)+8*len(w.Values)); err == nil {
		w.Out, err = datum.AppendTupleCancelable(w.Env.Interrupt, w.Out, w.Values)
	}
	return w.Out, err
}

// project calls Evaluate and then Encode.
func (w *Evaluator) project(list []expr.Expr) ([]byte, error) {
	bytes, err := w.Evaluate(list)
	if err != nil {
		return nil, err
	}
	return w.Encode(bytes)
}

// Result rows share arenas. The first row gets its own allocation, and later rows go into arenas whose size is
// between these limits. The unused part of a small arena is reused for the next result.
const (
	minArenaBytes = 4 << 10
	maxArenaBytes = 16 << 10
)

// copyResultRow returns a copy of row for the result. Arenas grow with the size of the result.
func (w *Evaluator) copyResultRow(row []byte) []byte {
	if len(row) > maxRetainedOutBytes && len(row) == len(w.Out) && &row[0] == &w.Out[0] && cap(row) <= len(row)/4*5 { // take over the buffer instead of copying it
		w.Out = nil
		return row[:len(row):len(row)]
	}
	before := w.resultBytes
	if w.resultBytes += len(row); before == 0 {
		return append(make([]byte, 0, len(row)), row...)
	}
	if len(row) > cap(w.arena)-len(w.arena) {
		w.arena = make([]byte, 0, max(len(row), min(max(before, minArenaBytes), maxArenaBytes)))
	}
	start := len(w.arena)
	w.arena = append(w.arena, row...)
	return w.arena[start:len(w.arena):len(w.arena)]
}

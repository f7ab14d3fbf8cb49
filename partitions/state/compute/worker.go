package compute

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/turns"
)

// MaxCommandWork limits the work that the expressions of one write may do. It corresponds to a few seconds, during
// which the partition executes nothing else. It affects the result of a command, so it must be the same on all
// replicas.
const CommandWork = 1 << 31

// RowWork is the fixed cost of examining one object, in the units of expr.Env.Spend. The object's size is charged
// separately.
const RowWork = 256

// maxRetainedOutBytes limits the row encoding buffer that an idle Evaluator retains.
const keptOut = 64 << 10

// Evaluator evaluates pushed-down expressions and reuses its buffers between rows. It is not safe for concurrent
// use.
type Worker struct {
	Env      expr.Env
	Row      []datum.Datum // backs Env.Row for a single row
	Double   []datum.Datum // the existing row followed by EXCLUDED, for ON CONFLICT
	both     []datum.Datum // the new row followed by the old row
	Values   []datum.Datum
	Stored   []byte // the stored encoding of Row, if it can be sent as it is; otherwise nil
	Out      []byte
	selected []uint16 // result buffer for Select
	room     []byte   // holds result rows; see copyResultRow
	kept     int      // total size of the result rows so far

	// rowMemory is the memory that expressions have reserved from budget for the current row. It is used only
	// outside the apply goroutine, because running out of memory must not affect the replicated state.
	made   memory.Hold
	budget *memory.Budget
	arrays memory.Hold // memory for the row with the most array elements since Suspend
	cached memory.Hold // see evaluatorCacheMemory
}

// Open makes the evaluator charge its memory to budget and wait for time slices from t. The caller must call Close.
func (w *Worker) Open(budget *memory.Budget, t *turns.Turns) {
	if w.Env.Reserve == nil {
		w.Env.Reserve, w.Env.Cache = w.reserve, (*cache)(w)
	}
	w.budget, w.Env.Turns = budget, t
}

// Close releases the evaluator's memory and its time slice.
func (w *Worker) Close() {
	w.Rest()
	w.Env.Interrupt = nil
	w.Env.LimitWork(0) // also drops cached values
	w.cached.Account.Close()
	w.made.Account, w.arrays.Account, w.cached.Account = nil, nil, nil
}

// reserve reserves memory for a value that is about to be created (see expr.Env.Reserve).
func (w *Worker) reserve(bytes int64) error {
	w.openAccount()
	return w.made.Add(w.Context(), bytes)
}

func (w *Worker) openAccount() {
	if w.made.Account == nil {
		w.made.Account = w.budget.Open()
		w.arrays.Account = w.made.Account
	}
}

// DecodeArray implements datum.ArrayDecoder. Outside the apply goroutine, it reserves the memory first and honours
// cancellation.
func (w *Worker) DecodeArray(encoded []byte, elements int) (datum.Datum, error) {
	if bytes := int64(elements) * datum.SlotBytes; w.Env.Reserve != nil && bytes > w.arrays.Bytes() {
		w.openAccount()
		if err := w.arrays.Set(w.Context(), bytes); err != nil {
			return datum.Null, err
		}
	}
	d, _, err := datum.DecodeDatumLong(w.Env.Interrupt, encoded)
	return d, err
}

// Context returns the context of the current request.
func (w *Worker) Context() context.Context { return w.Env.Context() }

// evaluatorCacheMemory implements expr.Env.Cache for an Evaluator. It has its own memory account because cached
// values outlive Suspend.
type cache Worker

func (c *cache) Add(ctx context.Context, bytes int64) error {
	if c.cached.Account == nil {
		c.cached.Account = c.budget.Open()
	}
	return c.cached.Add(ctx, bytes)
}

// Suspend releases the evaluator's time slice and its per-row memory until the next row is evaluated.
func (w *Worker) Rest() {
	w.Env.Yield()
	w.shrink()
	if cap(w.room) > maxRoom {
		w.room = nil
	}
	w.made.Release()
	if w.arrays.Bytes() > 0 {
		clear(w.Row)
		clear(w.Double)
		clear(w.both)
		w.arrays.Release()
	}
	w.made.Account.Close()
}

// Start prepares the evaluator for a command or read on rows with width columns.
func (w *Worker) Start(c *Cache, ctx *command.Context, width int) *pgerror.Error {
	format, err := c.format(ctx.Format)
	if err != nil {
		return err
	}
	w.Env.Params, w.Env.Format, w.Env.Rand = ctx.Params, format, expr.NewRand(ctx.Seed)
	w.Widen(width)
	return nil
}

// Release drops the references to the request that was passed to Start.
func (w *Worker) Release() {
	clear(w.Row)
	clear(w.Double)
	clear(w.both)
	w.shrink()
	w.Env.Params, w.Env.Row, w.Env.Format, w.Env.Interrupt = nil, nil, nil, nil
	w.Env.LimitWork(0)
	w.kept, w.Stored = 0, nil
	if cap(w.room) > minRoom {
		w.room = nil
	}
}

// shrink drops the references to the last row and frees an oversized output buffer.
func (w *Worker) shrink() {
	clear(w.Values[:cap(w.Values)])
	if cap(w.Out) > keptOut {
		w.Out = nil
	}
}

// ResetRow sets Env.Row to an empty row with width columns.
func (w *Worker) Widen(width int) {
	w.Row = Resize(w.Row, width)
	w.Env.Row = w.Row
}

// WithOld returns a copy of row followed by old. old is nil if there was no previous row.
func (w *Worker) WithOld(row, old []datum.Datum) []datum.Datum {
	w.both = Resize(w.both, 2*len(row))
	copy(w.both, row)
	copy(w.both[len(row):], old)
	return w.both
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
func (w *Worker) NextRow() { w.made.Release() }

// Holds evaluates a condition on Env.Row; a nil condition is true. It calls NextRow, so it must be the first
// evaluation for a row.
func (w *Worker) Holds(cond expr.Expr) (bool, error) {
	w.NextRow()
	if cond == nil {
		return true, nil
	}
	return expr.Holds(cond, &w.Env)
}

// Evaluate evaluates expressions on Env.Row into Values, and returns their approximate encoded size.
func (w *Worker) Evaluate(list []expr.Expr) (bytes int64, err error) {
	if w.Values, err = w.Env.AppendValues(w.Values[:0], list); err != nil {
		return 0, err
	}
	return datum.TupleBytes(w.Values), nil
}

// Encode encodes Values. bytes is the size that Evaluate returned. The result is valid until the evaluator is used
// again.
func (w *Worker) Encode(bytes int64) (_ []byte, err error) {
	if err = w.Env.Copies(1, bytes); err != nil {
		return nil, err
	}
	if w.Out, err = turns.Grow(w.Env.Interrupt, w.Out[:0], int(bytes)+8*len(w.Values)); err == nil {
		w.Out, err = datum.AppendTupleLong(w.Env.Interrupt, w.Out, w.Values)
	}
	return w.Out, err
}

// project calls Evaluate and then Encode.
func (w *Worker) project(list []expr.Expr) ([]byte, error) {
	bytes, err := w.Evaluate(list)
	if err != nil {
		return nil, err
	}
	return w.Encode(bytes)
}

// Result rows share arenas. The first row gets its own allocation, and later rows go into arenas whose size is
// between these limits. The unused part of a small arena is reused for the next result.
const (
	minRoom = 4 << 10
	maxRoom = 16 << 10
)

// copyResultRow returns a copy of row for the result. Arenas grow with the size of the result.
func (w *Worker) keep(row []byte) []byte {
	if len(row) > keptOut && len(row) == len(w.Out) && &row[0] == &w.Out[0] && cap(row) <= len(row)/4*5 { // take over the buffer instead of copying it
		w.Out = nil
		return row[:len(row):len(row)]
	}
	before := w.kept
	if w.kept += len(row); before == 0 {
		return append(make([]byte, 0, len(row)), row...)
	}
	if len(row) > cap(w.room)-len(w.room) {
		w.room = make([]byte, 0, max(len(row), min(max(before, minRoom), maxRoom)))
	}
	start := len(w.room)
	w.room = append(w.room, row...)
	return w.room[start:len(w.room):len(w.room)]
}

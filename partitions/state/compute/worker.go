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

// CommandWork bounds what the expressions of one write cost: some seconds, for which
// the partition executes nothing else. It is part of what a command means, and the
// same on all replicas.
const CommandWork = 1 << 31

// RowWork is what it costs to look at an object, beside its size, in the units of
// expr.Env.Spend.
const RowWork = 256

// keptOut bounds the buffer for encoded rows that a worker keeps while it does nothing.
const keptOut = 64 << 10

// Worker evaluates programs. It belongs to one goroutine, and its buffers are
// used again and again.
type Worker struct {
	Env      expr.Env
	Row      []datum.Datum // Env.Row of single rows
	Double   []datum.Datum // the row that is there, then EXCLUDED
	both     []datum.Datum // the row as written, then the one that was there
	Values   []datum.Datum
	Stored   []byte // all of Row, encoded, where Program.First has that sent; nil: it is to be encoded
	Out      []byte
	selected []uint16 // see Select
	room     []byte   // of the rows of answers; see keep
	kept     int      // bytes of the answer's rows

	// made is what expressions have made for the row at hand, of budget: only beside the log,
	// where a refusal decides nothing.
	made   memory.Hold
	budget *memory.Budget
	arrays memory.Hold // of the row that had the most elements, since Rest
	cached memory.Hold // see cache
}

// Open has the worker take from the memory of a node, and wait for its turns; see Close.
func (w *Worker) Open(budget *memory.Budget, t *turns.Turns) {
	if w.Env.Reserve == nil {
		w.Env.Reserve, w.Env.Cache = w.reserve, (*cache)(w)
	}
	w.budget, w.Env.Turns = budget, t
}

// Close gives back what it has.
func (w *Worker) Close() {
	w.Rest()
	w.Env.Interrupt = nil
	w.Env.LimitWork(0) // drops what is cached
	w.cached.Account.Close()
	w.made.Account, w.arrays.Account, w.cached.Account = nil, nil, nil
}

// reserve takes the memory of a value that is about to be made (expr.Env.Reserve).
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

// DecodeArray implements datum.ArrayDecoder. Beside the log it takes the memory first, and heeds the end of the call.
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

// Context is that of the call.
func (w *Worker) Context() context.Context { return w.Env.Context() }

// cache is expr.Env.Cache of a worker. It has an account of its own, as it outlasts Rest.
type cache Worker

func (c *cache) Add(ctx context.Context, bytes int64) error {
	if c.cached.Account == nil {
		c.cached.Account = c.budget.Open()
	}
	return c.cached.Add(ctx, bytes)
}

// Rest gives back its turn, and what it has for rows, until the next one.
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

// Start prepares the worker for a command or read over rows of so many columns.
func (w *Worker) Start(c *Cache, ctx *command.Context, width int) *pgerror.Error {
	format, err := c.format(ctx.Format)
	if err != nil {
		return err
	}
	w.Env.Params, w.Env.Format, w.Env.Rand = ctx.Params, format, expr.NewRand(ctx.Seed)
	w.Widen(width)
	return nil
}

// Release lets go of what the worker was started with.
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

// shrink lets go of the last row.
func (w *Worker) shrink() {
	clear(w.Values[:cap(w.Values)])
	if cap(w.Out) > keptOut {
		w.Out = nil
	}
}

// Widen makes Env.Row an empty row of so many columns.
func (w *Worker) Widen(width int) {
	w.Row = Resize(w.Row, width)
	w.Env.Row = w.Row
}

// WithOld returns a copy of a row with the one that was there behind it; nil: there was none.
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

// NextRow says that what was made for the last row does not count any more.
func (w *Worker) NextRow() { w.made.Release() }

// Holds evaluates a condition over Env.Row; nil holds. It comes first of what is computed for a row, in the place of NextRow.
func (w *Worker) Holds(cond expr.Expr) (bool, error) {
	w.NextRow()
	if cond == nil {
		return true, nil
	}
	return expr.Holds(cond, &w.Env)
}

// Evaluate evaluates expressions over Env.Row into Values, and returns about what these take where they are encoded.
func (w *Worker) Evaluate(list []expr.Expr) (bytes int64, err error) {
	if w.Values, err = w.Env.AppendValues(w.Values[:0], list); err != nil {
		return 0, err
	}
	return datum.TupleBytes(w.Values), nil
}

// Encode encodes Values, of which Evaluate has told the bytes. The row is valid until the worker is used again.
func (w *Worker) Encode(bytes int64) (_ []byte, err error) {
	if err = w.Env.Copies(1, bytes); err != nil {
		return nil, err
	}
	if w.Out, err = turns.Grow(w.Env.Interrupt, w.Out[:0], int(bytes)+8*len(w.Values)); err == nil {
		w.Out, err = datum.AppendTupleLong(w.Env.Interrupt, w.Out, w.Values)
	}
	return w.Out, err
}

// project is Evaluate and Encode.
func (w *Worker) project(list []expr.Expr) ([]byte, error) {
	bytes, err := w.Evaluate(list)
	if err != nil {
		return nil, err
	}
	return w.Encode(bytes)
}

// Rows of an answer share memory: the first one has its own, and more of them pieces between these. What is left of a small piece is for
// the next answer.
const (
	minRoom = 4 << 10
	maxRoom = 16 << 10
)

// keep copies a row for an answer. The more there are, the more of them share a piece of memory.
func (w *Worker) keep(row []byte) []byte {
	if len(row) > keptOut && len(row) == len(w.Out) && &row[0] == &w.Out[0] && cap(row) <= len(row)/4*5 { // it need not be copied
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

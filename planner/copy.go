package planner

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/planner/copydata"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// copyInput is the data that the client of COPY FROM sends. It is kept as long as the statement runs,
// because that may have to be started again.
type copyInput struct {
	client session.Copier
	tell   func(pgcatalog.Copying) // how far it is
	copy   *plan.Copy
	held   memory.Hold
	blocks [][]byte     // the first of the data
	space  *spill.Space // nil: there is no disk
	rest   *spill.Run   // what came behind blocks; nil: nothing
	asked  bool         // the client was asked for data
	ended  bool
	reader *copydata.Reader // of the last start
	format datum.Format     // of the reader
	row    memory.Hold      // for the values of the row at hand
}

// copyBlock is how much of the data is kept together. What comes behind copyBlocks of them is kept on disk.
const (
	copyBlock  = 64 << 10
	copyBlocks = 16
)

// copier is the client, if it takes part in COPY.
func (s *Session) copier() (session.Copier, error) {
	c, ok := s.start.Client.(session.Copier)
	if !ok {
		return nil, pgerror.NotSupported("COPY by this client")
	}
	return c, nil
}

// receives has the rows of a COPY FROM come from the client.
func (r *running) receives(c *plan.Copy, settings *execute.Settings) (*execute.Settings, error) {
	if r.input == nil {
		client, err := r.s.copier()
		if err != nil {
			return nil, err
		}
		r.input = &copyInput{client: client, tell: r.s.copies, held: memory.Hold{Account: r.s.start.Memory}, row: memory.Hold{Account: r.s.start.Memory}}
		r.input.space = r.s.disk.Space(&r.input.held)
	}
	if r.input.asked && !slices.Equal(r.input.copy.Columns, c.Columns) {
		r.s.fix() // another start would find the same
		return nil, pgerror.New(pgerror.SerializationFailure, "a table was changed while its rows were sent").
			WithDetail("The statement changed nothing.").WithHint("Try again.")
	}
	r.input.copy = c
	copied := *settings
	copied.Input = func() operator.Rows { return r.input.open(settings.Format) }
	return &copied, nil
}

// open reads the rows, from the first.
func (in *copyInput) open(f *datum.Format) operator.Rows {
	rows := &copyRows{in: in, blocks: in.blocks, done: pgcatalog.Copying{Command: "COPY FROM", Table: uint32(in.copy.OID)}}
	if in.rest != nil {
		rows.rest = in.rest.Reader()
	}
	in.format = *f
	in.format.Meter = rows
	in.format.Reserve = func(bytes int64) error { return in.row.Add(rows.ctx, bytes) }
	in.reader = &copydata.Reader{Options: &in.copy.Options, Columns: in.copy.Columns, Format: &in.format, More: rows.counted, Reserve: in.held.Add}
	return rows
}

// copyRows reads what was received, and then receives more.
type copyRows struct {
	ctx    context.Context // of Next
	in     *copyInput
	blocks [][]byte      // that are left to be read
	rest   *spill.Reader // nil: nothing is left there
	done   pgcatalog.Copying
}

// Next returns the next row.
func (r *copyRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	r.in.row.Release()
	r.ctx = ctx
	row, ok, err := r.in.reader.Next(ctx)
	if ok {
		r.done.Rows++
	} else {
		r.in.tell(r.done)
	}
	return row, ok, err
}

// Spend implements datum.Meter.
func (r *copyRows) Spend(int64) error { return context.Cause(r.ctx) }

// Close keeps the data for another start.
func (r *copyRows) Close() {
	r.in.row.Release()
	if r.rest != nil {
		r.rest.Close()
	}
}

// counted is more, and tells others what was read before.
func (r *copyRows) counted(ctx context.Context) ([]byte, error) {
	r.in.tell(r.done)
	b, err := r.more(ctx)
	r.done.Bytes += int64(len(b))
	return b, err
}

// more returns the next piece of the data: what an earlier start has received, and then what the client sends.
func (r *copyRows) more(ctx context.Context) ([]byte, error) {
	if len(r.blocks) > 0 {
		b := r.blocks[0]
		r.blocks = r.blocks[1:]
		return b, nil
	}
	if r.rest != nil {
		if b, ok, err := r.rest.Next(); ok || err != nil {
			return b, err
		}
		r.rest.Close()
		r.rest = nil
	}
	return r.in.receive(ctx)
}

// receive keeps and returns the next piece that the client sends. The error is io.EOF behind the last.
func (in *copyInput) receive(ctx context.Context) ([]byte, error) {
	if in.ended {
		return nil, io.EOF
	}
	if !in.asked {
		in.asked = true
		if err := in.client.CopyIn(len(in.copy.Columns), in.copy.Options.Binary); err != nil {
			return nil, err
		}
	}
	b, err := in.client.ReadCopy(ctx)
	if err != nil {
		in.ended = errors.Is(err, io.EOF)
		return nil, err
	}
	return b, in.keep(ctx, b)
}

func (in *copyInput) keep(ctx context.Context, b []byte) error {
	if in.rest != nil {
		return in.rest.Append(b)
	}
	last := len(in.blocks) - 1
	if last < 0 || len(in.blocks[last])+len(b) > cap(in.blocks[last]) {
		if in.space != nil && (len(in.blocks) == copyBlocks || len(b) > copyBlock*copyBlocks) {
			in.rest = in.space.Run()
			return in.rest.Append(b)
		}
		size := max(copyBlock, len(b))
		if err := in.held.Add(ctx, int64(size)); err != nil {
			return err
		}
		in.blocks = append(in.blocks, make([]byte, 0, size))
		last++
	}
	in.blocks[last] = append(in.blocks[last], b...)
	return nil
}

// locate says in an error which part of the data it is about.
func (in *copyInput) locate(env *expr.Env, err error) error {
	e := pgerror.As(err)
	if in == nil || in.reader == nil || e == nil || e.Where != "" ||
		errors.Is(err, execute.ErrReplan) || errors.Is(err, execute.ErrRestart) || conflicts(err) {
		return err
	}
	located := *e
	switch {
	case e.Code == pgerror.ForeignKeyViolation: // found behind the statement
		return err
	case e.Code == pgerror.UniqueViolation:
		located.Where = in.reader.Line(in.copy.Table)
		return &located
	case e.DataType != "":
		in.chooseDomain(env)
	}
	located.Where = in.reader.Where(in.copy.Table)
	return &located
}

// chooseDomain finds the column whose domain has refused the row: its conditions are tested with those of the table.
func (in *copyInput) chooseDomain(env *expr.Env) {
	for i, v := range in.reader.Row() {
		if in.copy.Targets[i].CheckDomain(env, v) != nil {
			in.reader.Choose(i)
			return
		}
	}
}

// release forgets the data.
func (in *copyInput) release() {
	if in != nil {
		in.blocks, in.rest, in.reader = nil, nil, nil
		in.tell(pgcatalog.Copying{})
		in.space.Close()
		in.held.Release()
	}
}

// copyOut sends all rows to the client as the data of COPY TO.
func (r *running) copyOut(ctx context.Context) (session.Completion, error) {
	client, err := r.s.copier()
	if err != nil {
		return session.Completion{}, err
	}
	c := r.plan.Copy
	writing, fail := context.WithCancelCause(r.writing(ctx))
	defer fail(nil)
	w := copydata.Writer{Options: &c.Options, Columns: c.Columns, Format: r.s.now.format, Meter: &valueMeter{ctx: writing}, Fail: fail}
	if err := client.CopyOut(len(c.Columns), c.Options.Binary); err != nil {
		return session.Completion{}, err
	}
	start := w.AppendStart(nil)
	if len(start) > 0 && !c.Options.Binary {
		if err := client.WriteCopy(writing, int64(len(start)), func(b []byte) []byte { return append(b, start...) }); err != nil {
			return session.Completion{}, err
		}
		start = nil
	}
	// The start of the binary format is sent with what follows it.
	begin := func(b []byte) []byte {
		b = append(b, start...)
		start = nil
		return b
	}
	var row []datum.Datum
	done := pgcatalog.Copying{Command: "COPY TO", Table: uint32(c.OID)}
	defer r.s.copies(pgcatalog.Copying{})
	appendRow := func(b []byte) []byte {
		before := len(b)
		b = w.AppendRow(begin(b), row)
		done.Bytes += int64(len(b) - before)
		return b
	}
	for n, told := int64(0), int64(-copyBlock); ; n++ {
		if done.Bytes-told >= copyBlock {
			done.Rows, told = n, done.Bytes
			r.s.copies(done)
		}
		var ok bool
		if row, ok, err = r.next(ctx); err != nil {
			return session.Completion{}, err
		}
		if !ok {
			if c.Options.Binary {
				if err := client.WriteCopy(writing, 0, func(b []byte) []byte { return w.AppendEnd(begin(b)) }); err != nil {
					return session.Completion{}, err
				}
			}
			return session.Completion{Tag: r.result.Tag(n)}, client.CopyDone()
		}
		least := int64(0)
		for i := range row {
			if least += row[i].LeastBytes(); row[i].IsNull() {
				least += int64(len(c.Options.Null))
			}
		}
		if err := client.WriteCopy(writing, least, appendRow); err != nil {
			return session.Completion{}, err
		}
	}
}

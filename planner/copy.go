package planner

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/copydata"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// copyInput buffers the data that the client sends for COPY FROM. The data is retained until the statement ends,
// because the statement may have to be restarted.
type copyInput struct {
	client         session.Copier
	reportProgress func(pgcatalog.CopyProgress) // publishes the progress of the COPY
	copy           *plan.Copy
	held           memory.Reservation
	blocks         [][]byte        // the beginning of the data, held in memory
	space          *spill.TempFile // nil if spilling to disk is not configured
	spilled        *spill.Run      // the data after blocks, on disk; nil if there is none
	requested      bool            // true once the client has been asked to send data
	ended          bool
	reader         *copydata.Reader   // reader of the current attempt
	format         datum.Format       // format that reader uses
	row            memory.Reservation // memory for the values of the current row
}

// COPY data is buffered in memory in blocks of copyBlockBytes. Data beyond maxCopyBlocks blocks spills to disk.
const (
	copyBlockBytes = 64 << 10
	maxCopyBlocks  = 16
)

// attachCopyInput makes settings read the input rows of a COPY FROM from the client.
func (r *statementRun) attachCopyInput(c *plan.Copy, settings *stmt.Settings) error {
	if r.input == nil {
		client, err := r.s.conn.copier()
		if err != nil {
			return err
		}
		empty := memory.Reservation{Account: r.s.conn.Memory}
		r.input = &copyInput{client: client, reportProgress: r.s.conn.activity.SetCopyProgress, held: empty, row: empty}
		r.input.space = r.s.conn.disk.NewWriteFile(&r.input.held)
	}
	if r.input.requested && !slices.Equal(r.input.copy.Columns, c.Columns) {
		r.s.tx.replay.disable() // a replay would fail in the same way
		return pgerror.New(pgerror.SerializationFailure, "a table was altered while its rows were being sent").
			WithDetail("The statement changed nothing.").WithHint("Try again.")
	}
	r.input.copy = c
	settings.Input = func() operator.Rows { return r.input.open(settings.Format) }
	return nil
}

// open returns an iterator over the rows that starts at the first row.
func (in *copyInput) open(f *datum.Format) operator.Rows {
	rows := &copyRows{in: in, blocks: in.blocks, progress: pgcatalog.CopyProgress{Command: "COPY FROM", Table: uint32(in.copy.OID)}}
	if in.spilled != nil {
		rows.spilled = in.spilled.Reader()
	}
	in.format = *f
	in.format.Meter = rows
	in.format.Reserve = func(bytes int64) error { return in.row.Add(rows.ctx, bytes) }
	in.reader = &copydata.Reader{Options: &in.copy.Options, Columns: in.copy.Columns, Format: &in.format, More: rows.nextChunkWithProgress, Reserve: in.held.Add}
	return rows
}

// copyRows iterates over the rows of a COPY FROM. It reads the buffered data first and then receives more from the
// client.
type copyRows struct {
	ctx      context.Context // context of the current call of Next
	in       *copyInput
	blocks   [][]byte      // in-memory blocks that have not been read yet
	spilled  *spill.Reader // nil if no spilled data remains to be read
	progress pgcatalog.CopyProgress
}

// Next returns the next row.
func (r *copyRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	r.in.row.Release()
	r.ctx = ctx
	row, ok, err := r.in.reader.Next(ctx)
	if ok {
		r.progress.Rows++
	} else {
		r.in.reportProgress(r.progress)
	}
	return row, ok, err
}

// Spend implements datum.WorkMeter.
func (r *copyRows) Spend(int64) error { return context.Cause(r.ctx) }

// Close closes the iterator but retains the buffered data for a restart.
func (r *copyRows) Close() {
	r.in.row.Release()
	if r.spilled != nil {
		r.spilled.Close()
	}
}

// nextChunkWithProgress publishes the progress so far and then calls nextChunk.
func (r *copyRows) nextChunkWithProgress(ctx context.Context) ([]byte, error) {
	r.in.reportProgress(r.progress)
	b, err := r.nextChunk(ctx)
	r.progress.Bytes += int64(len(b))
	return b, err
}

// nextChunk returns the next chunk of data. It returns the data that earlier attempts buffered before it reads from
// the client.
func (r *copyRows) nextChunk(ctx context.Context) ([]byte, error) {
	if len(r.blocks) > 0 {
		b := r.blocks[0]
		r.blocks = r.blocks[1:]
		return b, nil
	}
	if r.spilled != nil {
		if b, ok, err := r.spilled.Next(); ok || err != nil {
			return b, err
		}
		r.spilled.Close()
		r.spilled = nil
	}
	return r.in.receive(ctx)
}

// receive reads the next chunk from the client, buffers it and returns it. It returns io.EOF after the last chunk.
func (in *copyInput) receive(ctx context.Context) ([]byte, error) {
	if in.ended {
		return nil, io.EOF
	}
	if !in.requested {
		in.requested = true
		if err := in.client.CopyIn(len(in.copy.Columns), in.copy.Options.Binary); err != nil {
			return nil, err
		}
	}
	b, err := in.client.ReadCopy(ctx)
	if err != nil {
		in.ended = errors.Is(err, io.EOF)
		return nil, err
	}
	return b, in.buffer(ctx, b)
}

func (in *copyInput) buffer(ctx context.Context, b []byte) error {
	if in.spilled != nil {
		return in.spilled.Append(b)
	}
	last := len(in.blocks) - 1
	if last < 0 || len(in.blocks[last])+len(b) > cap(in.blocks[last]) {
		if in.space != nil && (len(in.blocks) == inject.Shrink(inject.WorkMem, maxCopyBlocks, 0) || len(b) > copyBlockBytes*maxCopyBlocks) {
			in.spilled = in.space.Run()
			return in.spilled.Append(b)
		}
		size := max(copyBlockBytes, len(b))
		if err := in.held.Add(ctx, int64(size)); err != nil {
			return err
		}
		in.blocks = append(in.blocks, make([]byte, 0, size))
		last++
	}
	in.blocks[last] = append(in.blocks[last], b...)
	return nil
}

// addErrorContext adds the line and column of the COPY data to an error.
func (in *copyInput) addErrorContext(env *expr.Env, err error) error {
	e := pgerror.As(err)
	if in == nil || in.reader == nil || e == nil ||
		errors.Is(err, routing.ErrReplan) || errors.Is(err, routing.ErrRestart) || isConflict(err) {
		return err
	}
	located := *e
	switch {
	case e.Where != "" && in.reader.Ended(): // an AFTER trigger
		return err
	case e.Where != "": // a routine that was called for the current row
		located.Where += "\n" + in.reader.ErrorContext(in.copy.Table)
		return &located
	case e.Code == pgerror.ForeignKeyViolation: // detected only at the end of the statement
		return err
	case e.Code == pgerror.UniqueViolation:
		located.Where = in.reader.LineContext(in.copy.Table)
		return &located
	case e.DataType != "":
		in.findDomainViolation(env)
	}
	located.Where = in.reader.ErrorContext(in.copy.Table)
	return &located
}

// findDomainViolation finds the column whose domain rejected the current row, and selects it for the error context.
// The column is not known otherwise, because domain constraints are checked together with the table's constraints.
func (in *copyInput) findDomainViolation(env *expr.Env) {
	for i, v := range in.reader.Row() {
		if in.copy.Targets[i].CheckDomain(env, v) != nil {
			in.reader.SetErrorColumn(i)
			return
		}
	}
}

// release frees the buffered data. in may be nil.
func (in *copyInput) release() {
	if in != nil {
		in.blocks, in.spilled, in.reader = nil, nil, nil
		in.reportProgress(pgcatalog.CopyProgress{})
		in.space.Close()
		in.held.Release()
	}
}

// copyOut sends all rows to the client as the data of COPY TO.
func (r *statementRun) copyOut(ctx context.Context) (session.Completion, error) {
	client, err := r.s.conn.copier()
	if err != nil {
		return session.Completion{}, err
	}
	c := r.plan.Copy
	writing, fail := context.WithCancelCause(r.outputContext(ctx))
	defer fail(nil)
	w := copydata.Writer{Options: &c.Options, Columns: c.Columns, Format: r.s.settings.derived.format, Meter: &cancellationMeter{ctx: writing}, Fail: fail}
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
	// The header of the binary format is sent in the same message as the first row or the trailer.
	begin := func(b []byte) []byte {
		b = append(b, start...)
		start = nil
		return b
	}
	var row []datum.Datum
	done := pgcatalog.CopyProgress{Command: "COPY TO", Table: uint32(c.OID)}
	defer r.s.conn.activity.SetCopyProgress(pgcatalog.CopyProgress{})
	appendRow := func(b []byte) []byte {
		before := len(b)
		b = w.AppendRow(begin(b), row)
		done.Bytes += int64(len(b) - before)
		return b
	}
	for n, reported := int64(0), int64(-copyBlockBytes); ; n++ {
		if done.Bytes-reported >= copyBlockBytes {
			done.Rows, reported = n, done.Bytes
			r.s.conn.activity.SetCopyProgress(done)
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
		minBytes := int64(0)
		for i := range row {
			if minBytes += row[i].MinOutputBytesAs(c.Columns[i].Type); row[i].IsNull() {
				minBytes += int64(len(c.Options.Null))
			}
		}
		if err := client.WriteCopy(writing, minBytes, appendRow); err != nil {
			return session.Completion{}, err
		}
	}
}

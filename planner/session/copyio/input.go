package copyio

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/copydata"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Input buffers the data that the client sends for COPY FROM. The data is retained until the statement ends,
// because the statement may have to be restarted.
type Input struct {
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
	position       int64              // number of rows that the current attempt has read
	blamed         bool               // true if the attempt's error concerns culprit instead of the current row
	culprit        int64              // a position, or stmt.UnknownRow
}

// COPY data is buffered in memory in blocks of copyBlockBytes. Data beyond maxCopyBlocks blocks spills to disk.
const (
	copyBlockBytes = 64 << 10
	maxCopyBlocks  = 16
)

// NewInput returns an empty buffer for the client's data. It fails if the client does not support COPY.
func NewInput(conn *sessionenv.Connection) (*Input, error) {
	client, err := conn.Copier()
	if err != nil {
		return nil, err
	}
	empty := memory.Reservation{Account: conn.Memory}
	in := &Input{client: client, reportProgress: conn.Activity.SetCopyProgress, held: empty, row: empty}
	in.space = conn.Disk.NewWriteFile(&in.held)
	return in, nil
}

// Attach makes an attempt with the given settings read its rows from in. It fails if the client is already sending other columns.
func (in *Input) Attach(c *plan.Copy, settings *stmt.Settings) error {
	if in.requested && !slices.Equal(in.copy.Columns, c.Columns) {
		return pgerror.New(pgerror.SerializationFailure, "a table was altered while its rows were being sent").
			WithDetail("The statement changed nothing.").WithHint("Try again.")
	}
	in.copy = c
	in.format = *settings.Format
	in.reader = nil
	settings.Input = in
	return nil
}

// Open implements stmt.CopyInput.
func (in *Input) Open() operator.Rows {
	in.position = 0
	in.blamed = false
	return in.open(math.MaxInt64)
}

// Position implements stmt.CopyInput.
func (in *Input) Position() int64 { return in.position }

// Blame implements stmt.CopyInput.
func (in *Input) Blame(position int64) {
	in.blamed = true
	in.culprit = position
}

// HasCulprit implements stmt.CopyInput.
func (in *Input) HasCulprit() bool {
	if in.blamed {
		return in.culprit != stmt.UnknownRow
	}
	return in.reader != nil && !in.reader.Ended()
}

// Reread implements stmt.CopyInput.
func (in *Input) Reread() operator.Rows { return in.open(in.position) }

// seekCulprit makes the blamed row the reader's current one. It reports false if it cannot.
func (in *Input) seekCulprit(ctx context.Context) bool {
	rows := in.open(in.culprit)
	defer rows.Close()
	for {
		if _, ok, err := rows.Next(ctx); !ok {
			return err == nil
		}
	}
}

// open returns an iterator over the first limit rows.
func (in *Input) open(limit int64) operator.Rows {
	rows := &copyRows{in: in, limit: limit, blocks: in.blocks, progress: pgcatalog.CopyProgress{Command: "COPY FROM", Table: uint32(in.copy.OID)}}
	if in.spilled != nil {
		rows.spilled = in.spilled.Reader()
	}
	in.format.Meter = rows
	in.format.Reserve = func(bytes int64) error { return in.row.Add(rows.ctx, bytes) }
	in.reader = &copydata.Reader{Options: &in.copy.Options, Columns: in.copy.Columns, Format: &in.format, More: rows.nextChunkWithProgress, Reserve: in.held.Add}
	return rows
}

// copyRows iterates over the rows of a COPY FROM. It reads the buffered data first and then receives more from the
// client.
type copyRows struct {
	ctx      context.Context // context of the current call of Next
	in       *Input
	limit    int64
	blocks   [][]byte      // in-memory blocks that have not been read yet
	spilled  *spill.Reader // nil if no spilled data remains to be read
	progress pgcatalog.CopyProgress
}

// Next returns the next row.
func (r *copyRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.progress.Rows == r.limit {
		return nil, false, nil
	}
	r.in.row.Release()
	r.ctx = ctx
	row, ok, err := r.in.reader.Next(ctx)
	if ok {
		r.progress.Rows++
		r.in.position = max(r.in.position, r.progress.Rows)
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
func (in *Input) receive(ctx context.Context) ([]byte, error) {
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

func (in *Input) buffer(ctx context.Context, b []byte) error {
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

// AddErrorContext adds the line and column of the COPY data to an error.
func (in *Input) AddErrorContext(ctx context.Context, env *expr.Env, err error) error {
	e := pgerror.As(err)
	if in == nil || in.reader == nil || e == nil ||
		errors.Is(err, routing.ErrReplan) || errors.Is(err, routing.ErrRestart) || txnblock.IsConflict(err) {
		return err
	}
	if e.Code == pgerror.ForeignKeyViolation && e.Where == "" { // PostgreSQL checks foreign keys after the last row
		return err
	}
	hasLine := in.HasCulprit() && (!in.blamed || in.seekCulprit(ctx))
	keyConflict := e.Code == pgerror.UniqueViolation || e.Code == pgerror.ExclusionViolation
	located := *e
	switch {
	case !hasLine && (e.Where != "" || keyConflict): // an AFTER trigger or a deferrable constraint
		return err
	case !hasLine:
		located.Where = "COPY " + in.copy.Table
		return &located
	case e.Where != "": // a routine that was called for the current row
		located.Where += "\n" + in.reader.ErrorContext(in.copy.Table)
		return &located
	case keyConflict:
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
func (in *Input) findDomainViolation(env *expr.Env) {
	for i, v := range in.reader.Row() {
		if in.copy.Targets[i].CheckDomain(env, v) != nil {
			in.reader.SetErrorColumn(i)
			return
		}
	}
}

// Release frees the buffered data. in may be nil.
func (in *Input) Release() {
	if in != nil {
		in.blocks = nil
		in.spilled = nil
		in.reader = nil
		in.reportProgress(pgcatalog.CopyProgress{})
		in.space.Close()
		in.held.Release()
	}
}

package queue

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"

	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Codec converts the items of a queue. The encoding never leaves the process, so it may refer to the codec's own state.
type Codec[T any] interface {
	// Bytes estimates the memory of an item.
	Bytes(item T) int64
	// Encode writes the fields of an item.
	Encode(e *Encoder, item T)
	// Decode reads the same fields in the same order.
	Decode(d *Decoder) T
}

// Encoder writes fields. After an error it does nothing, and the queue reports the error.
type Encoder struct {
	ctx     context.Context
	run     *spill.Run
	scratch []byte
	err     error
}

func (e *Encoder) write(field []byte) {
	if e.err == nil {
		e.err = e.run.Append(field)
	}
	if cap(field) <= spill.BufferBytes {
		e.scratch = field[:0]
	}
}

// Int writes an integer.
func (e *Encoder) Int(n int) { e.write(binary.AppendVarint(e.scratch, int64(n))) }

// Text writes a string.
func (e *Encoder) Text(s string) { e.write(append(e.scratch, s...)) }

// Row writes a row, which may be nil.
func (e *Encoder) Row(row []datum.Datum) {
	field := e.scratch
	if row != nil && e.err == nil {
		if field, e.err = datum.AppendTupleCancelable(e.ctx, field, row); e.ctx.Err() != nil {
			e.err = context.Cause(e.ctx)
		}
	}
	e.write(field)
}

// Decoder reads fields. After an error it returns zero values, and the reader reports the error.
type Decoder struct {
	ctx    context.Context
	reader *spill.Reader
	err    error
}

// Check records err as the decoder's error, unless it is nil.
func (d *Decoder) Check(err error) {
	if err != nil {
		d.err = cmp.Or(d.err, context.Cause(d.ctx), err)
	}
}

func (d *Decoder) read() []byte {
	if d.Check(d.ctx.Err()); d.err != nil {
		return nil
	}
	field, ok, err := d.reader.Next()
	if !ok {
		d.Check(cmp.Or(err, io.ErrUnexpectedEOF))
		return nil
	}
	return field
}

// Int reads an integer.
func (d *Decoder) Int() int {
	n, _ := binary.Varint(d.read())
	return int(n)
}

// Text reads a string.
func (d *Decoder) Text() string { return string(d.read()) }

// Row reads a row.
func (d *Decoder) Row() []datum.Datum {
	field := d.read()
	if len(field) == 0 {
		return nil
	}
	row, err := datum.DecodeTupleCancelable(d.ctx, field, []datum.Datum{})
	if d.Check(err); err != nil {
		return nil
	}
	return row
}

package pgwire

import (
	"context"
	"encoding/binary"
	"io"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

const (
	flushAtBytes           = 32 << 10
	maxRetainedOutputBytes = 64 << 10
	maxOutputMessage       = 1<<30 - 1
)

// messageWriter buffers outgoing messages. After a failed write it discards all further output and keeps returning
// the error.
type messageWriter struct {
	w      io.Writer
	buf    []byte
	err    error
	memory memory.Reservation // reserved for a row larger than maxRetainedOutputBytes
}

// send queues a message.
func (w *messageWriter) send(msg pgproto3.BackendMessage) {
	if w.err != nil {
		return
	}
	b, err := msg.Encode(w.buf)
	if err != nil {
		w.err = err
		return
	}
	w.buf = b
}

// sendRaw queues a message of the given type whose body is appended by f.
func (w *messageWriter) sendRaw(kind byte, f func(dst []byte) []byte) {
	start := len(w.buf)
	w.buf = append(w.buf, kind, 0, 0, 0, 0)
	w.buf = f(w.buf)
	binary.BigEndian.PutUint32(w.buf[start+1:], uint32(len(w.buf)-start-1))
}

// sendEmpty queues a message without a body.
func (w *messageWriter) sendEmpty(kind byte) { w.buf = append(w.buf, kind, 0, 0, 0, 4) }

func (w *messageWriter) ready(status session.TransactionStatus) {
	w.buf = append(w.buf, 'Z', 0, 0, 0, 5, byte(status))
}

// flush writes the buffered messages to the client.
func (w *messageWriter) flush() error {
	if w.err == nil && len(w.buf) > 0 {
		_, w.err = w.w.Write(w.buf)
	}
	w.buf = w.buf[:0]
	if cap(w.buf) > maxRetainedOutputBytes {
		w.buf = nil
		w.memory.Release()
	}
	return w.err
}

// flushIfFull flushes if at least flushAtBytes are buffered.
func (w *messageWriter) flushIfFull() error {
	if len(w.buf) < flushAtBytes {
		return w.err
	}
	return w.flush()
}

// commandComplete queues a CommandComplete message.
func (w *messageWriter) commandComplete(tag string) {
	start := len(w.buf)
	w.buf = append(w.buf, 'C', 0, 0, 0, 0)
	w.buf = append(append(w.buf, tag...), 0)
	binary.BigEndian.PutUint32(w.buf[start+1:], uint32(len(w.buf)-start-1))
}

// rowDescription queues a RowDescription message. formats is interpreted by formatOf.
func (w *messageWriter) rowDescription(cols []session.Column, formats []int16) {
	w.sendRaw('T', func(b []byte) []byte {
		b = binary.BigEndian.AppendUint16(b, uint16(len(cols)))
		for i, c := range cols {
			b = append(append(b, c.Name...), 0)
			b = binary.BigEndian.AppendUint32(b, c.Table)
			b = binary.BigEndian.AppendUint16(b, c.Attribute)
			b = binary.BigEndian.AppendUint32(b, c.Type.OID)
			b = binary.BigEndian.AppendUint16(b, uint16(c.Type.Len()))
			b = binary.BigEndian.AppendUint32(b, uint32(c.Type.Mod))
			b = binary.BigEndian.AppendUint16(b, uint16(formatOf(formats, i)))
		}
		return b
	})
}

// dataRow queues a DataRow message. It fails with SQLSTATE 54000 if the row exceeds the maximum message size, and
// with 53200 if memory runs out. Nothing is queued on error.
func (w *messageWriter) dataRow(ctx context.Context, values []datum.Datum, cols []session.Column, formats []int16, f *datum.Format) error {
	var meter datum.WorkMeter
	if f != nil {
		meter = f.Meter
	}
	if err := w.reserveRow(ctx, values, cols, meter); err != nil {
		return err
	}
	start := len(w.buf)
	b := append(w.buf, 'D', 0, 0, 0, 0, byte(len(values)>>8), byte(len(values)))
	for i := range values {
		v := &values[i]
		if v.IsNull() {
			b = append(b, 0xff, 0xff, 0xff, 0xff)
			continue
		}
		at := len(b)
		b = append(b, 0, 0, 0, 0)
		if formatOf(formats, i) == 0 {
			b = datum.AppendTextMetered(b, v, cols[i].Type, f, meter)
		} else {
			b = datum.AppendBinaryMetered(b, f.WithLabels(*v, cols[i].Type), cols[i].Type, meter)
		}
		if err := datum.ChargeBytes(meter, len(b)-at); err != nil {
			return err
		}
		if len(b)-start > maxOutputMessage {
			w.buf = b[:start]
			return errRowTooLarge(int64(len(b) - start))
		}
		binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	}
	binary.BigEndian.PutUint32(b[start+1:], uint32(len(b)-start-1))
	w.buf = b
	return nil
}

// reserveRow reserves memory and grows the buffer before a large row is encoded. The wait for memory is limited by
// the statement's deadline.
func (w *messageWriter) reserveRow(ctx context.Context, values []datum.Datum, cols []session.Column, meter datum.WorkMeter) error {
	size := int64(7 + 4*len(values))
	for i := range values {
		size += values[i].MinOutputBytesAs(cols[i].Type)
	}
	if size <= maxRetainedOutputBytes {
		return nil
	}
	if size > maxOutputMessage {
		return errRowTooLarge(size)
	}
	if m, ok := meter.(session.Meter); ok && m.Context() != nil {
		ctx = m.Context()
	}
	if err := w.memory.Set(ctx, int64(len(w.buf))+size); err != nil {
		return err
	}
	var err error
	if w.buf, err = timeslice.Grow(ctx, w.buf, int(size)); err != nil {
		return context.Cause(ctx)
	}
	return nil
}

func errRowTooLarge(bytes int64) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "result row of %d bytes exceeds the maximum message size", bytes)
}

// formatOf returns the format code of column i. An empty list means text, and a single code applies to all columns.
func formatOf(formats []int16, i int) int16 {
	switch {
	case len(formats) == 0:
		return 0
	case len(formats) == 1:
		return formats[0]
	case i < len(formats):
		return formats[i]
	}
	return 0
}

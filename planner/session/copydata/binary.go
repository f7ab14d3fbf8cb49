package copydata

import (
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// bytes consumes and returns the next n bytes. It returns nil if fewer than n bytes remain.
func (r *Reader) bytes(ctx context.Context, n int) ([]byte, error) {
	if n == 0 {
		return []byte{}, nil
	}
	if _, ok, err := r.peek(ctx, n-1); !ok {
		return nil, err
	}
	b := r.buf[r.pos : r.pos+n]
	r.pos += n
	return b, nil
}

func badFormat(format string, args ...any) error {
	return pgerror.New(pgerror.BadCopyFileFormat, format, args...)
}

// startBinary reads the header of the binary format.
func (r *Reader) startBinary(ctx context.Context) error {
	b, err := r.bytes(ctx, len(binarySignature))
	if err != nil {
		return err
	}
	if string(b) != binarySignature {
		return badFormat("COPY file signature not recognized")
	}
	if b, err = r.bytes(ctx, 4); err != nil {
		return err
	}
	if b == nil {
		return badFormat("invalid COPY file header (missing flags)")
	}
	switch flags := binary.BigEndian.Uint32(b); {
	case flags&(1<<16) != 0:
		return badFormat("invalid COPY file header (WITH OIDS)")
	case flags>>16 != 0:
		return badFormat("unrecognized critical flags in COPY file header")
	}
	if b, err = r.bytes(ctx, 4); err != nil {
		return err
	}
	if b == nil || int32(binary.BigEndian.Uint32(b)) < 0 {
		return badFormat("invalid COPY file header (missing length)")
	}
	for left := int(binary.BigEndian.Uint32(b)); left > 0; {
		n := min(left, maxUnreservedLine)
		if b, err = r.bytes(ctx, n); err != nil {
			return err
		}
		if b == nil {
			return badFormat("invalid COPY file header (wrong length)")
		}
		left -= n
	}
	return nil
}

func (r *Reader) nextBinary(ctx context.Context) ([]datum.Datum, bool, error) {
	if !r.started {
		r.started = true
		if err := r.startBinary(ctx); err != nil {
			return nil, false, err
		}
	}
	r.lines++
	b, err := r.bytes(ctx, 2)
	if b == nil || err != nil {
		r.done = true
		return nil, false, err
	}
	count := int16(binary.BigEndian.Uint16(b))
	if count == -1 {
		if _, more, err := r.peek(ctx, 0); more || err != nil {
			if err == nil {
				err = badFormat("received copy data after EOF marker")
			}
			return nil, false, err
		}
		r.done = true
		return nil, false, nil
	}
	if int(count) != len(r.Columns) {
		return nil, false, badFormat("row field count is %d, expected %d", count, len(r.Columns))
	}
	for i := range r.Columns {
		r.column = r.Columns[i].Name
		if r.row[i], err = r.binaryField(ctx, r.Columns[i].Type); err != nil {
			return nil, false, err
		}
	}
	r.column = ""
	return r.row, true, nil
}

func (r *Reader) binaryField(ctx context.Context, t datum.Type) (datum.Datum, error) {
	b, err := r.bytes(ctx, 4)
	if err != nil {
		return datum.Null, err
	}
	if b == nil {
		return datum.Null, badFormat("unexpected EOF in COPY data")
	}
	size := int32(binary.BigEndian.Uint32(b))
	if size == -1 {
		return datum.Null, nil
	}
	if size < 0 {
		return datum.Null, badFormat("invalid field size")
	}
	if b, err = r.bytes(ctx, int(size)); err != nil {
		return datum.Null, err
	}
	if b == nil {
		return datum.Null, badFormat("unexpected EOF in COPY data")
	}
	return datum.ParseBinary(b, t, r.Format)
}

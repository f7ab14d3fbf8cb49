package pgwire

import (
	"context"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

// rowSink is the session.RowSink of one statement. It streams result rows to the client.
type rowSink struct {
	c        *conn
	describe bool // send RowDescription before the first row (simple query protocol)
	cols     []session.Column
	formats  []int16
	format   *datum.Format
}

// Columns records the result columns and, for a simple query, queues RowDescription.
func (r *rowSink) Columns(cols []session.Column) error {
	r.cols = cols
	r.format = r.c.session.Format()
	if r.describe {
		if len(cols) > 0 && cols[0].Binary { // either all columns are binary or none is
			r.formats = []int16{1}
		}
		r.c.w.rowDescription(cols, r.formats)
	}
	return r.c.w.err
}

// Row queues a row and flushes if the buffer is full. It blocks while the client is not reading.
func (r *rowSink) Row(values []datum.Datum) error {
	if len(values) != len(r.cols) {
		return pgerror.New(pgerror.InternalError, "row of %d values for %d columns", len(values), len(r.cols))
	}
	if err := r.c.w.dataRow(r.c.ctx, values, r.cols, r.formats, r.format); err != nil {
		return err
	}
	if len(r.c.w.buf) >= flushAtBytes {
		defer waits.Begin(statementContext(r.format), waits.Client).End()
	}
	return r.c.w.flushIfFull()
}

// statementContext returns the context of the statement whose rows are being written in the given format.
func statementContext(format *datum.Format) context.Context {
	if format != nil {
		if m, ok := format.Meter.(session.Meter); ok && m.Context() != nil {
			return m.Context()
		}
	}
	return context.Background()
}

package copyio

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/copydata"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Send sends the rows that next returns to the client, as the data of COPY TO, and returns their number. ctx cancels the output.
func Send(ctx context.Context, conn *sessionenv.Connection, c *plan.Copy, format *datum.Format, next func() ([]datum.Datum, bool, error)) (int64, error) {
	client, err := conn.Copier()
	if err != nil {
		return 0, err
	}
	writing, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	w := copydata.Writer{Options: &c.Options, Columns: c.Columns, Format: format, Meter: &sessionenv.CancellationMeter{Ctx: writing}, Fail: fail}
	if err := client.CopyOut(len(c.Columns), c.Options.Binary); err != nil {
		return 0, err
	}
	start := w.AppendStart(nil)
	if len(start) > 0 && !c.Options.Binary {
		if err := client.WriteCopy(writing, int64(len(start)), func(b []byte) []byte { return append(b, start...) }); err != nil {
			return 0, err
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
	defer conn.Activity.SetCopyProgress(pgcatalog.CopyProgress{})
	appendRow := func(b []byte) []byte {
		before := len(b)
		b = w.AppendRow(begin(b), row)
		done.Bytes += int64(len(b) - before)
		return b
	}
	for n, reported := int64(0), int64(-copyBlockBytes); ; n++ {
		if done.Bytes-reported >= copyBlockBytes {
			done.Rows = n
			reported = done.Bytes
			conn.Activity.SetCopyProgress(done)
		}
		var ok bool
		if row, ok, err = next(); err != nil {
			return 0, err
		}
		if !ok {
			if c.Options.Binary {
				if err := client.WriteCopy(writing, 0, func(b []byte) []byte { return w.AppendEnd(begin(b)) }); err != nil {
					return 0, err
				}
			}
			return n, client.CopyDone()
		}
		minBytes := int64(0)
		for i := range row {
			minBytes += row[i].MinOutputBytesAs(c.Columns[i].Type)
			if row[i].IsNull() {
				minBytes += int64(len(c.Options.Null))
			}
		}
		if err := client.WriteCopy(writing, minBytes, appendRow); err != nil {
			return 0, err
		}
	}
}

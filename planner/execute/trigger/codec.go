package trigger

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/queue"
)

// eventBytes is the approximate memory of a queued event, excluding its rows.
const eventBytes = 320

// eventCodec implements queue.Codec. Events are of the same kind if they have the same trigger and operation.
type eventCodec struct {
	kinds []*Event // an event of each kind, without its rows
}

// kindOf returns an index into c.kinds.
func (c *eventCodec) kindOf(ev *Event) int {
	i := slices.IndexFunc(c.kinds, func(k *Event) bool {
		return k.Trigger == ev.Trigger && k.Table == ev.Table && k.Operation == ev.Operation
	})
	if i < 0 {
		kind := *ev
		kind.Old, kind.New = datum.Null, datum.Null
		i, c.kinds = len(c.kinds), append(c.kinds, &kind)
	}
	return i
}

func (*eventCodec) Bytes(ev *Event) int64 {
	return eventBytes + ev.Old.MemoryBytes() + ev.New.MemoryBytes()
}

func (c *eventCodec) Encode(e *queue.Encoder, ev *Event) {
	e.Int(c.kindOf(ev))
	e.Int(ev.number)
	recordCodec{}.Encode(e, ev.Old)
	recordCodec{}.Encode(e, ev.New)
}

func (c *eventCodec) Decode(d *queue.Decoder) *Event {
	ev := *c.kinds[d.Int()]
	rows := recordCodec{ev.RowType}
	ev.number, ev.Old, ev.New = d.Int(), rows.Decode(d), rows.Decode(d)
	return &ev
}

// recordCodec implements queue.Codec for NULL and the row values of one type.
type recordCodec struct{ rowType *datum.RowType }

func (recordCodec) Bytes(record datum.Datum) int64 { return record.MemoryBytes() }

func (recordCodec) Encode(e *queue.Encoder, record datum.Datum) {
	_, fields := record.Record()
	e.Row(fields)
}

func (c recordCodec) Decode(d *queue.Decoder) datum.Datum {
	fields := d.Row()
	if fields == nil {
		return datum.Null
	}
	record, err := datum.NewRecord(c.rowType, fields)
	d.Check(err)
	return record
}

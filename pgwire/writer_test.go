package pgwire

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/session"
)

// If a statement is canceled while a long row is encoded, no part of the incomplete row is queued.
func TestCanceledRowIsNotSent(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	c := &conn{}
	row := []datum.Datum{datum.NewByteString(strings.Repeat("x", 1<<20))}
	err := c.w.dataRow(t.Context(), row, []session.Column{{Type: datum.Bytea}}, nil, &datum.Format{Meter: &bindMeter{ctx: ended}})
	if !errors.Is(err, context.Canceled) || len(c.w.buf) > 0 {
		t.Errorf("a result: %d bytes are queued; error: %v", len(c.w.buf), err)
	}
	err = c.WriteCopy(ended, 0, func(b []byte) []byte { return append(b, "part"...) })
	if !errors.Is(err, context.Canceled) || len(c.w.buf) > 0 {
		t.Errorf("COPY: %d bytes are queued; error: %v", len(c.w.buf), err)
	}
}

type statementMeter struct{ ctx context.Context }

func (m statementMeter) Spend(int64) error        { return nil }
func (m statementMeter) Context() context.Context { return m.ctx }

// A row that waits for memory stops waiting when its statement is canceled.
func TestCancelEndsRowMemoryWait(t *testing.T) {
	budget := memory.New(memory.Config{Bytes: 16 << 20})
	other := memory.Reservation{Account: budget.Open()}
	if err := other.Add(t.Context(), 6<<20); err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	w := messageWriter{memory: memory.Reservation{Account: budget.Open()}}
	row := []datum.Datum{datum.NewText(strings.Repeat("x", 5<<20))}
	err := w.dataRow(t.Context(), row, []session.Column{{Type: datum.Text}}, nil, &datum.Format{Meter: statementMeter{ended}})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("error: %v", err)
	}
}

func TestPaddingTakesMemoryFromTheBudget(t *testing.T) {
	wide, empty := datum.CharOf(7_000_000), datum.NewText("")
	record, err := datum.NewRecord(&datum.RowType{Names: []string{"c"}, Types: []datum.Type{wide}}, []datum.Datum{empty})
	if err != nil {
		t.Fatal(err)
	}
	for typ, value := range map[datum.Type]datum.Datum{wide: empty, datum.Record: record} {
		w := messageWriter{memory: memory.Reservation{Account: memory.New(memory.Config{Bytes: 16 << 20}).Open()}}
		err := w.dataRow(t.Context(), slices.Repeat([]datum.Datum{value}, 4), slices.Repeat([]session.Column{{Type: typ}}, 4), nil, nil)
		if err == nil || cap(w.buf) > 0 {
			t.Errorf("type %d: the buffer has %d bytes; error: %v", typ.OID, cap(w.buf), err)
		}
	}
}

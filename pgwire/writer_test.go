package pgwire

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/session"
)

// TestEndedRowIsNotSent: a long row whose statement ends while it is written is incomplete, so nothing of it is queued.
func TestEndedRowIsNotSent(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	c := &conn{}
	row := []datum.Datum{datum.NewByteString(strings.Repeat("x", 1<<20))}
	err := c.w.dataRow(t.Context(), row, []session.Column{{Type: datum.Bytea}}, nil, &datum.Format{Meter: &input{ctx: ended}})
	if !errors.Is(err, context.Canceled) || len(c.w.buf) > 0 {
		t.Errorf("a result: %d bytes are queued; error: %v", len(c.w.buf), err)
	}
	err = c.WriteCopy(ended, 0, func(b []byte) []byte { return append(b, "part"...) })
	if !errors.Is(err, context.Canceled) || len(c.w.buf) > 0 {
		t.Errorf("COPY: %d bytes are queued; error: %v", len(c.w.buf), err)
	}
}

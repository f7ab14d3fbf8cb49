package pgwire

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
)

// input is what reading the parameters of a Bind costs. Some types take many times the bytes of their message, in
// memory and in time.
type input struct {
	ctx    context.Context
	memory memory.Hold
	format datum.Format
	meter  datum.Meter // the session's; nil: none
}

// as returns a format that reads as another one does, and counts what that costs.
func (in *input) as(ctx context.Context, f *datum.Format) *datum.Format {
	in.ctx = ctx
	if f != nil {
		in.format, in.meter = *f, f.Meter
	}
	in.format.Meter, in.format.Reserve = in, in.reserve
	return &in.format
}

func (in *input) reserve(bytes int64) error { return in.memory.Add(in.ctx, bytes) }

// Spend implements datum.Meter.
func (in *input) Spend(units int64) error {
	if err := context.Cause(in.ctx); err != nil || in.meter == nil {
		return err
	}
	return in.meter.Spend(units)
}

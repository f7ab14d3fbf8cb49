package pgwire

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// bindMeter accounts for the memory and CPU time spent on decoding the parameters of a Bind. For some types, both
// are many times larger than the message size suggests.
type bindMeter struct {
	ctx    context.Context
	memory memory.Reservation
	format datum.Format
	meter  datum.WorkMeter // the session's meter; nil if it has none
}

// meteredFormat returns a copy of f that charges its decoding costs to this meter.
func (in *bindMeter) meteredFormat(ctx context.Context, f *datum.Format) *datum.Format {
	in.ctx = ctx
	if f != nil {
		in.format, in.meter = *f, f.Meter
	}
	in.format.Meter, in.format.Reserve = in, in.reserve
	return &in.format
}

func (in *bindMeter) reserve(bytes int64) error { return in.memory.Add(in.ctx, bytes) }

// Spend implements datum.WorkMeter.
func (in *bindMeter) Spend(units int64) error {
	if err := context.Cause(in.ctx); err != nil || in.meter == nil {
		return err
	}
	return in.meter.Spend(units)
}

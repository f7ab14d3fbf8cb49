package expr

import "github.com/ssmr/ssmr/internal/datum"

// A value may share the memory of a larger one that it was cut from, as left(text, 1) does. Who keeps it would count one
// byte, and keep all. So the client's node copies such values. Partitions need not: they copy or encode what they keep.

// maxShared is how many bytes a value may keep alive beyond its own.
const maxShared = 512

// mayShare reports whether a value that was computed has to be looked at by detach.
func (e *Env) mayShare(v *datum.Datum) bool {
	return e.Session != nil && (v.Kind() == datum.KindArray || v.MemoryBytes() > datum.SlotBytes)
}

// detach copies a value that is much smaller than one of those it was computed from.
func (e *Env) detach(v datum.Datum, from ...datum.Datum) (datum.Datum, error) {
	if err := v.Measure((*looker)(e)); err != nil {
		return datum.Null, err
	}
	size := v.MemoryBytes()
	for i := range from {
		if err := from[i].Measure((*looker)(e)); err != nil {
			return datum.Null, err
		}
		if from[i].MemoryBytes() > size+maxShared {
			return e.Clone(v)
		}
	}
	return v, nil
}

// Clone is datum.Datum.Clone that asks for the memory. It spends nothing, and can be interrupted.
func (e *Env) Clone(v datum.Datum) (datum.Datum, error) {
	if err := e.reserve(v.MemoryBytes()); err != nil {
		return datum.Null, err
	}
	return v.Clone((*looker)(e))
}

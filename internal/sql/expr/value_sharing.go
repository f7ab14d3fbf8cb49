package expr

import "github.com/ssmr/ssmr/internal/sql/datum"

// A value may share memory with a larger value from which it was cut, as the result of left(text, 1) does. Code
// that retains the value would account for one byte but keep the whole original alive. The node that serves the
// client therefore copies such values. Partitions do not need to, because they copy or encode every value that they
// retain.

// maxShared is the number of bytes that a value may keep alive in addition to its own size.
const maxShared = 512

// mayShare reports whether a computed value may share memory and must be passed to detach.
func (e *Env) mayShare(v *datum.Datum) bool {
	return e.Session != nil && (v.Kind() == datum.KindArray || v.MemoryBytes() > datum.SlotBytes)
}

// detach copies v if it is much smaller than one of the values that it was computed from.
func (e *Env) detach(v datum.Datum, from ...datum.Datum) (datum.Datum, error) {
	if err := e.CacheSize(&v); err != nil {
		return datum.Null, err
	}
	size := v.MemoryBytes()
	for i := range from {
		if err := e.CacheSize(&from[i]); err != nil {
			return datum.Null, err
		}
		if from[i].MemoryBytes() > size+maxShared {
			return e.Clone(v)
		}
	}
	return v, nil
}

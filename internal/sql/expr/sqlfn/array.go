package sqlfn

import (
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ErrSubscripts returns the error for an array that has the wrong number of dimensions for a function.
func ErrSubscripts() error {
	return pgerror.New(pgerror.ArraySubscriptError, "wrong number of array subscripts")
}

// MaxElements is the maximum number of elements in an array that a function builds.
const MaxElements = datum.MaxElements

// ElementWork is the work charged for comparing one element, in addition to its size.
const ElementWork = 8

// ErrArrayTooLarge returns the error for an array whose total size exceeds MaxValueBytes.
func ErrArrayTooLarge() error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "array size exceeds the maximum allowed (%d)", MaxValueBytes)
}

// CheckArray fails if the total size of an array's elements exceeds MaxValueBytes. Elements that share memory are
// each counted in full, because a value that is derived from the array holds a separate copy of each.
func (e *Env) CheckArray(v *datum.Datum) error {
	elems := v.Array().Elems
	if err := e.CacheSize(v); err != nil {
		return err
	}
	// The memory of the array is an upper bound for the size, so only a huge array needs a second pass.
	mayExceed := v.MemoryBytes() > MaxValueBytes
	for i, size := 0, 0; mayExceed && i < len(elems); i++ {
		size += len(elems[i].Text()) + len(elems[i].ByteString())
		if elems[i].Kind() == datum.KindRecord {
			size += int(elems[i].MemoryBytes())
		}
		if size > MaxValueBytes {
			return ErrArrayTooLarge()
		}
		if err := e.InterruptedAt(i); err != nil {
			return err
		}
	}
	return e.Spend(int64(len(elems)) * 4)
}

// ErrTooManyElements returns the error for an array that has more than MaxElements elements.
func ErrTooManyElements() error { return datum.CheckElements(MaxElements + 1) }

// AllocElements returns an empty slice with capacity for n elements. It reserves the memory and charges the work.
func (e *Env) AllocElements(n int) ([]datum.Datum, error) {
	if n > MaxElements {
		return nil, ErrTooManyElements()
	}
	if err := e.ReserveValue(int64(n) * datum.SlotBytes); err != nil {
		return nil, err
	}
	list, err := timeslice.Grow(e.Interrupt, []datum.Datum{}, n)
	if err != nil {
		return nil, err
	}
	return list, e.Spend(int64(n) * 8)
}

// ErrNullSubscript returns the error for a NULL subscript in an assignment.
func ErrNullSubscript(what string) error {
	return pgerror.New(pgerror.NullValueNotAllowed, "%s subscript in assignment must not be null", what)
}

// CheckDims fails if an array cannot have n dimensions.
func CheckDims(n int) error {
	if n > datum.MaxDims {
		return pgerror.New(pgerror.ProgramLimitExceeded, "number of array dimensions (%d) exceeds the maximum allowed (%d)", n, datum.MaxDims)
	}
	return nil
}

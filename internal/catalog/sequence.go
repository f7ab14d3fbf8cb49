package catalog

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Sequence holds the parameters of a sequence. Serial and identity columns use ordinary sequences, which are
// dropped together with the column.
type Sequence struct {
	Type      datum.Type `json:"type"` // smallint, integer or bigint
	Start     int64      `json:"start"`
	Increment int64      `json:"increment"` // never 0
	Min       int64      `json:"min"`
	Max       int64      `json:"max"`
	Cache     int64      `json:"cache"`
	Cycle     bool       `json:"cycle,omitempty"`
	// LocalToGroup means that an INSERT chooses each value for the placement group of its row, so that the primary
	// key's index entry is stored in the same partition as the row. See Table.SerialKeyColumns.
	LocalToGroup bool `json:"local_to_group,omitempty"`
	// Ordered means that each value follows all values that any node has returned before.
	Ordered bool `json:"ordered,omitempty"`
	// Owner is the column that owns the sequence (OWNED BY), or zero if there is none.
	Owner ColumnRef `json:"owner,omitzero"`
	// Identity means that the sequence belongs to an identity column and cannot be removed from it.
	Identity bool `json:"identity,omitempty"`
	// State is the key under which the oracle records the position of the sequence. RESTART assigns a new key, which
	// discards the position. First is the first value that the sequence returns under the current key.
	State object.OID `json:"state"`
	First int64      `json:"first"`
}

// OrderedOption is the parameter of a sequence that sets Sequence.Ordered.
const OrderedOption = "ordered"

// Parameter returns the name of the parameter that is set, or "". The parameters exclude each other.
func (s *Sequence) Parameter() string {
	switch {
	case s.Ordered:
		return OrderedOption
	case s.LocalToGroup:
		return LocalToGroupOption
	}
	return ""
}

// AllowsDisorder reports whether the user has accepted that a later statement gets an earlier value. In PostgreSQL, CACHE has
// that effect too.
func (s *Sequence) AllowsDisorder() bool { return s.Cache > 1 }

// NewSequence returns a sequence that counts from 1 to the maximum of type t.
func NewSequence(t datum.Type) *Sequence {
	return &Sequence{Type: t, Start: 1, Increment: 1, Min: 1, Max: MaxOf(t), Cache: 1, First: 1}
}

// SameValues reports whether sequence values that were allocated with the parameters s may still be used after the
// parameters have changed to o.
func (s *Sequence) SameValues(o *Sequence) bool {
	return s.State == o.State && s.Increment == o.Increment && s.Min == o.Min && s.Max == o.Max && s.Cycle == o.Cycle
}

// CheckBounds returns an error if n is less than Min or greater than Max. The first argument names the option that
// specified n, for the error message.
func (s *Sequence) CheckBounds(what string, n int64) error {
	switch {
	case n < s.Min:
		return pgerror.New(pgerror.InvalidParameterValue, "%s value (%d) cannot be less than MINVALUE (%d)", what, n, s.Min)
	case n > s.Max:
		return pgerror.New(pgerror.InvalidParameterValue, "%s value (%d) cannot be greater than MAXVALUE (%d)", what, n, s.Max)
	}
	return nil
}

// MaxOf returns the maximum value of an integer type.
func MaxOf(t datum.Type) int64 {
	switch {
	case t.Is(datum.Int2):
		return math.MaxInt16
	case t.Is(datum.Int4):
		return math.MaxInt32
	}
	return math.MaxInt64
}

// SequencePosition is the state of a sequence, like last_value and is_called in PostgreSQL. If Called is false,
// Last is the next value to return.
type SequencePosition struct {
	Last   int64 `json:"last"`
	Called bool  `json:"called"`
}

// StartPosition returns the position of a sequence that has not returned any value yet.
func (s *Sequence) StartPosition() SequencePosition { return SequencePosition{Last: s.First} }

// Take allocates up to count values after position p. It returns the first value, the number of values and the new
// position. The values are Increment apart. n is 0 if the sequence is exhausted.
func (s *Sequence) Take(p SequencePosition, count int64) (first, n int64, next SequencePosition) {
	first = p.Last
	switch more := s.countAfter(p.Last); {
	case !p.Called:
	case more > 0:
		first += s.Increment
	case !s.Cycle:
		return 0, 0, p
	case s.Increment > 0:
		first = s.Min
	default:
		first = s.Max
	}
	n = min(count, s.countAfter(first)+1)
	return first, n, SequencePosition{Last: first + (n-1)*s.Increment, Called: true}
}

// countAfter returns the number of values between v (exclusive) and the end of the sequence.
func (s *Sequence) countAfter(v int64) int64 {
	remaining, step := uint64(s.Max)-uint64(v), uint64(s.Increment)
	if s.Increment < 0 {
		remaining, step = uint64(v)-uint64(s.Min), -uint64(s.Increment)
	}
	if v > s.Max || v < s.Min {
		return 0
	}
	return int64(min(remaining/step, math.MaxInt64-1))
}

// SequenceOf returns the sequence that generates the values of a column, or nil if there is none.
func (s *Snapshot) SequenceOf(c *Column) *Definition {
	if !c.Serial || c.Dropped {
		return nil
	}
	return s.Definitions.Get(c.Sequence)
}

// Sequences returns the sequences that are owned by columns of t, sorted by OID.
func (o *Objects) Sequences(t *Table) []*Definition {
	return slices.DeleteFunc(o.DefinitionsUsing(t.OID), func(d *Definition) bool { return d.Sequence == nil })
}

// Exhausted returns the error that nextval reports when the sequence has no more values.
func (d *Definition) Exhausted() *pgerror.Error {
	what, end := "maximum", d.Sequence.Max
	if d.Sequence.Increment < 0 {
		what, end = "minimum", d.Sequence.Min
	}
	return pgerror.New("2200H", "nextval: reached %s value of sequence \"%s\" (%d)", what, d.Name, end)
}

// SequenceBlock is a range of N sequence values that starts at First and advances by Step.
type SequenceBlock struct{ First, N, Step int64 }

// Cut removes and returns the first n values, or all values if there are fewer.
func (b *SequenceBlock) Cut(n int64) SequenceBlock {
	cut := SequenceBlock{b.First, min(n, b.N), b.Step}
	b.First, b.N = b.First+cut.N*b.Step, b.N-cut.N
	return cut
}

// Next removes and returns the first value.
func (b *SequenceBlock) Next() int64 { return b.Cut(1).First }

// Extend appends the given block to b and returns true, provided that b is not empty and the block starts exactly
// where b ends, with the same step. Otherwise it returns false.
func (b *SequenceBlock) Extend(more SequenceBlock) bool {
	if b.N == 0 || more.N > 0 && (more.Step != b.Step || more.First != b.First+b.N*b.Step) {
		return false
	}
	b.N += more.N
	return true
}

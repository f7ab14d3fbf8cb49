package catalog

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Sequence is what the definition of a sequence says of its values. Those of serial and identity columns
// are sequences like others, which end with the column.
type Sequence struct {
	Type      datum.Type `json:"type"` // smallint, integer or bigint
	Start     int64      `json:"start"`
	Increment int64      `json:"increment"` // never 0
	Min       int64      `json:"min"`
	Max       int64      `json:"max"`
	Cache     int64      `json:"cache"`
	Cycle     bool       `json:"cycle,omitempty"`
	// Owner is the column that the sequence ends with; zero: none.
	Owner ColumnRef `json:"owner,omitzero"`
	// Identity says that it is that of an identity column, which cannot be without it.
	Identity bool `json:"identity,omitempty"`
	// State is the number by which the oracle knows what was given out. RESTART gives another one, whose
	// first value is First.
	State object.OID `json:"state"`
	First int64      `json:"first"`
}

// NewSequence is an ascending sequence of all values of a type.
func NewSequence(t datum.Type) *Sequence {
	return &Sequence{Type: t, Start: 1, Increment: 1, Min: 1, Max: MaxOf(t), Cache: 1, First: 1}
}

// SameValues reports whether values that were taken by one definition of a sequence are right by another.
func (s *Sequence) SameValues(o *Sequence) bool {
	return s.State == o.State && s.Increment == o.Increment && s.Min == o.Min && s.Max == o.Max && s.Cycle == o.Cycle
}

// Within refuses a value outside of the limits. what is the option that gives it.
func (s *Sequence) Within(what string, n int64) error {
	switch {
	case n < s.Min:
		return pgerror.New(pgerror.InvalidParameterValue, "%s value (%d) cannot be less than MINVALUE (%d)", what, n, s.Min)
	case n > s.Max:
		return pgerror.New(pgerror.InvalidParameterValue, "%s value (%d) cannot be greater than MAXVALUE (%d)", what, n, s.Max)
	}
	return nil
}

// MaxOf is the greatest value of an integer type.
func MaxOf(t datum.Type) int64 {
	switch {
	case t.Is(datum.Int2):
		return math.MaxInt16
	case t.Is(datum.Int4):
		return math.MaxInt32
	}
	return math.MaxInt64
}

// Position is where a sequence stands: at its last value, or, where that was not called, before it.
type Position struct {
	Last   int64 `json:"last"`
	Called bool  `json:"called"`
}

// Begin is where a sequence stands that has given out nothing.
func (s *Sequence) Begin() Position { return Position{Last: s.First} }

// Take returns the next values behind a position, at most count: n from first on, Increment apart, and
// where the sequence stands then. n is 0 where there are no more.
func (s *Sequence) Take(p Position, count int64) (first, n int64, next Position) {
	first = p.Last
	switch more := s.behind(p.Last); {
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
	n = min(count, s.behind(first)+1)
	return first, n, Position{Last: first + (n-1)*s.Increment, Called: true}
}

// behind counts the values that follow one.
func (s *Sequence) behind(v int64) int64 {
	room, step := uint64(s.Max)-uint64(v), uint64(s.Increment)
	if s.Increment < 0 {
		room, step = uint64(v)-uint64(s.Min), -uint64(s.Increment)
	}
	if v > s.Max || v < s.Min {
		return 0
	}
	return int64(min(room/step, math.MaxInt64-1))
}

// SequenceOf is the sequence that gives a column its values; nil if there is none.
func (s *Snapshot) SequenceOf(c *Column) *Definition {
	if !c.Serial || c.Dropped {
		return nil
	}
	return s.Definitions[c.Sequence]
}

// Sequences are the sequences that belong to columns of a table, ascending by number.
func (s *Snapshot) Sequences(t *Table) (list []*Definition) {
	for _, d := range s.Definitions {
		if d.Sequence != nil && d.Sequence.Owner.Table == t.OID {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b *Definition) int { return int(int64(a.OID) - int64(b.OID)) })
	return list
}

// Values counts the values that there are.
func (s *Sequence) Values() int64 {
	if s.Increment > 0 {
		return s.behind(s.Min) + 1
	}
	return s.behind(s.Max) + 1
}

// Exhausted is the error of nextval where a sequence has no more values.
func (d *Definition) Exhausted() *pgerror.Error {
	what, end := "maximum", d.Sequence.Max
	if d.Sequence.Increment < 0 {
		what, end = "minimum", d.Sequence.Min
	}
	return pgerror.New("2200H", "nextval: reached %s value of sequence \"%s\" (%d)", what, d.Name, end)
}

// Block is some values of a sequence: N of them from First on, Step apart.
type Block struct{ First, N, Step int64 }

// Cut takes the first n values, or all where there are fewer.
func (b *Block) Cut(n int64) Block {
	cut := Block{b.First, min(n, b.N), b.Step}
	b.First, b.N = b.First+cut.N*b.Step, b.N-cut.N
	return cut
}

// Next takes the first value.
func (b *Block) Next() int64 { return b.Cut(1).First }

// Extend adds values, and reports whether they follow those that there are.
func (b *Block) Extend(more Block) bool {
	if b.N == 0 || more.N > 0 && (more.Step != b.Step || more.First != b.First+b.N*b.Step) {
		return false
	}
	b.N += more.N
	return true
}

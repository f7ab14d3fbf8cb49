package terms

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// The terms of a range are cells of a tree over the 64-bit positions of its bounds. Each cell has eight children, and is named by
// the octal digits that its positions share. A range has the deepest cells of which at most maxCells cover it. A multirange has
// the terms of its hull.
//
// If two ranges overlap or touch, a cell of one is a prefix of a cell of the other. A lookup therefore reads the descendants and
// the ancestors of the operand's cells.
//
// If the index also has scalar keys, a range has its cells a second time, after a hash of those keys. This *scope* lets a lookup
// find the bookings of one room at one time, without reading those of other rooms or other times.

const (
	maxCells   = 4
	cellDigits = 22 // of the deepest cells, which have one position
	digitBits  = 3
	// lookupDigits resolves a timestamp of this century to a few hours. Each digit costs a lookup about eight seeks.
	lookupDigits = 6
	// The first byte of a term, after its scope.
	cellMark, emptyMark, scopeMark = "c", "e", "s"
	// numericScale is the number of positions between two integers of type numeric.
	numericScale = 1 << 20
)

// rangeTerms passes the terms of a range or multirange to add. It stops and returns false if add does, or if v is too large.
func rangeTerms(scope string, v datum.Datum, add func(string) bool) bool {
	if v.MemoryBytes() > maxValueBytes {
		return false
	}
	hull, ok := v.Hull()
	if !ok {
		return add(scope + emptyMark)
	}
	return cellTerms(scope, hull, add)
}

func cellTerms(scope string, hull datum.Range, add func(string) bool) bool {
	first, last, ok := positions(hull)
	if !ok {
		return false
	}
	shift := coverShift(first, last)
	first, last = first>>shift, last>>shift
	digits := cellDigits - shift/digitBits
	for i := range last - first + 1 {
		name := make([]byte, digits)
		for at, cell := digits-1, first+i; at >= 0; at, cell = at-1, cell>>digitBits {
			name[at] = '0' + byte(cell&7)
		}
		if !add(scope + cellMark + string(name)) {
			return false
		}
	}
	return true
}

// coverShift returns the number of low bits by which the positions within a cell differ, for the deepest cells of which at most
// maxCells cover the positions from first to last.
func coverShift(first, last uint64) (shift int) {
	for last>>shift-first>>shift >= maxCells {
		shift += digitBits
	}
	return shift
}

// positions returns the positions of the bounds of a range.
func positions(r datum.Range) (first, last uint64, ok bool) {
	first, okFirst := position(r.Lower)
	last, okLast := position(r.Upper)
	return first, last, okFirst && okLast && first <= last
}

// position maps bounds to integers, so that a greater bound never has a smaller position. It ignores whether they are inclusive.
func position(b datum.Bound) (_ uint64, ok bool) {
	switch {
	case b.Side == datum.BelowAll:
		return 0, true
	case b.Side == datum.AboveAll:
		return math.MaxUint64, true
	case b.Value.Kind() != datum.KindNumeric:
		return uint64(b.Value.Int()) ^ 1<<63, true
	}
	if _, ok := encodableSize(b.Value); !ok {
		return 0, false
	}
	f, _ := b.Value.Numeric().Float64() // after an overflow, f is infinite
	switch f = math.Floor(f * numericScale); {
	case f < math.MinInt64:
		return 0, true
	case f < math.MaxInt64:
		return uint64(int64(f)) ^ 1<<63, true
	}
	return math.MaxUint64, true // also NaN
}

// Scope returns the scope for the values of all scalar keys of an index, in the order of the keys. It returns "" if there are
// none, or if one is NULL or has no term.
func Scope(scalars []datum.Datum) string {
	h := uint64(hashSeed)
	for _, v := range scalars {
		term, ok := valueTerm(v)
		if !ok || v.IsNull() {
			return ""
		}
		h = hash(h, term)
	}
	if len(scalars) == 0 {
		return ""
	}
	return string(binary.BigEndian.AppendUint64([]byte(scopeMark), h))
}

// AddScoped is like Add for the class Range, and adds the terms that v has in a scope.
func (s *Set) AddScoped(key int, scope string, v datum.Datum) bool {
	return v.IsNull() || v.Kind() == datum.KindRange && rangeTerms(scope, v, s.adder(key))
}

// ScopedClauses is like Clauses for the class Range. Only the rows in the scope satisfy the result.
func ScopedClauses(key int, scope string, op Operator, operand datum.Datum) []command.TermClause {
	q := query{key: key}
	if !operand.IsNull() {
		q.ranges(scope, op, operand)
	}
	return q.clauses
}

// ranges adds the clause for an operand that is a range, a multirange or a value of the subtype.
func (q *query) ranges(scope string, op Operator, operand datum.Datum) {
	hull, hasValues := operand.Hull()
	if operand.Kind() != datum.KindRange {
		hull, hasValues = datum.Range{Lower: datum.Bound{Value: operand}, Upper: datum.Bound{Value: operand}}, true
	}
	if !hasValues && op == Contains {
		return
	}
	clause := command.TermClause{Min: 1}
	if op == ContainedBy || op == Equal && !hasValues {
		clause.Terms = append(clause.Terms, q.term(scope+emptyMark))
	}
	if hasValues {
		first, last, ok := positions(hull)
		if !ok {
			return
		}
		switch op {
		case Before:
			first, last = 0, first
		case After:
			first, last = last, math.MaxUint64
		}
		lookupCells(scope+cellMark, first, last, func(cell string, whole bool) {
			term := q.term(cell)
			if whole {
				term = command.Term{Key: string(appendPrefix(nil, q.key, cell)), Prefix: true}
			}
			clause.Terms = append(clause.Terms, term)
		})
	}
	q.clauses = append(q.clauses, clause)
}

// lookupCells visits the cells that a lookup of the positions from first to last reads. whole means that it also reads the cell's
// descendants.
//
// The few cells that cover a long range reach far beyond its ends. For "after today", they would include all of the past. The
// cell at each end is therefore divided until the end is known to lookupDigits significant digits.
func lookupCells(root string, first, last uint64, visit func(cell string, whole bool)) {
	cover := coverShift(first, last)
	firstShift, lastShift := min(cover, precisionShift(first)), min(cover, precisionShift(last))
	var divide func(cell string, low uint64, shift, children int)
	divide = func(cell string, start uint64, shift, children int) {
		visit(cell, false)
		for digit := range children {
			low := start + uint64(digit)<<shift
			high := low + (1<<shift - 1)
			child := cell + string(rune('0'+digit))
			switch {
			case high < first || low > last:
			case (low >= first || shift <= firstShift) && (high <= last || shift <= lastShift):
				visit(child, true)
			default:
				divide(child, low, shift-digitBits, 1<<digitBits)
			}
		}
	}
	divide(root, 0, (cellDigits-1)*digitBits, 2) // the first digit has only the highest bit
}

// precisionShift returns the number of low bits of a position that follow the first lookupDigits digits of its value.
func precisionShift(position uint64) int {
	magnitude := position ^ 1<<63
	if int64(magnitude) < 0 {
		magnitude = ^magnitude
	}
	return max(bits.Len64(magnitude)-lookupDigits*digitBits, 0)
}

// rangeOperator implements Class.Operator for the class Range. The names of the functions say what they test, as
// range_overlaps_multirange and elem_contained_by_range do.
func rangeOperator(function string) (op, reversed Operator) {
	switch {
	case !strings.Contains(function, "range_") && !strings.HasPrefix(function, "elem_"):
	case strings.Contains(function, "_overlaps"), strings.Contains(function, "_adjacent"):
		return Overlaps, Overlaps
	case strings.Contains(function, "_contains"):
		return Contains, ContainedBy
	case strings.Contains(function, "_contained_by"):
		return ContainedBy, Contains
	case strings.Contains(function, "_before"):
		return Before, After
	case strings.Contains(function, "_after"):
		return After, Before
	}
	return 0, 0
}

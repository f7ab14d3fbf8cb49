package datum

import (
	"math/bits"
	"slices"
)

// Columns is a set of column indexes; nil is the set of all columns.
type Columns []uint64

// ColumnsOf is the set of the columns that expressions refer to, as expr.Columns tells them.
func ColumnsOf(used map[int]bool) Columns {
	set := Columns{}
	for c := range used {
		if c >= 0 && c < 1<<14 {
			set = set.With(c)
		}
	}
	return set
}

// With returns the set with a column added; a nil set is taken for an empty
// one. The set that it was called on must not be used any more.
func (c Columns) With(column int) Columns {
	if c == nil {
		c = Columns{}
	}
	for len(c) <= column/64 {
		c = append(c, 0)
	}
	c[column/64] |= 1 << (column % 64)
	return c
}

// Has reports whether the column is in the set.
func (c Columns) Has(column int) bool {
	return c == nil || column/64 < len(c) && c[column/64]>>(column%64)&1 == 1
}

// Union returns the columns that are in either set.
func (c Columns) Union(o Columns) Columns {
	if c == nil || o == nil {
		return nil
	}
	if len(c) < len(o) {
		c, o = o, c
	}
	c = slices.Clone(c)
	for i, word := range o {
		c[i] |= word
	}
	return c
}

// Count is the number of columns in a set that is not nil.
func (c Columns) Count() (n int) {
	for _, word := range c {
		n += bits.OnesCount64(word)
	}
	return n
}

// End is behind the last column of a set that is not nil.
func (c Columns) End() int {
	for word := len(c) - 1; word >= 0; word-- {
		if c[word] != 0 {
			return 64*word + bits.Len64(c[word])
		}
	}
	return 0
}

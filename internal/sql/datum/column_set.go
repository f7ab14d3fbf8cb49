package datum

import (
	"math/bits"
	"slices"
)

// ColumnSet is a bitmap of column indexes. The nil ColumnSet contains all columns.
type ColumnSet []uint64

// ColumnSetOf converts the result of expr.Columns to a ColumnSet.
func ColumnSetOf(used map[int]bool) ColumnSet {
	set := ColumnSet{}
	for c := range used {
		if c >= 0 && c < 1<<14 {
			set = set.With(c)
		}
	}
	return set
}

// With returns the set with column added. It treats a nil set as empty. Like append, it may modify c, so do not use
// c afterwards.
func (c ColumnSet) With(column int) ColumnSet {
	if c == nil {
		c = ColumnSet{}
	}
	for len(c) <= column/64 {
		c = append(c, 0)
	}
	c[column/64] |= 1 << (column % 64)
	return c
}

// Has reports whether the column is in the set.
func (c ColumnSet) Has(column int) bool {
	return c == nil || column/64 < len(c) && c[column/64]>>(column%64)&1 == 1
}

// Union returns the columns that are in either set.
func (c ColumnSet) Union(o ColumnSet) ColumnSet {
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

// Count returns the number of columns in the set, which must not be nil.
func (c ColumnSet) Count() (n int) {
	for _, word := range c {
		n += bits.OnesCount64(word)
	}
	return n
}

// End returns one more than the highest column in the set, which must not be nil.
func (c ColumnSet) End() int {
	for word := len(c) - 1; word >= 0; word-- {
		if c[word] != 0 {
			return 64*word + bits.Len64(c[word])
		}
	}
	return 0
}

package datum

import (
	"math/bits"
	"slices"
)

// ColumnSet is a bitmap of column indexes. The nil ColumnSet contains all columns.
type Columns []uint64

// ColumnSetOf converts the result of expr.Columns to a ColumnSet.
func ColumnsOf(used map[int]bool) Columns {
	set := Columns{}
	for c := range used {
		if c >= 0 && c < 1<<14 {
			set = set.With(c)
		}
	}
	return set
}

// With returns the set with column added. It treats a nil set as empty. Like append, it may modify c, so do not use
// c afterwards.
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

// Count returns the number of columns in the set, which must not be nil.
func (c Columns) Count() (n int) {
	for _, word := range c {
		n += bits.OnesCount64(word)
	}
	return n
}

// End returns one more than the highest column in the set, which must not be nil.
func (c Columns) End() int {
	for word := len(c) - 1; word >= 0; word-- {
		if c[word] != 0 {
			return 64*word + bits.Len64(c[word])
		}
	}
	return 0
}

package statistics

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Table holds the statistics of a table.
type Table struct {
	ID      object.TableID       `json:"id"`
	Schema  object.SchemaVersion `json:"schema"`  // descriptor version that was sampled
	Count   float64              `json:"count"`   // number of rows at the time of the sample
	Columns []Column             `json:"columns"` // in the same order as the table's columns
	// Rows is a subset of the sampled rows, spread evenly over the table.
	Rows [][]datum.Datum `json:"rows"`
	// Bytes is the approximate memory size of the statistics.
	Bytes int64 `json:"bytes"`

	// Taken orders the samples of a table. It is about the start of the sample, in Unix microseconds.
	Taken int64 `json:"taken,omitempty"`
	// Rewrites is the catalog.Table.Rewrites of the descriptor.
	Rewrites uint32 `json:"rewrites,omitempty"`
	// PackedRows replaces Rows in files and messages, because it is much quicker to decode.
	PackedRows [][]byte `json:"packed_rows,omitempty"`
}

// pack returns t in the form for files and messages.
func (t *Table) pack() *Table {
	if t.Taken == 0 {
		return t
	}
	out := *t
	out.Rows = nil
	for _, row := range t.Rows {
		out.PackedRows = append(out.PackedRows, datum.AppendTuple(nil, row))
	}
	return &out
}

// unpack reverses pack, in place.
func (t *Table) unpack() error {
	for _, b := range t.PackedRows {
		row, err := datum.DecodeTuple(b, nil)
		if err != nil {
			return err
		}
		t.Rows = append(t.Rows, row)
	}
	t.PackedRows = nil
	return nil
}

// WithoutValues returns a copy of t that keeps the counts but omits all actual values: the sampled rows, the common
// values and the histogram bounds. The shares of true and false are counts, like the share of NULL.
func (t *Table) WithoutValues() *Table {
	out := t.summary()
	for i, c := range t.Columns {
		if c.Type == datum.Bool.OID {
			out.Columns[i].Common = c.Common
		} else {
			out.Columns[i].Unknown = true
		}
	}
	return out
}

// summary is like WithoutValues, but leaves Column.Unknown as it is.
func (t *Table) summary() *Table {
	out := &Table{ID: t.ID, Schema: t.Schema, Count: t.Count, Columns: slices.Clone(t.Columns), Taken: t.Taken, Rewrites: t.Rewrites}
	for i := range out.Columns {
		out.Columns[i].Common, out.Columns[i].Bounds = nil, nil
	}
	return out
}

// Column holds the statistics of a column.
type Column struct {
	Name string `json:"name"`
	Type uint32 `json:"type"` // OID of the column's type
	// Unknown is true if no values of the column are available. Either they were removed by Table.WithoutValues, or
	// the sample is older than the column. In the second case Distinct is a guess, and the column is NULL in
	// Table.Rows.
	Unknown bool `json:"unknown"`

	Nulls    float64 `json:"nulls"`    // fraction of the rows that are NULL
	Width    float64 `json:"width"`    // average size of the non-NULL values, in bytes
	Distinct float64 `json:"distinct"` // number of distinct non-NULL values
	// Common lists the most common values in order of decreasing frequency.
	Common []CommonValue `json:"common"`
	// Bounds holds the bounds of an equi-depth histogram, in ascending order. The histogram excludes the values in
	// Common.
	Bounds []datum.Datum `json:"bounds"`
}

// CommonValue is a frequent value and the fraction of rows that have it.
type CommonValue struct {
	Value datum.Datum `json:"value"`
	Share float64     `json:"share"`
}

const (
	maxCommon = 50
	maxBounds = 51
	// maxRows and maxRowBytes limit the length and total size of Table.Rows.
	maxRows     = 1000
	maxRowBytes = 1 << 20
	// maxValueBytes is the maximum size of a value in Common or Bounds. Larger values are counted but not stored.
	maxValueBytes = 256
)

// Sample holds rows that were selected independently and with equal probability.
type Sample struct {
	Rows  [][]datum.Datum
	Count float64 // number of rows in the table
	Whole bool    // the sample contains every row of the table
}

// Compute computes the statistics of a table with the given number of columns. It calls the alive callback periodically, and
// stops if the callback returns an error.
func Compute(s Sample, columns int, alive func() error) (*Table, error) {
	t := &Table{Count: s.Count, Columns: make([]Column, columns)}
	if s.Whole {
		t.Count = float64(len(s.Rows))
	}
	if len(s.Rows) == 0 {
		return t, nil
	}
	found := make([]datum.Datum, 0, len(s.Rows))
	for c := range t.Columns {
		if err := alive(); err != nil {
			return nil, err
		}
		found = found[:0]
		for _, row := range s.Rows {
			if !row[c].IsNull() {
				found = append(found, row[c])
			}
		}
		t.Columns[c] = columnOf(found, len(s.Rows), t.Count, s.Whole)
		for _, v := range t.Columns[c].Common {
			t.Bytes += memoryBytes(v.Value)
		}
		t.Bytes += memoryBytes(t.Columns[c].Bounds...)
	}
	t.keepRows(s.Rows)
	return t, nil
}

// keepRows divides the sample into equal intervals, and keeps one row of each. Its position is pseudorandom, because equal
// distances would find the same values again and again in periodic data.
func (t *Table) keepRows(sample [][]datum.Datum) {
	total := int64(0)
	for _, row := range sample {
		total += min(memoryBytes(row...), maxRowBytes)
	}
	n := len(sample)
	count := max(1, min(n, maxRows, int(int64(n)*maxRowBytes/total)))
	random, size := rand.New(rand.NewPCG(1, 1)), int64(0)
	for i := range count {
		from, to := i*n/count, (i+1)*n/count
		row := sample[from+random.IntN(to-from)]
		if bytes := memoryBytes(row...); size+bytes <= maxRowBytes {
			size += bytes
			t.Rows = append(t.Rows, row)
		}
	}
	t.Bytes += size
}

// valueCount counts how often a value occurs in the sample.
type valueCount struct {
	value datum.Datum
	count int
}

// columnOf computes the statistics of a column from its non-NULL values in total sampled rows. The table has the given rows.
func columnOf(found []datum.Datum, total int, rows float64, whole bool) Column {
	c := Column{Nulls: 1 - float64(len(found))/float64(total)}
	if len(found) == 0 {
		return c
	}
	slices.SortFunc(found, datum.Compare)
	var groups []valueCount
	width := int64(0)
	for i, v := range found {
		width += valueBytes(v)
		if i == 0 || datum.Compare(found[i-1], v) != 0 {
			groups = append(groups, valueCount{value: v})
		}
		groups[len(groups)-1].count++
	}
	c.Width = float64(width) / float64(len(found))
	c.Distinct = float64(len(groups))
	if part := float64(total) / max(rows, 1); !whole && part < 1 {
		c.Distinct = min(estimateDistinct(groups, part), max(rows*(1-c.Nulls), 1))
	}
	rest := c.takeCommon(groups, total, whole)
	c.takeBounds(rest)
	return c
}

// estimateDistinct estimates the distinct values of a table from those in a fraction of its rows. It applies the estimator that
// PostgreSQL uses (Haas and Stokes, 1998) to the rare values only, because one dominant value would make the result far too low.
func estimateDistinct(groups []valueCount, fraction float64) float64 {
	const maxRareCount = 50
	var frequent, rare, rareRows, once float64
	for _, g := range groups {
		if g.count > maxRareCount {
			frequent++
			continue
		}
		rare++
		rareRows += float64(g.count)
		if g.count == 1 {
			once++
		}
	}
	return frequent + rare/(1-(1-fraction)*once/max(rareRows, 1))
}

// takeCommon fills c.Common with the values that are clearly more frequent than average, or with all repeated
// values if there are few distinct values. It returns the remaining values.
func (c *Column) takeCommon(groups []valueCount, total int, whole bool) []valueCount {
	all := len(groups) <= maxCommon
	threshold := 1.25 * (1 - c.Nulls) * float64(total) / c.Distinct
	if !whole { // among many equally frequent values, some exceed the average by chance
		threshold += 4*math.Sqrt(threshold) + 3
	}
	var common []int
	for i, g := range groups {
		if valueBytes(g.value) <= maxValueBytes && g.count > 1 && (all || float64(g.count) > threshold) {
			common = append(common, i)
		}
	}
	slices.SortStableFunc(common, func(a, b int) int { return cmp.Compare(groups[b].count, groups[a].count) })
	common = common[:min(len(common), maxCommon)]
	taken := make(map[int]bool, len(common))
	for _, i := range common {
		taken[i] = true
		c.Common = append(c.Common, CommonValue{groups[i].value, float64(groups[i].count) / float64(total)})
	}
	rest := groups[:0:0]
	for i, g := range groups {
		if !taken[i] {
			rest = append(rest, g)
		}
	}
	return rest
}

func (c *Column) takeBounds(groups []valueCount) {
	groups = slices.DeleteFunc(groups, func(g valueCount) bool { return valueBytes(g.value) > maxValueBytes })
	if len(groups) < 2 {
		return
	}
	total := 0
	for _, g := range groups {
		total += g.count
	}
	buckets := min(maxBounds, len(groups)) - 1
	next, seen := 0, 0
	for i, g := range groups {
		seen += g.count
		for next <= buckets && (seen > next*(total-1)/buckets || i == len(groups)-1) {
			c.Bounds = append(c.Bounds, g.value)
			next++
		}
	}
}

// NonCommonFraction returns the fraction of rows that are neither NULL nor equal to a value in Common.
func (c *Column) NonCommonFraction() float64 {
	rest := 1 - c.Nulls
	for _, v := range c.Common {
		rest -= v.Share
	}
	return max(rest, 0)
}

// NonCommonFrequency returns the average fraction of rows per distinct value that is not in Common. It returns 0 if
// all values are in Common.
func (c *Column) NonCommonFrequency() float64 {
	others := c.Distinct - float64(len(c.Common))
	if others < 0.5 {
		return 0
	}
	return c.NonCommonFraction() / max(others, 1)
}

// NarrowRangeFraction estimates the fraction of rows between two values that are close to each other, from the density of the
// nearest histogram bucket. A range beyond the histogram therefore has rows too, such as those written since the sample. The
// result is 1 if a value is NULL, or if the column's type has no measure of distance.
func (c *Column) NarrowRangeFraction(low, high datum.Datum) float64 {
	if len(c.Bounds) < 2 || !sameScale(low, c.Bounds[0]) || !sameScale(high, c.Bounds[0]) {
		return 1
	}
	from, to := position(low), position(high)
	last := len(c.Bounds) - 1
	upper := 1 + sort.Search(last-1, func(i int) bool { return position(c.Bounds[i+1]) >= from })
	width := position(c.Bounds[upper]) - position(c.Bounds[upper-1])
	buckets := max(to-from, 0) / width
	if !(buckets < float64(last)) { // also if the bucket has no width, or a value is not finite
		return 1
	}
	return buckets/float64(last)*c.NonCommonFraction() + c.NonCommonFrequency()
}

// sameScale reports whether position measures two values in the same unit.
func sameScale(a, b datum.Datum) bool {
	switch a.Kind() {
	case datum.KindInt, datum.KindFloat, datum.KindDate:
		return b.Kind() == a.Kind()
	case datum.KindTimestamp, datum.KindTimestampTZ:
		return b.Kind() == datum.KindTimestamp || b.Kind() == datum.KindTimestampTZ
	}
	return false
}

// position returns the place of a number, date or timestamp on its scale.
func position(v datum.Datum) float64 {
	if v.Kind() == datum.KindFloat {
		return v.Float()
	}
	return float64(v.Int())
}

// valueBytes returns the approximate size of a value's data.
func valueBytes(v datum.Datum) int64 {
	switch v.Kind() {
	case datum.KindText, datum.KindJSON, datum.KindJSONB, datum.KindCIText:
		return int64(len(v.Text()))
	case datum.KindBytes:
		return int64(len(v.ByteString()))
	case datum.KindArray:
		size := int64(0)
		for _, e := range v.Array().Elems {
			size += 8 + valueBytes(e)
		}
		return size
	case datum.KindBool:
		return 1
	case datum.KindUUID, datum.KindInterval:
		return 16
	}
	return 8
}

// memoryBytes returns the approximate memory size of values, including overhead.
func memoryBytes(values ...datum.Datum) (bytes int64) {
	for _, v := range values {
		bytes += 48 + valueBytes(v)
	}
	return bytes
}

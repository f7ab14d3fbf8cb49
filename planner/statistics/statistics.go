package statistics

import (
	"cmp"
	"slices"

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
}

// WithoutValues returns a copy of t that keeps the counts but omits all actual values: the sampled rows, the common
// values and the histogram bounds.
func (t *Table) WithoutValues() *Table {
	out := &Table{ID: t.ID, Schema: t.Schema, Count: t.Count, Columns: slices.Clone(t.Columns)}
	for i := range out.Columns {
		c := &out.Columns[i]
		c.Unknown, c.Common, c.Bounds = true, nil, nil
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

// Sample holds sampled rows of a table, as runs of rows with adjacent keys.
type Sample struct {
	Runs  [][][]datum.Datum
	Whole bool // the sample contains every row of the table
}

// Compute computes a table's statistics from a sample. The count and columns arguments are the number of rows and of
// columns in the whole table. Compute calls the alive callback periodically, and stops if the callback returns an
// error.
func Compute(s Sample, count float64, columns int, alive func() error) (*Table, error) {
	t := &Table{Count: count, Columns: make([]Column, columns)}
	total := 0
	for _, run := range s.Runs {
		total += len(run)
	}
	if s.Whole {
		t.Count = float64(total)
	}
	if total == 0 {
		return t, nil
	}
	found := make([]occurrence, 0, total)
	for c := range t.Columns {
		if err := alive(); err != nil {
			return nil, err
		}
		found = found[:0]
		for n, run := range s.Runs {
			for _, row := range run {
				if !row[c].IsNull() {
					found = append(found, occurrence{row[c], n})
				}
			}
		}
		t.Columns[c] = columnOf(found, total, t.Count, s.Whole)
		for _, v := range t.Columns[c].Common {
			t.Bytes += memoryBytes(v.Value)
		}
		for _, v := range t.Columns[c].Bounds {
			t.Bytes += memoryBytes(v)
		}
	}
	t.keepRows(s, total)
	return t, nil
}

// keepRows keeps every n-th row of the sample.
func (t *Table) keepRows(s Sample, total int) {
	step, at, size := max(1, (total+maxRows-1)/maxRows), 0, int64(0)
	for _, run := range s.Runs {
		for _, row := range run {
			if at++; at%step != 0 {
				continue
			}
			bytes := int64(0)
			for _, v := range row {
				bytes += memoryBytes(v)
			}
			if size+bytes > maxRowBytes {
				continue
			}
			size += bytes
			t.Rows = append(t.Rows, row)
		}
	}
	t.Bytes += size
}

// occurrence is a sampled value and the index of the run that contains it.
type occurrence struct {
	value datum.Datum
	run   int
}

// valueCount counts how often a value occurs in the sample, and in how many runs.
type valueCount struct {
	value       datum.Datum
	count, runs int
}

func columnOf(found []occurrence, total int, rows float64, whole bool) Column {
	c := Column{Nulls: 1 - float64(len(found))/float64(total)}
	if len(found) == 0 {
		return c
	}
	slices.SortFunc(found, func(a, b occurrence) int {
		return cmp.Or(datum.Compare(a.value, b.value), cmp.Compare(a.run, b.run))
	})
	var groups []valueCount
	width, appearances, once := int64(0), 0, 0
	for i, o := range found {
		width += valueBytes(o.value)
		same := i > 0 && datum.Compare(found[i-1].value, o.value) == 0
		if !same {
			groups = append(groups, valueCount{value: o.value})
		}
		g := &groups[len(groups)-1]
		g.count++
		if !same || found[i-1].run != o.run {
			g.runs++
			appearances++
		}
	}
	for _, g := range groups {
		if g.runs == 1 {
			once++
		}
	}
	c.Width = float64(width) / float64(len(found))
	c.Distinct = float64(len(groups))
	if part := float64(total) / max(rows, 1); !whole && part < 1 {
		// This is the estimator that PostgreSQL uses (Haas and Stokes, 1998), applied to runs instead of rows. A
		// value that repeats within one run is no evidence that the table has few distinct values.
		c.Distinct /= 1 - (1-part)*float64(once)/float64(appearances)
		c.Distinct = min(c.Distinct, max(rows*(1-c.Nulls), 1))
	}
	rest := c.takeCommon(groups, total, whole)
	c.takeBounds(rest)
	return c
}

// takeCommon fills c.Common with the values that are clearly more frequent than average, or with all repeated
// values if there are few distinct values. It returns the remaining values.
func (c *Column) takeCommon(groups []valueCount, total int, whole bool) []valueCount {
	all := len(groups) <= maxCommon && (whole || c.Distinct < float64(len(groups))*1.1)
	threshold := 1.25 * (1 - c.Nulls) * float64(total) / c.Distinct
	var common []int
	for i, g := range groups {
		if valueBytes(g.value) <= maxValueBytes && g.count > 1 && (all || (g.runs > 1 || whole) && float64(g.count) > threshold) {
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

// memoryBytes returns the approximate memory size of a value, including overhead.
func memoryBytes(v datum.Datum) int64 { return 48 + valueBytes(v) }

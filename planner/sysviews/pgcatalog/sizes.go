package pgcatalog

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// Partitions count the bytes of rows and of global index entries. They do not count local index entries, because that would
// burden every write. The size of those entries is estimated from the number of rows and the table's statistics.

const (
	pageBytes = 8192
	// idPrefixBytes precede the key in an object's ID, and entryOverheadBytes are added to the keys of a local index entry.
	idPrefixBytes      = 4
	entryOverheadBytes = 10
	// expressionKeyBytes is the assumed size of an index expression.
	expressionKeyBytes = 16
)

// sizeParts selects the bytes that a size function counts.
type sizeParts uint8

const (
	ownBytes   sizeParts = 1 << iota // of the table or index itself
	indexBytes                       // of a table's indexes
)

// relationSize implements pg_relation_size. Only the main fork has data.
func relationSize(s *Source, a []datum.Datum) (datum.Datum, error) {
	switch {
	case len(a) == 1 || a[1].Text() == "main":
		return sizeFunction(ownBytes)(s, a)
	case slices.Contains([]string{"fsm", "vm", "init"}, a[1].Text()):
		return sizeFunction(0)(s, a)
	}
	return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "invalid fork name").WithHint(`Use "main", "fsm", "vm" or "init".`)
}

func sizeFunction(parts sizeParts) catalogFunction {
	return func(s *Source, a []datum.Datum) (datum.Datum, error) {
		c := s.class(oidOf(a[0]))
		switch {
		case c == nil:
			return datum.Null, nil
		case c.table == nil || c.kind == viewKind || s.Size == nil || c.kind == indexKind && parts&ownBytes == 0:
			return integer(0), nil
		}
		z := s.sizer(c.table)
		var bytes int64
		switch {
		case c.kind != indexKind:
			bytes = z.tableSize(parts)
		case c.index == nil:
			bytes = z.keyIndexSize()
		default:
			bytes = z.indexSize(c.index) + z.indexSize(c.table.Companion(c.index.Name))
		}
		return datum.NewInt(bytes), z.err
	}
}

// totalSize returns the size of tables with their indexes.
func (s *Source) totalSize(tables []*catalog.Table) (datum.Datum, error) {
	if s.Size == nil {
		return integer(0), nil
	}
	var sum int64
	for _, t := range tables {
		z := s.sizer(t)
		sum += z.tableSize(ownBytes | indexBytes)
		if z.err != nil {
			return datum.Null, z.err
		}
	}
	return datum.NewInt(sum), nil
}

// setPages sets relpages and reltuples of a table or an index from the table's statistics. Clients scan pg_class all the time,
// so it neither asks the partitions nor computes index entries.
func (r *rowEmitter) setPages(c *classRow, known *statistics.Table) {
	z := tableSizer{table: c.table, known: known}
	var width float64
	switch {
	case c.kind != indexKind:
		for i := range c.table.Columns {
			width += z.columnWidth(i)
		}
	case c.index == nil:
		width = idPrefixBytes + z.width(c.table.PrimaryKey)
	default:
		width = z.entryWidth(c.index)
	}
	r.set("reltuples", datum.NewFloat(float64(float32(known.Count))))
	r.set("relpages", datum.NewInt(int64(min(math.Ceil(known.Count*width/pageBytes), math.MaxInt32))))
}

// tableSizer computes the sizes of a table and its indexes, in bytes.
type tableSizer struct {
	source      *Source
	table       *catalog.Table
	known       *statistics.Table // may be nil
	rows, bytes int64
	err         error // if set, the sizes are invalid
}

func (s *Source) sizer(t *catalog.Table) *tableSizer {
	z := &tableSizer{source: s, table: t}
	z.rows, z.bytes, z.err = s.Size(t.ID)
	if s.StatisticsSummary != nil {
		z.known = s.StatisticsSummary(t)
	}
	return z
}

func (z *tableSizer) tableSize(parts sizeParts) (bytes int64) {
	if parts&ownBytes != 0 {
		bytes = z.bytes - z.keyIndexSize()
	}
	if parts&indexBytes != 0 {
		bytes += z.keyIndexSize()
		for i := range z.table.Indexes {
			bytes += z.indexSize(&z.table.Indexes[i])
		}
	}
	return bytes
}

// keyIndexSize returns the part of the table's bytes that counts as the index of its primary key: the IDs of its rows.
func (z *tableSizer) keyIndexSize() int64 {
	if z.table.HiddenKey() {
		return 0
	}
	return min(int64(float64(z.rows)*(idPrefixBytes+z.width(z.table.PrimaryKey))), z.bytes/2)
}

// indexSize returns the size of the global and the local entries of x, which may be nil.
func (z *tableSizer) indexSize(x *catalog.Index) (bytes int64) {
	if x == nil || z.rows == 0 || z.err != nil {
		return 0
	}
	if x.Entries != 0 {
		_, bytes, z.err = z.source.Size(x.Entries)
	}
	local := index.New(z.table, x)
	if local == nil {
		return bytes
	}
	width, sampled := z.withSampleFor(x).sampledWidth(local)
	if !sampled {
		width = z.entryWidth(x)
	}
	return bytes + int64(math.Ceil(float64(z.rows)*width))
}

// withSampleFor returns a sizer that has the sampled rows, unless the widths of the columns suffice for x. Those rows may have
// to be read from a file.
func (z *tableSizer) withSampleFor(x *catalog.Index) *tableSizer {
	if z.source.Statistics == nil || x.Where == nil && !x.Inverted && x.Columns() != nil {
		return z
	}
	out := *z
	out.known = z.source.Statistics(z.table)
	return &out
}

// sampledWidth returns the average size of the entries of a sampled row. It reports false if the sample lacks a column.
func (z *tableSizer) sampledWidth(local *index.Index) (float64, bool) {
	if z.known == nil || len(z.known.Rows) == 0 {
		return 0, false
	}
	for i := range z.table.Columns {
		if local.Columns.Has(i) && !z.isSampled(i) {
			return 0, false
		}
	}
	var entries, bytes int
	for _, row := range z.known.Rows {
		env := &expr.Env{}
		env.Row = row
		keys, ok := local.Append(nil, env)
		switch {
		case !ok:
		case local.Inverted():
			for term, rest := index.CutTerm(keys); term != nil; term, rest = index.CutTerm(rest) {
				entries++
				bytes += len(term)
			}
		default:
			entries++
			bytes += len(local.AppendIncluded(keys, env))
		}
	}
	overhead := float64(max(entries, 1)) * (entryOverheadBytes + z.width(z.table.PrimaryKey)) // the sample may miss all indexed rows
	return (float64(bytes) + overhead) / float64(len(z.known.Rows)), true
}

// entryWidth estimates the size of one entry from the widths of the columns.
func (z *tableSizer) entryWidth(x *catalog.Index) float64 {
	width := entryOverheadBytes + z.width(z.table.PrimaryKey) + z.width(x.Include)
	for _, k := range x.Keys {
		if k.Column >= 0 {
			width += min(z.columnWidth(k.Column), index.MaxBytes)
		} else {
			width += expressionKeyBytes
		}
	}
	return width
}

func (z *tableSizer) isSampled(column int) bool {
	return z.known != nil && column < len(z.known.Columns) && !z.known.Columns[column].Unknown
}

func (z *tableSizer) width(columns []int) (sum float64) {
	for _, c := range columns {
		sum += z.columnWidth(c)
	}
	return sum
}

func (z *tableSizer) columnWidth(column int) float64 {
	switch c := &z.table.Columns[column]; {
	case c.Dropped:
		return 0
	case c.Type.Len() > 0:
		return float64(c.Type.Len())
	case z.known != nil && column < len(z.known.Columns):
		return 1 + z.known.Columns[column].Width*(1-z.known.Columns[column].Nulls)
	}
	return float64(z.bytes) / float64(max(z.rows, 1)) / float64(len(z.table.Columns))
}

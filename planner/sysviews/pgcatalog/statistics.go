package pgcatalog

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// pgStats computes the view pg_stats for the columns that the session may read.
func pgStats(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.table == nil || c.kind != tableKind && c.kind != matviewKind || r.Statistics == nil || !r.Actor.MayRead(c.table) {
			continue
		}
		known := r.Statistics(c.table)
		if known == nil || known.Count == 0 {
			continue
		}
		for i := range c.table.Columns {
			column := &c.table.Columns[i]
			if column.Dropped || column.Hidden || known.Columns[i].Unknown || !r.Actor.MayRead(c.table, i) {
				continue
			}
			r.set("schemaname", text(r.SchemaName(c.schema)))
			r.set("tablename", text(c.name))
			r.set("attname", text(column.Name))
			r.set("inherited", no)
			r.columnStatistics(column.Type, &known.Columns[i], known.Count)
			if !r.emit() {
				return
			}
		}
	}
}

func (r *rowEmitter) columnStatistics(t datum.Type, c *statistics.Column, count float64) {
	r.set("null_frac", datum.NewFloat(float64(float32(c.Nulls))))
	width := int(t.Len())
	if width <= 0 { // PostgreSQL includes the length byte
		width = int(c.Width+0.5) + 1
	}
	r.set("avg_width", integer(width))
	distinct := c.Distinct
	if distinct > 0.1*count { // PostgreSQL then assumes that it grows with the table
		distinct = -distinct / count
	}
	r.set("n_distinct", datum.NewFloat(float64(float32(distinct))))
	if len(c.Common) > 0 {
		values, frequencies := make([]datum.Datum, len(c.Common)), make([]datum.Datum, len(c.Common))
		for i, v := range c.Common {
			values[i], frequencies[i] = v.Value, datum.NewFloat(float64(float32(v.Share)))
		}
		r.set("most_common_vals", r.arrayText(t, values))
		r.set("most_common_freqs", datum.NewArray(datum.Float4, frequencies))
	}
	if len(c.Bounds) > 0 {
		r.set("histogram_bounds", r.arrayText(t, c.Bounds))
	}
}

// arrayText formats values as the text of an array. PostgreSQL uses anyarray here, but a column in ssmr cannot hold
// arrays of different types.
func (s *Source) arrayText(t datum.Type, values []datum.Datum) datum.Datum {
	array, ok := t.WithMod(-1).Array()
	if !ok {
		return datum.Null
	}
	return datum.NewText(string(datum.AppendText(nil, datum.NewArray(t.WithMod(-1), values), array, &datum.Format{Labels: s})))
}

// tableStatistics sets the size of a table or an index at the time that the table was last sampled.
func (r *rowEmitter) tableStatistics(c *classRow) {
	if r.StatisticsSummary == nil {
		return
	}
	if known := r.StatisticsSummary(c.table); known != nil {
		r.setPages(c, known)
	}
}

package rowlocks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// tables returns the tables in which the request has key ranges.
func (r *Request) tables() (list []object.TableID) {
	for _, s := range r.Spans {
		if table := s.Start.Table(); !slices.Contains(list, table) {
			list = append(list, table)
		}
	}
	return list
}

// grantRanges records the range locks of r. It skips a request that repeats range locks that the transaction
// already holds, so repeated requests use no extra memory.
func (t *Table) grantRanges(r *Request) {
	if r.by != nil && slices.ContainsFunc(t.table(r.Spans[0].Start.Table()).ranges, func(o *Request) bool {
		return o.by == r.by && o.Partition == r.Partition && o.Mode.Stronger(r.Mode) == o.Mode && slices.Equal(o.Spans, r.Spans)
	}) {
		return
	}
	for _, table := range r.tables() {
		l := t.table(table)
		l.ranges = append(l.ranges, r)
	}
	if r.by != nil {
		r.by.ranges = append(r.by.ranges, r)
	}
}

// dropRanges removes the range locks of r.
func (t *Table) dropRanges(r *Request) {
	for _, table := range r.tables() {
		if l := t.tables[table]; l != nil {
			l.ranges = slices.DeleteFunc(l.ranges, func(o *Request) bool { return o == r })
			t.dropTableIfUnused(table, l)
		}
	}
}

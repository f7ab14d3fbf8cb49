package rowlocks

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// tables returns the tables in which the request has key ranges.
func (r *Request) tables() (list []object.TableID) {
	for _, s := range r.Spans {
		list = append(list, s.Start.Table())
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// grantRanges records the range locks of r. It skips a request that repeats range locks that the transaction
// already holds, so repeated requests use no extra memory.
func (t *Table) grantRanges(r *Request) {
	if r.by != nil && !r.Escalates() && slices.ContainsFunc(t.table(r.Spans[0].Start.Table()).ranges, func(o *Request) bool {
		return o.by == r.by && !o.Escalates() && o.Partition == r.Partition && o.Mode.Stronger(r.Mode) == o.Mode && slices.Equal(o.Spans, r.Spans)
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

// dropTableRanges removes those locks of o whose command.TableRangeID is among ids, and reports whether there were any.
func (t *Table) dropTableRanges(o *lockOwner, ids []object.ID) (dropped bool) {
	if len(o.ranges) == 0 || !slices.ContainsFunc(ids, func(id object.ID) bool { return id.Table() == 0 }) {
		return false
	}
	held := o.ranges
	o.ranges = nil
	for _, r := range held {
		left := slices.DeleteFunc(slices.Clone(r.Spans), func(s command.Span) bool {
			return s == command.TableSpan(s.Start.Table()) && slices.Contains(ids, command.TableRangeID(s.Start.Table(), r.Mode))
		})
		if len(left) == len(r.Spans) {
			o.ranges = append(o.ranges, r)
			continue
		}
		dropped = true
		if t.dropRanges(r); len(left) > 0 {
			t.grantRanges(&Request{Owner: o.id, Mode: r.Mode, Spans: left, Partition: r.Partition, by: o, ranges: command.NewSpanSet(left)})
		}
	}
	return dropped
}

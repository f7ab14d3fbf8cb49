package pgcatalog

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Scan is a request for rows of a relation that Lookup returned.
type Scan struct {
	Table *plan.VirtualTable
	// AnyOf, if not nil, restricts the scan to the rows that satisfy one of the conditions. The result may include
	// other rows, but none twice.
	AnyOf []Condition
	// Unused, if not nil, marks the columns that the consumer does not read. The scan may leave them unset.
	Unused []bool
	// Examined counts the objects and rows that the scan has examined so far.
	Examined int64
}

// Condition is a conjunction of keys.
type Condition []Key

// Key requires a column to have one of some values. They are integers or texts, like the column, and are not NULL.
type Key struct {
	Column int
	Values []datum.Datum
	// Prefix, if not empty, replaces Values. The column must begin with it.
	Prefix string
}

// compareKeys orders the values of a Key. Integers are compared as OIDs, because a cast between oid and integer
// preserves only the low 32 bits.
func compareKeys(a, b datum.Datum) int {
	if a.Kind() == datum.KindInt {
		return cmp.Compare(oidOf(a), oidOf(b))
	}
	return strings.Compare(a.Text(), b.Text())
}

// accepts reports whether a row satisfies c. The values of its keys must be sorted.
func (c Condition) accepts(row []datum.Datum) bool {
	for _, k := range c {
		v := row[k.Column]
		if v.IsNull() {
			return false
		}
		if k.Prefix != "" {
			if !strings.HasPrefix(v.Text(), k.Prefix) {
				return false
			}
		} else if _, found := slices.BinarySearchFunc(k.Values, v, compareKeys); !found {
			return false
		}
	}
	return true
}

// Rows returns the rows of a scan, always in the same order. It may rearrange scan.AnyOf. Each row is valid only until
// the next one is produced. ctx is used only until the first row is produced.
func (s *Source) Rows(ctx context.Context, scan *Scan) iter.Seq2[[]datum.Datum, error] {
	return func(yield func([]datum.Datum, error) bool) {
		relation := relations().byTable[scan.Table]
		if relation == nil || relation.generate == nil {
			return
		}
		r := &rowEmitter{Source: s, ctx: ctx, scan: scan, relation: relation, row: slices.Clone(relation.defaultRow), yield: yield}
		if scan.AnyOf == nil {
			relation.generate(r)
		}
		for i, c := range scan.AnyOf {
			r.earlier = scan.AnyOf[:i]
			r.lookUp(c)
		}
		if r.err != nil && !r.ended {
			yield(nil, r.err)
		}
	}
}

// rowEmitter is passed to the function that computes the rows of a relation. For each row, the function calls set
// for some columns and then calls emit. A column that is not set is NULL if it is nullable, and otherwise 0, false
// or empty.
type rowEmitter struct {
	*Source
	ctx      context.Context // cancels slow work before the first row; a cursor may outlive it
	scan     *Scan
	relation *systemRelation

	// The function runs once for each value of the key that path serves. path is nil in a full scan.
	path    *accessPath
	value   datum.Datum
	wanted  Condition   // has only that value for the path's column
	earlier []Condition // their rows have been emitted already

	row   []datum.Datum
	yield func([]datum.Datum, error) bool
	ended bool
	err   error // if set, returned to the consumer after the last row
}

// lookUp emits the rows that satisfy c. It uses the access path that is expected to find the fewest rows.
func (r *rowEmitter) lookUp(c Condition) {
	r.path, r.wanted = nil, c
	var best *Key
	cost := 0.0
	for i := range c {
		k := &c[i]
		p := r.relation.paths[k.Column]
		if k.Prefix != "" && p != nil && p.relationNames && !hasNarrowKey(r.relation, c) {
			k.Values, k.Prefix = r.namesWithPrefix(k.Prefix), ""
		}
		if k.Prefix != "" {
			continue
		}
		slices.SortFunc(k.Values, compareKeys)
		k.Values = slices.CompactFunc(k.Values, func(a, b datum.Datum) bool { return compareKeys(a, b) == 0 })
		if p != nil && (best == nil || p.matches*float64(len(k.Values)) < cost) {
			r.path, best, cost = p, k, p.matches*float64(len(k.Values))
		}
	}
	if best == nil {
		if r.continues() {
			r.relation.generate(r)
		}
		return
	}
	values := best.Values
	for i := 0; i < len(values) && r.continues(); i++ {
		r.value, best.Values = values[i], values[i:i+1]
		r.relation.generate(r)
	}
	best.Values = values
}

func (r *rowEmitter) continues() bool { return !r.ended && r.err == nil }

// hasNarrowKey reports whether c has a single value for a column whose access path finds few rows.
func hasNarrowKey(relation *systemRelation, c Condition) bool {
	return slices.ContainsFunc(c, func(k Key) bool { return len(k.Values) == 1 && relation.Columns[k.Column].Narrow })
}

// namesWithPrefix returns the names of the relations that begin with prefix.
func (x *SnapshotIndex) namesWithPrefix(prefix string) (names []datum.Datum) {
	for _, c := range x.classes() {
		if strings.HasPrefix(c.name, prefix) {
			names = append(names, text(c.name))
		}
	}
	return names
}

// candidates returns the relations whose rows the scan may need. The caller must not change the list.
func (r *rowEmitter) candidates() (list []*classRow) {
	if r.path == nil || r.path.find == nil {
		list = r.classes()
	} else {
		list = r.path.find(r)
	}
	r.scan.Examined += int64(len(list))
	return list
}

// needs reports whether the consumer reads a column. It is worth asking only if the column is costly to compute.
func (r *rowEmitter) needs(column string) bool {
	return r.scan.Unused == nil || !r.scan.Unused[r.relation.index[column]]
}

// set sets a column of the current row. It panics if the relation has no such column.
func (r *rowEmitter) set(column string, v datum.Datum) {
	if i, ok := r.relation.index[column]; ok {
		r.row[i] = v
		return
	}
	panic("pgcatalog: " + r.relation.Name + " has no column " + column)
}

// emit yields the current row if the scan wants it, and resets it to the default values. It returns false if the
// consumer wants no more rows.
func (r *rowEmitter) emit() bool {
	if r.ended || r.err != nil {
		return false
	}
	r.scan.Examined++
	if r.wanted.accepts(r.row) && !slices.ContainsFunc(r.earlier, func(c Condition) bool { return c.accepts(r.row) }) {
		r.ended = !r.yield(r.row, nil)
	}
	copy(r.row, r.relation.defaultRow)
	return !r.ended
}

// filter returns the only value that the scan accepts for a column. It returns false if it accepts several, or if the
// relation has no such column.
func (r *rowEmitter) filter(column string) (datum.Datum, bool) {
	for _, k := range r.wanted {
		if len(k.Values) == 1 && r.relation.Columns[k.Column].Name == column {
			return k.Values[0], true
		}
	}
	return datum.Null, false
}

// filterValue is filter for a column of integers.
func (r *rowEmitter) filterValue(column string) (uint32, bool) {
	v, ok := r.filter(column)
	return oidOf(v), ok
}

// rejects reports whether the scan is known not to want rows with the value v in a column.
func (r *rowEmitter) rejects(column string, v datum.Datum) bool {
	only, ok := r.filter(column)
	return ok && compareKeys(only, v) != 0
}

package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// RowsNeedNode reports whether a node must compute every new row of the table, because partitions skip one of its constraints
// or generated columns. They cannot call user-defined functions, and do not know which values have their domain already.
func (s *Snapshot) RowsNeedNode(t *Table) bool {
	checkedOnce := func(c Column) bool { return !c.Dropped && s.ResolveDomain(c.Domain).CheckedOnce() }
	return s.RowRoutines(t) != nil || slices.ContainsFunc(t.Columns, checkedOnce)
}

// WritesCallRoutines reports whether the table has any RowRoutines or IndexRoutines.
func (s *Snapshot) WritesCallRoutines(t *Table) bool {
	return s.RowRoutines(t) != nil || t.IndexRoutines() != nil
}

// RowRoutines returns the calls of user-defined functions in the table's check constraints, domain constraints and
// generated columns.
func (s *Snapshot) RowRoutines(t *Table) []*expr.RoutineCall {
	calls := t.ownRowRoutines()
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Domain.IsReference() && !c.Dropped {
			calls = append(calls, CheckRoutines(s.ResolveDomain(c.Domain).Checks)...)
		}
	}
	return calls
}

// ownRowRoutines returns those RowRoutines that are stored in the descriptor.
func (t *Table) ownRowRoutines() []*expr.RoutineCall {
	calls := CheckRoutines(t.Checks)
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Domain != nil && !c.Dropped {
			calls = append(calls, CheckRoutines(c.Domain.Checks)...)
		}
		if c.Generated != nil && !c.Dropped {
			calls = append(calls, expr.StoredRoutines(c.Generated.Expr)...)
		}
	}
	return calls
}

// CheckRoutines returns the calls of user-defined functions in constraints.
func CheckRoutines(checks []CheckConstraint) (calls []*expr.RoutineCall) {
	for i := range checks {
		calls = append(calls, expr.StoredRoutines(checks[i].Expr)...)
	}
	return calls
}

// Routines returns the calls of user-defined functions in the domain's own constraints and default.
func (d *Domain) Routines() []*expr.RoutineCall {
	calls := CheckRoutines(d.Checks)
	if d.Default != nil {
		calls = append(calls, expr.StoredRoutines(d.Default.Expr)...)
	}
	return calls
}

// IndexRoutines returns the calls of user-defined functions in the keys and predicates of the table's indexes.
func (t *Table) IndexRoutines() (calls []*expr.RoutineCall) {
	for i := range t.Indexes {
		calls = append(calls, t.Indexes[i].Routines()...)
	}
	return calls
}

// Routines returns the calls of user-defined functions in the keys and the predicate of the index.
func (x *Index) Routines() (calls []*expr.RoutineCall) {
	for _, k := range x.Keys {
		if k.Value != nil {
			calls = append(calls, expr.StoredRoutines(k.Value.Expr)...)
		}
	}
	if x.Where != nil {
		calls = append(calls, expr.StoredRoutines(x.Where.Expr)...)
	}
	return calls
}

// IndexesCall reports whether an index of the table calls the given function.
func (t *Table) IndexesCall(function object.OID) bool {
	return slices.ContainsFunc(t.IndexRoutines(), func(c *expr.RoutineCall) bool { return object.OID(c.OID) == function })
}

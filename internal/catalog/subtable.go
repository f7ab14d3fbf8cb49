package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// Division is the PARTITION BY clause of a divided table, which PostgreSQL calls a partitioned table. Such a table is stored
// like any other, but all of its rows are in its subtables. See planner/semantics/subtable/DESIGN.md.
type Division struct {
	Strategy DivisionStrategy `json:"strategy"`
	// Keys is the dividing key. Only Column, Value and Type are set.
	Keys []IndexKey `json:"keys"`
}

// DivisionStrategy says how the dividing key selects a subtable, in the words of SQL.
type DivisionStrategy string

// The strategies of PARTITION BY.
const (
	ByRange DivisionStrategy = "RANGE"
	ByList  DivisionStrategy = "LIST"
	ByHash  DivisionStrategy = "HASH"
)

// Subtable makes a table a part of another one, by PARTITION OF or by INHERITS. The two tables match their columns by name.
type Subtable struct {
	// Parent gets a new version whenever it gains or loses a subtable.
	Parent object.OID `json:"parent"`
	// Bound is nil if Parent is not divided.
	Bound *Bound `json:"bound,omitempty"`
	// Indexes maps the names of the parent's indexes to those of the indexes that are attached to them. It is immutable. It is
	// nil without Bound, and in a descriptor that predates format.BoundDefinitions; see subtable.AttachedIndexes.
	Indexes map[string]string `json:"indexes,omitzero"`
}

// Bound is the FOR VALUES clause of a subtable. Only the fields of one strategy are set, or Default.
type Bound struct {
	Default   bool         `json:"default,omitempty"`
	In        []BoundValue `json:"in,omitempty"`
	From      []BoundValue `json:"from,omitempty"`
	To        []BoundValue `json:"to,omitempty"`
	Modulus   int          `json:"modulus,omitempty"`
	Remainder int          `json:"remainder,omitempty"`
}

// BoundValue is a value of one column of a dividing key.
type BoundValue struct {
	Infinity int    `json:"infinity,omitempty"` // -1 for MINVALUE, and 1 for MAXVALUE
	Const    []byte `json:"const,omitempty"`    // an encoded expr.Const, unless Infinity is set
}

// HasBound reports whether t is a subtable of a divided table.
func (t *Table) HasBound() bool { return t.Subtable != nil && t.Subtable.Bound != nil }

// IsBound reports whether c is the hidden constraint that keeps the rows of a subtable within the bounds of the subtable and
// its ancestors. In a divided table it admits no row. It is always the last of Table.Checks.
func (c *CheckConstraint) IsBound() bool { return c.Name == "" }

// BoundCheck returns the constraint that enforces the bounds of t, or nil if there is none.
func (t *Table) BoundCheck() *CheckConstraint {
	if n := len(t.Checks); n > 0 && t.Checks[n-1].IsBound() {
		return &t.Checks[n-1]
	}
	return nil
}

// DeclaredChecks returns the check constraints that clients see.
func (t *Table) DeclaredChecks() []CheckConstraint {
	if t.BoundCheck() != nil {
		return t.Checks[:len(t.Checks)-1]
	}
	return t.Checks
}

// DivisionExprs returns pointers to the encoded expressions of the dividing key and the bound.
func (t *Table) DivisionExprs() (list []*[]byte) {
	if t.Division != nil {
		for _, k := range t.Division.Keys {
			if k.Value != nil {
				list = append(list, &k.Value.Expr)
			}
		}
	}
	if t.HasBound() {
		b := t.Subtable.Bound
		for _, values := range [][]BoundValue{b.In, b.From, b.To} {
			for i := range values {
				if values[i].Infinity == 0 {
					list = append(list, &values[i].Const)
				}
			}
		}
	}
	return list
}

// Subtables returns the direct subtables of t, sorted by OID.
func (o *Objects) Subtables(t *Table) []*Table {
	return o.tablesWith(term{kind: isSubtableOf, oid: t.OID})
}

// HasSubtables reports whether t has a subtable.
func (o *Objects) HasSubtables(t *Table) bool {
	return o.tableIndex.ids.Get(term{kind: isSubtableOf, oid: t.OID}).Len() > 0
}

// Descendants returns the subtables of t at all levels. Each comes after its parent.
func (o *Objects) Descendants(t *Table) []*Table {
	list := o.Subtables(t)
	for i := 0; i < len(list); i++ {
		list = append(list, o.Subtables(list[i])...)
	}
	return list
}

// ParentOf returns the table whose subtable t is, or nil if there is none.
func (o *Objects) ParentOf(t *Table) *Table {
	if t.Subtable == nil {
		return nil
	}
	return o.TableByOID(t.Subtable.Parent)
}

// Lineage returns t, followed by the divided tables above it. The root is last.
func (o *Objects) Lineage(t *Table) []*Table {
	list := []*Table{t}
	for t.HasBound() {
		if t = o.ParentOf(t); t == nil || slices.Contains(list, t) {
			break
		}
		list = append(list, t)
	}
	return list
}

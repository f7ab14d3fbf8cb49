package subtable

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Columns returns the index in to of each column of from, or -1 if to lacks the column. A hidden key matches only another one.
func Columns(from, to *catalog.Table) []int {
	list := make([]int, len(from.Columns))
	for i := range from.Columns {
		c := &from.Columns[i]
		matches := func(other *catalog.Column) bool { return other.HasName(c.Name) && other.Hidden == c.Hidden }
		list[i] = -1
		switch {
		case !c.HasName(c.Name):
		case i < len(to.Columns) && matches(&to.Columns[i]):
			list[i] = i
		default:
			for k := range to.Columns {
				if matches(&to.Columns[k]) {
					list[i] = k
				}
			}
		}
	}
	return list
}

// Renumber applies a result of Columns to a list of columns.
func Renumber(columns, to []int) (list []int) {
	for _, c := range columns {
		list = append(list, to[c])
	}
	return list
}

// Translate converts an expression over the columns of one table into one over those of another.
func Translate(x expr.Expr, from, to *catalog.Table) (expr.Expr, error) {
	columns := Columns(from, to)
	return expr.MapColumns(x, func(i int) int {
		if i >= len(columns) { // a system column
			return i - len(columns) + len(to.Columns)
		}
		return columns[i]
	})
}

// SameExpr reports whether an encoded expression of parent is the same as one of sub.
func SameExpr(parent *catalog.Table, ofParent []byte, sub *catalog.Table, ofSub []byte) bool {
	x, err := expr.Decode(ofParent)
	if err == nil {
		x, err = Translate(x, parent, sub)
	}
	y, other := expr.Decode(ofSub)
	return err == nil && other == nil && expr.Same(x, y)
}

// MatchForeignKeys maps the name of each foreign key of a divided table to that of the first equal key of a subtable.
func MatchForeignKeys(parent, sub *catalog.Table) map[string]string {
	matches, unused, columns := make(map[string]string), slices.Clone(sub.DeclaredForeignKeys()), Columns(parent, sub)
	for _, k := range parent.DeclaredForeignKeys() {
		i := slices.IndexFunc(unused, func(o catalog.ForeignKey) bool {
			sameColumns := k.Parent == o.Parent && slices.Equal(k.ParentColumns, o.ParentColumns) && slices.Equal(Renumber(k.Columns, columns), o.Columns)
			sameActions := k.OnDelete == o.OnDelete && k.OnUpdate == o.OnUpdate && slices.Equal(Renumber(k.SetColumns, columns), o.SetColumns)
			return sameColumns && sameActions && k.MatchFull == o.MatchFull && k.Deferrable == o.Deferrable && k.Deferred == o.Deferred && !o.NotValid
		})
		if i >= 0 {
			matches[k.Name] = unused[i].Name
			unused = slices.Delete(unused, i, i+1)
		}
	}
	return matches
}

// Source returns the name in the parent that a result of MatchIndexes or MatchForeignKeys maps to name, or "" if there is none.
func Source(matches map[string]string, name string) string {
	for source, match := range matches {
		if match == name {
			return source
		}
	}
	return ""
}

// InheritedTrigger returns the trigger of parent of which each subtable has a copy with the given name. It returns nil if there
// is none, or if parent is nil.
func InheritedTrigger(parent *catalog.Table, name string) *catalog.Trigger {
	if parent == nil || parent.Division == nil {
		return nil
	}
	if at, found := parent.Trigger(name); found && parent.Triggers[at].Row {
		return &parent.Triggers[at]
	}
	return nil
}

// InheritsCheck reports whether each subtable of parent has a copy of the named check constraint. parent may be nil.
func InheritsCheck(parent *catalog.Table, name string) bool {
	return parent != nil && slices.ContainsFunc(parent.DeclaredChecks(), func(c catalog.CheckConstraint) bool { return c.Name == name && !c.NoInherit })
}

// InheritsColumn reports whether each subtable of parent has the named column. parent may be nil.
func InheritsColumn(parent *catalog.Table, name string) bool {
	return parent != nil && slices.ContainsFunc(parent.Columns, func(c catalog.Column) bool { return c.HasName(name) && !c.Hidden })
}

// ReferencingKeys is like catalog.Snapshot.ReferencingKeys, but includes the foreign keys to the divided tables above t. It
// returns copies of those that reference t instead. A key's values select its subtable, so no other one can have them.
func ReferencingKeys(snap *catalog.Snapshot, t *catalog.Table) []catalog.ReferencingKey {
	return append(snap.ReferencingKeys(t), InheritedReferences(snap, t)...)
}

// InheritedReferences returns the keys that only ReferencingKeys of this package finds.
func InheritedReferences(snap *catalog.Snapshot, t *catalog.Table) (list []catalog.ReferencingKey) {
	if !t.HasBound() {
		return nil
	}
	for _, above := range snap.Lineage(t)[1:] {
		for _, r := range snap.ReferencingKeys(above) {
			list = append(list, catalog.ReferencingKey{Table: r.Table, Key: KeyTo(r.Key, above, t)})
		}
	}
	return list
}

// KeyTo returns a copy of a foreign key to a divided table that references its subtable t instead.
func KeyTo(k *catalog.ForeignKey, divided, t *catalog.Table) *catalog.ForeignKey {
	copied := *k
	copied.Parent, copied.ParentColumns = t.OID, Renumber(k.ParentColumns, Columns(divided, t))
	return &copied
}

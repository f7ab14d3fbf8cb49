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

// Indexes returns the indexes of t that clients see, including that of a primary key that is the storage key.
func Indexes(t *catalog.Table) (list []catalog.Index) {
	if len(t.PrimaryKey) > 0 && !t.HiddenKey() {
		key := catalog.Index{Name: t.KeyName, Method: "btree", Unique: true, Constraint: true, Primary: true}
		for _, c := range t.PrimaryKey {
			key.Keys = append(key.Keys, catalog.IndexKey{Column: c, Type: t.Columns[c].Type})
		}
		list = append(list, key)
	}
	for i := range t.Indexes {
		if !t.Indexes[i].IsCompanion() {
			list = append(list, t.Indexes[i])
		}
	}
	return list
}

// MatchIndexes maps the name of each index of a divided table to that of the index that implements it in a direct subtable.
// An index that was created with ON ONLY may have no match.
func MatchIndexes(parent, sub *catalog.Table) map[string]string {
	matches, unused := make(map[string]string), Indexes(sub)
	// Constraints choose first, and a primary key before all, because they accept fewer indexes.
	for _, constraints := range []bool{true, false} {
		for _, x := range Indexes(parent) {
			if x.Constraint != constraints {
				continue
			}
			i := slices.IndexFunc(unused, func(y catalog.Index) bool { return x.Constraint == y.Constraint && Implements(parent, &x, sub, &y) })
			if i < 0 {
				i = slices.IndexFunc(unused, func(y catalog.Index) bool { return Implements(parent, &x, sub, &y) })
			}
			if i >= 0 {
				matches[x.Name] = unused[i].Name
				unused = slices.Delete(unused, i, i+1)
			}
		}
	}
	return matches
}

// Implements reports whether index y of sub has the definition of index x of parent. An index that another statement is
// still building does not count.
func Implements(parent *catalog.Table, x *catalog.Index, sub *catalog.Table, y *catalog.Index) bool {
	columns := Columns(parent, sub)
	sameExpr := func(a, b *catalog.StoredExpr) bool {
		return a == nil && b == nil || a != nil && b != nil && SameExpr(parent, a.Expr, sub, b.Expr)
	}
	sameKey := func(a, b catalog.IndexKey) bool {
		sameOrder := a.Operators == b.Operators && a.Descending == b.Descending && a.NullsFirst == b.NullsFirst &&
			catalog.SameCollation(a.Collation, b.Collation) && a.UserCollation == b.UserCollation
		return sameOrder && sameExpr(a.Value, b.Value) && (a.Column < 0 || columns[a.Column] == b.Column)
	}
	sameKind := x.Method == y.Method && x.Unique == y.Unique && !y.IsExclusion() && x.NullsNotDistinct == y.NullsNotDistinct &&
		x.Deferrable == y.Deferrable && (y.Constraint || !x.Constraint)
	isUnfinished := y.Building && y.Entries != 0
	return sameKind && !isUnfinished && slices.EqualFunc(x.Keys, y.Keys, sameKey) && sameExpr(x.Where, y.Where) &&
		slices.Equal(Renumber(x.Include, columns), y.Include)
}

// IsComplete reports whether the subtables at all levels implement the named index of t.
func IsComplete(snap *catalog.Snapshot, t *catalog.Table, index string) bool {
	return t.Division == nil || !slices.ContainsFunc(snap.Subtables(t), func(sub *catalog.Table) bool {
		match, ok := MatchIndexes(t, sub)[index]
		return !ok || !IsComplete(snap, sub, match)
	})
}

// MatchForeignKeys is like MatchIndexes for foreign keys.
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

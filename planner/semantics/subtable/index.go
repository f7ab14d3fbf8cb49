package subtable

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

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

// IndexNamed returns the element of Indexes(t) with the given name, or nil if there is none.
func IndexNamed(t *catalog.Table, name string) *catalog.Index {
	list := Indexes(t)
	if i := slices.IndexFunc(list, func(x catalog.Index) bool { return x.Name == name }); i >= 0 {
		return &list[i]
	}
	return nil
}

// AttachedIndexes maps the name of each index of a divided table to that of the index that is attached to it in a direct
// subtable. An index that was created with ON ONLY may have none. The caller may change the result.
func AttachedIndexes(parent, sub *catalog.Table) map[string]string {
	attached := make(map[string]string)
	if sub.Subtable == nil || sub.Subtable.Indexes == nil { // before attachments were recorded, every equal index counted
		AttachEqualIndexes(attached, parent, sub, func(*catalog.Index) bool { return true })
		return attached
	}
	for above, name := range sub.Subtable.Indexes {
		if parent.HasIndex(above) && sub.HasIndex(name) { // a failed build removes only its index
			attached[above] = name
		}
	}
	return attached
}

// MatchIndexes is like AttachedIndexes, but omits the indexes that are still being built.
func MatchIndexes(parent, sub *catalog.Table) map[string]string {
	attached := AttachedIndexes(parent, sub)
	maps.DeleteFunc(attached, func(_, name string) bool {
		return slices.ContainsFunc(sub.Indexes, func(y catalog.Index) bool { return y.Name == name && isUnfinished(&y) })
	})
	return attached
}

// IndexBelow returns the index of sub that implements the named index of n.Table, or "" if there is none. sub may be at any
// level below n.
func (n *Node) IndexBelow(name string, sub *catalog.Table) string {
	if sub.Subtable.Parent == n.Table.OID {
		return MatchIndexes(n.Table, sub)[name]
	}
	for _, child := range n.Children {
		if len(child.Children) == 0 {
			continue
		}
		if match := child.IndexBelow(MatchIndexes(n.Table, child.Table)[name], sub); match != "" {
			return match
		}
	}
	return ""
}

func isUnfinished(x *catalog.Index) bool { return x.Building && x.Entries != 0 }

// AttachEqualIndexes completes a result of AttachedIndexes. Each wanted index of parent that lacks an entry gets an equal index of
// sub that is not attached yet, if there is one.
func AttachEqualIndexes(attached map[string]string, parent, sub *catalog.Table, wanted func(*catalog.Index) bool) {
	unused := slices.DeleteFunc(Indexes(sub), func(y catalog.Index) bool { return isUnfinished(&y) || Source(attached, y.Name) != "" })
	// Constraints choose first, and a primary key before all, because they accept fewer indexes.
	for _, constraints := range []bool{true, false} {
		for _, x := range Indexes(parent) {
			if x.Constraint != constraints || attached[x.Name] != "" || !wanted(&x) {
				continue
			}
			i := slices.IndexFunc(unused, func(y catalog.Index) bool { return x.Constraint == y.Constraint && Implements(parent, &x, sub, &y) })
			if i < 0 {
				i = slices.IndexFunc(unused, func(y catalog.Index) bool { return Implements(parent, &x, sub, &y) })
			}
			if i >= 0 {
				attached[x.Name] = unused[i].Name
				unused = slices.Delete(unused, i, i+1)
			}
		}
	}
}

// Implements reports whether index y of sub has the definition of index x of parent.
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
	return sameKind && slices.EqualFunc(x.Keys, y.Keys, sameKey) && sameExpr(x.Where, y.Where) &&
		slices.Equal(Renumber(x.Include, columns), y.Include)
}

// IsComplete reports whether the subtables at all levels implement the named index of t.
func IsComplete(snap *catalog.Snapshot, t *catalog.Table, index string) bool {
	return t.Division == nil || !slices.ContainsFunc(snap.Subtables(t), func(sub *catalog.Table) bool {
		match, ok := MatchIndexes(t, sub)[index]
		return !ok || !IsComplete(snap, sub, match)
	})
}

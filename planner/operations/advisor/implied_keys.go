package advisor

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/lib/inflect"
	"github.com/ssmr/ssmr/internal/object"
)

// impliedKey is a column without a foreign key whose name says that it holds the primary key of another table.
type impliedKey struct {
	column int
	parent *table
}

// columnName is a folded column name, within one schema.
type columnName struct {
	schema object.OID
	name   string
}

// parentsByName returns the table that each column name stands for. Its sources are, from the most to the least
// reliable: the columns of foreign keys, the names of tables, the names of primary key columns, and the last words of
// table names. If the best source has several tables for a name, the result has nil.
func (s *schema) parentsByName() map[columnName]*table {
	parents := make(map[columnName]*table)
	addSource := func(names func(t *table, add func(name string, parent *table))) {
		found := make(map[columnName]*table)
		for _, t := range s.tables {
			names(t, func(name string, parent *table) {
				key := columnName{parent.Schema, inflect.Fold(name)}
				if len(parent.key) != 1 || key.name == "id" {
					return
				}
				if other, known := found[key]; known && other != parent {
					parent = nil
				}
				found[key] = parent
			})
		}
		for key, parent := range found {
			if _, known := parents[key]; !known {
				parents[key] = parent
			}
		}
	}
	addSource(func(t *table, add func(string, *table)) {
		for _, r := range t.references {
			if slices.Equal(r.ParentColumns, r.parent.key) {
				add(t.Columns[r.Columns[0]].Name, r.parent)
			}
		}
	})
	addSource(func(t *table, add func(string, *table)) {
		for _, word := range inflect.Singulars(t.Name) {
			add(word+"id", t)
		}
	})
	addSource(func(t *table, add func(string, *table)) {
		if len(t.key) == 1 && strings.HasSuffix(t.Columns[t.key[0]].Name, "_id") {
			add(t.Columns[t.key[0]].Name, t)
		}
	})
	addSource(func(t *table, add func(string, *table)) {
		for _, word := range inflect.Singulars(inflect.LastWord(t.Name)) {
			add(word+"id", t)
		}
	})
	return parents
}

// findImpliedKeys sets table.implied.
func (s *schema) findImpliedKeys() {
	parents := s.parentsByName()
	for _, t := range s.tables {
		for i := range t.Columns {
			c := &t.Columns[i]
			parent := parents[columnName{t.Schema, inflect.Fold(c.Name)}]
			if parent != nil && parent != t && !c.Hidden && !c.Dropped && c.Generated == nil && !t.hasOwnMeaning(i) &&
				!t.polymorphic(c.Name) && c.Type.Kind() == parent.Columns[parent.key[0]].Type.Kind() {
				t.implied = append(t.implied, impliedKey{i, parent})
			}
		}
	}
}

// polymorphic reports whether another column names the table to which a column refers, as owner_type does for owner_id.
func (t *table) polymorphic(column string) bool {
	name := strings.TrimSuffix(inflect.Fold(column), "id") + "type"
	for i := range t.Columns {
		if !t.Columns[i].Dropped && inflect.Fold(t.Columns[i].Name) == name {
			return true
		}
	}
	return false
}

// joinsImpliedParent reports whether a column lets t join the tree of the table that it names. That table is then the
// better root, even if no sampled transaction uses both.
func (t *table) joinsImpliedParent(column int) bool {
	return slices.ContainsFunc(t.implied, func(k impliedKey) bool {
		return k.column == column && k.parent.changeable() && (&tree{root: k.parent, columns: k.parent.key}).accepts(t, []int{column})
	})
}

// tenantColumn returns the column of t whose name says that it holds the key of the tree's placement groups, or -1.
// The column has no foreign key.
func (tr *tree) tenantColumn(t *table) int {
	if len(tr.columns) != 1 {
		return -1
	}
	if slices.Equal(tr.columns, tr.root.key) {
		if i := slices.IndexFunc(t.implied, func(k impliedKey) bool { return k.parent == tr.root && t.Columns[k.column].NotNull }); i >= 0 {
			return t.implied[i].column
		}
		return -1
	}
	name := tr.root.Columns[tr.columns[0]].Name
	for _, column := range t.groupColumns {
		if strings.HasSuffix(name, "_id") && t.Columns[column].Name == name && !t.hasOwnMeaning(column) {
			return column
		}
	}
	return -1
}

// tenantsWithoutTable returns a column for each name, such as tenant_id, by which the samples search although it
// refers to no table. Of the columns with one name, it chooses the one with the most sampled values.
func (s *search) tenantsWithoutTable(l layout) (list []tableColumn) {
	searched := make(map[string]bool)
	for _, t := range s.tables {
		for column := range t.searchedBy {
			searched[t.Columns[column].Name] = true
		}
	}
	for _, t := range s.tables {
		for _, column := range t.groupColumns {
			name, values := t.Columns[column].Name, len(t.sampledValues[column])
			if !searched[name] || !strings.HasSuffix(name, "_id") || values < minSampledValues || !s.free(l, t) || t.hasOwnMeaning(column) ||
				!t.canGroupBy([]int{column}) || slices.ContainsFunc(t.implied, func(k impliedKey) bool { return k.column == column }) {
				continue
			}
			switch i := slices.IndexFunc(list, func(c tableColumn) bool { return c.table.Columns[c.column].Name == name }); {
			case i < 0:
				list = append(list, tableColumn{t, column})
			case values > len(list[i].table.sampledValues[list[i].column]):
				list[i] = tableColumn{t, column}
			}
		}
	}
	return list
}

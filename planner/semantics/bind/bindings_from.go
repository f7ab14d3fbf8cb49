package bind

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// FromItem is a relation that a definition can name: an item of FROM, the target of a write, or the columns that a join merges.
type FromItem struct {
	// Name is the name or alias in the text. It may be empty.
	Name string
	// Relation is the zero value unless the item names a table, a view, a sequence or a system relation.
	Relation resolve.Relation
	// IsMerged means that the item has the columns that a join merges.
	IsMerged bool
	// Columns lists the columns that * would expand to now, in order.
	Columns []*FromColumn

	row FromColumn    // stands for the whole row
	all []*FromColumn // parallel to ScopeRelation.Columns
}

// FromColumn is a column of a FromItem, or its whole row.
type FromColumn struct {
	Item *FromItem // nil for a column of VALUES
	// Name is the name in the text. It is empty if the column was added after the text was stored.
	Name string
	// Own is the name that the column has now, apart from aliases. It is empty if that name depends on the item's alias or
	// on the name of a function.
	Own string
	// Source is set for a column of a join that equals a column of one of its sides.
	Source *FromColumn
	// Referenced means that an expression reads the column.
	Referenced bool
}

// IsRow reports whether c stands for the whole row of its item.
func (c *FromColumn) IsRow() bool { return c.Item != nil && c == &c.Item.row }

// itemKey identifies a FromItem. A position survives when the binder copies a node, and when it binds one several times.
type itemKey struct {
	position int
	merged   bool
}

// Item returns the relation of a FROM item or of the target of a write. For an ON CONFLICT clause it returns "excluded". It
// returns nil for a join without an alias.
func (m *Bindings) Item(e ast.Node) *FromItem { return m.items[itemKey{position: e.Position()}] }

// Merged returns the columns that a join with USING or NATURAL merges, or nil if there are none.
func (m *Bindings) Merged(e *ast.Join) *FromItem { return m.items[itemKey{e.Position(), true}] }

// HasItems reports whether the definition names any relation.
func (m *Bindings) HasItems() bool { return len(m.items) > 0 }

// HasColumn reports whether any relation of the definition has a column with the given name.
func (m *Bindings) HasColumn(name string) bool {
	for _, item := range m.items {
		if slices.ContainsFunc(item.all, func(c *FromColumn) bool { return c.Name == name || c.Own == name }) {
			return true
		}
	}
	return false
}

// itemAt returns the item with the given key, and creates it if necessary.
func (m *Bindings) itemAt(key itemKey) *FromItem {
	item := m.items[key]
	if item == nil {
		item = &FromItem{IsMerged: key.merged}
		item.row.Item = item
		m.items[key] = item
	}
	return item
}

// NoteRelation records the relation that e names.
func (m *Bindings) NoteRelation(e *ast.Table, t resolve.Relation) {
	if m != nil {
		m.itemAt(itemKey{position: e.Position()}).Relation = t
	}
}

// NoteItem links r and its columns to the item for e.
func (m *Bindings) NoteItem(e ast.Node, r *ScopeRelation) {
	if m == nil {
		return
	}
	if t, ok := e.(*ast.Table); ok && isMergeSource(t.Name.Name) {
		m.linkMergeSource(r)
		return
	}
	item := m.link(itemKey{position: e.Position()}, r)
	if fn, ok := e.(*ast.TableFunc); ok && fn.ColumnDefs == nil && namesDependOnCall(fn, item) {
		for i, c := range r.Columns {
			if c.field == nil {
				item.all[i].Own = ""
			}
		}
	}
}

// namesDependOnCall reports whether a column of a function in FROM may be named after the function or after the item's alias.
func namesDependOnCall(fn *ast.TableFunc, item *FromItem) bool {
	return fn.RowsFrom != nil || len(item.Columns) == 1 || fn.Ordinality && len(item.Columns) == 2
}

// noteMerged is like NoteItem for the columns that a join merges.
func (m *Bindings) noteMerged(e *ast.Join, r *ScopeRelation) {
	if m != nil {
		m.link(itemKey{e.Position(), true}, r)
	}
}

func (m *Bindings) link(key itemKey, r *ScopeRelation) *FromItem {
	item := m.itemAt(key)
	if len(item.all) == 0 {
		item.Name = r.Name
	}
	for _, c := range r.Columns[min(len(item.all), len(r.Columns)):] {
		column := &FromColumn{Item: item, Name: c.Name, Own: cmp.Or(c.ownName, c.Name), Source: c.origin}
		if c.drift == addedSince {
			column.Name = ""
		}
		item.all = append(item.all, column)
		if c.drift == addedSince || !c.hidden && c.drift != droppedSince {
			item.Columns = append(item.Columns, column)
		}
	}
	r.item = item
	for i := range r.Columns {
		r.Columns[i].origin = item.all[i]
	}
	return item
}

// linkMergeSource links r to the source of a MERGE. r is a WITH query of the rewritten statement, which begins with the
// source's columns. The columns of a join without an alias are linked by MergeSourceJoin.split.
func (m *Bindings) linkMergeSource(r *ScopeRelation) {
	r.item = m.Item(m.Root.(*ast.Merge).Source)
	source := m.binder.ctes.MergeTarget.sourceColumns
	for i := range min(len(source), len(r.Columns)) {
		r.Columns[i].origin = source[i]
	}
}

// noteColumn records the column that ref denotes.
func (m *Bindings) noteColumn(ref *ast.ColumnRef, c *FromColumn) {
	if m == nil {
		return
	}
	if c == nil {
		c = &FromColumn{Own: ref.Parts[len(ref.Parts)-1]}
	}
	m.Columns[ref] = c
	for ; c != nil; c = c.Source {
		c.Referenced = true
	}
}

// noteWholeRow records that ref denotes the whole row of r.
func (m *Bindings) noteWholeRow(ref *ast.ColumnRef, r *ScopeRelation) {
	if m != nil && r.item != nil {
		m.noteColumn(ref, &r.item.row)
	}
}

// noteRow records the row of t that a row security condition applies to.
func (m *Bindings) noteRow(t *catalog.Table, r *ScopeRelation) {
	if m != nil {
		m.Row = m.link(itemKey{}, r)
		m.Row.Relation.Table = t
	}
}

// OmitUnnamedKeys removes the dependencies on hidden key columns that the text does not name. The rewrite of a MERGE reads them, and
// a dump drops them when it adds the primary keys.
func (m *Bindings) OmitUnnamedKeys() {
	named := map[string]bool{}
	for ref, c := range m.Columns {
		named[c.Own] = named[c.Own] || ref.Position() > 0
	}
	for i, n := range m.names.Tables {
		if t := m.Catalog.TableByOID(n.Table); t != nil {
			m.names.Tables[i].Used = slices.DeleteFunc(n.Used, func(c int) bool { return t.Columns[c].Hidden && !named[t.Columns[c].Name] })
		}
	}
}

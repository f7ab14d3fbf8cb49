package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// columnDrift says how a column of a table has changed since a text was stored.
type columnDrift uint8

const (
	noDrift      columnDrift = iota
	addedSince               // the column is hidden from the text
	droppedSince             // the column only keeps the positions that column aliases rely on
)

// NameColumns gives the columns of r, which is t, the names by which the text refers to them. The whole row also has the columns
// that were added after the text was stored. n may be nil.
func NameColumns(n *resolve.StoredNames, r *ScopeRelation, t *catalog.Table, ref *ast.Table) error {
	if n != nil && !n.Recording {
		r.currentColumns = slices.Clone(r.Columns)
	}
	restoreNames(n, r, t, ref.Name)
	if err := r.rename(ref.Columns, "table"); err != nil {
		return err
	}
	if len(ref.Columns) == 0 {
		return nil
	}
	for _, aliased := range r.Columns {
		if i := slices.IndexFunc(r.currentColumns, func(c ScopeColumn) bool { return c.Attr > 0 && c.Attr == aliased.Attr }); i >= 0 && !aliased.hidden {
			r.currentColumns[i].Name = aliased.Name
		}
	}
	return nil
}

// restoreNames gives r, which is t, the name and the columns that it had when the text was stored. n may be nil.
func restoreNames(n *resolve.StoredNames, r *ScopeRelation, t *catalog.Table, name ast.TableName) {
	if n == nil || n.Recording {
		return
	}
	if r.OriginalName == "" {
		r.Name = name.Name
		if name.Schema != "" {
			r.Schema = name.Schema
		}
	}
	names := n.ColumnNames(t)
	for i := 0; names != nil && i < len(r.Columns); i++ {
		if c := &r.Columns[i]; c.Attr > 0 {
			c.restoreName(n.StoredColumnName(t, int(c.Attr)-1), int(c.Attr) > len(names))
		}
	}
	for i, was := range names {
		if c := &t.Columns[i]; c.Dropped && !c.Hidden && c.Name != was {
			at := slices.IndexFunc(r.Columns, func(c ScopeColumn) bool { return c.Attr == 0 && c.hidden || int(c.Attr) > i })
			if at < 0 {
				at = len(r.Columns)
			}
			null := expr.NewConst(datum.Null, datum.Text)
			r.Columns = slices.Insert(r.Columns, at, ScopeColumn{Name: was, Typ: null.Typ, X: null, drift: droppedSince})
		}
	}
}

// restoreName gives c the name that stored text uses for it. isNew means that c was added after the text was stored.
func (c *ScopeColumn) restoreName(name string, isNew bool) {
	c.ownName, c.Name = c.Name, name
	if isNew && !c.hidden {
		c.hidden, c.drift = true, addedSince
	}
}

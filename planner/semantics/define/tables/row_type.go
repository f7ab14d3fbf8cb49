package tables

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A column can hold the rows of another table. Such values contain the names and types of that table's columns, so
// those cannot change while the column exists. A view stores no values and prevents no change.

// CheckColumnType rejects a type for a column of holder if it contains the row of holder itself, or of a table that
// could disappear first.
func CheckColumnType(b *core.Binder, holder *catalog.Table, t datum.Type) error {
	if !t.IsUserDefined() {
		return nil
	}
	snap := b.Config.Catalog
	isTemporary := func(t *catalog.Table) bool {
		return strings.HasPrefix(snap.SchemaName(t.Schema), catalog.TemporaryPrefix)
	}
	for id := range snap.TypesWithin(t) {
		switch table := snap.TableByOID(id); {
		case table == nil:
		case id == holder.OID:
			return pgerror.New(pgerror.InvalidTableDefinition, "composite type %s cannot be made a member of itself", holder.Name)
		case isTemporary(table) && table.Schema != holder.Schema:
			return pgerror.NotSupported("the row of a temporary table in a permanent relation")
		default:
			b.Names.DependOnTable(table)
		}
	}
	return nil
}

// wholeRow returns the fields of a table's row as references to its columns.
func wholeRow(t *catalog.Table) (names []string, fields []expr.Expr) {
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && !c.Hidden {
			names, fields = append(names, c.Name), append(fields, expr.NewColumn(i, c.Type, c.Name))
		}
	}
	return names, fields
}

func sameRowType(a, b *catalog.Table) bool {
	_, ofA := wholeRow(a)
	_, ofB := wholeRow(b)
	return slices.EqualFunc(ofA, ofB, func(x, y expr.Expr) bool { return *x.(*expr.Column) == *y.(*expr.Column) })
}

// refreshWholeRows makes the check constraints and policies that read the table's whole row follow a change of its
// columns. An index on the whole row would have to be rebuilt, and prevents the change.
func (a *Alterer) refreshWholeRows() error {
	if sameRowType(a.Base, a.Table) {
		return nil
	}
	oldNames, old := wholeRow(a.Base)
	isWholeRow := func(x expr.Expr) bool {
		row, ok := x.(*expr.RowExpr)
		return ok && (row.Typ == a.Base.RowType() || slices.Equal(row.Row.Names, oldNames)) && slices.EqualFunc(row.Fields, old, func(x, y expr.Expr) bool {
			c, ok := x.(*expr.Column)
			return ok && c.Index == y.(*expr.Column).Index
		})
	}
	refresh := func(encoded *[]byte) error {
		x, err := expr.Decode(*encoded)
		if err != nil {
			return err
		}
		x, err = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
			if !isWholeRow(x) {
				return x, nil
			}
			names, fields := wholeRow(a.Table)
			return expr.NewRow(names, fields, x.Type())
		})
		if err == nil {
			*encoded = expr.Append(nil, x)
		}
		return err
	}
	for i := range a.Table.Indexes {
		if x := &a.Table.Indexes[i]; core.AnyExprNode(core.IndexExprs(x), isWholeRow) {
			return pgerror.New(pgerror.FeatureNotSupported, "cannot alter table %q because index %q uses its row type", a.Base.Name, x.Name)
		}
	}
	for i := range a.Table.Checks {
		if c := &a.Table.Checks[i]; core.AnyExprNode([][]byte{c.Expr}, isWholeRow) {
			if err := refresh(&c.Expr); err != nil {
				return err
			}
		}
	}
	return a.EachPolicyCondition(func(_ *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error {
		if !core.AnyExprNode([][]byte{(*c).Expr}, isWholeRow) {
			return nil
		}
		*c = new(**c)
		return refresh(&(*c).Expr)
	})
}

// CheckRowTypeChange fails if a table's row type differs between two descriptors while a column stores such rows.
func CheckRowTypeChange(b *core.Binder, old, next *catalog.Table) error {
	snap := b.Config.Catalog
	isType := func(d *catalog.Definition) bool { return d.Class == catalog.TypeClass }
	if sameRowType(old, next) || snap.TablesUsing(old.OID) == nil && !slices.ContainsFunc(snap.DefinitionsUsing(old.OID), isType) {
		return nil
	}
	column, err := ColumnStoringRows(b, func(t *catalog.Table) bool { return t.OID == old.OID })
	if column == "" {
		return err
	}
	return b.Privileges.ErrorOr(pgerror.New(pgerror.FeatureNotSupported, "cannot alter table %q because column %q uses its row type", old.Name, column).
		WithHint("Convert that column to jsonb first, or drop it."))
}

// ColumnStoringRows returns the qualified name of a column whose values contain the rows of a table that matches, or ""
// if there is none.
func ColumnStoringRows(b *core.Binder, matches func(*catalog.Table) bool) (name string, err error) {
	snap := b.Config.Catalog
	verdicts := make(map[object.OID]bool) // by column type
	for t := range snap.Tables.Values() {
		for i := 0; i < len(t.Columns) && !t.IsView(); i++ {
			c := &t.Columns[i]
			typ := catalog.UserTypeOID(c.Type)
			if typ == 0 || c.Dropped {
				continue
			}
			if _, known := verdicts[typ]; !known {
				if err := b.Budget.Interrupted(); err != nil {
					return "", err
				}
				verdicts[typ] = false
				for id := range snap.TypesWithin(c.Type) {
					if table := snap.TableByOID(id); table != nil && matches(table) {
						verdicts[typ] = true
					}
				}
			}
			if own := t.Name + "." + c.Name; verdicts[typ] {
				name = min(cmp.Or(name, own), own)
			}
		}
	}
	return name, nil
}

// CompositeAsTable returns a table with the OID, the name and the attributes of a composite type, or nil if there is no
// such type.
func CompositeAsTable(b *core.Binder, n ast.TableName) *catalog.Table {
	d := b.Names.NamedType(ast.TypeName{Pos: n.Pos, Schema: n.Schema, Name: n.Name})
	if d == nil || d.Composite == nil {
		return nil
	}
	return &catalog.Table{OID: d.OID, Name: d.Name, Columns: d.Composite.Attributes}
}

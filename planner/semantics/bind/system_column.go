package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
)

// postgresSystemColumns lists PostgreSQL's system columns. ssmr does not store them. It computes ctid from the
// primary key and xmin from the row's revision.
var postgresSystemColumns = []catalog.Column{
	{Name: "ctid", Type: datum.TID}, {Name: "xmin", Type: datum.XID}, {Name: "xmax", Type: datum.XID},
	{Name: "cmin", Type: datum.CID}, {Name: "cmax", Type: datum.CID}, {Name: "tableoid", Type: datum.OID},
}

// IsSystemColumn reports whether name is one of the system columns that every table has.
func IsSystemColumn(name string) bool {
	named := func(c catalog.Column) bool { return c.Name == name }
	return slices.ContainsFunc(catalog.SystemColumns[:], named) || slices.ContainsFunc(postgresSystemColumns, named)
}

// tableRowRef identifies a table's row within a query by the table and the number of its first column.
type tableRowRef struct {
	*catalog.Table
	base logical.ColumnID
}

// column returns the expression that computes one of PostgreSQL's system columns.
func (t *tableRowRef) column(c *ScopeColumn) expr.Expr {
	switch c.Name {
	case "ctid":
		key := make([]expr.Expr, len(t.OwnKey()))
		for i, k := range t.OwnKey() {
			key[i] = expr.NewColumn(t.base+k, t.Columns[k].Type, t.Columns[k].Name)
		}
		return MustFunction("row_key", key...)
	case "xmin":
		return t.xmin()
	case "tableoid":
		return expr.NewConst(datum.NewInt(int64(t.OID)), datum.OID)
	}
	return expr.NewConst(datum.NewInt(0), c.Typ)
}

// xmin returns the expression that computes command.XID of the row's revision.
func (t *tableRowRef) xmin() expr.Expr {
	revision := &catalog.SystemColumns[catalog.RevisionColumn]
	column := expr.NewColumn(t.base+len(t.Columns)+catalog.RevisionColumn, revision.Type, revision.Name)
	remainder := MustFunction("int8mod", column, expr.NewConst(datum.NewInt(command.XIDModulus), datum.Int8))
	return MustFunction("row_version", MustFunction("int8pl", remainder, expr.NewConst(datum.NewInt(command.FirstXID), datum.Int8)))
}

// UpsertXmax returns the expression for xmax in the RETURNING list of an upsert. It is 0 if the row was inserted
// and nonzero if it was updated, as in PostgreSQL, whose xmax holds the lock taken by DO UPDATE. The expression
// reads the old row, whose columns follow those of the new row.
func UpsertXmax(t *catalog.Table) expr.Expr {
	replaced := tableRowRef{t, len(t.Columns) + len(catalog.SystemColumns)}
	x, err := expr.NewCoalesce(nil, replaced.xmin(), expr.NewConst(datum.NewInt(0), datum.XID))
	if err != nil {
		panic(err)
	}
	return x
}

// MustFunction builds a call of a function that is known to accept args. It panics on error.
func MustFunction(name string, args ...expr.Expr) expr.Expr {
	x, err := expr.NewFunction(name, args...)
	if err != nil {
		panic(err)
	}
	return x
}

// privilegeColumns lists the columns on which a role needs SELECT to read c, unless it has SELECT on the table.
func (c *ScopeColumn) privilegeColumns() []int {
	switch {
	case c.Attr > 0:
		return []int{int(c.Attr) - 1}
	case c.ComputedFrom == nil: // ssmr's own system columns; _partition can depend on any column
		return []int{catalog.WholeTable}
	}
	t := c.ComputedFrom.Table
	columns := []int{t.PrivilegeColumn(c.Name)}
	if c.Name == "ctid" { // it encodes the primary key
		for _, k := range t.PrimaryKey {
			if !t.Columns[k].Hidden {
				columns = append(columns, k)
			}
		}
	}
	return columns
}

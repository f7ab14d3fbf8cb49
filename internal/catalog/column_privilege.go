package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Column privileges (RequiredPrivilege.Columns, Entry.Columns) identify a column by its index in Table.Columns.
// The index of a system column is PostgreSQL's attribute number minus one, which is negative.
const (
	// NoColumn is a column index that refers to no column.
	NoColumn = -1
	// WholeTable is a pseudo-column on which nothing can be granted. A RequiredPrivilege that lists it therefore
	// requires the privilege on the table itself.
	WholeTable = -1 << 15
)

// grantableSystemColumns are PostgreSQL's system columns, by attribute number from -1 downwards.
var grantableSystemColumns = []string{"ctid", "xmin", "cmin", "xmax", "cmax", "tableoid"}

// PrivilegeColumn returns the index under which the privileges on the named column are kept, or NoColumn if the table
// has no such column.
func (t *Table) PrivilegeColumn(name string) int {
	if i := slices.Index(grantableSystemColumns, name); i >= 0 && !t.IsView() {
		return NoColumn - 1 - i
	}
	return slices.IndexFunc(t.Columns, func(c Column) bool { return c.HasName(name) })
}

// PrivilegeColumnName is the inverse of PrivilegeColumn. It returns "" if the table has no such column.
func (t *Table) PrivilegeColumnName(index int) string {
	switch system := NoColumn - 1 - index; {
	case index >= 0 && index < len(t.Columns) && !t.Columns[index].Dropped:
		return t.Columns[index].Name
	case system >= 0 && system < len(grantableSystemColumns) && !t.IsView():
		return grantableSystemColumns[system]
	}
	return ""
}

// MayRead reports whether the actor may read the given columns in every row of t: it has the SELECT privilege on them,
// and row security does not apply to it. Errors, plans and system views show stored values only if this holds. A nil
// actor may read everything.
func (a *Actor) MayRead(t *Table, columns ...int) bool {
	return a == nil || !a.RowSecurityApplies(t) && a.CheckPrivilege(&RequiredPrivilege{OID: t.OID, Class: TableClass, Rights: privilege.Select, Columns: columns}) == nil
}

// MayReadPlacement reports whether the actor may see the partition of any row of t, and the reason for that
// placement. A placement policy can derive both from any column, so the actor must be able to read all of t and of
// every table that shares t's placement groups. The policy of a schema group reads no table.
func (a *Actor) MayReadPlacement(t *Table) bool {
	if a == nil || a.Superuser {
		return true
	}
	return a.MayRead(t, WholeTable) && (!t.Grouped() || t.InSchemaGroup() ||
		!slices.ContainsFunc(a.snapshot.GroupTables(t.Placement.Group.ID), func(m *Table) bool { return !a.MayRead(m, WholeTable) }))
}

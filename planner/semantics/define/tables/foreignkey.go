package tables

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// pendingKey is a foreign key, unique or primary key constraint that is bound once the table's columns and keys are
// known.
type pendingKey struct {
	con     *ast.Constraint
	columns []int
}

func (d *Builder) addPendingForeignKeys() error {
	for _, k := range d.pendingForeignKeys {
		if err := d.addForeignKey(k.con, k.columns); err != nil {
			return err
		}
	}
	d.pendingForeignKeys = nil
	return nil
}

// maxForeignKeys is the maximum number of foreign keys per table.
const maxForeignKeys = 1000

func (d *Builder) addForeignKey(con *ast.Constraint, columns []int) error {
	t := d.Table
	if len(t.ForeignKeys) >= maxForeignKeys {
		return pgerror.New(pgerror.ProgramLimitExceeded, "tables can have at most %d foreign keys", maxForeignKeys)
	}
	if err := d.Binder.Budget.Interrupted(); err != nil {
		return err
	}
	parent, err := d.referencedTable(con.References)
	if err != nil {
		return err
	}
	k := catalog.ForeignKey{Name: con.Name, Columns: columns, Parent: parent.OID, Deferrable: con.Deferrable, Deferred: con.Deferred,
		MatchFull: con.MatchFull, Building: t.ID != 0 && !con.NotValid, NotValid: t.ID != 0 && con.NotValid}
	if k.ParentColumns, err = d.referencedColumns(con, parent, len(columns)); err != nil {
		return err
	}
	if parent.OID != 0 {
		if err := noteReferenced(d.Binder, parent, k.ParentColumns); err != nil {
			return err
		}
		d.Binder.Privileges.RequireTable(parent.OID, privilege.References, k.ParentColumns...)
	}
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = t.Columns[c].Name
	}
	if k.Name == "" {
		k.Name = d.chooseIndexName(names, "fkey")
	} else if HasConstraint(t, k.Name) {
		return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", k.Name, t.Name)
	}
	for i, c := range columns {
		from, to := &t.Columns[c], &parent.Columns[k.ParentColumns[i]]
		if err := checkReferenceTypes(k.Name, to, from); err != nil {
			return err
		}
	}
	if k.OnDelete, err = referentialAction(con.OnDelete); err == nil {
		k.OnUpdate, err = referentialAction(con.OnUpdate)
	}
	if err == nil {
		err = d.bindSetColumns(&k, con.Sets)
	}
	t.ForeignKeys = append(t.ForeignKeys, k)
	return err
}

// bindSetColumns records the column list of ON DELETE SET NULL or SET DEFAULT. It also rejects referential actions
// that would assign to a generated column.
func (d *Builder) bindSetColumns(k *catalog.ForeignKey, names []ast.Ident) error {
	for _, name := range names {
		at := slices.IndexFunc(k.Columns, func(c int) bool { return d.Table.Columns[c].Name == name.Name })
		switch {
		case at < 0 && !slices.ContainsFunc(d.Table.Columns, func(c catalog.Column) bool { return c.HasName(name.Name) }):
			return pgerror.New(pgerror.UndefinedColumn, "column %q referenced in foreign key constraint does not exist", name.Name)
		case at < 0:
			return pgerror.New(pgerror.InvalidColumnReference, "column %q referenced in ON DELETE SET action must be part of foreign key", name.Name)
		}
		k.SetColumns = append(k.SetColumns, k.Columns[at])
	}
	if !slices.ContainsFunc(k.Columns, func(c int) bool { return d.Table.Columns[c].Generated != nil }) {
		return nil
	}
	clause := ""
	switch {
	case k.OnUpdate >= catalog.Cascade:
		clause = "UPDATE"
	case k.OnDelete > catalog.Cascade:
		clause = "DELETE"
	default:
		return nil
	}
	return pgerror.New(pgerror.SyntaxError, "invalid ON %s action for foreign key constraint containing generated column", clause)
}

// checkReferenceTypes fails if values of the child column cannot be used to look up the parent column.
func checkReferenceTypes(key string, parent, child *catalog.Column) error {
	if plan.CanReference(child.Type, parent.Type) {
		return nil
	}
	return pgerror.New(pgerror.DatatypeMismatch, "foreign key constraint %q cannot be implemented", key).
		WithDetail("Key columns %q and %q are of incompatible types: %s and %s.", child.Name, parent.Name, child.Type.WithMod(-1), parent.Type.WithMod(-1))
}

// referencedTable looks up the table that a foreign key references, which may be the table being defined.
func (d *Builder) referencedTable(n *ast.TableName) (*catalog.Table, error) {
	found, err := d.Binder.Names.Lookup(*n)
	switch {
	case d.namesNewTable(n), err == nil && found.Table != nil && found.Table.OID == d.Table.OID:
		return withIndexesBuilt(d.Table), nil
	case err != nil:
		return nil, resolve.WithoutPosition(err)
	case found.Table == nil:
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied: %q is a system catalog", n.Name)
	}
	if found.Table.View != nil {
		return nil, pgerror.New(pgerror.WrongObjectType, "referenced relation \"%s\" is not a table", n.Name)
	}
	if snap := d.Binder.Config.Catalog; snap.Temporary(d.Table) != snap.Temporary(found.Table) {
		kind := map[bool]string{true: "temporary", false: "permanent"}[snap.Temporary(d.Table)]
		return nil, pgerror.New(pgerror.InvalidTableDefinition, "constraints on %s tables may reference only %s tables", kind, kind)
	}
	d.Binder.Names.DependOnTable(found.Table)
	return found.Table, nil
}

// withIndexesBuilt returns a copy of t as it will be after the statement has built its indexes.
func withIndexesBuilt(t *catalog.Table) *catalog.Table {
	built := *t
	built.Indexes = slices.Clone(t.Indexes)
	for i := range built.Indexes {
		x := &built.Indexes[i]
		x.Building = x.Building && x.Entries != 0
	}
	return &built
}

// namesNewTable reports whether n would resolve to the table being created if that table already existed.
func (d *Builder) namesNewTable(n *ast.TableName) bool {
	if d.Table.ID != 0 || n.Name != d.Table.Name {
		return false
	}
	if n.Schema != "" {
		schema := d.Binder.Names.LookupSchema(n.Schema)
		return schema != nil && schema.ID == d.Table.Schema
	}
	for _, schema := range d.Binder.Names.SearchPath() {
		if schema == d.Table.Schema {
			return true
		}
		if RelationExists(d.Binder, catalog.QualifiedName{Schema: schema, Name: n.Name}) {
			return false
		}
	}
	return false
}

// referencedColumns returns the columns that a foreign key references: the listed columns, or else the primary key.
// A non-deferrable unique key must cover them.
func (d *Builder) referencedColumns(con *ast.Constraint, parent *catalog.Table, count int) ([]int, error) {
	if con.RefColumns == nil {
		key := parent.DeclaredKey()
		if key == nil {
			return nil, pgerror.New(pgerror.UndefinedObject, "there is no primary key for referenced table %q", parent.Name)
		}
		if parent.DeferrableKey(key) != nil {
			return nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot use a deferrable primary key for referenced table %q", parent.Name)
		}
		if len(key) != count {
			return nil, errKeyWidth()
		}
		return key, nil
	}
	if len(con.RefColumns) != count {
		return nil, errKeyWidth()
	}
	to := make([]int, count)
	for i, name := range con.RefColumns {
		to[i] = slices.IndexFunc(parent.Columns, func(c catalog.Column) bool { return c.HasName(name.Name) })
		if to[i] < 0 {
			return nil, pgerror.New(pgerror.UndefinedColumn, "column %q referenced in foreign key constraint does not exist", name.Name)
		}
		if slices.Contains(to[:i], to[i]) {
			return nil, pgerror.New(pgerror.InvalidForeignKey, "foreign key referenced-columns list must not contain duplicates")
		}
	}
	if parent.DeferrableKey(to) != nil {
		return nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot use a deferrable unique constraint for referenced table %q", parent.Name)
	}
	if _, ok := parent.UniqueKey(to); !ok {
		return nil, pgerror.New(pgerror.InvalidForeignKey, "there is no unique constraint matching given keys for referenced table %q", parent.Name)
	}
	return to, nil
}

func errKeyWidth() error {
	return pgerror.New(pgerror.InvalidForeignKey, "number of referencing and referenced columns for foreign key disagree")
}

func referentialAction(written string) (catalog.ReferentialAction, error) {
	if written == "" {
		return catalog.NoAction, nil
	}
	for a := catalog.NoAction; a <= catalog.SetDefault; a++ {
		if strings.EqualFold(a.String(), written) {
			return a, nil
		}
	}
	return 0, pgerror.NotSupported("ON DELETE %s", written)
}

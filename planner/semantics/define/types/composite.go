package types

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CreateComposite binds CREATE TYPE ... AS (...).
func CreateComposite(b *core.Binder, s *ast.CreateComposite) (*plan.Plan, error) {
	schema, err := b.CreationSchema(s.Name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	d := catalog.Definition{Class: catalog.TypeClass, Schema: schema, Name: s.Name.Name, Composite: &catalog.Composite{}}
	if err := CheckNewTypeName(b, &d); err != nil {
		return nil, err
	}
	b.Privileges.RequireSchema(schema, privilege.Create)
	for i := range s.Attributes {
		if findAttribute(&d, s.Attributes[i].Name) != nil {
			return nil, pgerror.New(pgerror.DuplicateColumn, "column %q specified more than once", s.Attributes[i].Name)
		}
		if err := addAttribute(b, &d, &s.Attributes[i]); err != nil {
			return nil, err
		}
	}
	out := &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: b.Config.Role}}
	return &plan.Plan{Tag: "CREATE TYPE", Root: out}, nil
}

// findAttribute returns the named attribute of the composite type d, or nil if there is none.
func findAttribute(d *catalog.Definition, name string) *catalog.Column {
	for i := range d.Composite.Attributes {
		if a := &d.Composite.Attributes[i]; a.HasName(name) {
			return a
		}
	}
	return nil
}

func addAttribute(b *core.Binder, d *catalog.Definition, def *ast.ColumnDef) error {
	if len(d.Composite.Attributes) == tables.MaxColumns {
		return pgerror.New(pgerror.TooManyColumns, "tables can have at most %d columns", tables.MaxColumns)
	}
	a := catalog.Column{Name: def.Name}
	if err := setAttributeType(b, d, &a, def.Type, def.Collation); err != nil {
		return err
	}
	d.Composite.Attributes = append(d.Composite.Attributes, a)
	return nil
}

func setAttributeType(b *core.Binder, d *catalog.Definition, a *catalog.Column, name ast.TypeName, collation *ast.TableName) error {
	t, domain, err := b.UsableType(name)
	if err != nil {
		return err
	}
	if a.Type, a.Domain = t, nil; domain != nil {
		a.Domain = &catalog.ColumnDomain{OID: domain.OID, Array: domain.Array}
	}
	within := b.Config.Catalog.TypesWithin(a.DeclaredType())
	switch {
	case t.IsPseudo():
		return pgerror.New(pgerror.InvalidTableDefinition, "column %q has pseudo-type %s", a.Name, t)
	case within[d.OID] != nil:
		return pgerror.New(pgerror.InvalidTableDefinition, "composite type %s cannot be made a member of itself", d.Name)
	}
	return b.SetCollation(a, collation, t)
}

// alterAttributes binds ALTER TYPE ... ADD, DROP, ALTER or RENAME ATTRIBUTE. Stored values identify their fields by position. They
// remain valid if attributes are only added and renamed; see catalog.Composite.Extended.
func alterAttributes(b *core.Binder, d catalog.Definition, actions []ast.AlterAction) (*plan.Plan, error) {
	if d.Composite == nil {
		return nil, pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", d.Name)
	}
	retypes := slices.ContainsFunc(actions, func(a ast.AlterAction) bool { _, ok := a.(*ast.AlterColumn); return ok })
	affected, err := tablesToRewrite(b, &d, !retypes)
	if err != nil {
		return nil, err
	}
	old := d.Composite
	d.Composite = &catalog.Composite{Attributes: slices.Clone(old.Attributes), Extended: old.Extended}
	out := &plan.ChangeDefinitions{}
	for _, action := range actions {
		if drop, ok := action.(*ast.DropColumn); ok && drop.IfExists && findAttribute(&d, drop.Name.Name) == nil {
			out.Notices = append(out.Notices, core.SkipNotice("column %q of relation %q does not exist", drop.Name.Name, d.Name))
		} else if err := alterAttribute(b, &d, action); err != nil {
			return nil, err
		}
	}
	keepsFields := slices.EqualFunc(old.Attributes, d.Composite.Attributes[:len(old.Attributes)], func(a, b catalog.Column) bool { return a.Dropped == b.Dropped })
	if keepsFields && !retypes && b.Config.Catalog.Cluster.Has(format.ExtendedComposites) {
		d.Composite.Extended = true
		for _, t := range affected {
			if err := checkNewAttributes(b, t, old, d.Composite); err != nil {
				return nil, err
			}
		}
		affected = slices.DeleteFunc(affected, func(t *catalog.Table) bool { return !tables.NeedsCurrentFields(t, d.OID) })
	}
	out.Change.Set, out.TypeRewrite = []catalog.Definition{d}, &plan.TypeRewrite{Catalog: b.Config.Catalog.Version}
	for _, t := range affected {
		rewrite, err := rewriteComposites(b, t, &d, old)
		if err != nil {
			return nil, err
		}
		out.TypeRewrite.Tables = append(out.TypeRewrite.Tables, rewrite)
	}
	return &plan.Plan{Tag: "ALTER TYPE", Root: out}, nil
}

func alterAttribute(b *core.Binder, d *catalog.Definition, action ast.AlterAction) error {
	missing := func(name ast.Ident) error {
		return pgerror.New(pgerror.UndefinedColumn, "column %q of relation %q does not exist", name.Name, d.Name)
	}
	taken := func(name string) error {
		return pgerror.New(pgerror.DuplicateColumn, "column %q of relation %q already exists", name, d.Name)
	}
	switch x := action.(type) {
	case *ast.AddColumn:
		if findAttribute(d, x.Column.Name) != nil {
			return taken(x.Column.Name)
		}
		return addAttribute(b, d, &x.Column)
	case *ast.DropColumn:
		a := findAttribute(d, x.Name.Name)
		if a == nil {
			return missing(x.Name)
		}
		if user := objectSelecting(b, d, a.Name); user != "" {
			return b.Privileges.ErrorOr(pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop column %s of composite type %s because %s depends on it",
				a.Name, d.Name, user).WithHint("Drop %s first.", user))
		}
		*a = catalog.Column{Name: a.Name, Type: datum.Text, Dropped: true}
	case *ast.AlterColumn:
		a := findAttribute(d, x.Name.Name)
		if a == nil {
			return missing(x.Name)
		}
		return cmp.Or(checkNotSelected(b, d, a.Name), setAttributeType(b, d, a, x.Type, x.Collation))
	case *ast.RenameColumn:
		a := findAttribute(d, x.From.Name)
		if a == nil {
			return pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", x.From.Name)
		}
		if findAttribute(d, x.To.Name) != nil {
			return taken(x.To.Name)
		}
		a.Name = x.To.Name
		return checkNotSelected(b, d, x.From.Name)
	}
	return nil
}

// objectSelecting describes an object whose stored text selects an attribute of d. It returns "" if there is none.
func objectSelecting(b *core.Binder, d *catalog.Definition, attribute string) string {
	snap := b.Config.Catalog
	selects := func(text catalog.StoredText) bool {
		return dml.SelectsField(b.Context, text, b.Config, datum.Type{OID: uint32(d.OID), Mod: -1}, attribute)
	}
	for _, schema := range snap.Schemas.Sorted() {
		for _, t := range snap.TablesIn(schema.ID) {
			if slices.ContainsFunc(t.Texts(), selects) {
				return map[bool]string{false: "a policy on table ", true: "view "}[t.View != nil] + t.Name
			}
		}
		for _, other := range snap.DefinitionsIn(schema.ID) {
			if slices.ContainsFunc(other.Routine.Texts(), selects) {
				return depend.DescribeDefinition(b, other)
			}
		}
	}
	return ""
}

func checkNotSelected(b *core.Binder, d *catalog.Definition, attribute string) error {
	if user := objectSelecting(b, d, attribute); user != "" {
		return b.Privileges.ErrorOr(pgerror.New(pgerror.FeatureNotSupported, "cannot alter type %q because %s uses it", d.Name, user))
	}
	return nil
}

// tablesToRewrite returns the tables that store values of the type d, which is about to change. A composite value holds
// the names, types and enum labels of its fields, so the change makes it stale. Only a plain column of the composite
// type d can be rewritten, and only if canRewrite is true. Any other use of a composite type that is or contains d by
// a table, view or domain is an error.
func tablesToRewrite(b *core.Binder, d *catalog.Definition, canRewrite bool) (affected []*catalog.Table, err error) {
	snap, walk := b.Config.Catalog, &depend.Walk{Binder: b}
	column, err := tables.ColumnStoringRows(b, func(t *catalog.Table) bool { return snap.TypesWithin(t.RowType())[d.OID] != nil })
	if column != "" {
		err = b.Privileges.ErrorOr(pgerror.New(pgerror.FeatureNotSupported, "cannot alter type %q because column %q uses it", d.Name, column))
	}
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Sorted(snap.Definitions.Keys()) {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		if snap.Definitions.Get(id).Composite == nil || snap.TypesWithin(datum.Type{OID: uint32(id), Mod: -1})[d.OID] == nil {
			continue
		}
		users, err := depend.UsersOf(walk.Binder, id)
		if err != nil {
			return nil, err
		}
		slices.SortFunc(users, depend.Compare)
		for _, x := range users {
			switch t := x.ParentTable; {
			case canRewrite && t != nil && x.Kind == depend.ColumnPart && t.Columns[-x.Position].Type.OID == uint32(d.OID) && t.Columns[-x.Position].Generated == nil:
				if !slices.Contains(affected, t) {
					affected = append(affected, t)
				}
			case t != nil || x.Table != nil || x.InDomain || x.Definition != nil && x.Definition.Domain != nil:
				return nil, b.Privileges.ErrorOr(pgerror.New(pgerror.FeatureNotSupported, "cannot alter type %q because %s uses it", d.Name, x.Name))
			}
		}
	}
	return affected, nil
}

// checkNewAttributes fails if t cannot store an attribute that next adds to old.
func checkNewAttributes(b *core.Binder, t *catalog.Table, old, next *catalog.Composite) error {
	for _, c := range next.Attributes[len(old.Attributes):] {
		if err := tables.CheckColumnType(b, t, c.Type); err != nil {
			return err
		}
	}
	return nil
}

// rewriteComposites returns the change that converts the columns of t from the attributes old to those of d.
func rewriteComposites(b *core.Binder, t *catalog.Table, d *catalog.Definition, old *catalog.Composite) (*plan.AlterTable, error) {
	if err := checkNewAttributes(b, t, old, d.Composite); err != nil {
		return nil, err
	}
	a := tables.NewAlterer(b, t)
	for i, c := range t.Columns {
		if c.Dropped || c.Type.OID != uint32(d.OID) {
			continue
		}
		value, err := convertComposite(expr.NewColumn(i, c.Type, c.Name), old, d.Composite)
		if err != nil {
			return nil, err
		}
		a.RewriteColumn(i, value)
	}
	b.Names.DependOnTable(t)
	a.Changed = true
	return a.Plan, a.Finish(b.Context)
}

// convertComposite returns an expression that converts x from the attributes old to the attributes next. New attributes
// are NULL.
func convertComposite(x expr.Expr, old, next *catalog.Composite) (expr.Expr, error) {
	var names []string
	var fields []expr.Expr
	position := 0 // of the attribute in an old value
	for i, a := range next.Attributes {
		field, err := expr.Expr(expr.NewConst(datum.Null, a.Type)), error(nil)
		if i < len(old.Attributes) && !old.Attributes[i].Dropped {
			field, err = expr.NewField(x, position, a.Name, old.Attributes[i].Type)
			position++
		}
		if err != nil {
			return nil, err
		}
		if !a.Dropped {
			names, fields = append(names, a.Name), append(fields, field)
		}
	}
	row, err := expr.NewRow(names, fields, x.Type())
	if err != nil {
		return nil, err
	}
	count, err := expr.NewFunction("num_nonnulls", x) // IS NULL would also match a value whose fields are all NULL
	if err != nil {
		return nil, err
	}
	return expr.NewCase(count, []expr.When{{Cond: expr.NewConst(datum.NewInt(1), datum.Int4), Then: row}}, nil)
}

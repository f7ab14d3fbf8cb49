package define

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/deparse"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// viewQuery binds the query that defines t, and returns its columns. If t is a view, it also stores the query in t.View.
func (b *binder) viewQuery(t *catalog.Table, s *ast.Select, text string, names []ast.Ident) ([]bind.QueryColumn, error) {
	if t.View != nil && len(text) > 4*maxDefinitionBytes { // the stored form can be shorter, as names become OIDs
		return nil, errTooLarge(t, len(text))
	}
	columns, m, err := b.BindDefiningQuery(t, s, names)
	if err != nil || t.View == nil {
		return columns, err
	}
	stored, err := deparse.Store(m, catalog.StoredText{Table: t}, b.Binder)
	if err != nil {
		return nil, err
	}
	t.View = withQuery(t.View, stored)
	return columns, nil
}

// withQuery returns a copy of v with a result of deparse.Store as its query.
func withQuery(v, stored *catalog.View) *catalog.View {
	next := *v
	next.Text, next.Uses, next.Names, next.Bound = stored.Text, stored.Uses, stored.Names, stored.Bound
	next.Zone, next.DateOrder, next.IntervalStyle = "", 0, 0
	return &next
}

// createView binds CREATE VIEW.
func (b *binder) createView(ctx context.Context, s *ast.CreateView) (*plan.Plan, error) {
	schema, err := b.relationCreationSchema(s.Name, s.Persistence, s.Position())
	if err != nil {
		return nil, err
	}
	t := &catalog.Table{Name: s.Name.Name, View: &catalog.View{}}
	if err := viewOptions(t.View, s.Options, s.Check); err != nil {
		return nil, err
	}
	columns, err := b.viewQuery(t, s.Query, s.Text, s.Columns)
	if err != nil {
		return nil, err
	}
	if len(s.Columns) > len(columns) {
		return nil, pgerror.New(pgerror.SyntaxError, "CREATE VIEW specifies more column names than columns")
	}
	var notices []plan.Notice
	if s.Persistence != ast.Temporary && b.readsTemporary(t.View) {
		if schema, err = b.relationCreationSchema(s.Name, ast.Temporary, s.Position()); err != nil {
			return nil, err
		}
		notices = append(notices, plan.Notice{Code: pgerror.SuccessfulCompletion, Message: fmt.Sprintf("view \"%s\" will be a temporary view", t.Name)})
	}
	t.Schema = schema
	old := b.Config.Catalog.TablesByName.Get(t.FullName())
	p := &plan.Plan{Tag: "CREATE VIEW"}
	b.Privileges.RequireSchema(schema, privilege.Create)
	switch {
	case old == nil && !b.relationExists(t.FullName()):
		made, err := b.relationFromQuery(ctx, t, columns, nil)
		if err != nil {
			return nil, err
		}
		made.Notices = notices
		p.Root = made
		return p, b.setWritable(t)
	case old == nil || !s.Replace:
		return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.Name.Name)
	case !old.IsView():
		return nil, pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a view", s.Name.Name)
	}
	replaced, err := b.replaceView(old, t.View, columns)
	if err != nil {
		return nil, err
	}
	replaced.Notices = notices
	p.Root = replaced
	return p, nil
}

// readsTemporary reports whether a view reads temporary tables. Such a view is dropped with them when the session
// ends.
func (b *binder) readsTemporary(v *catalog.View) bool {
	own := b.Config.Catalog.Schema(b.Config.TempSchema)
	return own != nil && slices.ContainsFunc(v.Names, func(n catalog.ReferencedTable) bool {
		t := b.Config.Catalog.TableByOID(n.Table)
		return t != nil && t.Schema == own.ID
	})
}

// createTableAs binds CREATE TABLE AS and CREATE MATERIALIZED VIEW. The plan only creates the relation. A separate
// statement fills it.
func (b *binder) createTableAs(ctx context.Context, s *ast.CreateTableAs) (*plan.Plan, error) {
	p := &plan.Plan{Tag: "CREATE TABLE AS"}
	t := &catalog.Table{Name: s.Name.Name, Unlogged: s.Persistence == ast.Unlogged && b.keepsUnlogged()}
	if s.Kind == ast.MaterializedView {
		p.Tag, t.View = "CREATE MATERIALIZED VIEW", &catalog.View{Materialized: true, Populated: !s.Empty}
	}
	var err error
	if t.Schema, err = b.relationCreationSchema(s.Name, s.Persistence, s.Position()); err != nil {
		return nil, err
	}
	if b.relationExists(t.FullName()) {
		if !s.IfNotExists {
			return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.Name.Name)
		}
		p.Root = &plan.CreateTable{Spec: catalog.TableSpec{Table: t}, Exists: true}
		return p, nil
	}
	columns, err := b.viewQuery(t, s.Query, s.Text, s.Columns)
	if err != nil {
		return nil, err
	}
	if len(s.Columns) > len(columns) {
		return nil, pgerror.New(pgerror.SyntaxError, "too many column names were specified")
	}
	if t.View != nil && b.readsTemporary(t.View) {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "materialized views must not use temporary tables or views")
	}
	if t.View != nil && !s.Empty {
		if err := b.RejectForTenant(t, "fill"); err != nil {
			return nil, err
		}
	}
	b.Privileges.RequireSchema(t.Schema, privilege.Create)
	p.Root, err = b.relationFromQuery(ctx, t, columns, s.Options)
	return p, err
}

// refreshView binds the descriptor change of REFRESH MATERIALIZED VIEW, which records whether the view is
// populated.
func (b *binder) refreshView(s *ast.RefreshView) (*plan.Plan, error) {
	t, err := b.Names.LookupAlterable(s.Name)
	switch {
	case err != nil:
		return nil, bind.WithoutPosition(err)
	case t.View == nil:
		return nil, pgerror.New(pgerror.FeatureNotSupported, "\"%s\" is not a materialized view", t.Name)
	case !t.View.Materialized:
		return nil, pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a table or materialized view", t.Name)
	}
	if err := b.RejectForTenant(t, "refresh"); err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	if s.Concurrently {
		if err := b.checkConcurrentRefresh(t, s.Empty); err != nil {
			return nil, err
		}
	}
	out := &plan.AlterTable{NoOp: t.View.Populated != s.Empty}
	if !out.NoOp {
		next, v := cloneTable(t), *t.View
		v.Populated = !s.Empty
		next.View = &v
		out.Spec = catalog.TableChange{Base: tableRefOf(t), Table: next}
	}
	return &plan.Plan{Tag: "REFRESH MATERIALIZED VIEW", Root: out}, nil
}

// checkConcurrentRefresh applies PostgreSQL's restrictions on REFRESH ... CONCURRENTLY. PostgreSQL needs a unique
// index to compare the old and new rows.
func (b *binder) checkConcurrentRefresh(t *catalog.Table, empty bool) error {
	switch {
	case empty:
		return b.Privileges.ErrorOr(pgerror.New(pgerror.SyntaxError, "CONCURRENTLY and WITH NO DATA options cannot be used together"))
	case !t.View.Populated:
		return b.Privileges.ErrorOr(pgerror.New(pgerror.FeatureNotSupported, "CONCURRENTLY cannot be used when the materialized view is not populated"))
	case !slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool { return x.Unique && x.Where == nil && x.Columns() != nil }):
		return b.Privileges.ErrorOr(pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot refresh materialized view \"%s\" concurrently", b.Config.Catalog.SchemaName(t.Schema)+"."+t.Name).
			WithHint("Create a unique index with no WHERE clause on one or more columns of the materialized view."))
	}
	return nil
}

// relationFromQuery completes the descriptor of a table or view whose columns come from a query.
func (b *binder) relationFromQuery(ctx context.Context, t *catalog.Table, columns []bind.QueryColumn, options []ast.Option) (*plan.CreateTable, error) {
	d := &tableBuilder{binder: b, table: t}
	for _, c := range columns {
		if err := d.addQueryColumn(c); err != nil {
			return nil, err
		}
	}
	if len(t.Columns) > maxColumns {
		return nil, pgerror.New(pgerror.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}
	if err := d.completeStorageKey(); err != nil {
		return nil, err
	}
	options, err := b.setTenantOption(t, options)
	if err != nil {
		return nil, err
	}
	if err := b.checkSchemaGroupOptions(t, options); err != nil {
		return nil, err
	}
	o := placementOptions{policy: b.defaultPolicy()}
	if err := o.set(options); err != nil {
		return nil, err
	}
	if err := b.place(ctx, t, &o); err != nil {
		return nil, err
	}
	return &plan.CreateTable{Spec: catalog.TableSpec{Table: t, Owner: b.Config.Role}}, checkTableSize(b.Config.Catalog, t)
}

// addQueryColumn adds a column with the name and type of a query's output column.
func (d *tableBuilder) addQueryColumn(c bind.QueryColumn) error {
	if err := checkNewColumnName(d.table, c.Name); err != nil {
		return err
	}
	if err := d.binder.checkColumnType(d.table, c.Type); err != nil {
		return err
	}
	if c.Type.IsPseudo() {
		return pgerror.New(pgerror.InvalidTableDefinition, "column %q has pseudo-type %s", c.Name, c.Type)
	}
	// Some columns of the system catalogs have a type only by name. No partition could read a table with such a column.
	if _, ok := datum.ByOID(c.Type.OID); !ok && !d.table.IsView() {
		return pgerror.NotSupported("storing the type of column %q", c.Name).WithHint("Omit the column, or cast it to text.")
	}
	d.table.Columns = append(d.table.Columns, catalog.Column{Name: c.Name, Type: c.Type})
	return d.inheritDomainAndCollation(len(d.table.Columns)-1, c)
}

// inheritDomainAndCollation gives column i the collation and the domain of a query's column.
func (d *tableBuilder) inheritDomainAndCollation(i int, of bind.QueryColumn) error {
	c, snap := &d.table.Columns[i], d.binder.Config.Catalog
	c.Domain = nil
	if from := snap.ColumnOf(object.OID(of.Table), int(of.Position)); from != nil && from.Type == c.Type {
		c.Domain = snap.StoredDomain(from.Domain)
	}
	if def := snap.Definitions.Get(of.Domain.OID); def != nil && c.Domain == nil && !d.table.IsView() {
		c.Domain = snap.StoredDomain(&catalog.ColumnDomain{OID: def.OID, Array: of.Domain.Array})
		c.Type.Mod = def.Domain.Base.Mod
	}
	copied := catalog.Column{Type: c.Type, Domain: of.Domain.Remaining(snap.ResolveDomain(c.Domain))}
	rejectsNull := !d.table.IsView() && copied.CheckDomain(d.binder.Env(), datum.Null) != nil
	if rejectsNull && snap.Cluster.Has(format.CopiedDomains) {
		c.Domain.Copied = true
	}
	d.binder.requireTypeUsage(newTypeRef(c.Type, c.Domain))
	return of.SetCollation(c)
}

// replaceView replaces the query of a view. The new query must keep the existing columns and may add more.
func (b *binder) replaceView(old *catalog.Table, v *catalog.View, columns []bind.QueryColumn) (*plan.AlterTable, error) {
	b.Names.DependOnTable(old)
	b.Privileges.RequireOwnership(old.OID, catalog.TableClass)
	next := cloneTable(old)
	next.View = v
	had := slices.DeleteFunc(slices.Clone(old.Columns), func(c catalog.Column) bool { return c.Hidden })
	if len(columns) < len(had) {
		return nil, b.Privileges.ErrorOr(pgerror.New(pgerror.InvalidTableDefinition, "cannot drop columns from view"))
	}
	for i, c := range had {
		switch now := columns[i]; {
		case now.Name != c.Name:
			return nil, b.Privileges.ErrorOr(pgerror.New(pgerror.InvalidTableDefinition, "cannot change name of view column \"%s\" to \"%s\"", c.Name, now.Name).
				WithHint("Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead."))
		case now.Type != c.Type:
			return nil, b.Privileges.ErrorOr(pgerror.New(pgerror.InvalidTableDefinition, "cannot change data type of view column \"%s\" from %s to %s", c.Name, c.Type, now.Type))
		}
	}
	d := &tableBuilder{binder: b, table: next}
	for i, c := range had {
		if err := d.inheritDomainAndCollation(d.findColumn(c.Name), columns[i]); err != nil {
			return nil, err
		}
	}
	for _, c := range columns[len(had):] {
		if err := d.addQueryColumn(c); err != nil {
			return nil, err
		}
	}
	if err := b.setWritable(next); err != nil {
		return nil, err
	}
	if err := b.checkRowTypeChange(old, next); err != nil {
		return nil, err
	}
	return &plan.AlterTable{Spec: catalog.TableChange{Base: tableRefOf(old), Table: next}}, checkTableSize(b.Config.Catalog, next)
}

// setWritable determines whether a view is automatically updatable. It fails if the view has a CHECK OPTION but is
// not updatable.
func (b *binder) setWritable(t *catalog.Table) error {
	var err error
	if t.View.Writable, err = b.UpdatableViewColumns(t); t.View.Writable != nil || t.View.Check == catalog.NoCheck {
		return nil
	}
	if pgerror.HasCode(err, pgerror.FeatureNotSupported) {
		return err
	}
	return pgerror.New(pgerror.FeatureNotSupported, "WITH CHECK OPTION is supported only on automatically updatable views")
}

// alterTarget looks up the relation of an ALTER TABLE or ALTER VIEW, and checks that its kind supports every
// action.
func (b *binder) alterTarget(s *ast.AlterTable) (*catalog.Table, error) {
	t, err := b.Names.LookupAlterable(s.Table.Name)
	if err != nil {
		return nil, err
	}
	if s.Kind != ast.PlainTable && t.Kind() != s.Kind.String() {
		return nil, errWrongKind(s.Kind, t.Name)
	}
	if t.View == nil {
		return t, nil
	}
	for _, action := range s.Actions {
		if x, ok := action.(*ast.AlterColumn); ok && t.IsView() && (x.Change == ast.SetDefault || x.Change == ast.DropDefault) {
			continue
		}
		if !t.IsView() && tunesStorage(action) {
			continue
		}
		switch action.(type) {
		case *ast.RenameTable, *ast.RenameColumn, *ast.SetSchema, *ast.SetOwner, *ast.SetOptions:
		default:
			return nil, pgerror.New(pgerror.WrongObjectType, "this ALTER action cannot be performed on relation \"%s\"", t.Name).
				WithDetail("This operation is not supported for %ss.", t.Kind())
		}
	}
	return t, nil
}

// tunesStorage reports whether an action is CLUSTER ON, or sets a column's storage or statistics. A materialized view
// accepts these actions, and ignores them as a table does.
func tunesStorage(action ast.AlterAction) bool {
	switch x := action.(type) {
	case *ast.AlterColumn:
		return x.Change == ast.SetColumnStorage
	case *ast.SetStorage:
		return x.Index.Name != ""
	}
	return false
}

// viewOptions parses the WITH (...) list and the CHECK OPTION of CREATE VIEW into v.
func viewOptions(v *catalog.View, list []ast.Option, check string) error {
	if err := eachOption(list, func(o *optionItem) (err error) {
		switch o.Name {
		case "security_barrier":
			v.Barrier, err = o.bool()
		case "security_invoker":
			v.Invoker, err = o.bool()
		case "check_option":
			if check != "" {
				return pgerror.New(pgerror.InvalidParameterValue, "parameter \"check_option\" specified more than once")
			}
			if check = o.text; check != "local" && check != "cascaded" {
				return pgerror.New(pgerror.InvalidParameterValue, "invalid value for enum option \"check_option\": %s", o.text).
					WithDetail("Valid values are \"local\" and \"cascaded\".")
			}
		default:
			return o.errUnknown()
		}
		return err
	}); err != nil {
		return bind.WithoutPosition(err)
	}
	v.Check = map[string]catalog.CheckOption{"local": catalog.LocalCheck, "cascaded": catalog.CascadedCheck}[check]
	return nil
}

// setViewOptions handles ALTER VIEW ... SET (...) and RESET (...).
func (a *tableAlterer) setViewOptions(x *ast.SetOptions) error {
	v := *a.table.View
	given := catalog.View{}
	list := slices.Clone(x.Options)
	for i := range list {
		if o := &list[i]; x.Reset && o.Name == "check_option" {
			o.Value = &ast.Literal{Pos: o.Pos, Kind: ast.String, Text: "local"}
		}
	}
	if err := viewOptions(&given, list, ""); err != nil {
		return err
	}
	for _, o := range list {
		switch o.Name {
		case "security_barrier":
			v.Barrier = given.Barrier && !x.Reset
		case "security_invoker":
			v.Invoker = given.Invoker && !x.Reset
		case "check_option":
			if v.Check = given.Check; x.Reset {
				v.Check = catalog.NoCheck
			}
		}
	}
	a.table.View, a.changed = &v, true
	return a.binder.setWritable(a.table)
}

// dependentViews returns the views that depend directly or indirectly on a column, in the order in which they would
// be dropped.
func (b *binder) dependentViews(t *catalog.Table, column int) ([]dependentObject, error) {
	list, err := b.dependentsOf(b.columnDependent(t, column))
	return slices.DeleteFunc(list, func(x dependentObject) bool { return x.table == nil }), err
}

// errWrongKind returns the error for a relation that is not of the kind that the statement names.
func errWrongKind(kind ast.RelationKind, name string) *pgerror.Error {
	return pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a %s", name, kind)
}

package attached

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
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// viewQuery binds the query that defines t, and returns its columns. If t is a view, it also stores the query in t.View.
func viewQuery(b *core.Binder, t *catalog.Table, s *ast.Select, text string, names []ast.Ident) ([]bind.QueryColumn, error) {
	if t.View != nil && len(text) > 4*tables.MaxDefinitionBytes { // the stored form can be shorter, as names become OIDs
		return nil, tables.ErrTooLarge(t, len(text))
	}
	columns, m, err := b.BindDefiningQuery(t, s, names)
	if err != nil || t.View == nil {
		return columns, err
	}
	stored, err := b.Store(m, catalog.StoredText{Table: t})
	if err != nil {
		return nil, err
	}
	t.View = tables.WithQuery(t.View, stored)
	return columns, nil
}

// CreateView binds CREATE VIEW.
func CreateView(ctx context.Context, b *core.Binder, s *ast.CreateView) (*plan.Plan, error) {
	schema, err := tables.RelationCreationSchema(b, s.Name, s.Persistence, s.Position())
	if err != nil {
		return nil, err
	}
	t := &catalog.Table{Name: s.Name.Name, View: &catalog.View{}}
	if err := tables.ViewOptions(t.View, s.Options, s.Check); err != nil {
		return nil, err
	}
	columns, err := viewQuery(b, t, s.Query, s.Text, s.Columns)
	if err != nil {
		return nil, err
	}
	if len(s.Columns) > len(columns) {
		return nil, pgerror.New(pgerror.SyntaxError, "CREATE VIEW specifies more column names than columns")
	}
	var notices []plan.Notice
	if s.Persistence != ast.Temporary && readsTemporary(b, t.View) {
		if schema, err = tables.RelationCreationSchema(b, s.Name, ast.Temporary, s.Position()); err != nil {
			return nil, err
		}
		notices = append(notices, plan.Notice{Code: pgerror.SuccessfulCompletion, Message: fmt.Sprintf("view \"%s\" will be a temporary view", t.Name)})
	}
	t.Schema = schema
	old := b.Config.Catalog.TablesByName.Get(t.FullName())
	p := &plan.Plan{Tag: "CREATE VIEW"}
	b.Privileges.RequireSchema(schema, privilege.Create)
	switch {
	case old == nil && !tables.RelationExists(b, t.FullName()):
		made, err := relationFromQuery(ctx, b, t, columns, nil)
		if err != nil {
			return nil, err
		}
		made.Notices = notices
		p.Root = made
		return p, tables.SetWritable(b, t)
	case old == nil || !s.Replace:
		return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.Name.Name)
	case !old.IsView():
		return nil, pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a view", s.Name.Name)
	}
	replaced, err := replaceView(b, old, t.View, columns)
	if err != nil {
		return nil, err
	}
	replaced.Notices = notices
	p.Root = replaced
	return p, nil
}

// readsTemporary reports whether a view reads temporary tables. Such a view is dropped with them when the session
// ends.
func readsTemporary(b *core.Binder, v *catalog.View) bool {
	own := b.Config.Catalog.Schema(b.Config.TempSchema)
	return own != nil && slices.ContainsFunc(v.Names, func(n catalog.ReferencedTable) bool {
		t := b.Config.Catalog.TableByOID(n.Table)
		return t != nil && t.Schema == own.ID
	})
}

// CreateTableAs binds CREATE TABLE AS and CREATE MATERIALIZED VIEW. The plan only creates the relation. A separate
// statement fills it.
func CreateTableAs(ctx context.Context, b *core.Binder, s *ast.CreateTableAs) (*plan.Plan, error) {
	p := &plan.Plan{Tag: "CREATE TABLE AS"}
	t := &catalog.Table{Name: s.Name.Name, Unlogged: s.Persistence == ast.Unlogged}
	if s.Kind == ast.MaterializedView {
		p.Tag, t.View = "CREATE MATERIALIZED VIEW", &catalog.View{Materialized: true, Populated: !s.Empty}
	}
	var err error
	if t.Schema, err = tables.RelationCreationSchema(b, s.Name, s.Persistence, s.Position()); err != nil {
		return nil, err
	}
	if tables.RelationExists(b, t.FullName()) {
		if !s.IfNotExists {
			return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.Name.Name)
		}
		p.Root = &plan.CreateTable{Spec: catalog.TableSpec{Table: t}, Exists: true}
		return p, nil
	}
	columns, err := viewQuery(b, t, s.Query, s.Text, s.Columns)
	if err != nil {
		return nil, err
	}
	if len(s.Columns) > len(columns) {
		return nil, pgerror.New(pgerror.SyntaxError, "too many column names were specified")
	}
	if t.View != nil && readsTemporary(b, t.View) {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "materialized views must not use temporary tables or views")
	}
	if t.View != nil && !s.Empty {
		if err := b.RejectForTenant(t, "fill"); err != nil {
			return nil, err
		}
	}
	b.Privileges.RequireSchema(t.Schema, privilege.Create)
	p.Root, err = relationFromQuery(ctx, b, t, columns, s.Options)
	return p, err
}

// RefreshView binds the descriptor change of REFRESH MATERIALIZED VIEW, which records whether the view is
// populated.
func RefreshView(b *core.Binder, s *ast.RefreshView) (*plan.Plan, error) {
	t, err := b.Names.LookupAlterable(s.Name)
	switch {
	case err != nil:
		return nil, resolve.WithoutPosition(err)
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
		if err := checkConcurrentRefresh(b, t, s.Empty); err != nil {
			return nil, err
		}
	}
	out := &plan.AlterTable{NoOp: t.View.Populated != s.Empty}
	if !out.NoOp {
		next, v := tables.CloneTable(t), *t.View
		v.Populated = !s.Empty
		next.View = &v
		out.Spec = catalog.TableChange{Base: core.TableRefOf(t), Table: next}
	}
	return &plan.Plan{Tag: "REFRESH MATERIALIZED VIEW", Root: out}, nil
}

// checkConcurrentRefresh applies PostgreSQL's restrictions on REFRESH ... CONCURRENTLY. PostgreSQL needs a unique
// index to compare the old and new rows.
func checkConcurrentRefresh(b *core.Binder, t *catalog.Table, empty bool) error {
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
func relationFromQuery(ctx context.Context, b *core.Binder, t *catalog.Table, columns []bind.QueryColumn, options []ast.Option) (*plan.CreateTable, error) {
	d := &tables.Builder{Binder: b, Table: t}
	for _, c := range columns {
		if err := addQueryColumn(d, c); err != nil {
			return nil, err
		}
	}
	if len(t.Columns) > tables.MaxColumns {
		return nil, pgerror.New(pgerror.TooManyColumns, "tables can have at most %d columns", tables.MaxColumns)
	}
	if err := d.CompleteStorageKey(); err != nil {
		return nil, err
	}
	options, err := tables.SetTenantOption(b, t, options)
	if err != nil {
		return nil, err
	}
	if err := tables.CheckSchemaGroupOptions(b, t, options); err != nil {
		return nil, err
	}
	o := tables.PlacementOptions{Policy: tables.DefaultPolicy(b)}
	if err := o.Set(options); err != nil {
		return nil, err
	}
	if err := tables.Place(ctx, b, t, &o); err != nil {
		return nil, err
	}
	return &plan.CreateTable{Spec: catalog.TableSpec{Table: t, Owner: b.Config.Role}}, tables.CheckTableSize(b.Config.Catalog, t)
}

// addQueryColumn adds a column with the name and type of a query's output column.
func addQueryColumn(d *tables.Builder, c bind.QueryColumn) error {
	if err := tables.CheckNewColumnName(d.Table, c.Name); err != nil {
		return err
	}
	if err := tables.CheckColumnType(d.Binder, d.Table, c.Type); err != nil {
		return err
	}
	if c.Type.IsPseudo() {
		return pgerror.New(pgerror.InvalidTableDefinition, "column %q has pseudo-type %s", c.Name, c.Type)
	}
	// Some columns of the system catalogs have a type only by name. No partition could read a table with such a column.
	if _, ok := datum.ByOID(c.Type.OID); !ok && !d.Table.IsView() {
		return pgerror.NotSupported("storing the type of column %q", c.Name).WithHint("Omit the column, or cast it to text.")
	}
	d.Table.Columns = append(d.Table.Columns, catalog.Column{Name: c.Name, Type: c.Type})
	return inheritDomainAndCollation(d, len(d.Table.Columns)-1, c)
}

// inheritDomainAndCollation gives column i the collation and the domain of a query's column.
func inheritDomainAndCollation(d *tables.Builder, i int, of bind.QueryColumn) error {
	c, snap := &d.Table.Columns[i], d.Binder.Config.Catalog
	c.Domain = nil
	if from := snap.ColumnOf(object.OID(of.Table), int(of.Position)); from != nil && from.Type == c.Type {
		c.Domain = snap.StoredDomain(from.Domain)
	}
	if def := snap.Definitions.Get(of.Domain.OID); def != nil && c.Domain == nil && !d.Table.IsView() {
		c.Domain = snap.StoredDomain(&catalog.ColumnDomain{OID: def.OID, Array: of.Domain.Array})
		c.Type.Mod = def.Domain.Base.Mod
	}
	copied := catalog.Column{Type: c.Type, Domain: of.Domain.Remaining(snap.ResolveDomain(c.Domain))}
	rejectsNull := !d.Table.IsView() && copied.CheckDomain(d.Binder.Env(), datum.Null) != nil
	if rejectsNull && snap.Cluster.Has(format.CopiedDomains) {
		c.Domain.Copied = true
	}
	d.Binder.RequireTypeUsage(core.NewTypeRef(c.Type, c.Domain))
	return of.SetCollation(c)
}

// replaceView replaces the query of a view. The new query must keep the existing columns and may add more.
func replaceView(b *core.Binder, old *catalog.Table, v *catalog.View, columns []bind.QueryColumn) (*plan.AlterTable, error) {
	b.Names.DependOnTable(old)
	b.Privileges.RequireOwnership(old.OID, catalog.TableClass)
	next := tables.CloneTable(old)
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
	d := &tables.Builder{Binder: b, Table: next}
	for i, c := range had {
		if err := inheritDomainAndCollation(d, d.FindColumn(c.Name), columns[i]); err != nil {
			return nil, err
		}
	}
	for _, c := range columns[len(had):] {
		if err := addQueryColumn(d, c); err != nil {
			return nil, err
		}
	}
	if err := tables.SetWritable(b, next); err != nil {
		return nil, err
	}
	if err := tables.CheckRowTypeChange(b, old, next); err != nil {
		return nil, err
	}
	return &plan.AlterTable{Spec: catalog.TableChange{Base: core.TableRefOf(old), Table: next}}, tables.CheckTableSize(b.Config.Catalog, next)
}

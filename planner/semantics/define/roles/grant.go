package roles

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/extension"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/routines"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Grant binds GRANT and REVOKE of privileges.
func Grant(b *core.Binder, s *ast.Grant) (*plan.Plan, error) {
	g := &grantBinder{binder: b, stmt: s, actor: b.Config.Catalog.Actor(b.Config.Role), plan: &plan.Grant{}, entryIndex: make(map[object.OID]int)}
	g.Revoke, g.All, g.Option, g.Cascade = s.Revoke, len(s.Privileges) == 0, s.Option, s.Cascade
	if s.By != nil {
		by, err := b.RoleID(*s.By)
		if err != nil {
			return nil, err
		}
		if by != b.Config.Role {
			return nil, pgerror.New(pgerror.FeatureNotSupported, "grantor must be current user")
		}
	}
	var err error
	if g.Roles, err = b.Grantees(s.Roles); err != nil {
		return nil, err
	}
	if err := g.bindObjects(); err != nil {
		return nil, err
	}
	if err := g.confineToDatabase(); err != nil {
		return nil, err
	}
	tag := "GRANT"
	if s.Revoke {
		tag = "REVOKE"
	}
	return &plan.Plan{Tag: tag, Root: g.plan}, nil
}

// grantBinder binds a GRANT or REVOKE statement, one object at a time.
type grantBinder struct {
	catalog.Grant
	binder     *core.Binder
	stmt       *ast.Grant
	actor      *catalog.Actor
	plan       *plan.Grant
	entryIndex map[object.OID]int // position of each object's entry in plan.Change.Set
}

func (g *grantBinder) bindObjects() error {
	snap := g.binder.Config.Catalog
	for _, name := range g.stmt.Tables {
		t, err := g.binder.Names.LookupForDDL(name)
		if err != nil {
			return resolve.WithoutPosition(err)
		}
		if t.Sequence != nil {
			if err := g.bindSequence(t.Sequence); err != nil {
				return err
			}
			continue
		}
		if g.stmt.On == ast.OnSequence {
			return pgerror.New(pgerror.WrongObjectType, "%q is not a sequence", name.Name)
		}
		if t.Virtual != nil {
			return pgerror.NotSupported("%s on tables of schema %s", map[bool]string{true: "REVOKE", false: "GRANT"}[g.Revoke], plan.VirtualSchema)
		}
		if err := g.bindTable(t.Table); err != nil {
			return err
		}
	}
	for _, name := range g.stmt.Routines {
		d, err := routines.ExistingRoutine(g.binder, g.stmt.RoutineKind, name)
		if err != nil {
			return err
		}
		if err := g.bindObject(d.OID, d.Class, d.Routine.Name); err != nil {
			return err
		}
	}
	for _, name := range g.stmt.Types {
		if err := g.bindType(name); err != nil {
			return err
		}
	}
	for _, name := range g.stmt.Names {
		if g.stmt.On == ast.OnDatabase {
			id, err := g.binder.DatabaseNamed(name.Name)
			if err != nil {
				return err
			}
			if err := g.bindObject(id, catalog.DatabaseClass, name.Name); err != nil {
				return err
			}
			continue
		}
		schema := snap.Schema(name.Name)
		if schema == nil {
			return resolve.UndefinedSchemaError(name.Name)
		}
		if g.stmt.On == ast.OnSchema {
			if err := g.bindObject(schema.ID, catalog.SchemaClass, name.Name); err != nil {
				return err
			}
			continue
		}
		g.binder.Privileges.RequireSchema(schema.ID, privilege.Usage)
		if err := g.bindAllInSchema(schema); err != nil {
			return err
		}
	}
	return nil
}

// confineToDatabase moves the new privileges on system schemas from their shared entries to that of the current database.
func (g *grantBinder) confineToDatabase() error {
	snap, set := g.binder.Config.Catalog, &g.plan.Change.Set
	isShared := func(e catalog.Entry) bool { return catalog.IsSystemSchema(e.OID) }
	if !slices.ContainsFunc(*set, isShared) {
		return nil
	}
	if err := snap.Cluster.Require(format.SystemSchemaGrants, "a privilege on a system schema"); err != nil {
		return err
	}
	database := *snap.Entry(snap.DatabaseOID(), catalog.DatabaseClass)
	for _, e := range *set {
		if isShared(e) {
			database.SetSystemSchemaACL(e.OID, e.ACL)
		}
	}
	*set = append(slices.DeleteFunc(*set, isShared), database)
	return nil
}

// revokesFromPublic reports whether the statement takes a privilege away from PUBLIC. No other role has privileges on built-in
// objects, so there is nothing to revoke from it.
func (g *grantBinder) revokesFromPublic() bool {
	return g.Revoke && !g.Option && slices.Contains(g.Roles, privilege.Public)
}

// rejectExtensionMembers fails if the statement would revoke a privilege on the members of an extension in schema, because they
// have no access control lists. As in PostgreSQL, they belong to a superuser, so the statement of another role does not affect them.
func (g *grantBinder) rejectExtensionMembers(schema *catalog.Schema, members string, hasMembers func(*extension.Extension) bool) error {
	if !g.revokesFromPublic() || !g.actor.Superuser {
		return nil
	}
	for _, x := range bundled.All() {
		if d := g.binder.Config.Catalog.Extension(x.Name); d != nil && d.Schema == schema.ID && hasMembers(x) {
			return pgerror.NotSupported("REVOKE on the %s of extension %s", members, x.Name).
				WithHint("Name the other %s, or move the extension to a schema of its own.", members)
		}
	}
	return nil
}

// bindAllInSchema binds ALL TABLES, ALL SEQUENCES or ALL ROUTINES IN SCHEMA.
func (g *grantBinder) bindAllInSchema(schema *catalog.Schema) error {
	if g.stmt.On == ast.OnRoutinesOfSchema {
		return g.bindAllRoutines(schema)
	}
	if g.stmt.On != ast.OnTablesOfSchema {
		return g.bindAllSequences(schema)
	}
	if g.revokesFromPublic() && catalog.IsSystemSchema(schema.ID) {
		return pgerror.NotSupported("REVOKE on tables of schema %s", schema.Name)
	}
	selects := g.All || slices.ContainsFunc(g.stmt.Privileges, func(p ast.Privilege) bool { return p.Name == "" || strings.EqualFold(p.Name, "select") })
	hasViews := func(x *extension.Extension) bool { return selects && x.Name == catalog.StatementsExtension }
	if err := g.rejectExtensionMembers(schema, "views", hasViews); err != nil {
		return err
	}
	for _, t := range g.binder.Config.Catalog.TablesIn(schema.ID) {
		if err := g.bindTable(t); err != nil {
			return err
		}
	}
	return nil
}

func (g *grantBinder) bindAllSequences(schema *catalog.Schema) error {
	for _, d := range g.binder.Config.Catalog.DefinitionsIn(schema.ID) {
		if d.Sequence == nil {
			continue
		}
		if err := g.bindSequence(d); err != nil {
			return err
		}
	}
	return nil
}

// bindAllRoutines binds ALL ROUTINES IN SCHEMA.
func (g *grantBinder) bindAllRoutines(schema *catalog.Schema) error {
	for _, p := range g.stmt.Privileges {
		if _, err := parsePrivilege(&p, privilege.Execute, "function"); err != nil {
			return err
		}
	}
	if schema.ID == catalog.CatalogSchema {
		return pgerror.NotSupported("privileges on built-in functions")
	}
	hasFunctions := func(x *extension.Extension) bool {
		return g.stmt.RoutineKind != ast.ProcedureKind && (x.HasOperators || len(x.BuiltinFunctions)+len(x.Functions) > 0)
	}
	if err := g.rejectExtensionMembers(schema, "functions", hasFunctions); err != nil {
		return err
	}
	for _, d := range g.binder.Config.Catalog.DefinitionsIn(schema.ID) {
		if d.Routine == nil || !routines.HasKind(d.Routine, g.stmt.RoutineKind) {
			continue
		}
		if err := g.bindObject(d.OID, d.Class, d.Routine.Name); err != nil {
			return err
		}
	}
	return nil
}

// bindType binds privileges on a type or a domain.
func (g *grantBinder) bindType(name ast.TableName) error {
	b := g.binder
	t, domain, err := b.Names.TypeOrDomain(ast.TypeName{Schema: name.Schema, Name: name.Name})
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	isArray := domain == nil && t.IsArray() || domain != nil && domain.Array
	d := b.Config.Catalog.GrantableType(core.NewTypeRef(t, domain).Declared())
	switch {
	case isArray:
		return pgerror.New(pgerror.InvalidGrant, "cannot set privileges of array types").WithHint("Set the privileges of the element type instead.")
	case g.stmt.On == ast.OnDomain && domain == nil:
		return pgerror.New(pgerror.WrongObjectType, "%q is not a domain", name.Name)
	case d == nil:
		return pgerror.NotSupported("changing the privileges on type %s", name.Name).
			WithDetail("Every role may use the built-in types, those of extensions, and the row types of tables.")
	}
	return g.bindObject(d.OID, d.Class, d.Name)
}

// bindSequence binds privileges on a sequence, which the statement may also name with ON TABLE.
func (g *grantBinder) bindSequence(seq *catalog.Definition) error {
	if g.stmt.On != ast.OnTable {
		return g.bindObject(seq.OID, catalog.SequenceClass, seq.Name)
	}
	all, valid := catalog.SequenceClass.AllPrivileges(), catalog.TableClass.AllPrivileges()|catalog.SequenceClass.AllPrivileges()
	if g.Rights = 0; g.All {
		g.Rights = all
	}
	for _, p := range g.stmt.Privileges {
		if p.Columns != nil {
			return pgerror.NotSupported("privileges on columns of sequences")
		}
		one, err := parsePrivilege(&p, valid, "relation")
		if err != nil {
			return err
		}
		if g.Rights |= one & all; one&^all != 0 {
			g.plan.Notices = append(g.plan.Notices, plan.Notice{Code: pgerror.Warning,
				Message: "sequence \"" + seq.Name + "\" only supports USAGE, SELECT, and UPDATE privileges"})
		}
	}
	return g.applyToEntry(seq.OID, catalog.SequenceClass, seq.Name)
}

// bindTable binds privileges on a table and its columns.
func (g *grantBinder) bindTable(t *catalog.Table) error {
	g.Rights, g.Columns, g.Table = 0, nil, t
	if g.All {
		g.Rights = catalog.TableClass.AllPrivileges()
	}
	for _, p := range g.stmt.Privileges {
		if p.Columns == nil {
			one, err := parsePrivilege(&p, catalog.TableClass.AllPrivileges(), "table")
			if err != nil {
				return err
			}
			g.Rights |= one
			continue
		}
		one, err := parsePrivilege(&p, catalog.ColumnPrivileges, "column")
		if err != nil {
			return err
		}
		for _, name := range p.Columns {
			i := t.PrivilegeColumn(name.Name)
			if i == catalog.NoColumn {
				return pgerror.New(pgerror.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name.Name, t.Name)
			}
			if g.Columns == nil {
				g.Columns = make(map[int]privilege.Set)
			}
			g.Columns[i] |= one
		}
	}
	return g.applyToEntry(t.OID, catalog.TableClass, t.Name)
}

// bindObject binds privileges on an object that has no columns.
func (g *grantBinder) bindObject(id object.OID, c catalog.ObjectClass, name string) error {
	g.Rights = 0
	if g.All {
		g.Rights = c.AllPrivileges()
	}
	for _, p := range g.stmt.Privileges {
		if p.Columns != nil {
			return pgerror.New(pgerror.InvalidGrant, "column privileges are only valid for relations")
		}
		one, err := parsePrivilege(&p, c.AllPrivileges(), c.String())
		if err != nil {
			return err
		}
		g.Rights |= one
	}
	return g.applyToEntry(id, c, name)
}

// parsePrivilege returns the privilege that p names, and fails unless it belongs to the given set of valid
// privileges. For ALL, it returns that whole set. The last argument names the kind of object in the error message.
func parsePrivilege(p *ast.Privilege, valid privilege.Set, on string) (privilege.Set, error) {
	if p.Name == "" {
		return valid, nil
	}
	word := strings.ToUpper(p.Name)
	if word == "TEMP" {
		word = "TEMPORARY"
	}
	right := privilege.Parse(word)
	switch {
	case right == 0:
		return 0, pgerror.New(pgerror.SyntaxError, "unrecognized privilege type \"%s\"", p.Name)
	case right&valid == 0:
		return 0, pgerror.New(pgerror.InvalidGrant, "invalid privilege type %s for %s", word, on)
	}
	return right, nil
}

// applyToEntry applies the grant or revoke to an object's catalog entry and records the result in the plan.
func (g *grantBinder) applyToEntry(id object.OID, c catalog.ObjectClass, name string) error {
	if err := g.binder.Budget.Interrupted(); err != nil {
		return err
	}
	g.Name = name
	set := &g.plan.Change.Set
	at, changed := g.entryIndex[id]
	if !changed {
		at = len(*set)
		g.entryIndex[id] = at
		*set = append(*set, *g.binder.Config.Catalog.Entry(id, c))
	}
	next, warnings, err := g.actor.Grant(&(*set)[at], &g.Grant)
	if err != nil {
		return err
	}
	(*set)[at] = next
	for _, w := range warnings {
		g.plan.Notices = append(g.plan.Notices, plan.Notice{Code: w.Code, Message: w.Message})
	}
	return nil
}

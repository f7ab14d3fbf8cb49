package roles

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// AlterDefaultPrivileges binds ALTER DEFAULT PRIVILEGES.
func AlterDefaultPrivileges(b *core.Binder, s *ast.AlterDefaults) (*plan.Plan, error) {
	class, what := catalog.TableClass, "relation"
	if s.Grant.On == ast.OnSequence {
		class, what = catalog.SequenceClass, "sequence"
	}
	if s.Grant.On == ast.OnSchema {
		if class, what = catalog.SchemaClass, "schema"; len(s.Schemas) > 0 {
			return nil, pgerror.New(pgerror.InvalidGrant, "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS")
		}
	}
	if s.Grant.On == ast.OnRoutinesOfSchema {
		class, what = catalog.RoutineClass, "function"
	}
	if s.Grant.On == ast.OnType {
		class, what = catalog.TypeClass, "type"
	}
	all := class.AllPrivileges()
	var rights privilege.Set
	if len(s.Grant.Privileges) == 0 {
		rights = all
	}
	for _, p := range s.Grant.Privileges {
		if p.Columns != nil {
			return nil, pgerror.New(pgerror.InvalidGrant, "default privileges cannot be set for columns")
		}
		one, err := parsePrivilege(&p, all, what)
		if err != nil {
			return nil, err
		}
		rights |= one
	}
	to, err := b.Grantees(s.Grant.Roles)
	if err != nil {
		return nil, err
	}
	schemas := []object.OID{0}
	for i, name := range s.Schemas {
		schema := b.Config.Catalog.Schema(name.Name)
		if schema == nil {
			return nil, resolve.UndefinedSchemaError(name.Name)
		}
		schemas = append(schemas[:i], schema.ID)
	}
	creators := s.For
	if creators == nil {
		creators = []ast.RoleName{{}} // CURRENT_USER
	}
	r := &Changes{B: b}
	for _, name := range creators {
		id, err := b.RoleID(name)
		if err != nil {
			return nil, err
		}
		if holder := b.Config.Catalog.RoleByID(id); holder != nil {
			name = ast.RoleName{Ident: ast.Ident{Name: holder.Name}}
		}
		creator, err := r.MutableRole(name)
		if err != nil {
			return nil, err
		}
		b.Privileges.RequireRole(creator.ID)
		for _, schema := range schemas {
			in := catalog.PrivilegeScope{Database: b.Config.Catalog.Database, Schema: schema}
			l, err := changeDefaultPrivileges(b, creator, creator.DefaultsOf(class, in), &s.Grant, to, rights)
			if err != nil {
				return nil, err
			}
			creator.SetDefaults(class, in, l)
		}
	}
	return &plan.Plan{Tag: "ALTER DEFAULT PRIVILEGES", Root: &plan.Grant{Defaults: catalog.RoleChange{Set: r.changed}}}, nil
}

// changeDefaultPrivileges applies the GRANT or REVOKE g to the access control list l and returns the result. The
// list holds the default privileges for objects that the given creator role creates in the future.
func changeDefaultPrivileges(b *core.Binder, creator *catalog.Role, l privilege.ACL, g *ast.Grant, to []object.RoleID, rights privilege.Set) (privilege.ACL, error) {
	change := privilege.ACLEditor{Owner: creator.ID, HasPrivilegesOf: b.Config.Catalog.HasPrivileges(), Cascade: g.Cascade}
	for _, role := range to {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		next, err := change.Apply(l, privilege.ACLItem{Grantee: role, Grantor: creator.ID, Rights: rights}, g.Revoke, g.Option)
		if err != nil {
			return nil, err
		}
		l = next
	}
	// PUBLIC comes first, so that a list is recognized when it equals the built-in default again.
	if at := slices.IndexFunc(l, func(it privilege.ACLItem) bool { return it.Grantee == privilege.Public }); at > 0 {
		l = slices.Concat(l[at:at+1], l[:at], l[at+1:])
	}
	return l, nil
}

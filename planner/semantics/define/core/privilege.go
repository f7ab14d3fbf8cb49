package core

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Grantees resolves the roles that receive or lose privileges, and removes duplicates.
func (b *Binder) Grantees(names []ast.RoleName) (list []object.RoleID, err error) {
	named := make(map[object.RoleID]bool)
	for _, name := range names {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		id := privilege.Public
		if name.Name != "public" {
			if id, err = b.RoleID(name); err != nil {
				return nil, err
			}
		}
		if !named[id] {
			named[id] = true
			list = append(list, id)
		}
	}
	return list, nil
}

// RequireTypeUsage records that the role needs USAGE on a type that it gives to a column, a domain or a routine.
func (b *Binder) RequireTypeUsage(t catalog.TypeRef) {
	if d := b.Config.Catalog.GrantableType(t.Declared()); d != nil {
		b.Privileges.Require(catalog.RequiredPrivilege{OID: d.OID, Class: d.Class, Rights: privilege.Usage})
	}
}

// UsableType resolves the type of a new column, attribute or domain, and requires USAGE on it.
func (b *Binder) UsableType(n ast.TypeName) (datum.Type, *catalog.ColumnDomain, error) {
	t, domain, err := b.Names.TypeOrDomain(n)
	if err == nil {
		b.RequireTypeUsage(NewTypeRef(t, domain))
	}
	return t, domain, err
}

// ChangeOwner binds OWNER TO. The change is empty if the role already owns the object.
func (b *Binder) ChangeOwner(id object.OID, c catalog.ObjectClass, name ast.RoleName) (*plan.ChangePrivileges, error) {
	owner, err := b.RoleID(name)
	if err != nil {
		return nil, err
	}
	b.Privileges.RequireRoleMembership(owner)
	e := *b.Config.Catalog.Entry(id, c)
	out := &plan.ChangePrivileges{}
	if e.Owner != owner {
		e.ChangeOwner(owner)
		out.Change.Set = []catalog.Entry{e}
	}
	return out, nil
}

// ChangeOwnerInSchema is ChangeOwner for an object in a schema. The new owner must have the CREATE privilege on the
// schema, unless a superuser makes the change.
func (b *Binder) ChangeOwnerInSchema(schema, id object.OID, c catalog.ObjectClass, name ast.RoleName) (*plan.ChangePrivileges, error) {
	change, err := b.ChangeOwner(id, c, name)
	if err != nil || len(change.Change.Set) == 0 || b.Actor().Superuser {
		return change, err
	}
	owner := b.Config.Catalog.Actor(change.Change.Set[0].Owner)
	if denied := owner.CheckPrivilege(&catalog.RequiredPrivilege{OID: schema, Class: catalog.SchemaClass, Rights: privilege.Create}); denied != nil {
		return nil, b.Privileges.ErrorOr(denied)
	}
	return change, nil
}

// RoleID returns the id of an existing role.
func (b *Binder) RoleID(name ast.RoleName) (object.RoleID, error) {
	text := b.RoleName(name)
	if r := b.Config.Catalog.Role(text); r != nil {
		return r.ID, nil
	}
	return 0, ErrNoRole(text)
}

// ErrNoRole returns the error for an unknown role.
func ErrNoRole(name string) error {
	return pgerror.New(pgerror.UndefinedObject, "role \"%s\" does not exist", name)
}

// RoleName returns the name of a role, resolving CURRENT_USER and SESSION_USER.
func (b *Binder) RoleName(name ast.RoleName) string {
	switch {
	case name.Name != "":
		return name.Name
	case name.Session:
		return b.Config.SessionUser
	}
	return b.Config.User
}

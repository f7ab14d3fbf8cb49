package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// RequirePrivilege records that the role executing the plan must have the given privileges on a table, or on the
// listed columns of it. Columns are identified by index (see catalog.Table.PrivilegeColumn).
func (b *Binder) RequirePrivilege(table object.OID, rights privilege.Set, columns ...int) {
	addRequiredColumns(b.AddRequirement(catalog.RequiredPrivilege{OID: table, Class: catalog.TableClass, Rights: rights}), columns)
}

func addRequiredColumns(n *catalog.RequiredPrivilege, columns []int) {
	for _, c := range columns {
		if at, noted := slices.BinarySearch(n.Columns, c); c != catalog.NoColumn && !noted {
			n.Columns = slices.Insert(n.Columns, at, c)
		}
	}
}

// RequireOwnership records that the role executing the plan must own the given object.
func (b *Binder) RequireOwnership(id object.OID, c catalog.ObjectClass) {
	b.AddRequirement(catalog.RequiredPrivilege{OID: id, Class: c, Owner: true})
}

// RequireRoleMembership is like RequireRolePrivileges, but also accepts a member that does not inherit the role's
// privileges.
func (b *Binder) RequireRoleMembership(role object.RoleID) {
	b.AddRequirement(catalog.RequiredPrivilege{OID: object.OID(role), Class: catalog.RoleClass, Owner: true, Any: true})
}

// RequireRolePrivileges records that the role executing the plan must have the privileges of the given role.
func (b *Binder) RequireRolePrivileges(role object.RoleID) {
	b.RequireOwnership(object.OID(role), catalog.RoleClass)
}

// RequireSchemaPrivilege records that the role executing the plan must have the given privileges on a schema. A
// session may use its own temporary schema under any role. Creating objects in that schema requires TEMPORARY on
// the database.
func (b *Binder) RequireSchemaPrivilege(schema object.OID, rights privilege.Set) {
	switch own := b.Config.Catalog.Schema(b.Config.TempSchema); {
	case own == nil || own.ID != schema:
		b.AddRequirement(catalog.RequiredPrivilege{OID: schema, Class: catalog.SchemaClass, Rights: rights})
	case rights != privilege.Usage:
		b.AddRequirement(catalog.RequiredPrivilege{OID: b.Config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Temporary})
	}
}

// RequireCreateSchema records that the role executing the plan must be allowed to create schemas.
func (b *Binder) RequireCreateSchema() {
	b.AddRequirement(catalog.RequiredPrivilege{OID: b.Config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Create})
}

// PrivilegeErrorOr returns a permission error if the current role lacks a privilege recorded so far, and err
// otherwise. This keeps a role that may not drop an object from learning what depends on it.
func (b *Binder) PrivilegeErrorOr(err error) error {
	actor := b.Config.Catalog.Actor(b.Config.Role)
	for i := range b.requirements {
		if refusal := actor.CheckPrivilege(&b.requirements[i]); refusal != nil {
			return refusal
		}
	}
	return err
}

// AddRequirement records a required privilege and returns the stored entry. An equivalent existing entry is reused.
// Within a view, the requirement applies to the view's owner.
func (b *Binder) AddRequirement(n catalog.RequiredPrivilege) *catalog.RequiredPrivilege {
	n.View = b.ownerView
	return b.recordRequirement(n)
}

// recordRequirement is like AddRequirement, but leaves n.View as the caller set it.
func (b *Binder) recordRequirement(n catalog.RequiredPrivilege) *catalog.RequiredPrivilege {
	for i := range b.requirements {
		if have := &b.requirements[i]; have.OID == n.OID && have.Rights == n.Rights && have.Owner == n.Owner && have.View == n.View &&
			have.System == n.System && (n.Class != catalog.RoleClass || have.Any == n.Any) {
			return have
		}
	}
	n.Columns = slices.Clone(n.Columns)
	b.requirements = append(b.requirements, n)
	return &b.requirements[len(b.requirements)-1]
}

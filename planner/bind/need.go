package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// RequirePrivilege records that the role executing the plan must have the given privileges on a table, or on the
// listed columns of it. Columns are identified by index (see catalog.Table.PrivilegeColumn).
func (b *Binder) Need(table object.OID, rights privilege.Set, columns ...int) {
	needColumns(b.NeedOf(catalog.Need{OID: table, Class: catalog.TableClass, Rights: rights}), columns)
}

func needColumns(n *catalog.Need, columns []int) {
	for _, c := range columns {
		if at, noted := slices.BinarySearch(n.Columns, c); c != catalog.NoColumn && !noted {
			n.Columns = slices.Insert(n.Columns, at, c)
		}
	}
}

// RequireOwnership records that the role executing the plan must own the given object.
func (b *Binder) NeedOwner(id object.OID, c catalog.Class) {
	b.NeedOf(catalog.Need{OID: id, Class: c, Owner: true})
}

// RequireRoleMembership is like RequireRolePrivileges, but also accepts a member that does not inherit the role's
// privileges.
func (b *Binder) NeedMembership(role object.RoleID) {
	b.NeedOf(catalog.Need{OID: object.OID(role), Class: catalog.RoleClass, Owner: true, Any: true})
}

// RequireRolePrivileges records that the role executing the plan must have the privileges of the given role.
func (b *Binder) NeedMember(role object.RoleID) {
	b.NeedOwner(object.OID(role), catalog.RoleClass)
}

// RequireSchemaPrivilege records that the role executing the plan must have the given privileges on a schema. A
// session may use its own temporary schema under any role. Creating objects in that schema requires TEMPORARY on
// the database.
func (b *Binder) NeedSchema(schema object.OID, rights privilege.Set) {
	switch own := b.Config.Catalog.Schema(b.Config.Temporary); {
	case own == nil || own.ID != schema:
		b.NeedOf(catalog.Need{OID: schema, Class: catalog.SchemaClass, Rights: rights})
	case rights != privilege.Usage:
		b.NeedOf(catalog.Need{OID: b.Config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Temporary})
	}
}

// RequireCreateSchema records that the role executing the plan must be allowed to create schemas.
func (b *Binder) NeedCreateSchema() {
	b.NeedOf(catalog.Need{OID: b.Config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Create})
}

// PrivilegeErrorOr returns a permission error if the current role lacks a privilege recorded so far, and err
// otherwise. This keeps a role that may not drop an object from learning what depends on it.
func (b *Binder) Denied(err error) error {
	actor := b.Config.Catalog.Actor(b.Config.Role)
	for i := range b.needs {
		if refusal := actor.Refuse(&b.needs[i]); refusal != nil {
			return refusal
		}
	}
	return err
}

// AddRequirement records a required privilege and returns the stored entry. An equivalent existing entry is reused.
// Within a view, the requirement applies to the view's owner.
func (b *Binder) NeedOf(n catalog.Need) *catalog.Need {
	n.View = b.owner
	return b.note(n)
}

// recordRequirement is like AddRequirement, but leaves n.View as the caller set it.
func (b *Binder) note(n catalog.Need) *catalog.Need {
	for i := range b.needs {
		if have := &b.needs[i]; have.OID == n.OID && have.Rights == n.Rights && have.Owner == n.Owner && have.View == n.View &&
			have.System == n.System && (n.Class != catalog.RoleClass || have.Any == n.Any) {
			return have
		}
	}
	n.Columns = slices.Clone(n.Columns)
	b.needs = append(b.needs, n)
	return &b.needs[len(b.needs)-1]
}

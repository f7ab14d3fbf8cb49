package resolve

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Privileges collects the privileges that a statement requires. They are checked each time the plan is executed.
type Privileges struct {
	env      *Environment
	Required []catalog.RequiredPrivilege
	// OwnerView is the OID of the view whose owner's privileges apply to the text being bound. It is 0 if the
	// current role's privileges apply.
	OwnerView object.OID
}

// NewPrivileges returns an empty set of required privileges.
func NewPrivileges(env *Environment) Privileges { return Privileges{env: env} }

// RequireTable records that the role executing the plan must have the given privileges on a table, or on the
// listed columns of it. Columns are identified by index (see catalog.Table.PrivilegeColumn).
func (p *Privileges) RequireTable(table object.OID, rights privilege.Set, columns ...int) {
	AddRequiredColumns(p.Require(catalog.RequiredPrivilege{OID: table, Class: catalog.TableClass, Rights: rights}), columns)
}

// AddRequiredColumns adds columns to those on which the privilege is required.
func AddRequiredColumns(n *catalog.RequiredPrivilege, columns []int) {
	for _, c := range columns {
		if at, noted := slices.BinarySearch(n.Columns, c); c != catalog.NoColumn && !noted {
			n.Columns = slices.Insert(n.Columns, at, c)
		}
	}
}

// RequireOwnership records that the role executing the plan must own the given object.
func (p *Privileges) RequireOwnership(id object.OID, c catalog.ObjectClass) {
	p.Require(catalog.RequiredPrivilege{OID: id, Class: c, Owner: true})
}

// RequireRoleMembership records that the role executing the plan must be a member of the given role. Unlike with
// RequireRole, the member need not inherit that role's privileges.
func (p *Privileges) RequireRoleMembership(role object.RoleID) {
	p.Require(catalog.RequiredPrivilege{OID: object.OID(role), Class: catalog.RoleClass, Owner: true, Any: true})
}

// RequireRole records that the role executing the plan must have the privileges of the given role.
func (p *Privileges) RequireRole(role object.RoleID) {
	p.RequireOwnership(object.OID(role), catalog.RoleClass)
}

// RequireSchema records that the role executing the plan must have the given privileges on a schema. A
// session may use its own temporary schema under any role. Creating objects in that schema requires TEMPORARY on
// the database.
func (p *Privileges) RequireSchema(schema object.OID, rights privilege.Set) {
	switch own := p.env.Catalog.Schema(p.env.TempSchema); {
	case own == nil || own.ID != schema:
		p.Require(catalog.RequiredPrivilege{OID: schema, Class: catalog.SchemaClass, Rights: rights})
	case rights != privilege.Usage:
		p.Require(catalog.RequiredPrivilege{OID: p.env.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Temporary})
	}
}

// RequireCreateSchema records that the role executing the plan must be allowed to create schemas.
func (p *Privileges) RequireCreateSchema() {
	p.Require(catalog.RequiredPrivilege{OID: p.env.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Create})
}

// ErrorOr returns a permission error if the current role lacks a privilege recorded so far, and err
// otherwise. This keeps a role that may not drop an object from learning what depends on it.
func (p *Privileges) ErrorOr(err error) error {
	actor := p.env.Catalog.Actor(p.env.Role)
	for i := range p.Required {
		if denied := actor.CheckPrivilege(&p.Required[i]); denied != nil {
			return denied
		}
	}
	return err
}

// Require records a required privilege and returns the stored entry. An equivalent existing entry is reused.
// Within a view, the requirement applies to the view's owner. Any use of another session's temporary schema requires
// a superuser, even if that session has the same role.
func (p *Privileges) Require(n catalog.RequiredPrivilege) *catalog.RequiredPrivilege {
	n.View = p.OwnerView
	if n.Class == catalog.SchemaClass {
		if name := p.env.Catalog.SchemaName(n.OID); catalog.IsOtherTempSchema(name, p.env.TempSchema) {
			n.System = "schema " + name
		}
	}
	return p.Record(n)
}

// Record is like Require, but leaves n.View as the caller set it.
func (p *Privileges) Record(n catalog.RequiredPrivilege) *catalog.RequiredPrivilege {
	for i := range p.Required {
		if have := &p.Required[i]; have.OID == n.OID && have.Rights == n.Rights && have.Owner == n.Owner && have.View == n.View &&
			have.System == n.System && (n.Class != catalog.RoleClass || have.Any == n.Any) {
			return have
		}
	}
	n.Columns = slices.Clone(n.Columns)
	p.Required = append(p.Required, n)
	return &p.Required[len(p.Required)-1]
}

// EffectiveRole returns the role whose privileges and row security policies apply to the text being bound.
func (p *Privileges) EffectiveRole() object.RoleID {
	if p.OwnerView == 0 {
		return p.env.Role
	}
	return p.env.Catalog.Entry(p.OwnerView, catalog.TableClass).Owner
}

// ActAsOwner applies the privileges of a view's owner until restore is called. If view is 0, it applies those of
// the current role.
func (p *Privileges) ActAsOwner(view object.OID) (restore func()) {
	around := p.OwnerView
	p.OwnerView = view
	return func() { p.OwnerView = around }
}

// SetAside diverts newly recorded requirements to a separate list, which does not become part of the plan. The
// returned function switches back to the previous list and returns the diverted requirements.
func (p *Privileges) SetAside() (restore func() []catalog.RequiredPrivilege) {
	around := p.Required
	p.Required = nil
	return func() []catalog.RequiredPrivilege {
		saved := p.Required
		p.Required = around
		return saved
	}
}

// RequireSchemasOf adds the requirements in list that concern schemas.
func (p *Privileges) RequireSchemasOf(list []catalog.RequiredPrivilege) {
	for _, n := range list {
		if n.Class == catalog.SchemaClass {
			p.Required = append(p.Required, n)
		}
	}
}

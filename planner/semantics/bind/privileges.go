package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Privileges collects the privileges that a statement requires. They are checked each time the plan is executed.
type Privileges struct {
	config   *Config
	required []catalog.RequiredPrivilege
	// ownerView is the OID of the view whose owner's privileges apply to the text being bound. It is 0 if the
	// current role's privileges apply.
	ownerView object.OID
}

// RequireTable records that the role executing the plan must have the given privileges on a table, or on the
// listed columns of it. Columns are identified by index (see catalog.Table.PrivilegeColumn).
func (p *Privileges) RequireTable(table object.OID, rights privilege.Set, columns ...int) {
	addRequiredColumns(p.Require(catalog.RequiredPrivilege{OID: table, Class: catalog.TableClass, Rights: rights}), columns)
}

func addRequiredColumns(n *catalog.RequiredPrivilege, columns []int) {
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
	switch own := p.config.Catalog.Schema(p.config.TempSchema); {
	case own == nil || own.ID != schema:
		p.Require(catalog.RequiredPrivilege{OID: schema, Class: catalog.SchemaClass, Rights: rights})
	case rights != privilege.Usage:
		p.Require(catalog.RequiredPrivilege{OID: p.config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Temporary})
	}
}

// RequireCreateSchema records that the role executing the plan must be allowed to create schemas.
func (p *Privileges) RequireCreateSchema() {
	p.Require(catalog.RequiredPrivilege{OID: p.config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Create})
}

// ErrorOr returns a permission error if the current role lacks a privilege recorded so far, and err
// otherwise. This keeps a role that may not drop an object from learning what depends on it.
func (p *Privileges) ErrorOr(err error) error {
	actor := p.config.Catalog.Actor(p.config.Role)
	for i := range p.required {
		if denied := actor.CheckPrivilege(&p.required[i]); denied != nil {
			return denied
		}
	}
	return err
}

// Require records a required privilege and returns the stored entry. An equivalent existing entry is reused.
// Within a view, the requirement applies to the view's owner. Any use of another session's temporary schema requires
// a superuser, even if that session has the same role.
func (p *Privileges) Require(n catalog.RequiredPrivilege) *catalog.RequiredPrivilege {
	n.View = p.ownerView
	if n.Class == catalog.SchemaClass {
		if name := p.config.Catalog.SchemaName(n.OID); catalog.IsOtherTempSchema(name, p.config.TempSchema) {
			n.System = "schema " + name
		}
	}
	return p.record(n)
}

// record is like Require, but leaves n.View as the caller set it.
func (p *Privileges) record(n catalog.RequiredPrivilege) *catalog.RequiredPrivilege {
	for i := range p.required {
		if have := &p.required[i]; have.OID == n.OID && have.Rights == n.Rights && have.Owner == n.Owner && have.View == n.View &&
			have.System == n.System && (n.Class != catalog.RoleClass || have.Any == n.Any) {
			return have
		}
	}
	n.Columns = slices.Clone(n.Columns)
	p.required = append(p.required, n)
	return &p.required[len(p.required)-1]
}

// effectiveRole returns the role whose privileges and row security policies apply to the text being bound.
func (p *Privileges) effectiveRole() object.RoleID {
	if p.ownerView == 0 {
		return p.config.Role
	}
	return p.config.Catalog.Entry(p.ownerView, catalog.TableClass).Owner
}

// actAsOwner applies the privileges of a view's owner until restore is called. If view is 0, it applies those of
// the current role.
func (p *Privileges) actAsOwner(view object.OID) (restore func()) {
	around := p.ownerView
	p.ownerView = view
	return func() { p.ownerView = around }
}

// setAside diverts newly recorded requirements to a separate list, which does not become part of the plan. The
// returned function switches back to the previous list and returns the diverted requirements.
func (p *Privileges) setAside() (restore func() []catalog.RequiredPrivilege) {
	around := p.required
	p.required = nil
	return func() []catalog.RequiredPrivilege {
		saved := p.required
		p.required = around
		return saved
	}
}

// requireSchemasOf adds the requirements in list that concern schemas.
func (p *Privileges) requireSchemasOf(list []catalog.RequiredPrivilege) {
	for _, n := range list {
		if n.Class == catalog.SchemaClass {
			p.required = append(p.required, n)
		}
	}
}

package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// Need notes that who executes the plan must have rights on a table, or on the columns of it
// that the statement names, by their indexes (see catalog.Table.PrivilegeColumn).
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

// NeedOwner notes that something has to belong to who executes the plan.
func (b *Binder) NeedOwner(id object.OID, c catalog.Class) {
	b.NeedOf(catalog.Need{OID: id, Class: c, Owner: true})
}

// NeedMembership is NeedMember where a member does as well who does not inherit.
func (b *Binder) NeedMembership(role object.RoleID) {
	b.NeedOf(catalog.Need{OID: object.OID(role), Class: catalog.RoleClass, Owner: true, Any: true})
}

// NeedMember notes that who executes the plan must have the privileges of a role.
func (b *Binder) NeedMember(role object.RoleID) {
	b.NeedOwner(object.OID(role), catalog.RoleClass)
}

// NeedSchema notes that who executes the plan must have rights on a schema. A session may use its temporary schema in
// each role that it takes, and make things there where that has TEMPORARY on the database.
func (b *Binder) NeedSchema(schema object.OID, rights privilege.Set) {
	switch own := b.Config.Catalog.Schema(b.Config.Temporary); {
	case own == nil || own.ID != schema:
		b.NeedOf(catalog.Need{OID: schema, Class: catalog.SchemaClass, Rights: rights})
	case rights != privilege.Usage:
		b.NeedOf(catalog.Need{OID: b.Config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Temporary})
	}
}

// NeedCreateSchema notes that who executes the plan must be allowed to make schemas.
func (b *Binder) NeedCreateSchema() {
	b.NeedOf(catalog.Need{OID: b.Config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Create})
}

// Denied returns why who asks may not do what was bound so far, or else an error: who may not drop
// something is not told what depends on it.
func (b *Binder) Denied(err error) error {
	actor := b.Config.Catalog.Actor(b.Config.Role)
	for i := range b.needs {
		if refusal := actor.Refuse(&b.needs[i]); refusal != nil {
			return refusal
		}
	}
	return err
}

// NeedOf returns the need that is noted, if it is for the first time.
func (b *Binder) NeedOf(n catalog.Need) *catalog.Need {
	n.View = b.owner
	return b.note(n)
}

// note is NeedOf for a need that says whose it is.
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

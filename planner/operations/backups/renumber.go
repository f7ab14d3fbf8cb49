package backups

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// ownOIDs returns the OIDs and table IDs of the image's objects other than roles, in the order of their allocation.
// Table.ID is not among them, because a restored table uses its new OID as its ID.
func (img *image) ownOIDs() (list []object.OID) {
	for id, e := range img.Entries {
		if e.Class != catalog.SchemaClass || !isSystemSchema(id) {
			list = append(list, id)
		}
	}
	for _, t := range img.Tables {
		list = append(list, object.OID(t.Placement.Group.ID))
		for i := range t.Indexes {
			list = append(list, t.Indexes[i].OID, object.OID(t.Indexes[i].Entries))
		}
		for i := range t.ForeignKeys {
			list = append(list, t.ForeignKeys[i].OID)
		}
	}
	for _, d := range img.Definitions {
		if d.Sequence != nil {
			list = append(list, d.Sequence.State)
		}
	}
	slices.SortFunc(list, func(a, b object.OID) int {
		return cmp.Or(cmp.Compare(datum.CatalogNumber(uint32(a)), datum.CatalogNumber(uint32(b))), cmp.Compare(a, b))
	})
	return slices.DeleteFunc(slices.Compact(list), func(id object.OID) bool { return id == 0 })
}

// eachRoleReference calls visit for every mention of a role in the image, other than the role's own ID.
func (img *image) eachRoleReference(visit func(*object.RoleID)) {
	acl := func(list privilege.ACL) {
		for i := range list {
			visit(&list[i].Grantee)
			visit(&list[i].Grantor)
		}
	}
	for _, e := range img.Entries {
		visit(&e.Owner)
		acl(e.ACL)
		for _, list := range e.Columns {
			acl(list)
		}
	}
	for _, t := range img.Tables {
		for _, p := range t.Security.Policies {
			for i := range p.Roles {
				visit(&p.Roles[i])
			}
		}
	}
	for _, r := range img.Roles {
		for i := range r.MemberOf {
			visit(&r.MemberOf[i].Role)
		}
		for _, d := range r.DefaultPrivileges {
			acl(d.ACL)
		}
	}
	for i := range img.Settings {
		visit(&img.Settings[i].Role)
	}
}

// renumbering gives the objects of an image the OIDs that they have in the restored cluster.
type renumbering struct {
	oids    expr.OIDMap
	version uint64 // the new version of all descriptors
	err     error  // the first expression that could not be decoded
}

// define maps an OID of the image to a newly reserved number.
func (n *renumbering) define(old, reserved object.OID) {
	typ, next := datum.Type{OID: uint32(old)}, uint32(reserved)
	switch {
	case typ.IsEnum(): // domains have OIDs in the same range
		next = datum.EnumOID(next)
		n.defineType(typ.OID, next)
	case typ.IsComposite():
		next = datum.CompositeOID(next)
		n.defineType(typ.OID, next)
	default: // the object may be a table
		n.defineType(datum.TableRow(uint32(old)).OID, datum.TableRow(next).OID)
	}
	n.oids[uint32(old)] = next
}

// defineType maps the OIDs of a type and of its array type.
func (n *renumbering) defineType(old, next uint32) { n.oids[old], n.oids[old+1] = next, next+1 }

// oid returns the new OID of an object. A reference to a dropped object becomes 0, because its old OID may belong to an
// unrelated object in this cluster.
func (n *renumbering) oid(old object.OID) object.OID {
	if mapped, ok := n.oids[uint32(old)]; ok || old >= catalog.FirstOID {
		return object.OID(mapped)
	}
	return old
}

func (n *renumbering) list(old []object.OID) []object.OID {
	for i := range old {
		old[i] = n.oid(old[i])
	}
	return slices.DeleteFunc(old, func(id object.OID) bool { return id == 0 })
}

// apply changes img in place. Rows and Positions keep their old keys.
func (n *renumbering) apply(img *image) error {
	img.eachRoleReference(func(r *object.RoleID) { *r = object.RoleID(n.oid(object.OID(*r))) })
	entries := make(map[object.OID]*catalog.Entry, len(img.Entries))
	for _, e := range img.Entries {
		e.OID = n.oid(e.OID)
		entries[e.OID] = e
	}
	img.Entries = entries
	for _, d := range slices.Concat(img.Databases, img.Definitions) {
		n.definition(d)
	}
	for i := range img.Schemas {
		s := &img.Schemas[i]
		s.ID, s.Database = n.oid(s.ID), n.oid(s.Database)
	}
	for _, t := range img.Tables {
		n.table(t)
	}
	for i := range img.Policies {
		img.Policies[i].OID = n.oid(img.Policies[i].OID)
	}
	for i := range img.Roles {
		n.role(&img.Roles[i])
	}
	return n.err
}

func (n *renumbering) role(r *catalog.Role) {
	r.ID = object.RoleID(n.oid(object.OID(r.ID)))
	r.DefaultPrivileges = slices.DeleteFunc(r.DefaultPrivileges, func(d catalog.DefaultPrivileges) bool {
		return d.Schema != 0 && n.oid(d.Schema) == 0 // a temporary schema
	})
	for i := range r.DefaultPrivileges {
		d := &r.DefaultPrivileges[i]
		d.Database, d.Schema = n.oid(catalog.DatabaseOrInitial(d.Database)), n.oid(d.Schema)
	}
}

func (n *renumbering) definition(d *catalog.Definition) {
	d.OID, d.Schema = n.oid(d.OID), n.oid(d.Schema)
	if p := d.Publication; p != nil {
		p.Database, p.Schemas = n.oid(p.Database), n.list(p.Schemas)
		for i := range p.Tables {
			p.Tables[i].Table = n.oid(p.Tables[i].Table)
		}
	}
	if s := d.Statistics; s != nil {
		s.Table = n.oid(s.Table)
	}
	if s := d.Sequence; s != nil {
		s.State, s.Owner.Table = n.oid(s.State), n.oid(s.Owner.Table)
	}
	for i := 0; d.Composite != nil && i < len(d.Composite.Attributes); i++ {
		n.column(&d.Composite.Attributes[i])
	}
	if domain := d.Domain; domain != nil {
		domain.Base, domain.Parent = n.oids.Type(domain.Base), n.oid(domain.Parent)
		n.defaultExpr(domain.Default)
		n.checks(domain.Checks)
	}
	if r := d.Routine; r != nil {
		n.routine(r)
		d.Name = r.Signature()
	}
	if o := d.Operator; o != nil {
		n.types(&o.Left, &o.Right, &o.Returns)
		o.Function.OID, o.Dependencies = n.oid(o.Function.OID), n.list(o.Dependencies)
		d.Name = o.Signature()
	}
}

func (n *renumbering) routine(r *catalog.Routine) {
	n.types(&r.Returns)
	for i := range r.Args {
		n.types(&r.Args[i].Type)
		n.expr(&r.Args[i].DefaultExpr)
	}
	r.Dependencies = n.list(r.Dependencies)
	for _, v := range r.Body.Each() {
		n.names(v.Names, v.Uses)
	}
	if a := r.Aggregate; a != nil {
		n.types(&a.State)
		a.Transition.OID, a.Final.OID, a.Combine.OID = n.oid(a.Transition.OID), n.oid(a.Final.OID), n.oid(a.Combine.OID)
	}
}

func (n *renumbering) types(list ...*catalog.TypeRef) {
	for _, t := range list {
		t.Type, t.Domain = n.oids.Type(t.Type), n.oid(t.Domain)
	}
}

func (n *renumbering) table(t *catalog.Table) {
	t.OID, t.Schema, t.Referrers = n.oid(t.OID), n.oid(t.Schema), n.list(t.Referrers)
	t.ID, t.Version, t.Compatible = object.TableID(t.OID), object.SchemaVersion(n.version), catalog.Compatibility{}
	t.Placement.Follow = n.oid(t.Placement.Follow)
	t.Placement.Group.ID = object.TableID(n.oid(object.OID(t.Placement.Group.ID)))
	for i := range t.Columns {
		n.column(&t.Columns[i])
	}
	n.checks(t.Checks)
	n.division(t)
	for i := range t.Indexes {
		x := &t.Indexes[i]
		x.OID, x.Entries = n.oid(x.OID), object.TableID(n.oid(object.OID(x.Entries)))
		n.keyTypes(x.Keys)
		for _, e := range x.Expressions() {
			n.storedExpr(e)
		}
	}
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		k.OID, k.Parent = n.oid(k.OID), n.oid(k.Parent)
	}
	if t.View != nil {
		n.names(t.View.Names, t.View.Uses)
	}
	for i := range t.Security.Policies {
		p := &t.Security.Policies[i]
		p.Dependencies = n.list(p.Dependencies)
		n.storedExpr(p.Using)
		n.storedExpr(p.Check)
	}
	for i := range t.Triggers {
		g := &t.Triggers[i]
		g.Function, g.From, g.Dependencies = n.oid(g.Function), n.oid(g.From), n.list(g.Dependencies)
		n.storedExpr(g.When)
	}
}

func (n *renumbering) keyTypes(keys []catalog.IndexKey) {
	for i := range keys {
		k := &keys[i]
		k.Type, k.UserCollation = n.oids.Type(k.Type), n.oid(k.UserCollation)
	}
}

// division renumbers the parent, the bound and the dividing key of t.
func (n *renumbering) division(t *catalog.Table) {
	if t.Subtable != nil {
		t.Subtable.Parent = n.oid(t.Subtable.Parent)
	}
	for _, e := range t.DivisionExprs() {
		n.expr(e)
	}
	if t.Division == nil {
		return
	}
	n.keyTypes(t.Division.Keys)
	for _, k := range t.Division.Keys {
		if k.Value != nil {
			n.names(k.Value.Names, k.Value.Uses)
		}
	}
}

func (n *renumbering) column(c *catalog.Column) {
	c.Type, c.Sequence = n.oids.Type(c.Type), n.oid(c.Sequence)
	c.UserCollation = n.oid(c.UserCollation)
	if v, _, err := datum.DecodeDatum(c.Missing); err == nil && !c.Dropped {
		c.Missing = datum.AppendDatum(nil, n.oids.Value(v, c.Type))
	} else {
		c.Missing = nil
	}
	if c.Domain != nil {
		c.Domain.OID = n.oid(c.Domain.OID)
		n.checks(c.Domain.Checks)
	}
	n.defaultExpr(c.Default)
	n.defaultExpr(c.Generated)
}

func (n *renumbering) checks(list []catalog.CheckConstraint) {
	for i := range list {
		n.expr(&list[i].Expr)
	}
}

func (n *renumbering) defaultExpr(d *catalog.DefaultExpr) {
	if d != nil {
		d.Dependencies = n.list(d.Dependencies)
		n.expr(&d.Expr)
	}
}

func (n *renumbering) storedExpr(e *catalog.StoredExpr) {
	if e != nil {
		n.expr(&e.Expr)
		n.names(e.Names, e.Uses)
	}
}

func (n *renumbering) names(tables []catalog.ReferencedTable, uses []catalog.NameReference) {
	for i := range tables {
		tables[i].Table = n.oid(tables[i].Table)
	}
	for i := range uses {
		uses[i].Class, uses[i].Routine = n.oid(uses[i].Class), n.oid(uses[i].Routine)
		uses[i].Collation, uses[i].Arbiter = n.oid(uses[i].Collation), n.oid(uses[i].Arbiter)
		n.expr(&uses[i].Value)
		uses[i].Type = object.OID(n.oids.Type(datum.Type{OID: uint32(uses[i].Type)}).OID)
	}
}

func (n *renumbering) expr(encoded *[]byte) {
	if len(*encoded) > 0 && n.err == nil {
		*encoded, n.err = n.oids.Encoded(*encoded)
	}
}

// directoryID returns the new directory ID of a row or a placement group of the renumbered table t.
func (n *renumbering) directoryID(t *catalog.Table, old object.ID) (object.ID, error) {
	key, types := []byte(old.Key()), t.KeyTypes()
	if t.Grouped() {
		types = types[:t.Placement.Group.Columns]
	}
	if slices.ContainsFunc(types, datum.Type.IsOIDAlias) {
		values, err := datum.DecodeKey(key, types)
		key = nil
		for i := 0; i < len(values) && err == nil; i++ {
			key, err = datum.AppendKey(key, n.oids.Value(values[i], types[i]), types[i])
		}
		if err != nil {
			return "", err
		}
	}
	return object.NewID(directoryTable(t), key), nil
}

package pgcatalog

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// grant is one privilege that one role has granted to another.
type grant struct {
	grantor, grantee object.RoleID
	right            privilege.Set
	grantable        bool
}

// isEnabledRole reports whether the session has the privileges of a role.
func (r *rowEmitter) isEnabledRole(role object.RoleID) bool {
	return r.Actor == nil || r.Actor.Superuser || r.Actor.HasPrivilegesOf(role)
}

// grantsOf returns the grants in acl that the current role may see. It considers only the privileges in the given
// set.
func (r *rowEmitter) grantsOf(acl privilege.ACL, among privilege.Set, owner object.RoleID) (list []grant) {
	for _, it := range acl {
		if it.Grantee != privilege.Public && !r.isEnabledRole(it.Grantee) && !r.isEnabledRole(it.Grantor) {
			continue
		}
		for _, right := range (it.Rights & among).Each() {
			list = append(list, grant{it.Grantor, it.Grantee, right, it.Grantable&right != 0 || it.Grantee == owner})
		}
	}
	return list
}

// emitGrant sets the grantor, grantee and privilege columns and emits the row.
func (r *rowEmitter) emitGrant(g grant) bool { return r.emitGrantAs(g, g.right.String()) }

// emitGrantAs is like emitGrant, for a privilege that has a different name in the SQL standard. For the role_*
// views, it skips a grant to PUBLIC unless the grantor is one of the session's enabled roles.
func (r *rowEmitter) emitGrantAs(g grant, name string) bool {
	if strings.HasPrefix(r.relation.Name, "role_") && !r.isEnabledRole(g.grantor) && (g.grantee == privilege.Public || !r.isEnabledRole(g.grantee)) {
		return !r.ended
	}
	r.set("grantor", text(r.roleName(g.grantor)))
	r.set("grantee", text("PUBLIC"))
	if g.grantee != privilege.Public {
		r.set("grantee", text(r.roleName(g.grantee)))
	}
	r.set("privilege_type", text(name))
	r.set("is_grantable", yesOrNo(g.grantable))
	return r.emit()
}

// tableGrants computes information_schema.table_privileges and role_table_grants. It omits MOVE, which is not a
// standard privilege.
func tableGrants(r *rowEmitter) {
	for _, c := range r.accessibleRelations(tableKind, viewKind) {
		if c.table == nil {
			continue
		}
		for _, g := range r.grantsOf(r.entryOf(c).Privileges(), ^privilege.Move, r.ownerOf(c)) {
			r.setRelationName("table", c)
			r.set("with_hierarchy", yesOrNo(g.right == privilege.Select))
			if !r.emitGrant(g) {
				return
			}
		}
	}
}

// columnGrants computes information_schema.column_privileges and role_column_grants, which list the privileges
// granted on a column or on its table.
func columnGrants(r *rowEmitter) {
	const ofColumns = privilege.Select | privilege.Insert | privilege.Update | privilege.References
	for _, c := range r.accessibleRelations(tableKind, viewKind) {
		if c.table == nil {
			continue
		}
		for _, a := range r.columnsOf(c) {
			grants := r.grantsOf(slices.Concat(r.entryOf(c).Privileges(), a.acl), ofColumns, r.ownerOf(c))
			for i, g := range grants {
				if a.dropped || slices.Contains(grants[:i], g) {
					continue
				}
				r.setRelationName("table", c)
				r.set("column_name", text(a.name))
				if !r.emitGrant(g) {
					return
				}
			}
		}
	}
}

// publicUsageGrants returns the grants on an object that every role may use, such as a table's row type.
func (r *rowEmitter) publicUsageGrants(owner object.RoleID) []grant {
	return r.grantsOf(privilege.ACL{
		{Grantee: privilege.Public, Grantor: owner, Rights: privilege.Usage}, {Grantee: owner, Grantor: owner, Rights: privilege.Usage},
	}, privilege.Usage, owner)
}

// typeUsageGrants returns the grants on a user-defined type.
func (r *rowEmitter) typeUsageGrants(d *catalog.Definition) []grant {
	e := r.Entry(d.OID, d.Class)
	return r.grantsOf(e.Privileges(), privilege.Usage, e.Owner)
}

// usageGrants computes information_schema.usage_privileges and role_usage_grants.
func usageGrants(r *rowEmitter) {
	pass := func(kind string, schema object.OID, name string, grants ...grant) bool {
		for _, g := range grants {
			r.setQualifiedName("object", r.SchemaName(schema), name)
			r.set("object_type", text(kind))
			if !r.emitGrant(g) {
				return false
			}
		}
		return true
	}
	r.eachCollation(func(schema object.OID, name string, owner object.RoleID) bool {
		return pass("COLLATION", schema, name, grant{owner, privilege.Public, privilege.Usage, false})
	})
	for _, d := range r.domains() {
		if !pass("DOMAIN", d.Schema, d.Name, r.typeUsageGrants(d)...) {
			return
		}
	}
	for _, c := range r.accessibleRelations(sequenceKind) {
		if !pass("SEQUENCE", c.schema, c.name, r.grantsOf(r.entryOf(c).Privileges(), privilege.Usage, r.ownerOf(c))...) {
			return
		}
	}
}

// typeGrants computes information_schema.udt_privileges and role_udt_grants, which list the privileges on the row
// types of tables and on composite types.
func typeGrants(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.table == nil && c.kind != compositeKind || c.kind == indexKind {
			continue
		}
		grants := r.publicUsageGrants(r.ownerOf(c))
		if c.kind == compositeKind {
			grants = r.typeUsageGrants(c.definition)
		}
		for _, g := range grants {
			r.setRelationName("udt", c)
			if !r.emitGrantAs(g, "TYPE USAGE") {
				return
			}
		}
	}
}

// routineGrants computes information_schema.routine_privileges and role_routine_grants.
func routineGrants(r *rowEmitter) {
	grants := r.publicUsageGrants(catalog.BootstrapRole)
	for _, f := range functions() {
		for _, g := range grants {
			r.setSpecificName(&f)
			r.setQualifiedName("routine", r.SchemaName(catalog.CatalogSchema), f.Name)
			if !r.emitGrantAs(g, "EXECUTE") {
				return
			}
		}
	}
	r.userRoutineGrants()
}

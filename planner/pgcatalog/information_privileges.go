package pgcatalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// grant is one privilege that a role has given to another one.
type grant struct {
	grantor, grantee object.RoleID
	right            privilege.Set
	grantable        bool
}

// grantsOf are the privileges of a list that are among some rights and that the session's role may know of.
func (r *rows) grantsOf(acl privilege.List, among privilege.Set, owner object.RoleID) (list []grant) {
	for _, it := range acl {
		if r.Actor != nil && !r.Actor.Superuser && it.Grantee != privilege.Public && !r.Actor.Has(it.Grantee) && !r.Actor.Has(it.Grantor) {
			continue
		}
		for _, right := range (it.Rights & among).Each() {
			list = append(list, grant{it.Grantor, it.Grantee, right, it.Grantable&right != 0 || it.Grantee == owner})
		}
	}
	return list
}

// passGrant sets who has given what to whom, and passes the row.
func (r *rows) passGrant(g grant) bool {
	r.set("grantor", text(r.roleName(g.grantor)))
	r.set("grantee", text("PUBLIC"))
	if g.grantee != privilege.Public {
		r.set("grantee", text(r.roleName(g.grantee)))
	}
	r.set("privilege_type", text(g.right.String()))
	r.set("is_grantable", yesOrNo(g.grantable))
	return r.pass()
}

// tableGrants is information_schema.table_privileges and role_table_grants. The standard knows no MOVE.
func tableGrants(r *rows) {
	for _, c := range r.known(tableKind, viewKind) {
		if c.table == nil {
			continue
		}
		for _, g := range r.grantsOf(r.entryOf(c).Privileges(), ^privilege.Move, r.ownerOf(c)) {
			r.ofClass("table", c)
			r.set("with_hierarchy", yesOrNo(g.right == privilege.Select))
			if !r.passGrant(g) {
				return
			}
		}
	}
}

// columnGrants is information_schema.column_privileges and role_column_grants: what was given on a column, or on its table.
func columnGrants(r *rows) {
	const ofColumns = privilege.Select | privilege.Insert | privilege.Update | privilege.References
	for _, c := range r.known(tableKind, viewKind) {
		if c.table == nil {
			continue
		}
		for _, a := range r.columnsOf(c) {
			grants := r.grantsOf(slices.Concat(r.entryOf(c).Privileges(), a.acl), ofColumns, r.ownerOf(c))
			for i, g := range grants {
				if a.dropped || slices.Contains(grants[:i], g) {
					continue
				}
				r.ofClass("table", c)
				r.set("column_name", text(a.name))
				if !r.passGrant(g) {
					return
				}
			}
		}
	}
}

// usageGrants is information_schema.usage_privileges and role_usage_grants, of sequences.
func usageGrants(r *rows) {
	for _, c := range r.known(sequenceKind) {
		for _, g := range r.grantsOf(r.entryOf(c).Privileges(), privilege.Usage, r.ownerOf(c)) {
			r.ofClass("object", c)
			r.set("object_type", text("SEQUENCE"))
			if !r.passGrant(g) {
				return
			}
		}
	}
}

// infoRoutinePrivileges is information_schema.routine_privileges: all may call all functions.
func infoRoutinePrivileges(r *rows) {
	for _, f := range functions() {
		r.routine(&f)
		r.inSchema("routine", r.SchemaName(catalog.CatalogSchema), f.Name)
		r.set("grantor", text(r.roleName(catalog.BootstrapRole)))
		r.set("grantee", text("PUBLIC"))
		r.set("privilege_type", text("EXECUTE"))
		r.set("is_grantable", yesOrNo(false))
		if !r.pass() {
			return
		}
	}
}

package pgcatalog

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// pgShdepend is pg_shdepend: what roles own, have privileges on, and have policies for, in all databases.
func pgShdepend(r *rows) {
	databaseOf := make(map[object.OID]object.OID) // by schema
	for _, d := range append(r.Databases(), &catalog.Definition{}) {
		in := r.In(d.OID)
		for _, schema := range in.Schemas {
			databaseOf[schema.ID] = in.DatabaseOID()
		}
	}
	for _, oid := range slices.Sorted(maps.Keys(r.Entries)) {
		e, t := r.Entries[oid], r.TableByOID(oid)
		database, found := databaseOf[r.SchemaOf(e)]
		if !found && e.Class != catalog.DatabaseClass { // a policy of placement
			continue
		}
		for _, d := range roleDependencies(e, t) {
			if d.on < uint32(catalog.FirstOID) { // PUBLIC, and roles that cannot be dropped
				continue
			}
			r.set("dbid", integer(database))
			r.set("classid", integer(d.class))
			r.set("objid", integer(d.object))
			r.set("objsubid", integer(d.column))
			r.set("refclassid", integer(d.onClass))
			r.set("refobjid", integer(d.on))
			r.set("deptype", text(d.kind))
			if !r.pass() {
				return
			}
		}
	}
}

// roleDependencies are the roles that an entry names, and the policies of its table, which may be nil.
func roleDependencies(e *catalog.Entry, t *catalog.Table) (list []dependency) {
	add := func(class, oid uint32, column int, kind string, roles ...object.RoleID) {
		for _, role := range roles {
			list = append(list, dependency{class, oid, column, authRelation, uint32(role), 0, kind})
		}
	}
	class, oid := classOf(e.Class), uint32(e.OID)
	add(class, oid, 0, "o", e.Owner)
	add(class, oid, 0, "a", rolesIn(e.ACL, e.Owner)...)
	if t == nil {
		return list
	}
	for _, i := range slices.Sorted(maps.Keys(e.Columns)) {
		if t.PrivilegeColumnName(i) != "" {
			add(class, oid, i+1, "a", rolesIn(e.Columns[i], e.Owner)...)
		}
	}
	for i, p := range t.Security.Policies {
		add(policyRelation, partOID(t, firstPolicy+part(i)), 0, "r", p.Roles...)
	}
	return list
}

// rolesIn are those that have, or have given, privileges of a list, but for the owner.
func rolesIn(acl privilege.List, owner object.RoleID) (roles []object.RoleID) {
	for _, it := range acl {
		roles = append(roles, it.Grantee, it.Grantor)
	}
	slices.Sort(roles)
	return slices.DeleteFunc(slices.Compact(roles), func(role object.RoleID) bool { return role == owner })
}

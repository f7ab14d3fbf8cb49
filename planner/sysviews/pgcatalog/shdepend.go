package pgcatalog

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// pgShdepend computes pg_shdepend. For all databases, it lists the objects that depend on a role through ownership,
// privileges or row security policies.
func pgShdepend(r *rowEmitter) {
	databaseOf := make(map[object.OID]object.OID) // schema OID to database OID
	for _, d := range append(r.Databases(), &catalog.Definition{}) {
		in := r.ForDatabase(d.OID)
		for schema := range in.Schemas.All() {
			databaseOf[schema.ID] = in.DatabaseOID()
		}
	}
	for _, oid := range slices.Sorted(r.Entries.Keys()) {
		e, t := r.Entries.Get(oid), r.TableByOID(oid)
		database, found := databaseOf[r.SchemaOf(e)]
		if e.Class == catalog.PublicationClass {
			database, found = catalog.DatabaseOrInitial(r.DatabaseOfEntry(e)), true
		}
		if !found && e.Class != catalog.DatabaseClass { // a placement policy
			continue
		}
		for _, d := range roleDependencies(e, t) {
			if d.on < uint32(catalog.FirstOID) { // PUBLIC, and roles that cannot be dropped
				continue
			}
			r.set("dbid", integer(database))
			r.set("classid", integer(d.class))
			r.set("objid", integer(d.object))
			r.set("objsubid", integer(r.AttributeNumber(object.OID(d.object), d.column)))
			r.set("refclassid", integer(d.onClass))
			r.set("refobjid", integer(d.on))
			r.set("deptype", text(d.kind))
			if !r.emit() {
				return
			}
		}
	}
}

// roleDependencies returns the dependencies of an object on roles: its owner, the roles in its ACLs, and the roles
// in its row security policies. t is nil if the object is not a table or view.
func roleDependencies(e *catalog.Entry, t *catalog.Table) (list []dependency) {
	add := func(class, oid uint32, column int, kind string, roles ...object.RoleID) {
		for _, role := range roles {
			list = append(list, dependency{class, oid, column, authRelation, uint32(role), 0, kind})
		}
	}
	class, oid := catalogOIDOf(e.Class), uint32(e.OID)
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
		add(policyRelation, partOID(t, firstPolicy+subobjectNumber(i)), 0, "r", p.Roles...)
	}
	return list
}

// rolesIn returns the grantees and grantors in acl, except for the owner.
func rolesIn(acl privilege.ACL, owner object.RoleID) (roles []object.RoleID) {
	for _, it := range acl {
		roles = append(roles, it.Grantee, it.Grantor)
	}
	slices.Sort(roles)
	return slices.DeleteFunc(slices.Compact(roles), func(role object.RoleID) bool { return role == owner })
}

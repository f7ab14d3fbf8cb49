package pgcatalog

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// pgAuthid computes pg_authid.
func pgAuthid(r *rowEmitter) {
	r.roles(func(role *catalog.Role) datum.Datum { return textOrNull(role.Secret) })
}

// pgRoles computes the view pg_roles, which masks all passwords.
func pgRoles(r *rowEmitter) {
	r.roles(func(*catalog.Role) datum.Datum { return text("********") })
}

func (r *rowEmitter) roles(secret func(*catalog.Role) datum.Datum) {
	for i := range r.Roles {
		role := &r.Roles[i]
		r.set("oid", integer(role.ID))
		r.set("rolname", text(role.Name))
		r.set("rolsuper", datum.NewBool(role.Superuser))
		r.set("rolinherit", datum.NewBool(!role.NoInherit))
		r.set("rolcreaterole", datum.NewBool(role.CreateRole))
		r.set("rolcreatedb", datum.NewBool(role.CreateDB))
		r.set("rolcanlogin", datum.NewBool(role.Login))
		r.set("rolreplication", datum.NewBool(role.Replication))
		r.set("rolbypassrls", datum.NewBool(role.BypassRLS))
		r.set("rolconnlimit", integer(role.ConnectionLimit))
		r.set("rolpassword", secret(role))
		r.set("rolvaliduntil", datum.TimestampTZOf(role.ValidUntil))
		if r.relation.Name == "pg_roles" {
			r.set("rolconfig", r.settingsOf(role.ID, ""))
		}
		if !r.emit() {
			return
		}
	}
}

// settingsOf returns the parameter defaults that are set for a role, a database or both, as an array of name=value
// strings. It returns NULL if there are none.
func (s *Source) settingsOf(role object.RoleID, database string) datum.Datum {
	var list []datum.Datum
	for _, set := range s.Snapshot.Settings {
		if set.Role == role && set.Database == database {
			list = append(list, text(set.Name+"="+set.Value))
		}
	}
	if list == nil {
		return datum.Null
	}
	return datum.NewArray(datum.Text, list)
}

// pgUser computes pg_user and pg_shadow, which list the roles that can log in.
func pgUser(r *rowEmitter) {
	shadow := r.relation.Name == "pg_shadow"
	for i := range r.Roles {
		role := &r.Roles[i]
		if !role.Login {
			continue
		}
		r.set("usename", text(role.Name))
		r.set("usesysid", integer(role.ID))
		r.set("usecreatedb", datum.NewBool(role.CreateDB))
		r.set("usesuper", datum.NewBool(role.Superuser))
		r.set("userepl", datum.NewBool(role.Replication))
		r.set("usebypassrls", datum.NewBool(role.BypassRLS))
		r.set("passwd", text("********"))
		if shadow {
			r.set("passwd", textOrNull(role.Secret))
		}
		r.set("valuntil", datum.TimestampTZOf(role.ValidUntil))
		r.set("useconfig", r.settingsOf(role.ID, ""))
		if !r.emit() {
			return
		}
	}
}

// pgGroup computes pg_group, which lists the roles that cannot log in, with their members.
func pgGroup(r *rowEmitter) {
	for i := range r.Roles {
		role := &r.Roles[i]
		if role.Login {
			continue
		}
		members := []datum.Datum{}
		for k := range r.Roles {
			for _, m := range r.Roles[k].MemberOf {
				if m.Role == role.ID {
					members = append(members, integer(r.Roles[k].ID))
				}
			}
		}
		r.set("groname", text(role.Name))
		r.set("grosysid", integer(role.ID))
		r.set("grolist", datum.NewArray(datum.OID, members))
		if !r.emit() {
			return
		}
	}
}

// pgAuthMembers computes pg_auth_members.
func pgAuthMembers(r *rowEmitter) {
	for i := range r.Roles {
		for _, m := range r.Roles[i].MemberOf {
			r.set("roleid", integer(m.Role))
			r.set("member", integer(r.Roles[i].ID))
			r.set("grantor", integer(catalog.BootstrapRole))
			r.set("admin_option", datum.NewBool(m.Admin))
			if !r.emit() {
				return
			}
		}
	}
}

// pgDbRoleSetting computes pg_db_role_setting.
func pgDbRoleSetting(r *rowEmitter) {
	type owner struct {
		role     object.RoleID
		database string
	}
	seen := make(map[owner]bool)
	for _, set := range r.Snapshot.Settings {
		o := owner{set.Role, set.Database}
		other := r.DatabaseNamed(o.database)
		if seen[o] || o.database != "" && o.database != r.FirstDatabase && other == nil {
			continue
		}
		seen[o] = true
		if other != nil {
			r.set("setdatabase", integer(other.OID))
		} else if o.database != "" {
			r.set("setdatabase", integer(catalog.Database))
		}
		r.set("setrole", integer(o.role))
		r.set("setconfig", r.settingsOf(o.role, o.database))
		if !r.emit() {
			return
		}
	}
}

// pgDefaultACL computes pg_default_acl.
func pgDefaultACL(r *rowEmitter) {
	kinds := map[catalog.ObjectClass]string{catalog.TableClass: "r", catalog.SequenceClass: "S", catalog.SchemaClass: "n", catalog.RoutineClass: "f", catalog.TypeClass: "T"}
	for i := range r.Roles {
		for _, d := range r.Roles[i].DefaultPrivileges {
			if d.Database != r.Snapshot.Database {
				continue
			}
			r.set("defaclrole", integer(r.Roles[i].ID))
			r.set("defaclnamespace", integer(d.Schema))
			r.set("defaclobjtype", text(kinds[d.Class]))
			r.set("defaclacl", r.acl(d.ACL))
			if !r.emit() {
				return
			}
		}
	}
}

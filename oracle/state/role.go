package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Limits on roles.
const (
	maxRoleName    = 63
	maxSecret      = 1 << 10
	maxMemberships = 1000 // memberships per role
)

// checkRoles rejects roles that are malformed or too large to store.
func checkRoles(c *catalog.RoleChange) error {
	for _, r := range c.Set {
		if r.Name == "" || len(r.Name) > maxRoleName || len(r.Secret) > maxSecret {
			return pgerror.New(pgerror.InternalError, "role descriptor is malformed")
		}
		if len(r.Comment) > maxComments {
			return pgerror.New(pgerror.ProgramLimitExceeded, "the comment on a role can have at most %d bytes, not %d", maxComments, len(r.Comment))
		}
		grants := 0
		for _, d := range r.DefaultPrivileges {
			grants += 1 + len(d.ACL)
		}
		if grants > maxGrants {
			return pgerror.New(pgerror.ProgramLimitExceeded, "a role can have at most %d default privileges, not %d", maxGrants, grants)
		}
		if len(r.MemberOf) > maxMemberships {
			return pgerror.New(pgerror.ProgramLimitExceeded, "a role can be a member of at most %d roles, not %d", maxMemberships, len(r.MemberOf))
		}
	}
	return nil
}

func (s *state) loadRole(_, v []byte) error {
	var r catalog.Role
	if err := format.Unmarshal(v, &r); err != nil {
		return err
	}
	if object.OID(r.ID) < firstOID { // replaces a predefined role; these are loaded first
		s.roles = catalog.WithRole(s.roles, r)
	} else {
		s.roles = append(s.roles, r) // loadState sorts the roles afterwards
	}
	return nil
}

func (s *state) loadSettings(_, v []byte) error { return format.Unmarshal(v, &s.settings) }

func (t *applyContext) changeRoles(c *changeRoles) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		var install func()
		if install, r.Err = t.prepareRoles(&c.Change); r.Err == nil {
			install()
		}
		return false
	})
}

// prepareRoles validates a change of roles and returns a function that applies it, or an error.
func (t *applyContext) prepareRoles(c *catalog.RoleChange) (install func(), failure *pgerror.Error) {
	first := t.NextOID
	next, changed, failure := c.Apply(t.roles, func() object.RoleID { return object.RoleID(t.newOID()) }, t.tick)
	if failure == nil {
		failure = t.checkRolesUnused(c.Drop)
	}
	if failure == nil {
		failure = t.checkDefaultPrivileges(c.Set)
	}
	if failure == nil && slices.ContainsFunc(c.Settings, t.databaseRenamedOrDropped) {
		failure = ErrDefinitionChanged()
	}
	settings := t.settings
	if failure == nil {
		settings, failure = c.ApplySettings(t.settings)
	}
	if failure == nil && len(next) > maxRoles {
		failure = pgerror.New(pgerror.ProgramLimitExceeded, "cannot have more than %d roles", maxRoles)
	}
	if failure != nil {
		t.NextOID = first
		return nil, failure
	}
	return func() {
		for _, gone := range c.Drop {
			t.store.delete(numberKey(keyRole, uint64(gone.ID)))
		}
		for i := range changed {
			t.store.setJSON(numberKey(keyRole, uint64(changed[i].ID)), &changed[i])
		}
		if !slices.Equal(settings, t.settings) {
			t.store.setJSON([]byte{keySettings}, settings)
		}
		t.roles, t.settings, t.catalogChanged = next, settings, true
	}, nil
}

// Settings refer to a database by name. When a database is renamed or dropped, no setting may be left under its old
// name, because that setting would apply to the next database with the name.

// databaseRenamedOrDropped reports whether the database c.DatabaseOID has been dropped or is no longer called
// c.Database.
func (t *applyContext) databaseRenamedOrDropped(c catalog.SettingChange) bool {
	return c.DatabaseOID != 0 && (t.Definitions.Get(c.DatabaseOID) == nil || t.Definitions.Get(c.DatabaseOID).Name != c.Database)
}

// hasSettings reports whether a definition is a database with settings.
func (t *applyContext) hasSettings(d *catalog.Definition) bool {
	return d.Class == catalog.DatabaseClass && slices.ContainsFunc(t.settings, func(s catalog.Setting) bool { return s.Database == d.Name })
}

// checkDefaultPrivileges rejects default privileges that refer to a dropped database, schema or role.
func (t *applyContext) checkDefaultPrivileges(roles []catalog.Role) *pgerror.Error {
	for i := range roles {
		for _, d := range roles[i].DefaultPrivileges {
			if d.Database != 0 && t.Definitions.Get(d.Database) == nil || d.Schema != 0 && t.checkSchemaExists(d.Schema) != nil || !t.aclRolesExist(d.ACL) {
				return pgerror.New(pgerror.SerializationFailure, "an object named in the default privileges of role \"%s\" was dropped by another statement", roles[i].Name)
			}
		}
	}
	return nil
}

// removeDefaults removes the default privileges that refer to the dropped schemas and databases in gone.
func (t *applyContext) removeDefaults(gone map[object.OID]bool) {
	inGone := func(d catalog.DefaultPrivileges) bool { return gone[d.Schema] || gone[d.Database] }
	var roles []catalog.Role
	for i, r := range t.roles {
		if slices.ContainsFunc(r.DefaultPrivileges, inGone) {
			if roles == nil {
				roles = slices.Clone(t.roles)
			}
			r.DefaultPrivileges, r.Version = slices.DeleteFunc(slices.Clone(r.DefaultPrivileges), inGone), t.tick()
			roles[i] = r
			t.store.setJSON(numberKey(keyRole, uint64(r.ID)), &r)
		}
	}
	if roles != nil {
		t.roles, t.catalogChanged = roles, true
	}
}

// checkRolesUnused rejects dropping roles that own an object or appear in an access control list, a default
// privilege or a row security policy. Such a dependency was added after the drop was planned.
func (t *applyContext) checkRolesUnused(drop []catalog.Role) *pgerror.Error {
	if len(drop) == 0 {
		return nil
	}
	needed := t.mentionedRoles()
	for i := range drop {
		if needed[drop[i].ID] {
			return pgerror.New(pgerror.SerializationFailure, "another statement created a dependency on role \"%s\"", drop[i].Name)
		}
	}
	return nil
}

func (s *state) mentionedRoles() map[object.RoleID]bool {
	mentioned := make(map[object.RoleID]bool)
	add := func(l privilege.ACL) {
		for i := range l {
			mentioned[l[i].Grantee], mentioned[l[i].Grantor] = true, true
		}
	}
	for i := range s.roles {
		for _, d := range s.roles[i].DefaultPrivileges {
			mentioned[s.roles[i].ID] = true
			add(d.ACL)
		}
	}
	for e := range s.Entries.Values() {
		if s.IsShadow(e) {
			continue
		}
		mentioned[e.Owner] = true
		add(e.ACL)
		for _, l := range e.Columns {
			add(l)
		}
	}
	for table := range s.Tables.Values() {
		for i := range table.Security.Policies {
			for _, id := range table.Security.Policies[i].Roles {
				mentioned[id] = true
			}
		}
	}
	return mentioned
}

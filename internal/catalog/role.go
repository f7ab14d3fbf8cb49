package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Role is a user, or a group of users.
type Role struct {
	ID   object.RoleID `json:"id"`
	Name string        `json:"name"`
	// Version is the oracle's logical clock at the time the role was created or last changed.
	Version uint64 `json:"version"`

	Superuser   bool `json:"superuser,omitempty"`
	CreateRole  bool `json:"createRole,omitempty"`
	CreateDB    bool `json:"createDB,omitempty"`
	Login       bool `json:"login,omitempty"`
	NoInherit   bool `json:"noInherit,omitempty"`
	Replication bool `json:"replication,omitempty"`
	BypassRLS   bool `json:"bypassRLS,omitempty"`
	// ConnectionLimit is the maximum number of sessions of the role on each node. A negative value means no limit.
	ConnectionLimit int `json:"connections"`
	// ValidUntil is the time at which the password expires. The zero value means never.
	ValidUntil time.Time `json:"validUntil,omitzero"`
	// Secret is the password verifier (see auth.NewSecret). It is empty if the role has no password.
	Secret string `json:"secret,omitempty"`
	// MemberOf lists the roles that this role is a direct member of.
	MemberOf []Membership `json:"memberOf,omitempty"`
	Comment  string       `json:"comment,omitempty"`
	// DefaultPrivileges holds the changes that ALTER DEFAULT PRIVILEGES has made for this role.
	DefaultPrivileges []DefaultPrivileges `json:"defaults,omitempty"`
}

// Membership records that a role is a member of another role.
type Membership struct {
	Role object.RoleID `json:"role"`
	// Admin is the ADMIN OPTION: the member can grant the role to others.
	Admin bool `json:"admin,omitempty"`
}

// Bootstrap returns the initial superuser role. It cannot be dropped.
func Bootstrap() Role {
	return Role{
		ID: BootstrapRole, Name: "postgres", Superuser: true, CreateRole: true, CreateDB: true, Login: true, Replication: true,
		BypassRLS: true, ConnectionLimit: -1,
	}
}

// BootstrapRole is the ID of the Bootstrap role, which is the same as in PostgreSQL.
const BootstrapRole object.RoleID = 10

// RoleChange asks the oracle to create, replace and drop roles atomically. A role in Set without an ID is created. A
// role with an ID replaces the existing one, and must carry the Version that it was derived from. The change fails
// with 40001 if that version is no longer current.
type RoleChange struct {
	Set  []Role `json:"set"`
	Drop []Role `json:"drop"`
	// Settings lists changes to settings, which are applied in order. The settings of a dropped role are removed
	// automatically.
	Settings []SettingChange `json:"settings,omitempty"`
}

// ApplySettings returns the settings that result from the change. It does not modify its argument.
func (c *RoleChange) ApplySettings(settings []Setting) ([]Setting, *pgerror.Error) {
	for i := range c.Settings {
		var failure *pgerror.Error
		if settings, failure = c.Settings[i].Apply(settings); failure != nil {
			return nil, failure
		}
	}
	if len(c.Drop) == 0 {
		return settings, nil
	}
	dropped := c.dropped()
	return slices.DeleteFunc(slices.Clone(settings), func(s Setting) bool { return dropped[s.Role] }), nil
}

func (c *RoleChange) dropped() map[object.RoleID]bool {
	dropped := make(map[object.RoleID]bool, len(c.Drop))
	for i := range c.Drop {
		dropped[c.Drop[i].ID] = true
	}
	return dropped
}

// Apply applies the change without modifying the given slice. It returns two lists: all resulting roles, sorted by
// name, and the roles that were created or changed. Created roles get their IDs from newID, and all roles in the
// second list get their versions from newVersion. Memberships in a dropped role are removed.
func (c *RoleChange) Apply(roles []Role, newID func() object.RoleID, newVersion func() uint64) (next, changed []Role, failure *pgerror.Error) {
	set := newRoleSet(roles)
	for i := range c.Drop {
		gone := &c.Drop[i]
		if failure = set.checkConflict(gone); failure != nil {
			return nil, nil, failure
		}
		if gone.Predefined() {
			return nil, nil, pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop role %s because it is required by the database system", gone.Name)
		}
		set.remove(gone.ID)
	}
	dropped := c.dropped()
	isDropped := func(m Membership) bool { return dropped[m.Role] }
	for _, r := range roles {
		if len(dropped) > 0 && !dropped[r.ID] && slices.ContainsFunc(r.MemberOf, isDropped) {
			r.MemberOf = slices.DeleteFunc(slices.Clone(r.MemberOf), isDropped)
			changed = append(changed, r)
		}
	}
	for _, r := range c.Set {
		if failure = set.checkConflict(&r); failure != nil {
			return nil, nil, failure
		}
		if r.ID == 0 {
			r.ID = newID()
		}
		set.put(&r)
		changed = append(changed, r)
	}
	for i := range changed {
		changed[i].Version = newVersion()
		set.put(&changed[i])
	}
	return set.list(roles, changed), changed, nil
}

// roleSet indexes roles by ID and by name while a RoleChange is applied.
type roleSet struct {
	byID   map[object.RoleID]*Role
	byName map[string]*Role
}

func newRoleSet(roles []Role) roleSet {
	s := roleSet{make(map[object.RoleID]*Role, len(roles)), make(map[string]*Role, len(roles))}
	for i := range roles {
		s.put(&roles[i])
	}
	return s
}

// put adds a role, replacing any role with the same ID.
func (s roleSet) put(r *Role) {
	s.remove(r.ID)
	s.byID[r.ID], s.byName[r.Name] = r, r
}

func (s roleSet) remove(id object.RoleID) {
	if r := s.byID[id]; r != nil {
		delete(s.byID, id)
		delete(s.byName, r.Name)
	}
}

// checkConflict returns an error if r was changed concurrently or if another role has its name.
func (s roleSet) checkConflict(r *Role) *pgerror.Error {
	if other := s.byName[r.Name]; other != nil && other.ID != r.ID {
		return pgerror.New(pgerror.DuplicateObject, "role \"%s\" already exists", r.Name)
	}
	if was := s.byID[r.ID]; r.ID != 0 && (was == nil || was.Version != r.Version) {
		return pgerror.New(pgerror.SerializationFailure, "role \"%s\" was changed by another statement", r.Name)
	}
	return nil
}

// list returns the roles in the set, sorted by name. The arguments are the slices that hold the original and the
// changed roles. list finds the roles by scanning these slices, so every pointer in the set must point into one of
// them.
func (s roleSet) list(were, changed []Role) []Role {
	list := make([]Role, 0, len(s.byID))
	for _, roles := range [][]Role{were, changed} {
		for i := range roles {
			if s.byID[roles[i].ID] == &roles[i] {
				list = append(list, roles[i])
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Role) int { return strings.Compare(a.Name, b.Name) }) // the list is almost sorted already
	return list
}

// WithRole returns a copy of roles with r added, replacing any role with the same ID.
func WithRole(roles []Role, r Role) []Role {
	roles = withoutRole(roles, r.ID)
	at, _ := slices.BinarySearchFunc(roles, r.Name, compareRole)
	return slices.Insert(roles, at, r)
}

func withoutRole(roles []Role, id object.RoleID) []Role {
	return slices.DeleteFunc(slices.Clone(roles), func(r Role) bool { return r.ID == id })
}

func compareRole(r Role, name string) int { return strings.Compare(r.Name, name) }

// Role returns the role with the given name, or nil if there is none.
func (s *Snapshot) Role(name string) *Role {
	at, found := slices.BinarySearchFunc(s.Roles, name, compareRole)
	if !found {
		return nil
	}
	return &s.Roles[at]
}

// RoleByID returns the role with the given ID, or nil if there is none.
func (s *Snapshot) RoleByID(id object.RoleID) *Role {
	if i := slices.IndexFunc(s.Roles, func(r Role) bool { return r.ID == id }); i >= 0 {
		return &s.Roles[i]
	}
	return nil
}

// IsMember reports whether one role is a direct or indirect member of another. Every role is a member of itself.
func (s *Snapshot) IsMember(role, of object.RoleID) bool {
	return role == of || s.anyMembership(role, func(m Membership) bool { return m.Role == of })
}

// HasAdminOption reports whether the first role may grant membership in the second role to others. It may if it has
// the ADMIN OPTION on the second role, either directly or through a role that it is a member of.
func (s *Snapshot) HasAdminOption(role, to object.RoleID) bool {
	return s.anyMembership(role, func(m Membership) bool { return m.Role == to && m.Admin })
}

// anyMembership reports whether fn returns true for any direct or indirect membership of role.
func (s *Snapshot) anyMembership(role object.RoleID, fn func(Membership) bool) bool {
	seen := make(map[object.RoleID]bool)
	var search func(id object.RoleID) bool
	search = func(id object.RoleID) bool {
		r := s.RoleByID(id)
		if r == nil || seen[id] {
			return false
		}
		seen[id] = true
		return slices.ContainsFunc(r.MemberOf, func(m Membership) bool { return fn(m) || search(m.Role) })
	}
	return search(role)
}

package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Role is a user, or a group of users.
type Role struct {
	ID   object.RoleID `json:"id"`
	Name string        `json:"name"`
	// Version is the oracle's clock when the role was made, or changed last.
	Version uint64 `json:"version"`

	Superuser   bool `json:"superuser,omitempty"`
	CreateRole  bool `json:"createRole,omitempty"`
	CreateDB    bool `json:"createDB,omitempty"`
	Login       bool `json:"login,omitempty"`
	NoInherit   bool `json:"noInherit,omitempty"`
	Replication bool `json:"replication,omitempty"`
	BypassRLS   bool `json:"bypassRLS,omitempty"`
	// Connections bounds the sessions of the role on a node; negative: no bound.
	Connections int `json:"connections"`
	// ValidUntil is when the password ends; zero: never.
	ValidUntil time.Time `json:"validUntil,omitzero"`
	// Secret is what the password is checked by (auth.NewSecret); empty: it has none.
	Secret string `json:"secret,omitempty"`
	// MemberOf are the roles that it is a member of.
	MemberOf []Membership `json:"memberOf,omitempty"`
	Comment  string       `json:"comment,omitempty"`
	// Defaults are the privileges on what it will make, as far as they were changed.
	Defaults []Defaults `json:"defaults,omitempty"`
}

// Membership is that of one role in another.
type Membership struct {
	Role object.RoleID `json:"role"`
	// Admin says that the member may make others members.
	Admin bool `json:"admin,omitempty"`
}

// Bootstrap is the role that every database begins with. It cannot be dropped.
func Bootstrap() Role {
	return Role{
		ID: BootstrapRole, Name: "postgres", Superuser: true, CreateRole: true, CreateDB: true, Login: true, Replication: true,
		BypassRLS: true, Connections: -1,
	}
}

// BootstrapRole is the id of Bootstrap, as PostgreSQL has it.
const BootstrapRole object.RoleID = 10

// RoleChange asks the oracle to make, replace and remove roles, all or none. Those with an
// ID replace the role that has it, in the Version that they were made from; another one there
// is 40001. Those without are new.
type RoleChange struct {
	Set  []Role `json:"set"`
	Drop []Role `json:"drop"`
	// Settings are changed in their order. Those of a role that is dropped are removed.
	Settings []SettingChange `json:"settings,omitempty"`
}

// ApplySettings makes the change of settings; the old ones stay as they are.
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

// Apply makes the change. It returns all roles, ascending by name, and those that were changed or
// made, which newID and newVersion have numbered; roles stays as it is. Who was a member of a role
// that is dropped is one no more.
func (c *RoleChange) Apply(roles []Role, newID func() object.RoleID, newVersion func() uint64) (next, changed []Role, failure *pgerror.Error) {
	set := newRoleSet(roles)
	for i := range c.Drop {
		gone := &c.Drop[i]
		if failure = set.refuse(gone); failure != nil {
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
		if failure = set.refuse(&r); failure != nil {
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

// roleSet is roles while they are changed.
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

// put adds a role, which replaces that of the same id.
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

// refuse says why a role cannot be replaced: it was changed meanwhile, or another one has its
// name.
func (s roleSet) refuse(r *Role) *pgerror.Error {
	if other := s.byName[r.Name]; other != nil && other.ID != r.ID {
		return pgerror.New(pgerror.DuplicateObject, "role \"%s\" already exists", r.Name)
	}
	if was := s.byID[r.ID]; r.ID != 0 && (was == nil || was.Version != r.Version) {
		return pgerror.New(pgerror.SerializationFailure, "role \"%s\" was changed by another statement", r.Name)
	}
	return nil
}

// list returns the roles, ascending by name. Each is among those that there were, or those that were changed.
func (s roleSet) list(were, changed []Role) []Role {
	list := make([]Role, 0, len(s.byID))
	for _, roles := range [][]Role{were, changed} {
		for i := range roles {
			if s.byID[roles[i].ID] == &roles[i] {
				list = append(list, roles[i])
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Role) int { return strings.Compare(a.Name, b.Name) }) // most are in order
	return list
}

// WithRole returns roles with one more, which replaces that of the same id.
func WithRole(roles []Role, r Role) []Role {
	roles = withoutRole(roles, r.ID)
	at, _ := slices.BinarySearchFunc(roles, r.Name, compareRole)
	return slices.Insert(roles, at, r)
}

func withoutRole(roles []Role, id object.RoleID) []Role {
	return slices.DeleteFunc(slices.Clone(roles), func(r Role) bool { return r.ID == id })
}

func compareRole(r Role, name string) int { return strings.Compare(r.Name, name) }

// Role finds a role by its name; nil if there is none.
func (s *Snapshot) Role(name string) *Role {
	at, found := slices.BinarySearchFunc(s.Roles, name, compareRole)
	if !found {
		return nil
	}
	return &s.Roles[at]
}

// RoleByID finds a role; nil if there is none.
func (s *Snapshot) RoleByID(id object.RoleID) *Role {
	if i := slices.IndexFunc(s.Roles, func(r Role) bool { return r.ID == id }); i >= 0 {
		return &s.Roles[i]
	}
	return nil
}

// Member reports whether a role is, itself or over others, a member of a role. Every role is a
// member of itself.
func (s *Snapshot) Member(role, of object.RoleID) bool {
	return role == of || s.anyMembership(role, func(m Membership) bool { return m.Role == of })
}

// Admits reports whether a role may make others members of a role: it has the admin option itself,
// or a role has it that it is a member of.
func (s *Snapshot) Admits(role, to object.RoleID) bool {
	return s.anyMembership(role, func(m Membership) bool { return m.Role == to && m.Admin })
}

// anyMembership reports whether fn is true for a membership of a role, or of one that it is a member
// of.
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

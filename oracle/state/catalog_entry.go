package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// maxGrants limits the total number of items in the access control lists of a catalog entry.
const maxGrants = 10000

// maxComments limits the total size in bytes of the comments in a catalog entry.
const maxComments = 256 << 10

// checkEntries rejects catalog entries that are incomplete or too large to store.
func checkEntries(c *catalog.EntryChange) error {
	for i := range c.Set {
		e := &c.Set[i]
		if e.OID == 0 || e.Owner == 0 {
			return pgerror.New(pgerror.InternalError, "catalog entry of a %s is incomplete", e.Class)
		}
		n := len(e.ACL)
		for _, l := range e.Columns {
			n += len(l)
		}
		if err := checkComments(e.Class, e.Comments); err != nil {
			return err
		}
		if n > maxGrants {
			return pgerror.New(pgerror.ProgramLimitExceeded, "a %s can have at most %d grants, not %d", e.Class, maxGrants, n)
		}
	}
	return nil
}

// checkComments rejects comments whose total size exceeds maxComments.
func checkComments(class catalog.ObjectClass, comments []catalog.Comment) error {
	size := 0
	for _, c := range comments {
		size += len(c.Text) + len(c.Name)
	}
	if size > maxComments {
		return pgerror.New(pgerror.ProgramLimitExceeded, "comments on a %s and its parts can total at most %d bytes, not %d", class, maxComments, size)
	}
	return nil
}

func entryKey(id object.OID) []byte { return numberKey(keyEntry, uint64(id)) }

func (s *state) loadEntry(_, v []byte) error {
	e := new(catalog.Entry)
	if err := format.Unmarshal(v, e); err != nil {
		return err
	}
	s.putEntry(e)
	return nil
}

func (s *state) putEntry(e *catalog.Entry) {
	s.countUsage(e.OID, -1)
	s.PutEntry(e)
	s.countUsage(e.OID, 1)
}

func (t *applyContext) setEntry(e *catalog.Entry) {
	e.Version = t.tick()
	t.putEntry(e)
	t.store.setJSON(entryKey(e.OID), e)
	t.catalogChanged = true
}

func (t *applyContext) removeEntry(id object.OID) {
	if t.Entries.Get(id) != nil {
		t.countUsage(id, -1)
		t.RemoveEntry(id)
		t.store.delete(entryKey(id))
		t.catalogChanged = true
	}
}

// createEntry creates the catalog entry (owner, privileges and comments) of a new catalog object.
func (t *applyContext) createEntry(id object.OID, c catalog.ObjectClass, in catalog.PrivilegeScope, owner object.RoleID, comments ...catalog.Comment) {
	if owner == 0 {
		owner = catalog.BootstrapRole
	}
	role := t.role(owner)
	if role == nil {
		role = &catalog.Role{ID: owner}
	}
	e := role.NewEntry(id, c, in)
	e.Comments = comments
	t.setEntry(e)
}

// ownerOf returns the owner of a catalog object, or the bootstrap role if the object has no catalog entry.
func (s *state) ownerOf(id object.OID) object.RoleID {
	if e := s.Entries.Get(id); e != nil {
		return e.Owner
	}
	return catalog.BootstrapRole
}

// newOID allocates the next OID.
func (t *applyContext) newOID() object.OID {
	t.NextOID++
	return t.NextOID - 1
}

func (t *applyContext) roleExists(id object.RoleID) bool { return t.role(id) != nil }

// role returns the role with the given id, or nil.
func (t *applyContext) role(id object.RoleID) *catalog.Role {
	if len(t.roles) == 0 {
		return nil
	}
	if t.firstRole != &t.roles[0] {
		t.firstRole, t.roleAt = &t.roles[0], make(map[object.RoleID]int, len(t.roles))
		for i := range t.roles {
			t.roleAt[t.roles[i].ID] = i
		}
	}
	if i, found := t.roleAt[id]; found {
		return &t.roles[i]
	}
	return nil
}

// entryExists reports whether the catalog object that e describes exists.
func (t *applyContext) entryExists(e *catalog.Entry) bool {
	if t.Entries.Get(e.OID) != nil {
		return true
	}
	switch e.Class { // an object without an entry has the default owner and privileges
	case catalog.TableClass:
		return t.TableByOID(e.OID) != nil
	case catalog.SchemaClass:
		return t.schemaByID(e.OID) != nil
	case catalog.DatabaseClass:
		return e.OID == catalog.Database
	}
	return false
}

func (t *applyContext) changeEntries(c *changeEntries) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		if r.Err = t.validateEntries(c.Change.Set); r.Err == nil {
			t.setEntries(c.Change.Set)
		}
		return false
	})
}

// validateEntries rejects catalog entries that are based on an outdated version or that refer to a dropped object
// or role.
func (t *applyContext) validateEntries(set []catalog.Entry) *pgerror.Error {
	for i := range set {
		e, version := &set[i], uint64(0)
		if old := t.Entries.Get(e.OID); old != nil {
			version = old.Version
		}
		if version != e.Version || !t.entryExists(e) || !t.entryRolesExist(e) {
			return pgerror.New(pgerror.SerializationFailure, "the privileges on a %s were changed by another statement", e.Class)
		}
	}
	return nil
}

func (t *applyContext) setEntries(set []catalog.Entry) {
	for _, e := range set {
		t.setEntry(&e)
	}
}

// entryRolesExist reports whether all roles named in a catalog entry exist.
func (t *applyContext) entryRolesExist(e *catalog.Entry) bool {
	if !t.roleExists(e.Owner) || !t.aclRolesExist(e.ACL) {
		return false
	}
	for _, l := range e.Columns {
		if !t.aclRolesExist(l) {
			return false
		}
	}
	return true
}

// aclRolesExist reports whether all roles named in an access control list exist.
func (t *applyContext) aclRolesExist(l privilege.ACL) bool {
	known := func(id object.RoleID) bool { return id == privilege.Public || t.roleExists(id) }
	return !slices.ContainsFunc(l, func(it privilege.ACLItem) bool { return !known(it.Grantee) || !known(it.Grantor) })
}

// checkOwnerExists returns an error if the owner role was dropped concurrently.
func (t *applyContext) checkOwnerExists(owner object.RoleID) *pgerror.Error {
	if owner == 0 || t.roleExists(owner) {
		return nil
	}
	return pgerror.New(pgerror.SerializationFailure, "the role was dropped by another statement")
}

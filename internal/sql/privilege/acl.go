package privilege

import (
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// Public is the grantee that stands for every role.
const Public object.RoleID = 0

// ACLItem holds the privileges that one role has granted to another, like PostgreSQL's aclitem.
type ACLItem struct {
	Grantee object.RoleID `json:"grantee,omitempty"` // a role, or Public
	Grantor object.RoleID `json:"grantor"`
	Rights  Set           `json:"rights"`
	// Grantable is the subset of Rights that the grantee may grant to others.
	Grantable Set `json:"grantable,omitempty"`
}

// ACL is an access control list. A shared ACL must never be modified.
type ACL []ACLItem

// PrivilegesOf returns the privileges that are granted to Public or to any role for which has(role) is true.
func (l ACL) PrivilegesOf(has func(object.RoleID) bool) (all Set) {
	for i := range l {
		if it := &l[i]; it.Grantee == Public || has(it.Grantee) {
			all |= it.Rights
		}
	}
	return all
}

// Mentions reports whether a role appears in the list as a grantee or grantor.
func (l ACL) Mentions(role object.RoleID) bool {
	for i := range l {
		if l[i].Grantee == role || l[i].Grantor == role {
			return true
		}
	}
	return false
}

// Text formats the item as PostgreSQL does: "grantee=privileges/grantor", with an asterisk after each privilege
// that has the grant option.
func (it *ACLItem) Text(name func(object.RoleID) string) string {
	var b strings.Builder
	if it.Grantee != Public {
		b.WriteString(quote(name(it.Grantee)))
	}
	b.WriteByte('=')
	for _, d := range privilegeNames {
		if it.Rights&d.set != 0 {
			b.WriteByte(d.letter)
		}
		if it.Grantable&d.set != 0 {
			b.WriteByte('*')
		}
	}
	b.WriteByte('/')
	b.WriteString(quote(name(it.Grantor)))
	return b.String()
}

// quote quotes a role name if necessary, as PostgreSQL does in an aclitem.
func quote(name string) string {
	for i := range len(name) {
		c := name[i]
		if c != '_' && (c < '0' || c > '9') && (c < 'A' || c > 'Z') && (c < 'a' || c > 'z') {
			return sqlquote.Ident(name)
		}
	}
	return name
}

// ParseACLItem parses the output of ACLItem.Text. role resolves a role name to its ID.
func ParseACLItem(text string, role func(name string) object.RoleID) (it ACLItem) {
	grantee, rest := cutName(text)
	if grantee != "" {
		it.Grantee = role(grantee)
	}
	rights, grantor, _ := strings.Cut(strings.TrimPrefix(rest, "="), "/")
	for i := range len(rights) {
		for _, d := range privilegeNames {
			if d.letter != rights[i] {
				continue
			}
			it.Rights |= d.set
			if strings.HasPrefix(rights[i+1:], "*") {
				it.Grantable |= d.set
			}
		}
	}
	grantor, _ = cutName(grantor)
	it.Grantor = role(grantor)
	return it
}

// cutName parses a possibly quoted role name at the start of s, and returns it and the rest of s.
func cutName(s string) (name, rest string) {
	if !strings.HasPrefix(s, `"`) {
		end := max(strings.IndexByte(s, '='), 0)
		if end == 0 && !strings.HasPrefix(s, "=") {
			end = len(s)
		}
		return s[:end], s[end:]
	}
	for s = s[1:]; ; s = s[1:] {
		before, after, _ := strings.Cut(s, `"`)
		name, s = name+before, after
		if !strings.HasPrefix(s, `"`) {
			return name, s
		}
		name += `"`
	}
}

// ReplaceRole returns a copy of l with one role substituted for another, as is needed when an object changes owner.
func (l ACL) ReplaceRole(old, by object.RoleID) ACL {
	if l == nil {
		return nil
	}
	next := ACL{}
	for _, it := range l {
		if it.Grantee == old {
			it.Grantee = by
		}
		if it.Grantor == old {
			it.Grantor = by
		}
		next = next.With(it)
	}
	return next
}

// WithoutRole returns a copy of l without the items in which the role is the grantee or the grantor.
func (l ACL) WithoutRole(role object.RoleID) ACL {
	if l == nil {
		return nil
	}
	next := ACL{}
	for _, it := range l {
		if it.Grantee != role && it.Grantor != role {
			next = append(next, it)
		}
	}
	return next
}

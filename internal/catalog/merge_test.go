package catalog

import (
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

func TestMergeEntry(t *testing.T) {
	const owner, delegate, reader, other object.RoleID = 100, 101, 102, 103
	base := Entry{OID: 1, Class: TableClass, Owner: owner}
	base.ACL = append(base.Privileges(), privilege.ACLItem{Grantee: delegate, Grantor: owner, Rights: privilege.Select, Grantable: privilege.Select})
	grant := func(by, to object.RoleID) func(*Entry) {
		return func(e *Entry) {
			e.ACL = append(slices.Clone(e.ACL), privilege.ACLItem{Grantee: to, Grantor: by, Rights: privilege.Select})
		}
	}
	grantColumn := func(by object.RoleID, column int) func(*Entry) {
		return func(e *Entry) {
			e.Columns = map[int]privilege.ACL{column: {{Grantee: reader, Grantor: by, Rights: privilege.Select}}}
		}
	}
	comment := func(column int, text string) func(*Entry) {
		return func(e *Entry) { e.SetComment(Comment{Target: ColumnComment, Column: column, Text: text}) }
	}
	revoke := func(e *Entry) { e.ACL = e.ACL.WithoutRole(delegate) }
	const conflict = -1
	for name, test := range map[string]struct {
		a, b  func(*Entry)
		items int
	}{
		"grants to two roles":            {grant(owner, reader), grant(owner, other), 4},
		"the same grant":                 {grant(owner, reader), grant(owner, reader), 3},
		"a grant and a revocation":       {grant(owner, reader), revoke, 2},
		"grants on two columns":          {grantColumn(owner, 1), grantColumn(owner, 2), 4},
		"comments on two columns":        {comment(1, "a"), comment(2, "b"), 4},
		"a comment and a grant":          {comment(1, "a"), grant(delegate, reader), 4},
		"two comments on a column":       {comment(1, "a"), comment(1, "b"), conflict},
		"a revoked grant option":         {grant(delegate, reader), revoke, conflict},
		"a revoked option for a column":  {grantColumn(delegate, 1), revoke, conflict},
		"a grant and a change of owners": {grant(owner, reader), func(e *Entry) { e.ChangeOwner(other) }, conflict},
	} {
		a, b := base, base
		test.a(&a)
		test.b(&b)
		for _, order := range [][2]Entry{{a, b}, {b, a}} {
			merged, ok := MergeEntry(base, order[0], order[1])
			items := len(merged.ACL) + len(merged.Columns) + len(merged.Comments)
			if !ok {
				items = conflict
			}
			if items != test.items {
				t.Errorf("%s: got %d items in %+v, want %d", name, items, merged, test.items)
			}
		}
	}
}

// A role that could set the password of an ordinary role must not set that of a superuser.
func TestMergeRoleNeedsUnchangedAttributes(t *testing.T) {
	if merged, ok := MergeRole(Role{}, Role{Secret: "new"}, Role{Superuser: true}); ok {
		t.Errorf("the changes were merged into %+v, want a conflict", merged)
	}
}

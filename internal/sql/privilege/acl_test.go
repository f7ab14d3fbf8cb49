package privilege

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

// TestText checks that an ACLItem is formatted like PostgreSQL's aclitem.
func TestText(t *testing.T) {
	names := map[object.RoleID]string{10: "postgres", 20: "ann", 21: `o"brien-x`}
	name := func(id object.RoleID) string { return names[id] }
	for _, c := range []struct {
		item ACLItem
		want string
	}{
		{ACLItem{Grantee: Public, Grantor: 10, Rights: Select}, "=r/postgres"},
		{ACLItem{Grantee: 20, Grantor: 10, Rights: Insert | Select | Update, Grantable: Select}, "ann=ar*w/postgres"},
		{ACLItem{Grantee: 10, Grantor: 10, Rights: Insert | Select | Update | Delete | Truncate | References | Trigger}, "postgres=arwdDxt/postgres"},
		{ACLItem{Grantee: 21, Grantor: 20, Rights: Usage | Create}, `"o""brien-x"=UC/ann`},
	} {
		if got := c.item.Text(name); got != c.want {
			t.Errorf("%+v is written %s, not %s", c.item, got, c.want)
		}
		read := ParseACLItem(c.want, func(name string) object.RoleID {
			for id, n := range names {
				if n == name {
					return id
				}
			}
			return 0
		})
		if read != c.item {
			t.Errorf("%s is parsed as %+v", c.want, read)
		}
	}
}

func TestPrivilegeNamesRoundTrip(t *testing.T) {
	for _, d := range privilegeNames {
		if Parse(d.set.String()) != d.set {
			t.Errorf("%s is parsed as %s", d.set, Parse(d.set.String()))
		}
	}
	if got := (Select | Insert).String(); got != "INSERT, SELECT" {
		t.Errorf("two privileges are %q", got)
	}
}

// A role has the privileges that were granted to Public and to the roles whose privileges it inherits.
func TestEffectivePrivileges(t *testing.T) {
	l := ACL{{Grantee: Public, Grantor: 10, Rights: Select}, {Grantee: 20, Grantor: 10, Rights: Insert}, {Grantee: 21, Grantor: 10, Rights: Delete}}
	if got := l.PrivilegesOf(func(r object.RoleID) bool { return r == 20 }); got != Select|Insert {
		t.Errorf("the role has %s", got)
	}
	if !l.Mentions(21) || !l.Mentions(10) || l.Mentions(30) {
		t.Error("the ACL reports the wrong roles")
	}
}

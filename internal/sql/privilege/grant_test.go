package privilege

import (
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

const owner object.RoleID = 1

func sameRole(role, of object.RoleID) bool { return role == of }

// After any sequence of grants and cascading revokes, every grantor still has the grant option for the privileges
// that it has granted.
func TestGrantorsKeepGrantOption(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	c := ACLEditor{Owner: owner, HasPrivilegesOf: sameRole, Cascade: true}
	rejected := 0
	for range 200 {
		l := ACL{{Grantee: owner, Grantor: owner, Rights: Select | Insert}}
		for range 60 {
			it := ACLItem{Grantee: object.RoleID(1 + r.IntN(6)), Grantor: object.RoleID(1 + r.IntN(6))}
			it.Rights = Set(1 + r.IntN(3))
			if it.Rights &= c.effectiveGrantOptions(l, it.Grantor); it.Rights == 0 {
				continue
			}
			if r.IntN(3) > 0 {
				it.Grantable = it.Rights
			}
			change := c.Grant
			if r.IntN(4) == 0 {
				change, it.Grantable = c.Revoke, it.Rights
			}
			next, err := change(l, it)
			if err != nil {
				rejected++
				continue
			}
			l = next
			checkOptions(t, &c, l)
		}
	}
	if rejected == 0 {
		t.Error("no circular grant was generated")
	}
}

func checkOptions(t *testing.T, c *ACLEditor, l ACL) {
	t.Helper()
	for _, it := range l {
		if it.Rights&^c.effectiveGrantOptions(l, it.Grantor) != 0 {
			t.Fatalf("role %d has %s from role %d, which lacks the grant option: %+v", it.Grantee, it.Rights, it.Grantor, l)
		}
		if it.Grantable&^it.Rights != 0 {
			t.Fatalf("a grant option without its privilege: %+v", it)
		}
	}
}

// Without CASCADE, revoking a privilege fails if the grantee has granted it to another role.
func TestRevokeRestricts(t *testing.T) {
	c := ACLEditor{Owner: owner, HasPrivilegesOf: sameRole}
	l := ACL{{Grantee: 2, Grantor: owner, Rights: Select, Grantable: Select}, {Grantee: 3, Grantor: 2, Rights: Select}}
	if _, err := c.Revoke(l, l[0]); err == nil || err.Code != "2BP01" {
		t.Errorf("it is %v", err)
	}
	c.Cascade = true
	if left, err := c.Revoke(l, l[0]); err != nil || left == nil || len(left) != 0 || len(l) != 2 {
		t.Errorf("%v and %v, %v are left", left, l, err)
	}
}

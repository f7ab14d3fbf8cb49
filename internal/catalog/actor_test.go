package catalog

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Roles used in the tests. ann owns table t. bob and cid are members of staff, but cid does not inherit its
// privileges.
const (
	ann object.RoleID = 20000 + iota
	bob
	cid
	staff
	root
)

func household() *Snapshot {
	const table = 30000
	s := &Snapshot{Schemas: NewSchemaSet(SystemSchemas()...)}
	s.PutEntry(&Entry{OID: table, Class: TableClass, Owner: ann})
	s.SetTables(map[object.TableID]*Table{table: {ID: table, OID: table, Schema: PublicSchema, Name: "t", Columns: make([]Column, 3)}})
	for _, r := range []Role{
		Bootstrap(), {ID: ann, Name: "ann"}, {ID: staff, Name: "staff"}, {ID: root, Name: "root", Superuser: true},
		{ID: bob, Name: "bob", MemberOf: []Membership{{Role: staff}}},
		{ID: cid, Name: "cid", NoInherit: true, MemberOf: []Membership{{Role: staff}}},
	} {
		s.Roles = WithRole(s.Roles, r)
	}
	return s
}

func privilegeError(s *Snapshot, role object.RoleID, n RequiredPrivilege) string {
	if err := s.Actor(role).CheckPrivilege(&n); err != nil {
		return err.Error()
	}
	return ""
}

// The owner and superusers have all privileges. Other roles have only the privileges that the ACLs grant them.
func TestActorPrivileges(t *testing.T) {
	s := household()
	read := RequiredPrivilege{OID: 30000, Class: TableClass, Rights: privilege.Select}
	const denied = "permission denied for table t (SQLSTATE 42501)"
	check := func(when string, role object.RoleID, n RequiredPrivilege, want string) {
		t.Helper()
		if got := privilegeError(s, role, n); got != want {
			t.Errorf("%s, role %d: %q, want %q", when, role, got, want)
		}
	}
	for role, want := range map[object.RoleID]string{ann: "", root: "", BootstrapRole: "", bob: denied, cid: denied, 1: denied} {
		check("without a grant", role, read, want)
	}
	check("as owner", bob, RequiredPrivilege{OID: 30000, Class: TableClass, Owner: true}, "must be owner of table t (SQLSTATE 42501)")
	check("as owner", ann, RequiredPrivilege{OID: 30000, Class: TableClass, Owner: true}, "")

	s.PutEntry(&Entry{OID: 30000, Class: TableClass, Owner: ann, ACL: privilege.ACL{{Grantee: staff, Grantor: ann, Rights: privilege.Select}}})
	check("granted to staff", bob, read, "")
	check("granted to staff, which it does not inherit from", cid, read, denied)
	check("granted to staff alone", ann, read, denied)
	check("to read", bob, RequiredPrivilege{OID: 30000, Class: TableClass, Rights: privilege.Select | privilege.Insert}, denied)

	s.PutEntry(&Entry{OID: 30000, Class: TableClass, Owner: ann,
		Columns: map[int]privilege.ACL{1: {{Grantee: bob, Grantor: ann, Rights: privilege.Select}}}})
	for _, c := range []struct {
		columns []int
		want    string
	}{{[]int{1}, ""}, {nil, ""}, {[]int{0, 1}, denied}} {
		n := read
		n.Columns = c.columns
		check("granted on a column", bob, n, c.want)
	}
	check("in public", bob, RequiredPrivilege{OID: PublicSchema, Class: SchemaClass, Rights: privilege.Create}, "permission denied for schema public (SQLSTATE 42501)")
	check("in public", bob, RequiredPrivilege{OID: PublicSchema, Class: SchemaClass, Rights: privilege.Usage}, "")
	s.PutEntry(&Entry{OID: Database, Class: DatabaseClass, Owner: ann, ACL: privilege.ACL{}})
	check("temporary tables", bob, RequiredPrivilege{OID: Database, Class: DatabaseClass, Rights: privilege.Temporary}, `permission denied to create temporary tables in database "" (SQLSTATE 42501)`)
	check("in pg_catalog", bob, RequiredPrivilege{OID: CatalogSchema, Class: SchemaClass, Rights: privilege.Create}, "permission denied for schema pg_catalog (SQLSTATE 42501)")
}

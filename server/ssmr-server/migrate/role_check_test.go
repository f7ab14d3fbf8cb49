package migrate

import (
	"strings"
	"testing"
)

func TestCompareRoles(t *testing.T) {
	one := func(name string, attributes ...string) roleGraph { return roleGraph{roles: []role{{name, attributes}}} }
	grant := func(g roleGraph, m membership) roleGraph {
		m.Member, m.Role = "a", "b"
		g.memberships = []membership{m}
		return g
	}
	var none roleGraph
	a, full := one("a"), membership{Set: true, Inherit: true, MemberInherits: true}
	for _, c := range []struct {
		name           string
		source, target roleGraph
		want           string
	}{
		{"new role", grant(a, full), none, ""},
		{"new superuser", one("a", "SUPERUSER"), none, "warning: ROLE a"},
		{"initial superuser", one("postgres", "SUPERUSER"), one("postgres", "SUPERUSER"), ""},
		{"ordinary postgres", one("postgres"), one("postgres", "SUPERUSER"), "error: NAME CONFLICT"},
		{"predefined role", one("ssmr_admin"), one("ssmr_admin"), "error: NAME CONFLICT"},
		{"equal roles", grant(a, full), grant(a, full), "warning: NAME CONFLICT"},
		{"extra membership", a, grant(a, full), "error: NAME CONFLICT"},
		{"extra member", one("b"), grant(one("b"), full), "error: NAME CONFLICT"},
		{"extra ADMIN", grant(a, full), grant(a, membership{Admin: true, Set: true}), "error: NAME CONFLICT"},
		{"extra SET", grant(a, membership{}), grant(a, full), "error: NAME CONFLICT"},
		{"SET FALSE", grant(a, membership{Inherit: true, MemberInherits: true}), none, "error: MEMBERSHIP of a in b"},
		{"INHERIT FALSE", grant(a, membership{Set: true, MemberInherits: true}), none, "error: MEMBERSHIP"},
		{"NOINHERIT", grant(a, membership{Set: true}), none, ""},
		{"INHERIT TRUE", grant(a, membership{Set: true, Inherit: true}), none, "warning: MEMBERSHIP"},
		{"only ADMIN", grant(a, membership{Admin: true}), none, "warning: MEMBERSHIP"},
	} {
		got := joinMapped(compareRoles(c.source, c.target), finding.String)
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: compareRoles returned %q, want %q", c.name, got, c.want)
		}
	}
}

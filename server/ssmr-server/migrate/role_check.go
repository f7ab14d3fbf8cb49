package migrate

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

type role struct {
	Name       string
	Attributes []string // keywords of CREATE ROLE
}

func (r role) has(attribute string) bool { return slices.Contains(r.Attributes, attribute) }

const attributesQuery = `SELECT rolname::text, array_remove(ARRAY[
	CASE WHEN rolsuper THEN 'SUPERUSER' END, CASE WHEN rolcreaterole THEN 'CREATEROLE' END, CASE WHEN rolcreatedb THEN 'CREATEDB' END,
	CASE WHEN rolreplication THEN 'REPLICATION' END, CASE WHEN rolbypassrls THEN 'BYPASSRLS' END,
	CASE WHEN rolcanlogin THEN 'LOGIN' END, CASE WHEN rolinherit THEN 'INHERIT' END], NULL)
FROM pg_roles WHERE rolname !~ '^pg_' ORDER BY 1`

// membership combines all grants of a role to one member.
type membership struct {
	Member, Role        string
	Admin, Inherit, Set bool
	MemberInherits      bool // the member's attribute, which takes the place of Inherit in ssmr
}

// membershipsQuery reads the options through JSON, because their columns exist only since PostgreSQL 16.
const membershipsQuery = `SELECT rolname::text, pg_get_userbyid(roleid)::text, bool_or(admin_option),
	bool_or(coalesce((to_jsonb(m) ->> 'inherit_option')::boolean, rolinherit)),
	bool_or(coalesce((to_jsonb(m) ->> 'set_option')::boolean, true)), bool_or(rolinherit)
FROM pg_auth_members m JOIN pg_roles r ON r.oid = m.member WHERE rolname !~ '^pg_' GROUP BY 1, 2 ORDER BY 1, 2`

// widens reports whether the membership would allow more in ssmr, which lacks the options INHERIT and SET.
func (g membership) widens() bool { return !g.Set || !g.Inherit && g.MemberInherits }

// covers reports whether g allows all that a membership in ssmr does. With ADMIN, a member can give itself any option.
func (g membership) covers(other membership) bool {
	return g.Member == other.Member && g.Role == other.Role && (g.Admin || !other.Admin && !g.widens())
}

// roleGraph holds the roles of a cluster, except those that PostgreSQL predefines.
type roleGraph struct {
	roles       []role
	memberships []membership
}

func (d *database) loadRoles(ctx context.Context) (g roleGraph, err error) {
	if g.roles, err = queryStructs[role](ctx, d, attributesQuery); err == nil {
		g.memberships, err = queryStructs[membership](ctx, d, membershipsQuery)
	}
	return g, err
}

func (m *Migration) checkRoles(ctx context.Context) ([]finding, error) {
	source, err := m.source.loadRoles(ctx)
	if err != nil {
		return nil, err
	}
	target, err := m.target.loadRoles(ctx)
	if err != nil {
		return nil, err
	}
	providers, err := m.source.providerRoles(ctx)
	if err != nil {
		return nil, err
	}
	var findings []finding
	for _, name := range providers {
		if slices.ContainsFunc(target.roles, func(r role) bool { return r.Name == name }) {
			continue
		}
		source.roles = slices.DeleteFunc(source.roles, func(r role) bool { return r.Name == name })
		source.memberships = slices.DeleteFunc(source.memberships, func(g membership) bool { return g.Member == name })
		findings = append(findings, finding{Subject: "ROLE " + name, Warning: true,
			Problem: "it is a superuser and the migration's role is not, so it is created without attributes, memberships and settings",
			Advice:  "Nothing is needed if it belongs to the provider. Otherwise, alter it in ssmr before the cutover."})
	}
	return append(findings, compareRoles(source, target)...), nil
}

// compareRoles reports the roles and the memberships of the source that would mean something else in the target.
func compareRoles(source, target roleGraph) (findings []finding) {
	existing := make(map[string]role)
	for _, r := range target.roles {
		existing[r.Name] = r
	}
	extra := slices.DeleteFunc(slices.Clone(target.memberships), func(t membership) bool {
		return slices.ContainsFunc(source.memberships, func(s membership) bool { return s.covers(t) })
	})
	for _, r := range source.roles {
		switch other, exists := existing[r.Name]; {
		case r.Name == "postgres" && r.has("SUPERUSER") && other.has("SUPERUSER"): // every cluster has it
		case exists:
			findings = append(findings, nameConflict(r, other, extra))
		case r.has("SUPERUSER") || r.has("CREATEROLE"):
			findings = append(findings, finding{Subject: "ROLE " + r.Name, Warning: true,
				Problem: "it has SUPERUSER or CREATEROLE, so it will control the other roles and databases of the target's cluster",
				Advice:  "If it should not, first create it in ssmr without these attributes."})
		}
	}
	for _, g := range source.memberships {
		name := fmt.Sprintf("MEMBERSHIP of %s in %s", g.Member, g.Role)
		switch _, exists := existing[g.Member]; {
		case exists: // the membership is not copied
		case g.widens():
			findings = append(findings, finding{Subject: name, Warning: g.Admin,
				Problem: "ssmr has no INHERIT FALSE or SET FALSE, so the member would gain privileges",
				Advice:  "Change the grant in the source, or leave it out with " + skipFlag(name) + "."})
		case g.Inherit && !g.MemberInherits:
			findings = append(findings, finding{Subject: name, Warning: true,
				Problem: "ssmr has no INHERIT TRUE, so a member with NOINHERIT will need SET ROLE",
				Advice:  "Grant the privileges to the member itself."})
		}
	}
	return findings
}

// nameConflict describes two roles of the same name. extra lists the memberships that only the target has.
func nameConflict(source, target role, extra []membership) finding {
	var gains []string
	if target.Name == "ssmr_admin" {
		gains = append(gains, "predefined privileges")
	}
	for _, attribute := range target.Attributes {
		if !source.has(attribute) {
			gains = append(gains, attribute)
		}
	}
	for _, g := range extra {
		if g.Member == target.Name {
			gains = append(gains, "a membership in "+g.Role)
		} else if g.Role == target.Name {
			gains = append(gains, "the member "+g.Member)
		}
	}
	f := finding{Subject: "NAME CONFLICT of role " + source.Name, Warning: len(gains) == 0,
		Problem: "the target already has this role, which would receive the objects, privileges and new members of the source's role"}
	if len(gains) > 0 {
		f.Problem += "\nOnly the target's role has " + strings.Join(gains, ", ") + "."
	}
	f.Advice = "Rename one of the roles, or accept that they become one with " + skipFlag(f.Subject) + "."
	return f
}

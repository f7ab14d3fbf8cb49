package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// The roles that Run creates outlive an abandoned migration and its database, and a later one does not change existing roles. They cannot
// be dropped with the migration, because other databases may have come to use them. Until the cutover, each therefore has a comment
// with a digest of the original. A later migration compares that with the source.

// roleDigestsQuery returns a digest of what rolesQuery copies of each role. Any role can read a comment, so the digest omits MD5
// passwords, which have no random salt.
const roleDigestsQuery = ` SELECT rolname::text, encode(sha256(convert_to(concat_ws(' ', rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin,
	rolreplication, rolbypassrls, rolconnlimit, extract(epoch FROM rolvaliduntil), CASE WHEN rolpassword LIKE 'SCRAM-SHA-256$%' THEN rolpassword END,
	ARRAY(SELECT DISTINCT format('%s %s', roleid, admin_option) FROM pg_auth_members WHERE member = a.oid ORDER BY 1),
	(SELECT setconfig FROM pg_db_role_setting WHERE setrole = a.oid AND setdatabase = 0)), 'UTF8')), 'hex') FROM authid a`

// roleMark returns the start of the comment on a role that was copied from the source's cluster.
func (m *Migration) roleMark(ctx context.Context) (string, error) {
	id, _, err := identify(ctx, m.source)
	cluster, _, _ := strings.Cut(id, "/")
	return "copied by an unfinished migration from " + cluster + ": ", err
}

func (d *database) roleDigests(ctx context.Context) (map[string]string, error) {
	return queryMap(ctx, d, d.withAuthID()+roleDigestsQuery)
}

// markedRoles returns the digests in the comments of the target's roles.
func (m *Migration) markedRoles(ctx context.Context) (map[string]string, error) {
	mark, err := m.roleMark(ctx)
	if err != nil {
		return nil, err
	}
	return queryMap(ctx, m.target, `SELECT rolname::text, substr(description, length($1::text) + 1)
		FROM pg_roles r JOIN pg_shdescription ON objoid = r.oid AND classoid = 'pg_authid'::regclass WHERE starts_with(description, $1::text)`, mark)
}

// markRoles marks the roles among the results of roleObjects. digests must have been read before those.
func (m *Migration) markRoles(ctx context.Context, created []object, digests map[string]string) error {
	mark, err := m.roleMark(ctx)
	for i := 0; i < len(created) && err == nil; i++ {
		if name, ok := strings.CutPrefix(created[i].Name, "ROLE "); ok {
			err = m.commentOnRole(ctx, name, sqlquote.Literal(mark+digests[name]))
		}
	}
	return err
}

// unmarkRoles removes the marks, because the roles now belong to the target.
func (m *Migration) unmarkRoles(ctx context.Context) error {
	marked, err := m.markedRoles(ctx)
	for name := range marked {
		if err == nil {
			err = m.commentOnRole(ctx, name, "NULL")
		}
	}
	return err
}

func (m *Migration) commentOnRole(ctx context.Context, name, value string) error {
	return m.target.run(ctx, fmt.Sprintf("COMMENT ON ROLE %s IS %s", pgx.Identifier{name}.Sanitize(), value))
}

// checkLeftoverRoles reports the marked roles that the source has changed or dropped since they were copied.
func (m *Migration) checkLeftoverRoles(ctx context.Context) (findings []finding, err error) {
	marked, err := m.markedRoles(ctx)
	if err != nil {
		return nil, err
	}
	now, err := m.source.roleDigests(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(marked)) {
		if marked[name] != now[name] {
			f := finding{Subject: "OUTDATED ROLE " + name, Problem: "an unfinished migration has copied it, and PostgreSQL has since changed or dropped it"}
			f.Advice = "Drop the role in ssmr, or keep it as it is with " + skipFlag(f.Subject) + "."
			findings = append(findings, f)
		}
	}
	return findings, nil
}

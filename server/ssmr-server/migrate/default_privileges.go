package migrate

import (
	"context"
	"fmt"
)

// The grants in a dump assume that a new object has PostgreSQL's built-in privileges. The default privileges of the session's
// role in the target must therefore be suspended while objects are created. Those of other roles have no effect, because an
// object gets its owner only afterwards.

// defaultPrivilegesQuery returns the statements that remove the default privileges of the current role, and those that restore
// them. The latter only add and remove single privileges, so they keep what the source's default privileges have changed.
// ssmr hides its privilege MOVE if a role has all seven others on tables.
const defaultPrivilegesQuery = `WITH defaults AS (
	SELECT 'ALTER DEFAULT PRIVILEGES FOR ROLE ' || defaclrole::regrole::text
			|| CASE defaclnamespace WHEN 0 THEN '' ELSE ' IN SCHEMA ' || defaclnamespace::regnamespace::text END AS command,
		class, defaclacl AS acl, CASE defaclnamespace WHEN 0 THEN acldefault(kind::"char", defaclrole) END AS builtin
	FROM pg_default_acl JOIN (VALUES ('r', 'r', 'TABLES'), ('S', 's', 'SEQUENCES'), ('f', 'f', 'FUNCTIONS'), ('T', 'T', 'TYPES'), ('n', 'n', 'SCHEMAS'))
		classes (code, kind, class) ON code = defaclobjtype::text
	WHERE pg_get_userbyid(defaclrole) = current_user
), items AS (
	SELECT command, class, privilege_type, grantee, is_grantable, true AS added FROM defaults, aclexplode(acl)
	UNION ALL SELECT command, class, privilege_type, grantee, is_grantable, false FROM defaults, aclexplode(builtin)
), shown AS (
	SELECT command, class, privilege_type, grantee, is_grantable, bool_and(added) AS added FROM items GROUP BY 1, 2, 3, 4, 5 HAVING count(*) = 1
), changes AS (
	SELECT * FROM shown
	UNION SELECT command, class, 'MOVE', grantee, bool_and(is_grantable), added FROM shown GROUP BY 1, 2, 4, 6 HAVING count(*) = 7
), statements AS (
	SELECT added, format('%s REVOKE %s ON %s FROM %s;', command, privilege_type, class, role) AS revoking,
		format('%s GRANT %s ON %s TO %s%s;', command, privilege_type, class, role, CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END) AS granting
	FROM changes, LATERAL (SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END) named (role)
) SELECT coalesce(string_agg(CASE WHEN added THEN revoking ELSE granting END, ' ' ORDER BY NOT added), ''),
	coalesce(string_agg(CASE WHEN added THEN granting ELSE revoking END, ' ' ORDER BY added), '') FROM statements`

// suspendDefaultPrivileges removes the default privileges of the session's role in the open transaction. It returns the
// statements that restore them.
func (d *database) suspendDefaultPrivileges(ctx context.Context) (restoring string, err error) {
	var removing string
	if err = d.QueryRow(ctx, defaultPrivilegesQuery).Scan(&removing, &restoring); err == nil {
		err = d.run(ctx, removing)
	}
	if err != nil {
		return "", fmt.Errorf("could not suspend the default privileges in %s: %w", d.label, err)
	}
	return restoring, nil
}

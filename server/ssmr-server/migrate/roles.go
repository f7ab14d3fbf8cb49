package migrate

import (
	"context"
	"fmt"
	"regexp"
	"slices"
)

// rolesQuery returns statements for the objects that pg_dump omits: the roles that are not among $1, with their memberships
// and settings, and the owner, privileges and settings of the database, whose new name is $2. "authid" stands for a
// relation with the columns of pg_roles. The roles in $3 get nothing but their names, because objects may refer to them.
const rolesQuery = `
, absent AS (SELECT * FROM authid WHERE rolname !~ '^pg_' AND rolname::text <> ALL ($1::text[])),
new AS (SELECT * FROM absent WHERE rolname::text <> ALL ($3::text[])),
db AS (SELECT * FROM pg_database WHERE datname = current_database())
SELECT name, 'creating', sql FROM (
	SELECT 1, 'ROLE ' || rolname, concat_ws(' ', 'CREATE ROLE', quote_ident(rolname),
		CASE WHEN rolsuper THEN 'SUPERUSER' END, CASE WHEN NOT rolinherit THEN 'NOINHERIT' END,
		CASE WHEN rolcreaterole THEN 'CREATEROLE' END, CASE WHEN rolcreatedb THEN 'CREATEDB' END,
		CASE WHEN rolcanlogin THEN 'LOGIN' END, CASE WHEN rolreplication THEN 'REPLICATION' END,
		CASE WHEN rolbypassrls THEN 'BYPASSRLS' END, 'CONNECTION LIMIT ' || rolconnlimit,
		'VALID UNTIL ' || quote_literal(rolvaliduntil),
		CASE WHEN rolpassword LIKE 'SCRAM-SHA-256$%' THEN 'PASSWORD ' || quote_literal(rolpassword) END)
	FROM new
	UNION ALL
	SELECT 1, 'ROLE ' || rolname, format('CREATE ROLE %I', rolname) FROM absent WHERE rolname::text = ANY ($3::text[])
	UNION ALL
	SELECT 2, format('MEMBERSHIP of %s in %s', rolname, pg_get_userbyid(roleid)),
		format('GRANT %I TO %I', pg_get_userbyid(roleid), rolname) || CASE WHEN admin_option THEN ' WITH ADMIN OPTION' ELSE '' END
	FROM pg_auth_members JOIN new ON new.oid = member
	UNION ALL
	SELECT 3, 'DATABASE OWNER', format('ALTER DATABASE %s OWNER TO %I', $2::text, pg_get_userbyid(datdba)) FROM db
	UNION ALL
	SELECT 4, 'DATABASE ACL', format('REVOKE ALL ON DATABASE %s FROM PUBLIC;', $2::text) || string_agg(
		format('GRANT %s ON DATABASE %s TO %s', privilege_type, $2::text, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
		|| CASE WHEN is_grantable THEN ' WITH GRANT OPTION' ELSE '' END, ';')
	FROM db, aclexplode(datacl) HAVING count(*) > 0
	UNION ALL
	SELECT 5, format('SETTING %s of %s', key, CASE setrole WHEN 0 THEN 'the database' ELSE pg_get_userbyid(setrole) END),
		CASE WHEN setrole = 0 THEN 'ALTER DATABASE ' || $2::text
			WHEN setdatabase = 0 THEN 'ALTER ROLE ' || setrole::regrole
			ELSE format('ALTER ROLE %s IN DATABASE %s', setrole::regrole, $2::text) END
		|| format(' SET %I TO %s', key, CASE WHEN key <> 'search_path' THEN quote_literal(value) ELSE coalesce((
			SELECT string_agg(quote_literal(coalesce(replace(part[1], '""', '"'), lower(part[2]))), ', ')
			FROM regexp_matches(value, '"((?:[^"]|"")*)"|([^",\s]+)', 'g') part), '''''') END)
	FROM pg_db_role_setting, unnest(setconfig) setting, split_part(setting, '=', 1) key, substr(setting, length(key) + 2) value
	WHERE setdatabase = (SELECT oid FROM db) OR setdatabase = 0 AND setrole IN (SELECT oid FROM new)
) objects (rank, name, sql) ORDER BY rank, name`

// roleObjects returns the source's roles that the target lacks, and the properties of the database. The statements
// contain password hashes, so they must not be stored or shown.
func (m *Migration) roleObjects(ctx context.Context) ([]object, error) {
	existing, err := queryList[string](ctx, m.target, "SELECT rolname::text FROM pg_roles")
	if err != nil {
		return nil, err
	}
	providers, err := m.source.providerRoles(ctx)
	if err != nil {
		return nil, err
	}
	objects, err := queryStructs[object](ctx, m.source, m.source.withAuthID()+rolesQuery, existing, m.target.name, providers)
	if err != nil {
		return nil, err
	}
	settings, err := m.serverSettings(ctx)
	objects = slices.DeleteFunc(append(settings, objects...), func(o object) bool { return m.skip(o.Name) })
	for i := range objects {
		objects[i].optional = isOptional(objects[i].Name)
	}
	return objects, err
}

// providerRoles returns the superusers if the migration's role is none. In a managed service, they belong to the provider. The
// result is never nil.
func (d *database) providerRoles(ctx context.Context) (_ []string, err error) {
	if d.superuser {
		return []string{}, nil
	}
	if d.providers == nil {
		d.providers, err = queryList[string](ctx, d, "SELECT rolname::text FROM pg_roles WHERE rolsuper")
	}
	return d.providers, err
}

var (
	settingName          = regexp.MustCompile(`^SETTING (\S+) of `)
	predefinedMembership = regexp.MustCompile(`^MEMBERSHIP of .* in pg_\w+$`)
)

// isOptional reports whether applications get the same results without the named object of roleObjects.
func isOptional(name string) bool {
	if match := settingName.FindStringSubmatch(name); match != nil {
		return !changesResults(match[1])
	}
	return predefinedMembership.MatchString(name)
}

// createRoleObjects executes the statements of roleObjects in the target's open transaction.
func (m *Migration) createRoleObjects(ctx context.Context, objects []object) error {
	for _, o := range objects {
		rejected, err := m.target.attempt(ctx, func() error { return m.target.run(ctx, o.SQL) })
		if err == nil && !o.optional {
			err = rejected
		}
		if err != nil {
			return fmt.Errorf("could not create %s: %w", o.Name, err)
		}
	}
	return nil
}

// withAuthID returns a WITH clause that defines authid. It has password hashes only for a superuser.
func (d *database) withAuthID() string {
	if d.superuser {
		return "WITH authid AS (SELECT * FROM pg_authid)"
	}
	return "WITH authid AS (SELECT * FROM pg_roles)"
}

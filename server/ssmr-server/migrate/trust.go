package migrate

import (
	"context"
	"fmt"
	"strings"
)

// untrustedCodeQuery finds the tables and materialized views of superusers that use the code of other roles. It follows
// their parts and dependencies until it reaches another role's object. A domain or a composite type counts as code, because
// its owner can add some at any time. $1 lists the relations that are migrated.
const untrustedCodeQuery = `WITH RECURSIVE code (class, id, owner) AS (
	SELECT tableoid, oid, proowner FROM pg_proc
	UNION ALL SELECT tableoid, oid, oprowner FROM pg_operator
	UNION ALL SELECT tableoid, oid, CASE WHEN typtype IN ('c', 'd') THEN typowner END FROM pg_type
	UNION ALL SELECT tableoid, oid, relowner FROM pg_class WHERE relkind = 'v'
), edge (class, id, to_class, to_id, owner) AS MATERIALIZED (
	SELECT classid, objid, refclassid, refobjid, r.oid
	FROM pg_depend JOIN code ON class = refclassid AND id = refobjid LEFT JOIN pg_roles r ON r.oid = owner AND NOT rolsuper
	UNION
	SELECT refclassid, refobjid, classid, objid, NULL FROM pg_depend WHERE deptype IN ('a', 'i')
		AND (classid IN ('pg_attrdef'::regclass, 'pg_constraint'::regclass, 'pg_rewrite'::regclass)
			OR classid = 'pg_class'::regclass AND objid IN (SELECT oid FROM pg_class WHERE relkind IN ('i', 'I', 'c')))
), used (root, class, id, owner) AS (
	SELECT c.oid, c.tableoid, c.oid, NULL::oid FROM pg_class c JOIN pg_roles r ON r.oid = relowner
	WHERE rolsuper AND relkind IN ('r', 'p', 'm') AND c.oid = ANY ($1)
	UNION
	SELECT root, to_class, to_id, edge.owner FROM used JOIN edge USING (class, id) WHERE used.owner IS NULL
)
SELECT root::regclass::text, string_agg(format('%s of role %s', pg_describe_object(class, id, 0), owner::regrole), ', ' ORDER BY class, id)
FROM used WHERE owner IS NOT NULL GROUP BY 1 ORDER BY 1`

// checkUntrustedCode reports the code of ordinary roles that would run as a superuser, because code runs as its table's owner.
func (m *Migration) checkUntrustedCode(ctx context.Context, objects []object) (findings []finding, err error) {
	relations := []uint32{}
	for _, o := range objects {
		if o.id.Class == pgClass {
			relations = append(relations, o.id.OID)
		}
	}
	uses, err := queryStructs[struct{ Table, Code string }](ctx, m.source, untrustedCodeQuery, relations)
	for _, use := range uses {
		name := "UNTRUSTED CODE in " + use.Table
		findings = append(findings, finding{Subject: name,
			Problem: fmt.Sprintf("it belongs to a superuser but uses %s, whose code could run as a superuser", use.Code),
			Advice:  "Give the objects one owner, or trust that role with " + skipFlag(name) + "."})
	}
	return findings, err
}

// checkSubscriber fails if the source would run the code of ordinary roles as the subscription's owner. The owner of a table
// can add code to it at any time. The owners of partitioned tables count too, because a write to a partition evaluates their keys.
func (m *Migration) checkSubscriber(ctx context.Context) error {
	owners, err := queryList[string](ctx, m.source, `SELECT DISTINCT quote_ident(rolname) FROM pg_class c JOIN pg_roles r ON r.oid = relowner
		WHERE current_setting('server_version_num')::int < 160000 AND NOT rolsuper
			AND (c.oid = ANY ($1::oid[]) OR c.oid IN (SELECT relid FROM unnest($1::oid[]) leaf, pg_partition_ancestors(leaf)))
		ORDER BY 1`, m.tableOIDs())
	if err != nil || len(owners) == 0 {
		return err
	}
	return failf("--fail-back would let the owners of the tables become superusers of PostgreSQL: %s\n"+
		"DETAIL: Before version 16, PostgreSQL applies the subscription's changes as a superuser, and so runs the functions of the tables.\n"+
		"HINT: Add --trust-owners if you trust these roles, or omit --fail-back.", strings.Join(owners, ", "))
}

// blockedTablesQuery returns those of the tables in $1 whose changes a subscription could not apply, with the reason and the
// remedy. From version 16, PostgreSQL applies them as the table's owner, or as the current role if $2 is true. It rejects a role that is
// subject to row security, whatever the policies allow. A privilege that no role has is not needed.
const blockedTablesQuery = `SELECT 'TABLE ' || nspname || '.' || relname, problem, remedy
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
JOIN pg_roles r ON CASE WHEN $2 THEN rolname = current_user ELSE r.oid = relowner END,
LATERAL (SELECT string_agg(DISTINCT privilege_type, ', ') FROM aclexplode(relacl)
	WHERE privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE', 'TRUNCATE') AND NOT has_table_privilege(r.oid, c.oid, privilege_type)) lacks (privileges),
LATERAL (VALUES
	(relrowsecurity AND relforcerowsecurity AND NOT rolbypassrls, format('it forces row security on role %I', rolname),
		format('ALTER ROLE %I BYPASSRLS', rolname)),
	(privileges IS NOT NULL, format('role %I lacks %s on it', rolname, privileges), format('GRANT %s ON %s TO %I', privileges, c.oid::regclass, rolname))
) checks (failed, problem, remedy)
WHERE c.oid = ANY ($1::oid[]) AND failed AND NOT rolsuper AND current_setting('server_version_num')::int >= 160000 ORDER BY 1, 2`

type blockedTable struct{ Label, Problem, Remedy string }

// checkWayBack warns of the tables that would make chooseApplier fail.
func (m *Migration) checkWayBack(ctx context.Context) (findings []finding, err error) {
	blocked, err := queryStructs[blockedTable](ctx, m.source, blockedTablesQuery, m.tableOIDs(), false)
	for _, t := range blocked {
		findings = append(findings, finding{Subject: t.Label, Warning: true,
			Problem: t.Problem + ", so PostgreSQL could not apply its changes after \"cutover --fail-back\"",
			Advice:  fmt.Sprintf("For the way back, run \"%s\" in PostgreSQL, or add --trust-owners to the cutover.", t.Remedy)})
	}
	return findings, err
}

// chooseApplier reports whether the source's subscription needs run_as_owner, with which the code of all tables runs as the
// migration's role. It fails if the subscription would stall at a table.
func (m *Migration) chooseApplier(ctx context.Context, trustOwners bool) (runAsOwner bool, err error) {
	blocked, err := queryStructs[blockedTable](ctx, m.source, blockedTablesQuery, m.tableOIDs(), false)
	if err == nil && len(blocked) > 0 && trustOwners {
		runAsOwner = true
		blocked, err = queryStructs[blockedTable](ctx, m.source, blockedTablesQuery, m.tableOIDs(), true)
	}
	if err != nil || len(blocked) == 0 {
		return runAsOwner, err
	}
	t := blocked[0]
	hint := fmt.Sprintf("Run \"%s\" in PostgreSQL, or omit --fail-back.", t.Remedy)
	if strings.HasPrefix(t.Remedy, "GRANT ") {
		hint += " A new privilege changes the schema, so the migration must then start again."
	} else {
		hint += " To keep that attribute out of ssmr, name the role with --accept."
	}
	if !trustOwners {
		hint += " If you trust the owners of all tables with the privileges of the migration's role, you can add --trust-owners instead."
	}
	return false, failf("PostgreSQL could not apply the changes of %s after the cutover, because %s\nHINT: %s", t.Label, t.Problem, hint)
}

// after marks a stored object that is not part of the source's schema. It is created in the transaction that ends p.
func after(p phase) phase { return "after " + p }

// schemaComplete marks a stored object that is created after the schema, but before the materialized views are refreshed.
const schemaComplete phase = "after schema"

// ownerPrivilegesQuery returns the privileges for reading that the role $1 has only through pg_database_owner. $2 lists the
// objects that are migrated.
const ownerPrivilegesQuery = `SELECT DISTINCT format('%s ON %s', privilege, name) FROM (
	SELECT 'USAGE', format('SCHEMA %I', nspname), coalesce(nspacl, acldefault('n', nspowner)) FROM pg_namespace WHERE oid = ANY ($2) OR nspname = 'public'
	UNION ALL SELECT 'SELECT', oid::regclass::text, coalesce(relacl, acldefault('r', relowner)) FROM pg_class
		WHERE oid = ANY ($2) AND relkind IN ('r', 'p', 'v', 'm')
	UNION ALL SELECT 'EXECUTE', format('ROUTINE %s', oid::regprocedure), proacl FROM pg_proc WHERE oid = ANY ($2)
) objects (privilege, name, acl), aclexplode(acl)
WHERE privilege_type = privilege AND grantee = to_regrole('pg_database_owner')
	AND NOT EXISTS (SELECT FROM aclexplode(acl) WHERE privilege_type = privilege AND grantee IN (0, to_regrole($1)))`

// lockOut keeps ordinary roles out of the target, and returns the objects that admit them again. Until the schema is
// complete, it lacks some of the source's REVOKEs, row security policies and triggers.
//
// The database's owner could grant itself CONNECT, so it loses the database too. Meanwhile its functions run in constraints
// and indexes, so it borrows the privileges of pg_database_owner. It gets the database back before the materialized views
// are refreshed, because their queries may depend on the membership itself.
func (m *Migration) lockOut(ctx context.Context, objects []object) ([]object, error) {
	d := m.target
	revoke, grant, err := d.connectStatements(ctx)
	if err != nil {
		return nil, err
	}
	owner, err := queryValue[string](ctx, d, "SELECT quote_ident(pg_get_userbyid(datdba)) FROM pg_database WHERE datname = current_database()")
	if err != nil {
		return nil, err
	}
	migrated := []uint32{}
	for _, o := range objects {
		if o.ownsID && o.Phase == creating {
			migrated = append(migrated, o.id.OID)
		}
	}
	privileges, err := queryList[string](ctx, m.source, ownerPrivilegesQuery, owner, migrated)
	if err != nil {
		return nil, err
	}
	var lend, reclaim strings.Builder
	for _, p := range privileges {
		fmt.Fprintf(&lend, "GRANT %s TO %s;", p, owner)
		fmt.Fprintf(&reclaim, "REVOKE %s FROM %s;", p, owner)
	}
	setOwner := "ALTER DATABASE " + d.name + " OWNER TO "
	return []object{
		{Name: "ACL of the database's owner", Phase: after(creating), SQL: lend.String()},
		{Name: "DATABASE OWNER", Phase: schemaComplete, SQL: reclaim.String() + setOwner + owner},
		{Name: "DATABASE ACL", Phase: after(building), SQL: grant},
	}, d.run(ctx, revoke+setOwner+"CURRENT_USER")
}

// endOrdinarySessions ends the sessions that ordinary roles have opened before lockOut.
func (d *database) endOrdinarySessions(ctx context.Context) error {
	return await(ctx, func() (bool, error) {
		pids, err := queryList[int32](ctx, d, "SELECT pid FROM pg_stat_activity WHERE datid = "+thisDatabase+
			" AND usesysid IN (SELECT oid FROM pg_roles WHERE NOT rolsuper)")
		if err != nil || len(pids) == 0 {
			return true, err
		}
		return false, d.run(ctx, "SELECT pg_terminate_backend(pid) FROM unnest($1::int[]) pid", pids)
	})
}

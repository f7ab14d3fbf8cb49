package migrate

import (
	"context"
	"maps"
	"slices"
	"strings"
)

// A dump omits roles and the properties of the database. They may differ between the servers from the start, because roles belong to
// a whole cluster. A cutover therefore compares only those that have changed in the source since the start, and a fail-back those
// that have changed in the target since the cutover.

// These mark the stored objects that hold a result of roleFacts. They are never executed.
const (
	atStart   phase = "after start"   // of the source
	atCutover phase = "after cutover" // of the target
)

// roleFactsQuery returns the name of each property, and a digest of its value. It omits the settings that only ssmr has, and the
// one that closes a database.
const roleFactsQuery = `, db AS (SELECT * FROM pg_database WHERE datname = current_database())
SELECT name, encode(sha256(convert_to(value, 'UTF8')), 'hex') FROM (
	SELECT 'ROLE ' || rolname, concat_ws(' ', rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolbypassrls,
		rolconnlimit, rolvaliduntil) FROM authid WHERE rolname !~ '^pg_'
	UNION ALL
	SELECT 'PASSWORD of ' || rolname, rolpassword FROM authid WHERE rolpassword IS NOT NULL
	UNION ALL
	SELECT format('MEMBERSHIP of %s in %s', pg_get_userbyid(member), pg_get_userbyid(roleid)), bool_or(admin_option)::text FROM pg_auth_members GROUP BY 1
	UNION ALL
	SELECT 'DATABASE OWNER', pg_get_userbyid(datdba)::text FROM db
	UNION ALL
	SELECT format('DATABASE PRIVILEGE %s of %s', privilege_type, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(grantee)::text END),
		bool_or(is_grantable)::text FROM db, aclexplode(coalesce(datacl, acldefault('d', datdba))) GROUP BY 1
	UNION ALL
	SELECT format('SETTING %s of %s%s', lower(split_part(setting, '=', 1)), CASE setrole WHEN 0 THEN 'all roles' ELSE pg_get_userbyid(setrole)::text END,
		CASE WHEN setdatabase <> 0 THEN ' in the database' END), substr(setting, strpos(setting, '='))
	FROM pg_db_role_setting, unnest(setconfig) setting
	WHERE setdatabase IN (0, (SELECT oid FROM db)) AND setting NOT LIKE 'ssmr.%' AND (setrole <> 0 OR setting NOT LIKE 'default\_transaction\_read\_only=%')
) facts (name, value)`

// roleFacts returns the result of roleFactsQuery.
func (d *database) roleFacts(ctx context.Context) (map[string]string, error) {
	return queryMap(ctx, d, d.withAuthID()+roleFactsQuery)
}

// queryMap returns the rows of a query with two columns of text, by the first one.
func queryMap(ctx context.Context, d *database, sql string, args ...any) (map[string]string, error) {
	rows, err := queryStructs[struct{ Key, Value string }](ctx, d, sql, args...)
	values := make(map[string]string)
	for _, row := range rows {
		values[row.Key] = row.Value
	}
	return values, err
}

// recordRoles stores the roleFacts of d for checkRoleChanges.
func (m *Migration) recordRoles(ctx context.Context, d *database, at phase) error {
	facts, err := d.roleFacts(ctx)
	if err != nil {
		return err
	}
	var objects []object
	for name, digest := range facts {
		objects = append(objects, object{Name: name, Phase: at, SQL: digest})
	}
	if err := m.target.run(ctx, "DELETE FROM ssmr_migration.objects WHERE phase = $1", string(at)); err != nil {
		return err
	}
	return m.storeObjects(ctx, objects)
}

// checkRoleChanges reports the roleFacts that have changed in from since recordRoles, unless to agrees with them. If they were not
// recorded, it reports all that differ.
func (m *Migration) checkRoleChanges(ctx context.Context, from, to *database, at phase) (findings []finding, err error) {
	before, err := queryMap(ctx, m.target, "SELECT name, sql FROM ssmr_migration.objects WHERE phase = $1", string(at))
	if err != nil {
		return nil, err
	}
	now, err := from.roleFacts(ctx)
	if err != nil {
		return nil, err
	}
	other, err := to.roleFacts(ctx)
	if err != nil {
		return nil, err
	}
	closed, err := from.isClosed(ctx)
	if err != nil {
		return nil, err
	}
	problem := "it has changed in ssmr since the cutover, and differs in PostgreSQL"
	if from.isSource {
		problem = "it has changed in PostgreSQL since the migration started, and differs in ssmr"
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(now))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		isConnect := strings.HasPrefix(name, "DATABASE PRIVILEGE CONNECT ")
		f := finding{Subject: name, Problem: problem, Advice: "Make the same change there."}
		switch {
		case before[name] == now[name], isConnect && closed:
			continue
		case isConnect && to.isSource: // the source's privilege is revoked while it is closed
			f.Advice = "Add --accept, and make the same change there after the fail-back."
		case other[name] == now[name]:
			continue
		case strings.HasPrefix(name, "PASSWORD "):
			f.Advice = "Copy rolpassword from pg_authid with ALTER ROLE ... PASSWORD. If only a superuser could read the result, also add --accept."
		}
		findings = append(findings, f)
	}
	return findings, nil
}

// checkTargetHasRoles fails if the target lacks a change of the source's roles, which Run copies only once.
func (m *Migration) checkTargetHasRoles(ctx context.Context, accepted []string) error {
	findings, err := m.checkRoleChanges(ctx, m.source, m.target, atStart)
	if err != nil {
		return err
	}
	if n := m.reportDifferences(findings, accepted); n > 0 {
		return failf("ssmr differs from PostgreSQL in %s\nHINT: Make the same changes in ssmr, and repeat the command. "+
			"If a change may be lost, name the object with --accept.", count(n, "object"))
	}
	return nil
}

package migrate

import (
	"context"
	"fmt"
	"regexp"
	"strings"
)

// The state contains statements that the migration executes in both databases, so only superusers may write it.

// guardFunction rejects a write by an ordinary role. Privileges do not restrict pg_write_all_data, and row security does not
// restrict BYPASSRLS.
const guardFunction = `CREATE OR REPLACE FUNCTION ssmr_migration.guard() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$ BEGIN
	IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = current_user AND rolsuper) THEN
		RAISE insufficient_privilege USING MESSAGE = 'only a superuser can change the state of a migration';
	END IF;
	RETURN NULL;
END $$;`

// guardTrigger calls guardFunction for a table, whatever the value of session_replication_role.
const guardTrigger = `CREATE OR REPLACE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON ssmr_migration.%[1]s
	FOR EACH STATEMENT EXECUTE FUNCTION ssmr_migration.guard();
ALTER TABLE ssmr_migration.%[1]s ENABLE ALWAYS TRIGGER guard;`

var stateTables = []string{"state", "objects", "copies"}

// stateGranteesQuery returns the roles that have privileges on the state's schema or tables, other than their owners.
const stateGranteesQuery = `SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END FROM (
	SELECT nspowner, nspacl FROM pg_namespace WHERE nspname = 'ssmr_migration'
	UNION ALL SELECT relowner, relacl FROM pg_class WHERE relnamespace = to_regnamespace('ssmr_migration')
) objects (owner, acl), aclexplode(acl) WHERE grantee <> owner`

// guardState keeps ordinary roles from writing the state, in the target's open transaction. It also revokes what default
// privileges have granted, because a role with the privilege TRIGGER could replace the guard.
func (d *database) guardState(ctx context.Context) error {
	grantees, err := queryList[string](ctx, d, stateGranteesQuery)
	if err != nil {
		return err
	}
	sql := guardFunction
	for _, name := range stateTables {
		sql += fmt.Sprintf(guardTrigger, name)
	}
	if len(grantees) > 0 {
		sql += fmt.Sprintf("REVOKE ALL ON SCHEMA ssmr_migration FROM %[1]s CASCADE; REVOKE ALL ON ALL TABLES IN SCHEMA ssmr_migration FROM %[1]s CASCADE",
			strings.Join(grantees, ", "))
	}
	return d.run(ctx, sql)
}

// inspectStateQuery is one statement, so that no role can create the schema between its tests. It returns whether the schema
// exists, whether the table state exists, the first part of the schema that an ordinary role controls, and the number of guards.
const inspectStateQuery = `WITH space AS (SELECT oid, nspowner FROM pg_namespace WHERE nspname = 'ssmr_migration'),
relations AS (SELECT oid, relname, relowner FROM pg_class WHERE relnamespace IN (SELECT oid FROM space)),
functions AS (SELECT oid, proname, proowner FROM pg_proc WHERE pronamespace IN (SELECT oid FROM space)),
triggers AS (SELECT tgname, tgenabled, tgfoid IN (SELECT oid FROM functions) AS own FROM pg_trigger WHERE tgrelid IN (SELECT oid FROM relations)),
parts (rank, name, owner) AS (
	SELECT 1, 'the schema', nspowner FROM space
	UNION ALL SELECT 2, format('relation %I in the schema', relname), relowner FROM relations
	UNION ALL SELECT 3, format('function %I in the schema', proname), proowner FROM functions
	UNION ALL SELECT 4, format('trigger %I in the schema', tgname), 0::oid FROM triggers WHERE NOT own)
SELECT EXISTS (SELECT FROM space), EXISTS (SELECT FROM relations WHERE relname = 'state'),
	coalesce((SELECT name FROM parts WHERE owner NOT IN (SELECT oid FROM pg_roles WHERE rolsuper) ORDER BY rank, name LIMIT 1), ''),
	(SELECT count(*) FROM triggers WHERE tgname = 'guard' AND tgenabled = 'A')`

// inspectState reports whether the target has a state, and whether guardState has protected it. It fails if an ordinary role
// controls a part of the schema.
func (d *database) inspectState(ctx context.Context) (exists, guarded bool, err error) {
	var hasSchema bool
	var untrusted string
	var guards int
	err = d.QueryRow(ctx, inspectStateQuery).Scan(&hasSchema, &exists, &untrusted, &guards)
	switch {
	case err != nil:
		return false, false, fmt.Errorf("could not read the migration's state: %w", err)
	case untrusted != "":
		return false, false, failf("%s ssmr_migration of the target does not belong to a superuser\nHINT: Drop the schema.", untrusted)
	case hasSchema && !exists:
		return false, false, failf("the target has a schema ssmr_migration that holds no migration\nHINT: Drop or rename it.")
	}
	return exists, guards == len(stateTables), nil
}

// guardOldState protects a state that an earlier release has created.
func (m *Migration) guardOldState(ctx context.Context) error {
	err := m.target.run(ctx, "BEGIN")
	if err == nil {
		err = m.target.guardState(ctx)
	}
	if err == nil { // a role may have added a trigger before it lost the privilege
		_, _, err = m.target.inspectState(ctx)
	}
	if err == nil {
		err = m.target.run(ctx, "COMMIT")
	}
	if err != nil {
		return fmt.Errorf("could not protect the migration's state: %w", err)
	}
	m.observer.Log("warning: until now, members of pg_write_all_data could change the statements in the target's schema ssmr_migration; " +
		"if you do not trust them, start the migration again")
	return nil
}

// The source executes only stored statements of the following forms. That also covers a state that was changed before it had
// its guard.

const identifierPattern = `(?:\w+|"(?:[^"]|"")+")`

var (
	reopeningStatements = regexp.MustCompile(strings.ReplaceAll(`^(?: ?(?:`+
		`ALTER DATABASE NAME (?:RESET default_transaction_read_only|SET default_transaction_read_only = on)|`+
		`GRANT CONNECT ON DATABASE NAME TO NAME(?: WITH GRANT OPTION)?|`+
		`DROP SCHEMA IF EXISTS `+closedName+` CASCADE|`+
		`REVOKE CONNECT ON DATABASE NAME FROM NAME);)*$`, "NAME", identifierPattern))
	refreshStatement = regexp.MustCompile(`^REFRESH MATERIALIZED VIEW ` + identifierPattern + `\.` + identifierPattern + `;`)
)

// checkReopening fails unless stopWriters could have recorded the statements. place says where they are stored.
func checkReopening(statements, place string) error {
	if reopeningStatements.MatchString(statements) {
		return nil
	}
	return failf("%s has been changed, and does more than reopen a database\nDETAIL: It is %q.\n"+
		"HINT: Replace it with the statements that the command printed when it closed the database.", place, statements)
}

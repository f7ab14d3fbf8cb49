package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// finding is a problem that Check reports.
type finding struct {
	Subject, Problem, Advice string
	Warning                  bool // the migration can start nevertheless
}

func (f finding) String() string {
	severity := "error"
	if f.Warning {
		severity = "warning"
	}
	return severity + ": " + strings.ReplaceAll(f.Subject+": "+f.Problem+"\n"+f.Advice, "\n", "\n    ")
}

// Check logs every object that the target would reject, and every missing prerequisite. It fails unless they are all
// warnings. It only reads the source, and it rolls back what it tries in the target.
func (m *Migration) Check(ctx context.Context) error {
	if err := m.connect(ctx); err != nil {
		return err
	}
	if err := m.loadState(ctx); err != nil {
		return err
	}
	if m.state.phase != notStarted {
		return failf("this migration has already started\nHINT: Continue it with \"ssmr-server migrate run\", or use \"ssmr-server migrate abort\".")
	}
	if err := m.checkConfinement(ctx); err != nil {
		return err
	}
	_, err := m.check(ctx)
	return err
}

// check is like Check. It sets m.tables and returns the source's objects.
func (m *Migration) check(ctx context.Context) ([]object, error) {
	m.observer.Progress("checking", 0, 0, "")
	version, err := queryValue[int](ctx, m.source, "SELECT current_setting('server_version_num')::int / 10000")
	if err != nil {
		return nil, err
	} else if version < 13 {
		return nil, failf("the source runs PostgreSQL %d\nHINT: Upgrade it to version 13 or later.", version)
	}
	if m.tables, err = m.loadTables(ctx, m.source); err != nil {
		return nil, err
	}
	var findings []finding
	objects, err := m.dumpSchema(ctx)
	dumpFailed := errors.As(err, new(dumpError))
	if dumpFailed {
		findings = append(findings, finding{Subject: "the schema", Problem: err.Error(),
			Advice: fmt.Sprintf("Put pg_dump of version %d or later on the PATH, and use a role that may read all tables.", version)})
	} else if err != nil {
		return nil, err
	}
	if err := m.createRewritingIndexesEarly(ctx, objects); err != nil {
		return nil, err
	}
	for _, part := range []func(context.Context) ([]finding, error){
		m.checkSource, m.checkRoles, m.checkLeftoverRoles, m.checkTables, m.checkWayBack, m.checkRowSizes, m.checkEncoding, m.checkCollation,
		m.checkCaseRules, m.checkHiddenSettings,
		func(ctx context.Context) ([]finding, error) { return m.checkUntrustedCode(ctx, objects) },
		func(ctx context.Context) ([]finding, error) { return m.checkTarget(ctx, objects) },
	} {
		found, err := part(ctx)
		if err != nil {
			return nil, err
		}
		findings = append(findings, found...)
	}
	findings = slices.DeleteFunc(append(findings, checkMaintain(objects)...), func(f finding) bool { return m.skip(f.Subject) })
	if !dumpFailed {
		findings = append(findings, m.reportSkipped()...)
	}
	if failures := m.report(findings); failures > 0 {
		return nil, failf("the migration cannot start: the check found %s", count(failures, "error"))
	}
	m.observer.Log(fmt.Sprintf("checked %s and %s: ready to migrate", count(len(m.tables), "table"), count(len(objects), "schema object")))
	return objects, nil
}

// report logs findings, and returns the number of errors among them.
func (m *Migration) report(findings []finding) (failures int) {
	for _, f := range findings {
		m.observer.Log(f.String())
		if !f.Warning {
			failures++
		}
	}
	return failures
}

// checkConfinement fails if the target has taken ssmr.confine_code for a custom parameter, which has no effect.
func (m *Migration) checkConfinement(ctx context.Context) error {
	known, err := queryValue[bool](ctx, m.target, "SELECT EXISTS (SELECT FROM pg_settings WHERE name = 'ssmr.confine_code' AND vartype = 'bool')")
	if err == nil && !known {
		return failf("the target would run the source's functions as a superuser\nHINT: Upgrade it to this command's version of ssmr.")
	}
	return err
}

// sourceChecks returns findings about the source as a whole. $1 is the name of the slot, and $2 lists the target's roles.
const sourceChecks = `
SELECT 'the source', problem, advice, warning FROM pg_database d, LATERAL (VALUES
	(current_setting('wal_level') <> 'logical', 'wal_level is not logical',
		'Run "ALTER SYSTEM SET wal_level = logical", and restart PostgreSQL.', false),
	(pg_is_in_recovery(), 'it is a standby', 'Connect to the primary.', false),
	(current_setting('max_replication_slots')::int < 2 + (SELECT count(*) FROM pg_replication_slots),
		'fewer than two replication slots are free', 'Raise max_replication_slots, and restart PostgreSQL.', false),
	(EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1) OR EXISTS (SELECT FROM pg_subscription WHERE subdbid = d.oid AND subname = 'ssmr_migration'),
		'it is part of another migration', 'End that one with "ssmr-server migrate abort" or "ssmr-server migrate finish".', false),
	(NOT (pg_has_role(datdba, 'USAGE') AND pg_has_role('pg_signal_backend', 'USAGE')), format('role %I cannot stop the writers', current_user),
		format('Connect as a superuser, or run "GRANT pg_signal_backend, %s TO %I".', datdba::regrole, current_user), false),
	(EXISTS (SELECT FROM pg_subscription WHERE subdbid = d.oid AND subenabled AND subname <> 'ssmr_migration'),
		'it has a subscription, which is not migrated', 'Disable the subscription before the cutover, which fails otherwise.', true)
) checks (failed, problem, advice, warning) WHERE failed AND datname = current_database()
UNION ALL
SELECT 'LARGE OBJECTS', 'ssmr has no large objects, and the source has ' || count(*),
	'Move them to bytea columns, or leave them out with --skip ''LARGE OBJECTS''.', false
FROM pg_largeobject_metadata HAVING count(*) > 0
UNION ALL
SELECT 'SCHEMA ' || nspname, 'the migration keeps its state under that name, so the schema and its contents would be left out',
	'Rename it, or leave it out with --skip ''SCHEMA ssmr_migration''.', false
FROM pg_namespace WHERE nspname = 'ssmr_migration'
UNION ALL
SELECT 'ROLE ' || rolname, CASE WHEN rolpassword LIKE 'md5%' THEN 'ssmr does not accept its MD5 password' ELSE 'only a superuser can copy its password' END,
	format('Run "ALTER ROLE %I PASSWORD ..." in ssmr before the cutover.', rolname), true
FROM authid WHERE rolcanlogin AND (NOT rolsuper OR current_setting('is_superuser') = 'on') AND rolpassword NOT LIKE 'SCRAM-SHA-256$%' AND rolname::text <> ALL ($2::text[])`

func (m *Migration) checkSource(ctx context.Context) ([]finding, error) {
	roles, err := queryList[string](ctx, m.target, "SELECT rolname::text FROM pg_roles")
	if err != nil {
		return nil, err
	}
	findings, err := queryStructs[finding](ctx, m.source, m.source.withAuthID()+sourceChecks, m.state.slot, roles)
	if err != nil {
		return nil, err
	}
	if conn, err := m.source.connectForReplication(ctx); err == nil {
		_ = conn.Close(ctx)
	} else if sqlState(err) == "" { // the network has failed
		return nil, err
	} else {
		findings = append(findings, finding{Subject: "the source", Problem: "it rejects replication connections: " + Describe(err),
			Advice: "Give the role the attribute REPLICATION, and make sure that max_wal_senders leaves a free sender."})
	}
	unstoppable, err := m.source.unstoppableRoles(ctx)
	if len(unstoppable) > 0 {
		findings = append(findings, finding{Subject: "the source", Problem: unstoppableProblem(unstoppable), Warning: true,
			Advice: "Stop these clients yourself before the cutover, or give them an ordinary role."})
	}
	return findings, err
}

// unreadableColumnQuery returns the first column of pg_class c whose text ssmr cannot convert, and the domain that is the cause.
// ssmr calls no routines while it parses a composite value. The functions of extensions are built into ssmr.
const unreadableColumnQuery = `WITH RECURSIVE part (column_name, type, is_field) AS (
	SELECT attname, atttypid, false FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND attgenerated = ''
	UNION
	SELECT column_name, inside.* FROM part JOIN pg_type t ON t.oid = type, LATERAL (
		SELECT typbasetype, is_field WHERE typbasetype <> 0
		UNION ALL SELECT typelem, is_field WHERE typelem <> 0
		UNION ALL SELECT atttypid, true FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0
	) inside
) SELECT column_name, type::regtype FROM part JOIN pg_constraint k ON contypid = type JOIN pg_depend d ON classid = k.tableoid AND objid = k.oid
WHERE is_field AND contypid <> 0 AND refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass)
	AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.classid = d.refclassid AND e.objid = d.refobjid AND e.deptype = 'e')
ORDER BY 1, 2 LIMIT 1`

// tableChecks returns findings about the tables in $1. candidate names the smallest index that can be a table's replica identity.
const tableChecks = `
SELECT 'TABLE ' || nspname || '.' || relname, problem, advice, warning
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN LATERAL (
	SELECT quote_ident(x.relname) FROM pg_index JOIN pg_class x ON x.oid = indexrelid
	WHERE indrelid = c.oid AND indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL
		AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey) AND (NOT attnotnull OR attgenerated <> ''))
	ORDER BY indnkeyatts, 1 LIMIT 1
) usable (candidate) ON true LEFT JOIN LATERAL (` + unreadableColumnQuery + `) unreadable (column_name, domain_name) ON true, LATERAL (VALUES
	(column_name IS NOT NULL,
		format('ssmr cannot read the values of column %s, because a field has the domain %s, which calls a user-defined function', quote_ident(column_name), domain_name),
		format('Write the domain''s constraint with built-in functions, or leave the table out with --skip %L.', 'TABLE ' || nspname || '.' || relname), false),
	(relreplident = 'n' OR relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index i WHERE ` + isIdentityIndex + `
			AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey) AND attgenerated <> '')),
		'it has no usable replica identity, so PostgreSQL would reject its updates and deletes',
		CASE WHEN candidate IS NULL THEN format('Add a primary key, or run "ALTER TABLE %s REPLICA IDENTITY FULL".', c.oid::regclass)
			ELSE format('Run "ALTER TABLE %s REPLICA IDENTITY USING INDEX %s".', c.oid::regclass, candidate) END, false),
	(relreplident = 'f' AND candidate IS NOT NULL AND NOT EXISTS (SELECT FROM pg_index i WHERE ` + isIdentityIndex + `),
		'its replica identity is FULL, so each batch of updates or deletes scans it',
		format('Run "ALTER TABLE %s REPLICA IDENTITY USING INDEX %s".', c.oid::regclass, candidate), true),
	(relpersistence = 'u', 'it is unlogged, so its changes cannot be followed',
		format('Run "ALTER TABLE %s SET LOGGED", or leave it out with --skip %L.', c.oid::regclass, 'TABLE ' || nspname || '.' || relname), false),
	(NOT pg_has_role(relowner, 'USAGE') OR row_security_active(c.oid),
		format('role %I does not own it, or is subject to its row security', current_user),
		format('Connect as a superuser, or as a member of %s with BYPASSRLS.', relowner::regrole), false),
	(pg_has_role(relowner, 'USAGE') AND NOT has_table_privilege(c.oid, 'TRIGGER'),
		format('role %I cannot create the trigger with which the cutover closes it', current_user),
		format('Run "GRANT TRIGGER ON %s TO %s".', c.oid::regclass, relowner::regrole), false),
	(EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgenabled IN ('A', 'R') AND tgname <> '` + closedName + `'),
		'it has an ALWAYS or REPLICA trigger, whose effects would be applied twice',
		format('Run "ALTER TABLE %s ENABLE TRIGGER ..." or "DISABLE TRIGGER ..." for the time of the migration.', c.oid::regclass), false)
) checks (failed, problem, advice, warning)
WHERE c.oid = ANY ($1) AND failed ORDER BY 1, 3`

func (m *Migration) checkTables(ctx context.Context) ([]finding, error) {
	return queryStructs[finding](ctx, m.source, tableChecks, m.tableOIDs())
}

// maxRowBytes is the size of the largest row that ssmr stores.
const maxRowBytes = 8 << 20

// largeRows counts the rows above maxRowBytes. Each call of Write must pass one row of COPY, as pgconn does.
type largeRows struct {
	columns []column
	count   int64
}

func (l *largeRows) Write(row []byte) (int, error) {
	if len(row) <= maxRowBytes {
		return len(row), nil
	}
	size := 0
	for i, field := range bytes.SplitN(row, []byte{'\t'}, len(l.columns)) {
		if l.columns[i].Type == "bytea" {
			size += len(field) / 2
		} else {
			escapes := bytes.Count(field, []byte(`\`)) - bytes.Count(field, []byte(`\\`))
			size += len(field) - escapes
		}
	}
	if size > maxRowBytes {
		l.count++
	}
	return len(row), nil
}

// checkRowSizes scans the tables that have TOAST values for rows that are too large.
func (m *Migration) checkRowSizes(ctx context.Context) (findings []finding, err error) {
	toasted, err := queryList[uint32](ctx, m.source, `SELECT oid FROM pg_class
		WHERE relkind = 'r' AND pg_relation_size(nullif(reltoastrelid, 0)) > 0 AND pg_has_role(relowner, 'USAGE') AND NOT row_security_active(oid)`)
	if err != nil {
		return nil, err
	}
	for _, t := range m.tables {
		if !slices.Contains(toasted, t.OID) {
			continue
		}
		m.observer.Progress("checking the rows of "+t.Name, 0, 0, "")
		large := largeRows{columns: t.columns}
		if err := m.source.readRows(ctx, t, t.columns, &large); err != nil {
			return nil, err
		} else if n := large.count; n > 0 {
			findings = append(findings, finding{Subject: t.Label, Problem: fmt.Sprintf("it has %s above ssmr's limit of 8 MB", count(n, "row")),
				Advice: "Split, shorten or delete the large values."})
		}
	}
	return findings, nil
}

// checkMaintain reports the grants that withoutMaintain has changed.
func checkMaintain(objects []object) []finding {
	changed := slices.DeleteFunc(slices.Clone(objects), func(o object) bool { return !o.dropsMaintain })
	if len(changed) == 0 {
		return nil
	}
	return []finding{{Subject: "PRIVILEGE MAINTAIN", Warning: true,
		Problem: fmt.Sprintf("ssmr lacks it, so it is left out of %s, such as %s", count(len(changed), "ACL"), changed[0].Name),
		Advice:  "Run VACUUM, ANALYZE, REINDEX and REFRESH MATERIALIZED VIEW as the owner."}}
}

// rewritingIndexesQuery returns the indexes for which ssmr may add a hidden column to the table, and their constraints. Those are
// the indexes on an expression or with a collation. $1 is true if the database's own collation counts.
const rewritingIndexesQuery = `WITH found AS (SELECT indexrelid FROM pg_index
	WHERE indexprs IS NOT NULL OR EXISTS (SELECT FROM pg_collation
		WHERE oid = ANY (indcollation) AND collname NOT IN ('C', 'POSIX') AND (collname <> 'default' OR $1)))
SELECT 'pg_class'::regclass::oid, indexrelid FROM found
UNION ALL SELECT 'pg_constraint'::regclass::oid, oid FROM pg_constraint JOIN found ON indexrelid = conindid WHERE contype = 'u'`

// createRewritingIndexesEarly moves some indexes before the copy. Building one of them afterwards would rewrite every row.
func (m *Migration) createRewritingIndexesEarly(ctx context.Context, objects []object) error {
	c, err := m.target.collation(ctx)
	if err != nil {
		return err
	}
	ids, err := queryStructs[catalogID](ctx, m.source, rewritingIndexesQuery, !c.SortsAsBytes)
	for i, o := range objects {
		if o.ownsID && slices.Contains(ids, o.id) {
			objects[i].Phase = creating
		}
	}
	return err
}

// checkEncoding warns of an encoding that ssmr rejects as a client encoding. It is the default of the source's clients, and
// a subscription always asks for it.
func (m *Migration) checkEncoding(ctx context.Context) ([]finding, error) {
	encoding, err := queryValue[string](ctx, m.source, "SELECT current_setting('server_encoding')")
	if err != nil || encoding == "UTF8" || encoding == "SQL_ASCII" {
		return nil, err
	}
	return []finding{{Subject: "the source", Warning: true,
		Problem: fmt.Sprintf("its encoding is %s, but ssmr uses UTF8, so PostgreSQL could not follow ssmr after \"cutover --fail-back\"", encoding),
		Advice:  "The rows are converted. Make sure that your applications use the client encoding UTF8, and omit --fail-back."}}, nil
}

// checkTarget creates the roles and the objects in a transaction that it rolls back. It does not try the dependents of
// a rejected object. It then calls checkCode.
func (m *Migration) checkTarget(ctx context.Context, objects []object) (findings []finding, err error) {
	roles, err := m.roleObjects(ctx)
	if err != nil {
		return nil, err
	}
	if !m.target.superuser {
		return []finding{{Subject: "the target", Problem: "the role is not a superuser, so the schema was not checked", Advice: "Connect as a superuser."}}, nil
	}
	existing, err := queryList[string](ctx, m.target, `SELECT c.oid::regclass::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relkind IN ('r', 'p', 'v', 'm', 'S') AND `+isUserRelation+" ORDER BY 1 LIMIT 1")
	if err != nil {
		return nil, err
	} else if len(existing) > 0 {
		return []finding{{Subject: "the target", Problem: fmt.Sprintf("it already contains %s, so the schema was not checked", existing[0]),
			Advice: "Create an empty database with CREATE DATABASE, and name it in --target."}}, nil
	}
	if err := m.target.run(ctx, "BEGIN"); err != nil {
		return nil, err
	}
	objects = slices.Concat(roles, inPhase(objects, creating), inPhase(objects, building))
	var created []object
	rejected := make(map[catalogID]bool)
	for i, o := range objects {
		if rejected[o.id] {
			continue
		}
		m.observer.Progress("checking", int64(i), int64(len(objects)), "objects")
		failure, err := m.target.attempt(ctx, func() error { return m.target.run(ctx, o.SQL) })
		if err != nil {
			return nil, err
		}
		if failure == nil {
			created = append(created, o)
			continue
		}
		findings = append(findings, rejection(o, failure, slices.ContainsFunc(findings, func(f finding) bool { return !f.Warning })))
		if err := m.addDependents(ctx, rejected, o); err != nil {
			return nil, err
		}
	}
	ofCode, err := m.checkCode(ctx, created)
	if err != nil {
		return nil, err
	}
	return append(findings, ofCode...), m.target.run(ctx, "ROLLBACK")
}

// rejection describes the target's error for an object.
func rejection(o object, err error, afterAnother bool) finding {
	if o.optional {
		return finding{Subject: o.Name, Problem: Describe(err), Advice: "It is left out.", Warning: true}
	}
	skip := skipFlag(o.Name)
	advice := "Change or drop it in the source, or leave it out with " + skip + "."
	// These codes mean that a table, a type, a function, a column or a schema does not exist.
	if afterAnother && slices.Contains([]string{"42P01", "42704", "42883", "42703", "3F000"}, sqlState(err)) {
		advice = "If it depends on an object above, fix that one first. Otherwise, change it or add " + skip + "."
	}
	return finding{Subject: o.Name, Problem: Describe(err), Advice: advice}
}

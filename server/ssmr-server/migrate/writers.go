package migrate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// A database is closed by revoking CONNECT, because many drivers override default_transaction_read_only. That setting
// is turned on too, because superusers need no privilege. A trigger on each table stops the superusers that override it.
// The triggers fire whatever session_replication_role is. A subscription fires statement triggers only for TRUNCATE.

// closedName names the triggers of a closed database, and the schema of their function.
const closedName = ownName + "_closed"

const (
	// allowRepairs lets a session write rows despite the triggers.
	allowRepairs = "SET ssmr_migration.repair = on"
	dropTriggers = "DROP SCHEMA IF EXISTS " + closedName + " CASCADE;"
)

// rejectingFunction takes the condition under which a write is allowed, apart from repairs.
const rejectingFunction = `CREATE SCHEMA ` + closedName + `;
CREATE FUNCTION ` + closedName + `.reject() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$ BEGIN
	IF current_setting('ssmr_migration.repair', true) IS DISTINCT FROM 'on' AND NOT %s THEN
		RAISE read_only_sql_transaction USING MESSAGE = 'a migration has closed this database, so the write would be lost',
			HINT = 'Connect to the other database of the migration. To repair rows in this one, first run "` + allowRepairs + `".';
	END IF;
	RETURN NULL;
END $$;`

// appliesFailBack is true in the process through which the source follows the target.
const appliesFailBack = "EXISTS (SELECT FROM pg_stat_subscription WHERE pid = pg_backend_pid() AND subname = '" + ownName + "')"

// tablesPerTransaction keeps the locks of the triggers' tables within PostgreSQL's lock table.
const tablesPerTransaction = 100

const thisDatabase = "(SELECT oid FROM pg_database WHERE datname = current_database())"

// otherSessions selects the database's sessions, except those of migrations. Any client can claim their name,
// so the role counts too.
const otherSessions = "pg_stat_activity WHERE datid = " + thisDatabase +
	" AND coalesce(backend_type, 'client backend') = 'client backend' AND usesysid IS NOT NULL AND NOT (application_name = '" + ownName + "'" +
	" AND usesysid IN (SELECT oid FROM pg_roles WHERE rolsuper OR rolreplication OR rolname = session_user))"

// isClosed reports whether the database is read-only by default.
func (d *database) isClosed(ctx context.Context) (bool, error) {
	return queryValue[bool](ctx, d, `SELECT EXISTS (SELECT FROM pg_db_role_setting
		WHERE setdatabase = `+thisDatabase+` AND setrole = 0 AND 'default_transaction_read_only=on' = ANY (setconfig))`)
}

// connectStatements returns the statements that revoke CONNECT from all roles, and those that undo them.
func (d *database) connectStatements(ctx context.Context) (closing, reopening string, err error) {
	grants, err := queryStructs[struct {
		Role      string
		Grantable bool
	}](ctx, d, `SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END, is_grantable
		FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE datname = current_database() AND privilege_type = 'CONNECT'`)
	if err != nil {
		return "", "", err
	}
	for _, g := range grants {
		closing += fmt.Sprintf(" REVOKE CONNECT ON DATABASE %s FROM %s CASCADE;", d.name, g.Role)
		reopening += fmt.Sprintf(" GRANT CONNECT ON DATABASE %s TO %s", d.name, g.Role)
		if g.Grantable {
			reopening += " WITH GRANT OPTION"
		}
		reopening += ";"
	}
	return closing, reopening, nil
}

// closingStatements returns the statements that close the database, and those that undo them.
func (d *database) closingStatements(ctx context.Context) (closing, reopening string, err error) {
	revoke, grant, err := d.connectStatements(ctx)
	if err != nil {
		return "", "", err
	}
	closing = fmt.Sprintf("ALTER DATABASE %s SET default_transaction_read_only = on;%s", d.name, revoke)
	reopening = fmt.Sprintf("ALTER DATABASE %s RESET default_transaction_read_only;%s %s", d.name, grant, dropTriggers)
	if !d.superuser {
		closing += fmt.Sprintf(" GRANT CONNECT ON DATABASE %s TO CURRENT_USER;", d.name)
		user, err := queryValue[string](ctx, d, "SELECT quote_ident(current_user)")
		if err != nil {
			return "", "", err
		}
		// This precedes the grants, because one of them may be the role's own.
		reopening = fmt.Sprintf("REVOKE CONNECT ON DATABASE %s FROM %s; %s", d.name, user, reopening)
	}
	return closing, reopening, nil
}

// stopWriters closes a database and ends its sessions. It first records the statements that reopen it in *reopening and
// in a column of the state, unless an interrupted command has done so.
func (m *Migration) stopWriters(ctx context.Context, d *database, stateColumn string, reopening *string) error {
	m.observer.Progress("stopping the writers", 0, 0, "")
	err := withinTimeout(ctx, "the sessions of "+d.label+" have not ended", func(ctx context.Context) error {
		return m.endWriters(ctx, d, stateColumn, reopening)
	})
	if err != nil || !strings.Contains(*reopening, dropTriggers) { // an earlier release has closed the database
		return err
	}
	return m.rejectWrites(ctx, d)
}

// endWriters is the part of stopWriters that precedes the triggers.
func (m *Migration) endWriters(ctx context.Context, d *database, stateColumn string, reopening *string) error {
	closed, err := d.isClosed(ctx)
	if err != nil {
		return err
	}
	if !closed || *reopening == "" {
		closing, undo, err := d.closingStatements(ctx)
		if err != nil {
			return err
		}
		if closed {
			undo += fmt.Sprintf(" ALTER DATABASE %s SET default_transaction_read_only = on;", d.name)
		}
		if err := m.target.run(ctx, "UPDATE ssmr_migration.state SET "+stateColumn+" = $1", undo); err != nil {
			return err
		}
		*reopening = undo
		if err := d.write(ctx, closing); err != nil {
			return fmt.Errorf("could not close %s: %w", d.label, err)
		}
	}
	// The second round finds the sessions that were logging in.
	for range 2 {
		pids, err := d.endSessions(ctx, m.cfg.IgnoreSessionsOf)
		if err != nil {
			return err
		}
		if err := await(ctx, func() (bool, error) {
			return queryValue[bool](ctx, d, "SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = ANY ($1::int[]))", pids)
		}); err != nil {
			return err
		}
		backoff.Sleep(ctx, 50*time.Millisecond)
	}
	prepared, err := queryList[string](ctx, d, "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()")
	if len(prepared) > 0 {
		return failf("%s has the prepared transaction %q\nHINT: Commit it or roll it back.", d.label, prepared[0])
	}
	return err
}

// rejectWrites creates the triggers of a closed database. That waits for the transactions that are writing, so it must follow
// the end of the sessions. A statement fires the triggers of only the table that it names, so partitioned tables get one too.
func (m *Migration) rejectWrites(ctx context.Context, d *database) error {
	tables, err := d.listTables(ctx)
	if err != nil {
		return err
	}
	allowed := "false"
	if d.isSource {
		allowed = appliesFailBack
	}
	// An interrupted command may have created the triggers.
	if err := withinTimeout(ctx, "the old triggers of "+d.label+" were not dropped", d.dropClosingTriggers); err != nil {
		return err
	}
	statements := []string{dropTriggers + fmt.Sprintf(rejectingFunction, allowed)}
	for _, t := range tables {
		if !m.skipTable(t) {
			statements = append(statements, fmt.Sprintf(
				"CREATE TRIGGER %[1]s BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %[2]s EXECUTE FUNCTION %[1]s.reject(); "+
					"ALTER TABLE ONLY %[2]s ENABLE ALWAYS TRIGGER %[1]s;", closedName, t.Name))
		}
	}
	for batch := range slices.Chunk(statements, tablesPerTransaction) {
		err := withinTimeout(ctx, "the locks were not granted", func(ctx context.Context) error { return d.write(ctx, strings.Join(batch, " ")) })
		if err != nil {
			return fmt.Errorf("could not close the tables of %s: %w", d.label, err)
		}
	}
	return nil
}

// dropClosingTriggers drops the triggers of rejectWrites, for which one transaction might lack the locks.
func (d *database) dropClosingTriggers(ctx context.Context) error {
	statements, err := queryList[string](ctx, d, `SELECT format('DROP TRIGGER IF EXISTS %I ON %s;', tgname, tgrelid::regclass)
		FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid WHERE tgname = $1 AND pg_has_role(relowner, 'USAGE')`, closedName)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(statements, tablesPerTransaction) {
		if err := d.write(ctx, strings.Join(batch, " ")); err != nil {
			return err
		}
	}
	return nil
}

// sessions returns the process IDs of the database's other sessions, except those of the given roles.
func (d *database) sessions(ctx context.Context, except []string) ([]int32, error) {
	return queryList[int32](ctx, d, "SELECT pid FROM "+otherSessions+" AND usename::text <> ALL ($1::text[])", append([]string{}, except...))
}

const superuserSessionsHint = "Stop the clients that log in as a superuser. " +
	"If they belong to the provider and do not write, name their role with --ignore-sessions-of."

// checkMayEndSessions fails if endSessions would fail now.
func (d *database) checkMayEndSessions(ctx context.Context, except []string) error {
	providers, err := d.providerRoles(ctx)
	if err != nil {
		return err
	}
	roles, err := queryList[string](ctx, d, "SELECT DISTINCT usename::text FROM "+otherSessions+" AND usename::text = ANY ($1::text[]) ORDER BY 1", providers)
	roles = slices.DeleteFunc(roles, func(role string) bool { return slices.Contains(except, role) })
	if err == nil && len(roles) > 0 {
		return failf("only a superuser can end the sessions of %s in %s\nHINT: %s", strings.Join(roles, " and "), d.label, superuserSessionsHint)
	}
	return err
}

// endSessions terminates the other sessions of the database, except those of the given roles. It returns their process IDs.
func (d *database) endSessions(ctx context.Context, except []string) ([]int32, error) {
	pids, err := d.sessions(ctx, except)
	if err == nil {
		err = d.run(ctx, "SELECT pg_terminate_backend(pid) FROM unnest($1::int[]) pid", pids)
	}
	if sqlState(err) == insufficientPrivilege {
		return nil, failf("could not end the sessions of %s: %s\nHINT: %s", d.label, Describe(err), superuserSessionsHint)
	} else if err != nil {
		return nil, fmt.Errorf("could not end the sessions of %s: %w", d.label, err)
	}
	return pids, nil
}

// reopen executes the statements that stopWriters has recorded, if the database is still closed. Sessions that began
// while it was closed would stay read-only, so reopen ends them.
func (d *database) reopen(ctx context.Context, statements string) error {
	if statements == "" {
		return nil
	}
	if closed, err := d.isClosed(ctx); !closed || err != nil {
		return err
	}
	// One session that the role may not end would keep it from ending the others.
	providers, err := d.providerRoles(ctx)
	if err != nil {
		return err
	}
	// The first round frees the locks that dropping the triggers needs. The second ends the sessions that have begun since.
	for _, sql := range []string{"", statements} {
		pids, err := d.sessions(ctx, providers)
		if err != nil {
			return err
		}
		if sql != "" {
			if err := d.dropClosingTriggers(ctx); err != nil {
				return err
			}
		}
		if err := d.write(ctx, sql); err != nil {
			return err
		}
		// A role that is not a superuser cannot end every session, but the database is open nevertheless.
		_ = d.run(ctx, "SELECT pg_terminate_backend(pid) FROM unnest($1::int[]) pid", pids)
	}
	return nil
}

// unstoppableRoles returns the roles that have sessions, and that can connect to a closed database.
func (d *database) unstoppableRoles(ctx context.Context) ([]string, error) {
	return queryList[string](ctx, d, `SELECT rolname::text FROM pg_roles WHERE (rolsuper OR rolname = current_user)
		AND oid IN (SELECT usesysid FROM `+otherSessions+") ORDER BY 1")
}

func unstoppableProblem(roles []string) string {
	return fmt.Sprintf("clients that log in as %s cannot be kept out; their writes will fail, but they can still read outdated rows", strings.Join(roles, " or "))
}

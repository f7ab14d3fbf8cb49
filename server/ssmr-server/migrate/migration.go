package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/observe/workload"
)

// ownName names the state's schema, the publications and the subscription. It is also the application_name of the
// sessions, which lets them survive when a database is closed.
const ownName = workload.MigrationApplication

// pollInterval is the pause between the queries of a wait. It is short, because the writers may be stopped during the wait.
const pollInterval = 25 * time.Millisecond

// Config describes a migration.
type Config struct {
	// Source and Target are the connection strings of PostgreSQL and ssmr. Abort and Finish accept one that is empty.
	Source, Target string
	// Skip lists the objects to leave out, by the names that Check reports. In a name, * matches any text. The parts,
	// partitions and children of a table are left out with it, as are the foreign keys and views that refer to it. Run
	// records the list when it starts a migration, and later calls use the recorded one.
	Skip []string
	// IgnoreSessionsOf lists the roles whose sessions stay open when a database is closed.
	IgnoreSessionsOf []string
}

// Observer is the user interface of a migration. Its methods are not called concurrently.
type Observer interface {
	// Log reports a completed step, or a failure that is being retried.
	Log(line string)
	// Progress reports the current step. unit is a plural noun, or "" if the step is not measured.
	Progress(step string, done, total int64, unit string)
	// Lag reports how far the target is behind, about once a second: the age of the last applied transaction, and the
	// source's WAL after it.
	Lag(age time.Duration, walBytes int64)
	// Confirm asks a question, and returns an error unless the answer is yes.
	Confirm(ctx context.Context, question string) error
}

// Migration is a client of one migration. It is not safe for concurrent use.
type Migration struct {
	cfg            Config
	observer       Observer
	source, target *database

	state      state
	tables     []*table        // of the source, each before the tables that reference it
	skipped    map[string]bool // the names of the objects that have been left out
	connected  bool            // both databases have been reached, so their connection strings are right
	progressed bool            // the state has advanced since the last failure
}

// New returns a migration without connecting. The caller must call Close.
func New(cfg Config, observer Observer) (*Migration, error) {
	m := &Migration{cfg: cfg, observer: observer, skipped: make(map[string]bool)}
	var err error
	if m.source, err = newDatabase("the source", cfg.Source); err != nil {
		return nil, err
	}
	m.source.isSource = true
	if m.target, err = newDatabase("the target", cfg.Target); err != nil {
		return nil, err
	}
	return m, nil
}

// Close closes the connections, which releases their locks and rolls back their transactions.
func (m *Migration) Close() {
	m.source.close()
	m.target.close()
}

// connect replaces both connections with new ones.
func (m *Migration) connect(ctx context.Context) error {
	m.Close()
	if err := errors.Join(m.source.connect(ctx), m.target.connect(ctx)); err != nil {
		return err
	}
	m.connected = true
	return m.target.disableTriggers(ctx)
}

// retry calls attempt until it succeeds, fails permanently, or ctx ends.
func (m *Migration) retry(ctx context.Context, attempt func() error) error {
	var delay backoff.Exponential
	var reported string
	for {
		err := attempt()
		if err == nil || ctx.Err() != nil || !m.connected || !isTransient(err) {
			return err
		}
		if m.progressed {
			delay.Reset()
			m.progressed, reported = false, ""
		}
		if text, _, _ := strings.Cut(Describe(err), "\n"); text != reported {
			m.observer.Log("retrying: " + text)
			reported = text
		}
		if !backoff.Sleep(ctx, delay.Next(100*time.Millisecond, 2*time.Second)) {
			return err
		}
	}
}

// await polls until done returns true or an error, or until ctx ends.
func await(ctx context.Context, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// permanentError is a failure that another attempt cannot fix.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// failf returns a permanent error. A hint follows the message on a line that starts with "HINT: ".
func failf(format string, args ...any) error { return permanentError{fmt.Errorf(format, args...)} }

// isTransient reports whether err can result from a restart, a failover or a conflict. Errors without an SQLSTATE come
// from the network.
func isTransient(err error) bool {
	if errors.As(err, new(permanentError)) {
		return false
	}
	code := sqlState(err)
	return len(code) < 2 || slices.Contains([]string{"08", "40", "57"}, code[:2]) ||
		slices.Contains([]string{"53300", objectInUse, "55P03"}, code)
}

const (
	unknownDatabase       = "3D000"
	objectInUse           = "55006"
	insufficientPrivilege = "42501"
)

func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// Describe returns the text of an error of this package, with the server's detail and hint.
func Describe(err error) string {
	text := err.Error()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		text = strings.Replace(text, e.Severity+": "+e.Message, e.Message, 1)
		if e.Detail != "" {
			text += "\nDETAIL: " + e.Detail
		}
		if e.Hint != "" {
			text += "\nHINT: " + e.Hint
		}
	}
	return text
}

// sessionSettings override the defaults of the role and the database. They give values the same text in both
// databases, and keep queries from finding the functions of other roles.
var sessionSettings = map[string]string{
	"application_name": ownName, "search_path": "", "role": "none", "row_security": "off", "check_function_bodies": "off",
	"client_encoding": "UTF8", "standard_conforming_strings": "on", "DateStyle": "ISO", "IntervalStyle": "postgres",
	"TimeZone": "UTC", "extra_float_digits": "3", "bytea_output": "hex", "synchronous_commit": "on",
	"statement_timeout": "0", "lock_timeout": "0", "idle_in_transaction_session_timeout": "0",
	"default_transaction_read_only": "off", "default_transaction_isolation": "read committed",
}

// database is the source or the target.
type database struct {
	*pgx.Conn // nil while not connected
	label     string
	config    *pgx.ConnConfig // nil if there is no connection string
	name      string          // as a quoted identifier
	superuser bool
	isSource  bool // the session is read-only, except within write

	// These results are kept until the next connection.
	defaults  map[string]setting // of defaultSettings
	providers []string           // of providerRoles
}

func newDatabase(label, connString string) (*database, error) {
	d := &database{label: label}
	if connString == "" {
		return d, nil
	}
	var err error
	if d.config, err = pgx.ParseConfig(connString); err != nil || strings.LastIndex(d.config.Host, "@") > 0 {
		// The cause is omitted, because it may quote a part of the password. So does the host after an unescaped @.
		return nil, failf("the connection string of %s is invalid, or names a file that cannot be read\n"+
			"HINT: Write postgres://USER@HOST:PORT/DATABASE or \"host=HOST port=PORT user=USER dbname=DATABASE\".", label)
	}
	maps.Copy(d.config.RuntimeParams, sessionSettings)
	if d.config.ConnectTimeout == 0 {
		d.config.ConnectTimeout = 10 * time.Second
	}
	return d, nil
}

// dial replaces the connection with a new one, which it does not set up.
func (d *database) dial(ctx context.Context) error {
	d.close()
	d.defaults, d.providers = nil, nil
	if d.config == nil {
		return failf("the connection string of %s is missing", d.label)
	}
	conn, err := pgx.ConnectConfig(ctx, d.config)
	if sqlState(err) == unknownDatabase && !d.isSource {
		return failf("database %[1]s does not exist in the target\nHINT: Connect to the database postgres in ssmr, and run \"CREATE DATABASE %[1]s\".", d.config.Database)
	} else if err != nil {
		return fmt.Errorf("could not connect to %s: %w", d.label, connectCause(err))
	}
	d.Conn = conn
	return nil
}

func (d *database) connect(ctx context.Context) error {
	if err := d.dial(ctx); err != nil {
		return err
	}
	if err := d.QueryRow(ctx, "SELECT quote_ident(current_database()), current_setting('is_superuser') = 'on'").Scan(&d.name, &d.superuser); err != nil {
		return err
	}
	if d.isSource {
		return d.run(ctx, protectSource)
	} else if d.superuser {
		return d.run(ctx, "SET ssmr.confine_code = on")
	}
	return nil
}

// Like pg_dump, the source's session rejects views if the server can, because an owner could replace a sequence with one.
// Read-only mode is no startup parameter, because target_session_attrs=read-write would then reject the server.
const (
	protectSource = `SET default_transaction_read_only = on;
		SELECT set_config(name, 'view, foreign-table', false) FROM pg_settings WHERE name = 'restrict_nonsystem_relation_kind'`
	unprotectSource = `SET default_transaction_read_only = off;
		SELECT set_config(name, '', false) FROM pg_settings WHERE name = 'restrict_nonsystem_relation_kind'`
)

// write is like run, for statements that may have to change the source. No transaction may be open.
func (d *database) write(ctx context.Context, sql string) error {
	if !d.isSource {
		return d.run(ctx, sql)
	}
	if err := d.run(ctx, unprotectSource); err != nil {
		return err
	}
	err := d.run(ctx, sql)
	return cmp.Or(err, d.run(ctx, protectSource))
}

// connectForReplication opens a connection for the replication protocol. The server does not time it out, because
// nothing is sent while a batch is applied.
func (d *database) connectForReplication(ctx context.Context) (*pgconn.PgConn, error) {
	config := d.config.Config.Copy()
	config.RuntimeParams["replication"], config.RuntimeParams["wal_sender_timeout"] = "database", "0"
	conn, err := pgconn.ConnectConfig(ctx, config)
	return conn, connectCause(err)
}

// connectCause shortens an error of pgconn, which reports each address twice: with TLS and without.
func connectCause(err error) error {
	if rejection, ok := errors.AsType[*pgconn.PgError](err); ok {
		return rejection
	} else if failure, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		return errors.New(strings.Join(slices.Compact(strings.Split(failure.Unwrap().Error(), "\n")), "; "))
	}
	return err
}

// disableTriggers turns off the session's triggers and foreign keys, whose effects are among the source's changes.
// Check reports a role that may not do so.
func (d *database) disableTriggers(ctx context.Context) error {
	if !d.superuser {
		return nil
	}
	return d.run(ctx, "SET session_replication_role = replica")
}

func (d *database) close() {
	if d.Conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = d.Close(ctx)
		d.Conn = nil
	}
}

// run executes statements. Without arguments, sql may hold several, which then form a transaction.
func (d *database) run(ctx context.Context, sql string, args ...any) error {
	_, err := d.Exec(ctx, sql, args...)
	return err
}

// attempt calls work under a savepoint of the open transaction. If the server rejects that work, attempt undoes it and returns the
// error as rejected.
func (d *database) attempt(ctx context.Context, work func() error) (rejected, err error) {
	if err := d.run(ctx, "SAVEPOINT attempt"); err != nil {
		return nil, err
	}
	switch rejected = work(); {
	case rejected == nil:
		return nil, d.run(ctx, "RELEASE attempt")
	case isTransient(rejected):
		return nil, rejected
	}
	return rejected, d.run(ctx, "ROLLBACK TO attempt; RELEASE attempt")
}

// queryValue returns the result of a query with one row and one column.
func queryValue[T any](ctx context.Context, d *database, sql string, args ...any) (value T, err error) {
	err = d.QueryRow(ctx, sql, args...).Scan(&value)
	return value, err
}

// queryList returns the rows of a query with one column.
func queryList[T any](ctx context.Context, d *database, sql string, args ...any) ([]T, error) {
	rows, _ := d.Query(ctx, sql, args...)
	return pgx.CollectRows(rows, pgx.RowTo[T])
}

// queryStructs returns the rows of a query whose columns are in the order of T's exported fields.
func queryStructs[T any](ctx context.Context, d *database, sql string, args ...any) ([]T, error) {
	rows, _ := d.Query(ctx, sql, args...)
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}

func count[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

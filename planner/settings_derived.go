package planner

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plancache"
	"github.com/ssmr/ssmr/planner/settings"
)

// derivedSettings holds the state that is computed from the session's parameters. Running executions share the
// values that it points to, so those must not be modified, except for the current time in format.
type derivedSettings struct {
	format            *datum.Format
	execution         *stmt.Settings
	timeout           time.Duration      // statement_timeout
	idle              time.Duration      // idle_session_timeout
	idleInTransaction time.Duration      // idle_in_transaction_session_timeout
	logMinDuration    time.Duration      // log_min_duration_statement; negative if the log is off
	logStatement      statementLevel     // log_statement
	plan              plancache.Settings // without the search path; see statementPlanner.planSettings
	noRowSecurity     bool               // row_security is off, so queries that it would filter are rejected
	hideQuery         bool               // track_activities is off
	noBodyChecks      bool               // check_function_bodies is off
	confineCode       bool               // ssmr.confine_code is on, and a superuser has logged in
	schemaPlacement   string             // ssmr.schema_placement
	modes             transactionModes   // defaults for new transactions
	encoded           encodedSession     // zero until it is needed
}

// derive recomputes the derived settings. The caller fills in the fields of x that do not depend on parameters.
// derive fills in the rest and stores x in the derived settings.
func (ss *sessionSettings) derive(names datum.CatalogNames, x *stmt.Settings) {
	get := ss.values.Get
	number := func(key string) int64 { n, _ := strconv.ParseInt(get(key), 10, 64); return n }
	milliseconds := func(key string) time.Duration { return time.Duration(number(key)) * time.Millisecond }
	f := &datum.Format{
		Location:      time.UTC,
		DateStyle:     settings.DateStyle(get("datestyle")),
		DateOrder:     settings.DateOrder(get("datestyle")),
		IntervalStyle: settings.IntervalStyle(get("intervalstyle")),
		ByteaEscape:   get("bytea_output") == "escape",
		Names:         names,
	}
	if old := ss.derived.format; old != nil {
		f.Now = old.Now // the rest of the running statement may parse 'now'
	}
	if digits := number("extra_float_digits"); digits <= 0 {
		f.RoundFloats, f.ExtraFloatDigits = true, int(digits)
	}
	zone := get("timezone")
	if loc, err := datum.ParseTimeZone(zone); err == nil {
		f.Location = loc
	}
	n := derivedSettings{
		format:            f,
		timeout:           milliseconds("statement_timeout"),
		idle:              milliseconds("idle_session_timeout"),
		idleInTransaction: milliseconds("idle_in_transaction_session_timeout"),
		logMinDuration:    milliseconds(settings.LogMinDuration),
		logStatement:      statementLevels[get("log_statement")],
		modes: transactionModes{
			isolation:  get("default_transaction_isolation"),
			readOnly:   get("default_transaction_read_only") == "on",
			deferrable: get("default_transaction_deferrable") == "on",
		},
		hideQuery:       get("track_activities") == "off",
		noBodyChecks:    get("check_function_bodies") == "off",
		schemaPlacement: get("ssmr.schema_placement"),
		noRowSecurity:   get("row_security") == "off",
		plan:            plancache.Settings{Format: f.Encode(zone), Database: ss.conn.Database},
	}
	n.plan.Disabled = optimize.DisabledJoins{HashJoin: get("enable_hashjoin") == "off", MergeJoin: get("enable_mergejoin") == "off", NestedLoop: get("enable_nestloop") == "off"}
	x.Format, x.FormatText = f, n.plan.Format
	x.WorkMem = ss.backend.cfg.capWorkMem(number("work_mem") << 10)
	x.LockTimeout, x.MoveRate, x.Hint = milliseconds("lock_timeout"), number("ssmr.move_rate"), get("ssmr.hint")
	// session_replication_role = replica takes effect only for a superuser. That is checked here, because a value
	// from the startup packet or from ALTER ROLE may not have passed a privilege check.
	x.NoTriggers = get(settings.ReplicationRole) == "replica" && ss.identity.loginIsSuperuser()
	n.plan.Replica = x.NoTriggers
	n.confineCode = get(settings.ConfineCode) == "on" && ss.identity.loginIsSuperuser()
	x.Delegation = delegationModes[get("ssmr.delegation")]
	x.OrderedSequences = get("ssmr.ordered_sequences") == "on"
	if get("ssmr.read_consistency") == "stale" {
		x.MaxStaleness = milliseconds("ssmr.max_staleness")
	}
	n.execution = x
	ss.derived = n
	ss.conn.disk.SetLimit(number(settings.TempFileLimit) << 10)
	ss.conn.minSeverity = severities[strings.ToUpper(get("client_min_messages"))]
	ss.conn.activity.SetApplication(get("application_name"))
}

// withStatementTimeout returns a context that expires after statement_timeout.
func (ss *sessionSettings) withStatementTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return withOptionalTimeout(ctx, ss.derived.timeout, errTimeout)
}

// withLockTimeout returns a context that expires after lock_timeout.
func (ss *sessionSettings) withLockTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return withOptionalTimeout(ctx, ss.derived.execution.LockTimeout, routing.ErrLockTimeout)
}

// withOptionalTimeout is like context.WithTimeoutCause, but a timeout of 0 means no limit.
func withOptionalTimeout(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, timeout, cause)
}

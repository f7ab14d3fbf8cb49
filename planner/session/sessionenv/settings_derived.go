package sessionenv

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// DerivedSettings holds the state that is computed from the session's parameters. Running executions share the
// values that it points to, so those must not be modified, except for the current time in Format.
type DerivedSettings struct {
	Format            *datum.Format
	Execution         *stmt.Settings
	Timeout           time.Duration      // statement_timeout
	Idle              time.Duration      // idle_session_timeout
	IdleInTransaction time.Duration      // idle_in_transaction_session_timeout
	LogMinDuration    time.Duration      // log_min_duration_statement; negative if the log is off
	LogStatement      string             // log_statement
	Plan              plancache.Settings // without the search path; see planning.Planner.PlanSettings
	NoRowSecurity     bool               // row_security is off, so queries that it would filter are rejected
	HideQuery         bool               // track_activities is off
	NoBodyChecks      bool               // check_function_bodies is off
	ConfineCode       bool               // ssmr.confine_code is on, and a superuser has logged in
	SchemaPlacement   string             // ssmr.schema_placement
	Modes             txnblock.Modes     // defaults for new transactions
	Encoded           EncodedSession     // zero until it is needed
}

// Derive recomputes the derived settings. The caller fills in the fields of x that do not depend on parameters.
// Derive fills in the rest and stores x in the derived settings.
func (ss *Settings) Derive(names datum.CatalogNames, x *stmt.Settings) {
	get := ss.Values.Get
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
	if old := ss.Derived.Format; old != nil {
		f.Now = old.Now // the rest of the running statement may parse 'now'
	}
	if digits := number("extra_float_digits"); digits <= 0 {
		f.RoundFloats, f.ExtraFloatDigits = true, int(digits)
	}
	currency, foreign := settings.Currency(get("lc_monetary")), !settings.IsEnglish(get("lc_time"))
	if (currency != datum.NoCurrency || foreign) && ss.Identity.Catalog.Current().Cluster.Has(format.LocaleFormats) {
		f.Currency, f.ForeignNames = currency, foreign
	}
	zone := get("timezone")
	if loc, err := datum.ParseTimeZone(zone); err == nil {
		f.Location = loc
	}
	n := DerivedSettings{
		Format:            f,
		Timeout:           milliseconds("statement_timeout"),
		Idle:              milliseconds("idle_session_timeout"),
		IdleInTransaction: milliseconds("idle_in_transaction_session_timeout"),
		LogMinDuration:    milliseconds(settings.LogMinDuration),
		LogStatement:      get("log_statement"),
		Modes: txnblock.Modes{
			Isolation:  get("default_transaction_isolation"),
			ReadOnly:   get("default_transaction_read_only") == "on",
			Deferrable: get("default_transaction_deferrable") == "on",
		},
		HideQuery:       get("track_activities") == "off",
		NoBodyChecks:    get("check_function_bodies") == "off",
		SchemaPlacement: get("ssmr.schema_placement"),
		NoRowSecurity:   get("row_security") == "off",
		Plan:            plancache.Settings{Format: f.Encode(zone), Database: ss.Conn.Database},
	}
	n.Plan.Rules = ss.rules()
	x.Rules = n.Plan.Rules
	if _, set := ss.Values.Explicit(plan.TenantSetting); set {
		n.Plan.Tenant = plan.TenantScope{Confined: true, Groups: get(plan.TenantGroupsSetting), WantsAllRows: n.NoRowSecurity && get(plan.TenantSetting) == ""}
	}
	x.Format, x.FormatText = f, n.Plan.Format
	x.WorkMem = number("work_mem") << 10
	if ss.MaxWorkMem > 0 {
		x.WorkMem = min(x.WorkMem, ss.MaxWorkMem)
	}
	x.LockTimeout = milliseconds("lock_timeout")
	x.MoveRate = number("ssmr.move_rate")
	x.Hint = get("ssmr.hint")
	x.Unsampled = get("application_name") == workload.MigrationApplication
	// session_replication_role = replica takes effect only for a superuser. That is checked here, because a value
	// from the startup packet or from ALTER ROLE may not have passed a privilege check.
	x.NoTriggers = get(settings.ReplicationRole) == "replica" && ss.Identity.LoginIsSuperuser()
	n.Plan.Replica = x.NoTriggers
	n.ConfineCode = get(settings.ConfineCode) == "on" && ss.Identity.LoginIsSuperuser()
	x.Delegation = delegationModes[get("ssmr.delegation")]
	x.OrderedSequences = get("ssmr.ordered_sequences") == "on"
	if get("ssmr.read_consistency") == "stale" {
		x.MaxStaleness = milliseconds("ssmr.max_staleness")
	}
	n.Execution = x
	ss.Derived = n
	ss.Conn.Disk.SetLimit(number(settings.TempFileLimit) << 10)
	ss.Conn.minSeverity = severities[strings.ToUpper(get("client_min_messages"))]
	ss.Conn.Activity.SetApplication(get("application_name"))
}

// WithStatementTimeout returns a context that expires after statement_timeout.
func (ss *Settings) WithStatementTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return withOptionalTimeout(ctx, ss.Derived.Timeout, ErrTimeout)
}

// WithLockTimeout returns a context that expires after lock_timeout.
func (ss *Settings) WithLockTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return withOptionalTimeout(ctx, ss.Derived.Execution.LockTimeout, routing.ErrLockTimeout)
}

// withOptionalTimeout is like context.WithTimeoutCause, but a timeout of 0 means no limit.
func withOptionalTimeout(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, timeout, cause)
}

// ErrTimeout is the error for a statement that exceeds statement_timeout.
var ErrTimeout = pgerror.New(pgerror.QueryCanceled, "canceling statement due to statement timeout")

// delegationModes maps the values of ssmr.delegation.
var delegationModes = map[string]delegation.Mode{"off": delegation.Off, "auto": delegation.Auto, "always": delegation.Always}

// EncodedSession caches the result of encodeForDelegate.
type EncodedSession struct {
	Text          string
	HasTempSchema bool
}

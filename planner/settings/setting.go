package settings

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/quantity"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/usage"
)

// NoRole is the value of the role parameter if SET ROLE is not in effect.
const NoRole = "none"

// ReplicationRole is the parameter that turns triggers off.
const ReplicationRole = catalog.ReplicationSetting

// LogMinDuration is the parameter that controls the slow statement log.
const LogMinDuration = "log_min_duration_statement"

// valueKind determines how a parameter's values are parsed.
type valueKind uint8

const (
	stringSetting valueKind = iota
	boolSetting
	intSetting
	enumSetting
	listSetting // a comma-separated list
	realSetting
)

// settingContext determines how a parameter can be changed, like pg_settings.context.
type settingContext uint8

const (
	userContext     settingContext = iota
	internalContext                // cannot be changed
	serverContext                  // set only in the server's configuration
	roleContext                    // set only by superusers, with ALTER ROLE
)

// Setting describes a run-time parameter.
type Setting struct {
	Name            string // name as SHOW displays it
	Key             string // lower-case name, used as the map key
	kind            valueKind
	context         settingContext
	Report          bool // changes are reported to the client with ParameterStatus
	TransactionMode bool // the parameter is a mode of the current transaction
	// Identity is true for the parameters role and session_authorization. RESET ALL does not reset them.
	Identity    bool
	Boot        string
	Description string
	unit        string // unit of an integer parameter: "ms", "kB" or empty
	min         int64
	max         int64
	options     []string // allowed values of an enum parameter
	// onlyValue, if not empty, is the only value that ssmr supports.
	onlyValue string
	// check validates a value and returns it as SHOW displays it.
	check func(s *Setting, value string) (string, error)
}

const maxInt = 1<<31 - 1

// byKey holds all known parameters, keyed by lower-case name.
var byKey = index([]Setting{
	{Name: "application_name", Report: true, Description: "Sets the application name to be reported in statistics and logs."},
	{Name: "array_nulls", kind: boolSetting, Boot: "on", onlyValue: "on", Description: "Enable input of NULL elements in arrays."},
	{Name: "backslash_quote", kind: enumSetting, Boot: "safe_encoding", options: []string{"safe_encoding", "on", "off"}, Description: "Sets whether \"\\'\" is allowed in string literals."},
	{Name: "block_size", kind: intSetting, context: internalContext, Boot: "8192", Description: "Shows the size of a disk block."},
	{Name: "bytea_output", kind: enumSetting, Boot: "hex", options: []string{"escape", "hex"}, Description: "Sets the output format for bytea."},
	{Name: "check_function_bodies", kind: boolSetting, Boot: "on", Description: "Check routine bodies during CREATE FUNCTION and CREATE PROCEDURE."},
	{Name: "client_encoding", Report: true, Boot: "UTF8", check: checkEncoding, Description: "Sets the client's character set encoding."},
	{Name: "client_min_messages", kind: enumSetting, Boot: "notice", options: []string{"debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error"}, Description: "Sets the message levels that are sent to the client."},
	{Name: "DateStyle", kind: listSetting, Report: true, Boot: "ISO, MDY", check: checkDateStyle, Description: "Sets the display format for date and time values."},
	{Name: "default_table_access_method", Boot: "heap", Description: "Sets the default table access method for new tables."},
	{Name: "default_tablespace", Description: "Sets the default tablespace to create tables and indexes in."},
	{Name: "default_text_search_config", Boot: "pg_catalog.english", check: checkTextSearchConfig, Description: "Sets default text search configuration."},
	{Name: "default_transaction_deferrable", kind: boolSetting, Boot: "off", Description: "Sets the default deferrable status of new transactions."},
	{Name: "default_transaction_isolation", kind: enumSetting, Boot: "read committed", options: isolations, Description: "Sets the transaction isolation level of each new transaction."},
	{Name: "default_transaction_read_only", kind: boolSetting, Report: true, Boot: "off", Description: "Sets the default read-only status of new transactions."},
	{Name: "default_with_oids", kind: boolSetting, Boot: "off", onlyValue: "off", Description: "Tables cannot have OIDs; accepted for compatibility with old dumps."},
	{Name: "enable_hashjoin", kind: boolSetting, Boot: "on", Description: "Enables the planner's use of hash join plans."},
	{Name: "enable_mergejoin", kind: boolSetting, Boot: "on", Description: "Enables the planner's use of merge join plans."},
	{Name: "enable_nestloop", kind: boolSetting, Boot: "on", Description: "Enables the planner's use of nested-loop join plans."},
	{Name: "escape_string_warning", kind: boolSetting, Boot: "on", Description: "Warn about backslash escapes in ordinary string literals."},
	{Name: "extra_float_digits", kind: intSetting, Boot: "1", min: -15, max: 3, Description: "Sets the number of digits displayed for floating-point values."},
	{Name: "idle_in_transaction_session_timeout", kind: intSetting, Boot: "0", unit: "ms", max: maxInt, Description: "Sets the maximum allowed idle time between queries, when in a transaction."},
	{Name: "idle_session_timeout", kind: intSetting, Boot: "0", unit: "ms", max: maxInt, Description: "Sets the maximum allowed idle time between queries, when not in a transaction."},
	{Name: "in_hot_standby", kind: boolSetting, context: internalContext, Report: true, Boot: "off", Description: "Shows whether hot standby is currently active."},
	{Name: "integer_datetimes", kind: boolSetting, context: internalContext, Report: true, Boot: "on", Description: "Shows whether datetimes are integer based."},
	{Name: "IntervalStyle", kind: enumSetting, Report: true, Boot: "postgres", options: []string{"postgres", "postgres_verbose", "sql_standard", "iso_8601"}, Description: "Sets the display format for interval values."},
	{Name: "is_superuser", kind: boolSetting, context: internalContext, Report: true, Boot: "on", Description: "Shows whether the current user is a superuser."},
	{Name: "jit", kind: boolSetting, Boot: "off", Description: "Allow JIT compilation."},
	{Name: "lc_collate", context: internalContext, Boot: "C", Description: "Shows the collation order locale."},
	{Name: "lc_ctype", context: internalContext, Boot: "C", Description: "Shows the character classification and case conversion locale."},
	{Name: "lc_messages", Boot: "C", Description: "Sets the language in which messages are displayed."},
	{Name: "lc_monetary", Boot: "C", Description: "Sets the locale for formatting monetary amounts."},
	{Name: "lc_numeric", Boot: "C", Description: "Sets the locale for formatting numbers."},
	{Name: "lc_time", Boot: "C", Description: "Sets the locale for formatting date and time values."},
	{Name: "lock_timeout", kind: intSetting, Boot: "0", unit: "ms", max: maxInt, Description: "Sets the maximum allowed duration of any wait for a lock."},
	{Name: LogMinDuration, kind: intSetting, Boot: "-1", unit: "ms", min: -1, max: maxInt, Description: "Sets the duration from which statements are logged with their waits; -1 turns this off."},
	{Name: "maintenance_work_mem", kind: intSetting, Boot: "65536", unit: "kB", min: 1024, max: maxInt, Description: "Sets the maximum memory to be used for maintenance operations."},
	{Name: "max_connections", kind: intSetting, context: serverContext, Boot: "1000", min: 1, max: maxInt, Description: "Shows how many clients a node serves at a time."},
	{Name: "max_identifier_length", kind: intSetting, context: internalContext, Boot: "63", Description: "Shows the maximum identifier length."},
	{Name: "max_index_keys", kind: intSetting, context: internalContext, Boot: "32", Description: "Shows the maximum number of index keys."},
	{Name: "max_prepared_transactions", kind: intSetting, context: serverContext, Boot: "0", Description: "Shows that PREPARE TRANSACTION is not supported."},
	{Name: "pg_stat_statements.max", kind: intSetting, context: internalContext, Boot: strconv.Itoa(usage.MaxStatements), Description: "Shows the maximum number of statements that a node tracks."},
	{Name: "pg_trgm.similarity_threshold", kind: realSetting, Boot: "0.3", max: 1, Description: "Sets the threshold used by the % operator."},
	{Name: "pg_trgm.strict_word_similarity_threshold", kind: realSetting, Boot: "0.5", max: 1, Description: "Sets the threshold used by the <<% operator."},
	{Name: "pg_trgm.word_similarity_threshold", kind: realSetting, Boot: "0.6", max: 1, Description: "Sets the threshold used by the <% operator."},
	{Name: "plan_cache_mode", kind: enumSetting, Boot: "auto", options: []string{"auto", "force_generic_plan", "force_custom_plan"}, Description: "Controls the planner's selection of custom or generic plan."},
	{Name: "role", Identity: true, Boot: NoRole, Description: "Sets the current role."},
	{Name: "row_security", kind: boolSetting, Boot: "on", Description: "Enable row security."},
	{Name: "search_path", kind: listSetting, Boot: `"$user", public`, check: checkNames, Description: "Sets the schema search order for names that are not schema-qualified."},
	{Name: "server_encoding", context: internalContext, Report: true, Boot: "UTF8", Description: "Shows the server (database) character set encoding."},
	{Name: "server_version", context: internalContext, Report: true, Boot: ServerVersion, Description: "Shows the server version."},
	{Name: "server_version_num", kind: intSetting, context: internalContext, Boot: serverVersionNum, Description: "Shows the server version as an integer."},
	{Name: "session_authorization", Identity: true, Report: true, Description: "Sets the session user name."},
	{Name: ReplicationRole, kind: enumSetting, Boot: "origin", options: []string{"origin", "replica", "local"}, Description: "If set to replica, a superuser's writes skip foreign key checks and actions."},
	{Name: "shared_preload_libraries", context: internalContext, Boot: catalog.StatementsExtension, Description: "Shows the extensions that are loaded at server start."},
	{Name: "ssl", kind: boolSetting, context: serverContext, Boot: "off", Description: "Enables SSL connections."},
	{Name: catalog.QuotaSetting, kind: intSetting, context: roleContext, Boot: "50", max: 100, Description: "Sets the percentage of the catalog's capacity that the role may use."},
	{Name: "ssmr.hint", Description: "Sets a text that is passed to placement policies."},
	{Name: "ssmr.max_staleness", kind: intSetting, Boot: "10000", unit: "ms", min: 1, max: maxInt, Description: "Sets the maximum age of the data that a stale read may return."},
	{Name: "ssmr.move_rate", kind: intSetting, Boot: "0", max: maxInt, Description: "Sets the maximum number of objects that MOVE moves per second; 0 means no limit."},
	{Name: "ssmr.ordered_sequences", kind: boolSetting, Boot: "off", Description: "Makes sequence values increase across nodes, at the cost of a write to the oracle for each allocation."},
	{Name: "ssmr.read_consistency", kind: enumSetting, Boot: "strong", options: []string{"strong", "stale"}, Description: "Whether reads are linearizable or may be answered by any replica."},
	{Name: "ssmr.show_placement", kind: boolSetting, Boot: "on", Description: "Includes placement in the options of tables; turn it off for a dump that will be restored into PostgreSQL."},
	{Name: "standard_conforming_strings", kind: boolSetting, Report: true, Boot: "on", onlyValue: "on", Description: "Causes '...' strings to treat backslashes literally."},
	{Name: "statement_timeout", kind: intSetting, Boot: "0", unit: "ms", max: maxInt, Description: "Sets the maximum allowed duration of any statement."},
	{Name: "synchronize_seqscans", kind: boolSetting, Boot: "on", Description: "Enable synchronized sequential scans."},
	{Name: "synchronous_commit", kind: enumSetting, Boot: "on", options: []string{"local", "remote_write", "remote_apply", "on", "off"}, Description: "Sets the current transaction's synchronization level; ssmr's is always on."},
	{Name: "TimeZone", Report: true, Boot: "UTC", check: checkTimeZone, Description: "Sets the time zone for displaying and interpreting time stamps."},
	{Name: "transaction_deferrable", kind: boolSetting, TransactionMode: true, Description: "Whether to defer a read-only serializable transaction."},
	{Name: "transaction_isolation", kind: enumSetting, TransactionMode: true, options: isolations, Description: "Sets the current transaction's isolation level."},
	{Name: "transaction_read_only", kind: boolSetting, TransactionMode: true, Description: "Sets the current transaction's read-only status."},
	{Name: "transaction_timeout", kind: intSetting, Boot: "0", unit: "ms", onlyValue: "0", Description: "Sets the maximum allowed duration of any transaction within a session (not a prepared transaction)."},
	{Name: "transform_null_equals", kind: boolSetting, Boot: "off", onlyValue: "off", Description: "Treats \"expr=NULL\" as \"expr IS NULL\"."},
	{Name: "vacuum_freeze_min_age", kind: intSetting, Boot: "50000000", max: 1000000000, Description: "Minimum age at which VACUUM should freeze a table row."},
	{Name: "wal_level", kind: enumSetting, context: serverContext, Boot: "minimal", options: []string{"minimal", "replica", "logical"}, Description: "Shows that no log can be streamed to clients."},
	{Name: "work_mem", kind: intSetting, Boot: "65536", unit: "kB", min: 64, max: maxInt, Description: "Sets the maximum memory to be used for sorts and groups."},
	{Name: "xmloption", kind: enumSetting, Boot: "content", options: []string{"content", "document"}, Description: "Sets whether XML data is to be considered as documents or content fragments."},
})

// The PostgreSQL version that ssmr reports to clients.
const (
	ServerVersion    = "15.0"
	serverVersionNum = "150000"
)

var isolations = []string{"serializable", "repeatable read", "read committed", "read uncommitted"}

func index(list []Setting) map[string]*Setting {
	index := make(map[string]*Setting, len(list)+len(ignoredSettings)+len(serverSettings))
	for _, s := range serverSettings {
		s.context = serverContext
		list = append(list, s)
	}
	for i := range ignoredSettings {
		s := ignoredSettings[i]
		s.Description = "Accepted for compatibility; has no effect."
		list = append(list, s)
	}
	for i := range list {
		s := &list[i]
		s.Key = strings.ToLower(s.Name)
		index[s.Key] = s
	}
	return index
}

// ByKey returns the parameter with the given lower-case name, or nil if it is unknown.
func ByKey(key string) *Setting { return byKey[key] }

// All lists all known parameters, sorted by name.
var All = slices.SortedFunc(maps.Values(byKey), func(a, b *Setting) int { return strings.Compare(a.Key, b.Key) })

// aliases maps alternative parameter names to their keys.
var aliases = map[string]string{"time zone": "timezone", "timezone": "timezone", "names": "client_encoding", "schema": "search_path"}

// Find looks up a parameter by name or alias, ignoring case, and also returns its key. The Setting is nil if the
// parameter is unknown, in which case it may be a custom parameter.
func Find(name string) (*Setting, string) {
	name = strings.ToLower(name)
	if alias, ok := aliases[name]; ok {
		name = alias
	}
	return byKey[name], name
}

// IsCustom reports whether name is valid for a custom parameter, which requires two or more identifiers separated
// by dots. The prefix "ssmr." is reserved.
func IsCustom(name string) bool {
	parts := strings.Split(name, ".")
	if len(parts) < 2 || parts[0] == "ssmr" {
		return false
	}
	for _, p := range parts {
		for i, r := range p {
			letter := r == '_' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r > 127
			if !letter && (i == 0 || r != '$' && (r < '0' || r > '9')) {
				return false
			}
		}
		if p == "" {
			return false
		}
	}
	return true
}

// ErrUnknown returns the error for an unrecognized parameter.
func ErrUnknown(name string) error {
	return pgerror.New(pgerror.UndefinedObject, "unrecognized configuration parameter \"%s\"", name)
}

func (s *Setting) invalid(value string) *pgerror.Error {
	return pgerror.New(pgerror.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", s.Name, value)
}

// CheckChangeable returns an error if sessions cannot change the parameter.
func (s *Setting) CheckChangeable() error {
	switch s.context {
	case internalContext:
		return pgerror.New(pgerror.CantChangeRuntimeParam, "parameter \"%s\" cannot be changed", s.Name)
	case serverContext:
		return pgerror.New(pgerror.CantChangeRuntimeParam, "parameter \"%s\" cannot be changed now", s.Name)
	case roleContext:
		return pgerror.New(pgerror.CantChangeRuntimeParam, "parameter \"%s\" cannot be changed in a session", s.Name).
			WithHint("Superusers set it with ALTER ROLE.")
	}
	return nil
}

// Describe returns the parameter's pg_settings row, with its default value.
func (s *Setting) Describe() pgcatalog.Setting {
	x := pgcatalog.Setting{
		Name: s.Name, Value: s.Boot, Unit: s.unit, Description: s.Description, Category: "Client Connection Defaults",
		Context: [...]string{"user", "internal", "postmaster", "superuser"}[s.context],
		Type:    [...]string{"string", "bool", "integer", "enum", "string", "real"}[s.kind],
		Options: s.options, Boot: s.Boot, Reset: s.Boot, Source: "default",
	}
	if s.kind == intSetting {
		x.Min, x.Max = strconv.FormatInt(s.min, 10), strconv.FormatInt(s.max, 10)
	}
	return x
}

// HasUnit reports whether the parameter is an amount of time or memory.
func (s *Setting) HasUnit() bool { return s.unit != "" }

// ServerOnly reports whether the parameter can be set only in the node's configuration.
func (s *Setting) ServerOnly() bool { return s.context == serverContext }

// AlterRoleOnly reports whether the parameter can be set only with ALTER ROLE.
func (s *Setting) AlterRoleOnly() bool { return s.context == roleContext }

// Normalize validates a value and returns its stored form. Integers are converted to the parameter's base unit.
// Other values are stored as SHOW displays them.
func (s *Setting) Normalize(value string) (string, error) {
	kept, err := s.parse(value)
	if err != nil {
		return "", err
	}
	if s.onlyValue != "" && kept != s.onlyValue {
		return "", pgerror.NotSupported("%s = %s", s.Name, kept)
	}
	return kept, nil
}

func (s *Setting) parse(value string) (string, error) {
	switch s.kind {
	case boolSetting:
		b, ok := parseBool(value)
		if !ok {
			return "", pgerror.New(pgerror.InvalidParameterValue, "parameter \"%s\" requires a Boolean value", s.Name)
		}
		if b {
			return "on", nil
		}
		return "off", nil
	case intSetting:
		return s.readInt(value)
	case realSetting:
		n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if err != nil || n != n {
			return "", s.invalid(value)
		}
		if s.max > s.min && (n < float64(s.min) || n > float64(s.max)) {
			return "", pgerror.New(pgerror.InvalidParameterValue, "%g is outside the valid range for parameter \"%s\" (%d .. %d)", n, s.Name, s.min, s.max)
		}
		return strconv.FormatFloat(n, 'g', -1, 64), nil
	case enumSetting:
		for _, o := range s.options {
			if strings.EqualFold(o, value) {
				return o, nil
			}
		}
		return "", s.invalid(value).WithHint("Available values: %s.", strings.Join(s.options, ", "))
	}
	if s.check != nil {
		return s.check(s, value)
	}
	return value, nil
}

// parseBool parses a boolean as PostgreSQL does, accepting any unambiguous prefix.
func parseBool(value string) (b, ok bool) {
	v := strings.ToLower(value)
	switch {
	case v == "":
		return false, false
	case strings.HasPrefix("true", v), strings.HasPrefix("yes", v), v == "on", v == "1":
		return true, true
	case strings.HasPrefix("false", v), strings.HasPrefix("no", v), v == "of", v == "off", v == "0":
		return false, true
	}
	return false, false
}

// units returns the units that are allowed in the parameter's values.
func (s *Setting) units() quantity.Units {
	switch s.unit {
	case "ms":
		return quantity.Time
	case "kB":
		return quantity.Bytes
	}
	return quantity.Units{}
}

func (s *Setting) readInt(value string) (string, error) {
	f, hint, ok := s.units().Parse(value, s.unit)
	if !ok {
		e := s.invalid(value)
		e.Hint = hint
		return "", e
	}
	n := int64(f + 0.5)
	if f < 0 {
		n = int64(f - 0.5)
	}
	if f > maxInt || f < -maxInt {
		return "", s.invalid(value).WithHint("Value exceeds integer range.")
	}
	if n < s.min || n > s.max {
		shown := strconv.FormatInt(n, 10)
		if s.unit != "" {
			shown += " " + s.unit
		}
		return "", pgerror.New(pgerror.InvalidParameterValue, "%s is outside the valid range for parameter \"%s\" (%d .. %d)", shown, s.Name, s.min, s.max)
	}
	return strconv.FormatInt(n, 10), nil
}

// Show formats a stored value as SHOW displays it. An integer uses the largest unit that divides it evenly.
func (s *Setting) Show(value string) string {
	if s.kind != intSetting || s.unit == "" {
		return value
	}
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n <= 0 {
		return value
	}
	units := []string{"d", "h", "min", "s", "ms"}
	if s.unit == "kB" {
		units = []string{"TB", "GB", "MB", "kB"}
	}
	for _, u := range units {
		if f, ok := s.units().Factor(u, s.unit); ok && n%int64(f) == 0 {
			return strconv.FormatInt(n/int64(f), 10) + u
		}
	}
	return value
}

// SuperuserOnly reports whether only a superuser may set the parameter, as in PostgreSQL.
func (s *Setting) SuperuserOnly() bool {
	switch s.Key {
	case ReplicationRole, "commit_delay", "deadlock_timeout", "lc_messages", "temp_file_limit":
		return true
	}
	return strings.HasPrefix(s.Key, "log_") || strings.HasPrefix(s.Key, "track_")
}

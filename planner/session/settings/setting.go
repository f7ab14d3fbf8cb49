package settings

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/quantity"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// NoRole is the value of the role parameter if SET ROLE is not in effect.
const NoRole = "none"

// ReplicationRole is the parameter that turns triggers off.
const ReplicationRole = catalog.ReplicationSetting

// ConfineCode is the parameter that keeps a superuser's privileges from the code of tables.
const ConfineCode = "ssmr.confine_code"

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
	unit        string // unit of an integer parameter: "ms", "s", "kB" or empty
	min         int64
	max         int64
	options     []string // allowed values of an enum parameter
	// onlyValue, if not empty, is the only value that ssmr supports.
	onlyValue string
	// check validates a value and returns it as SHOW displays it.
	check func(s *Setting, value string) (string, error)
}

const maxInt = 1<<31 - 1

// noEffect describes a parameter that clients set and ssmr ignores.
const noEffect = "Accepted for compatibility; has no effect."

// byKey holds all known parameters, keyed by lower-case name.
var byKey = index([]Setting{
	{Name: "application_name", Report: true, Description: "A label for the session, shown in pg_stat_activity and in the log."},
	{Name: "array_nulls", kind: boolSetting, Boot: "on", onlyValue: "on", Description: "An unquoted NULL in an array literal is a null element; always on."},
	{Name: "backslash_quote", kind: enumSetting, Boot: "safe_encoding", options: []string{"safe_encoding", "on", "off"}, Description: noEffect},
	{Name: "block_size", kind: intSetting, context: internalContext, Boot: "8192", Description: "PostgreSQL's page size in bytes, for clients that compute with it."},
	{Name: "bytea_output", kind: enumSetting, Boot: "hex", options: []string{"escape", "hex"}, Description: "How bytea values are written as text."},
	{Name: "check_function_bodies", kind: boolSetting, Boot: "on", Description: "Whether creating a routine fails if its body has errors."},
	{Name: "client_encoding", Report: true, Boot: "UTF8", check: checkEncoding, Description: "The encoding of the text that the client sends and receives."},
	{Name: "client_min_messages", kind: enumSetting, Boot: "notice", options: []string{"debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error"}, Description: "The lowest severity of the notices that the client receives."},
	{Name: "DateStyle", kind: listSetting, Report: true, Boot: "ISO, MDY", check: checkDateStyle, Description: "How dates are written, and the order of day and month in ambiguous input."},
	{Name: "default_table_access_method", Boot: "heap", onlyValue: "heap", Description: "Only heap is supported."},
	{Name: "default_tablespace", Description: noEffect},
	{Name: "default_text_search_config", Boot: "pg_catalog.english", check: checkTextSearchConfig, Description: "The configuration of text search functions that are called without one."},
	{Name: "default_transaction_deferrable", kind: boolSetting, Boot: "off", Description: "The value of transaction_deferrable when a transaction begins."},
	{Name: "default_transaction_isolation", kind: enumSetting, Boot: "read committed", options: isolations, Description: "The value of transaction_isolation when a transaction begins."},
	{Name: "default_transaction_read_only", kind: boolSetting, Report: true, Boot: "off", Description: "The value of transaction_read_only when a transaction begins."},
	{Name: "default_with_oids", kind: boolSetting, Boot: "off", onlyValue: "off", Description: "Tables cannot have OIDs; accepted for compatibility with old dumps."},
	{Name: "enable_hashjoin", kind: boolSetting, Boot: "on", Description: "Whether the optimizer may choose hash joins."},
	{Name: "enable_mergejoin", kind: boolSetting, Boot: "on", Description: "Whether the optimizer may choose merge joins."},
	{Name: "enable_nestloop", kind: boolSetting, Boot: "on", Description: "Whether the optimizer may choose joins that search once for each outer row."},
	{Name: "escape_string_warning", kind: boolSetting, Boot: "on", Description: noEffect},
	{Name: "extra_float_digits", kind: intSetting, Boot: "1", min: -15, max: 3, Description: "If positive, floats are written exactly; lower values round them to fewer digits."},
	{Name: "hnsw.ef_search", kind: intSetting, Boot: "40", min: 1, max: 1000, Description: noEffect},
	{Name: "hnsw.iterative_scan", kind: enumSetting, Boot: "off", options: []string{"off", "relaxed_order", "strict_order"}, Description: noEffect},
	{Name: "hnsw.max_scan_tuples", kind: intSetting, Boot: "20000", min: 1, max: maxInt, Description: noEffect},
	{Name: "hnsw.scan_mem_multiplier", kind: realSetting, Boot: "1", min: 1, max: 1000, Description: noEffect},
	{Name: "idle_in_transaction_session_timeout", kind: intSetting, Boot: "0", unit: "ms", max: maxInt, Description: "Ends a session that sends nothing for this long inside a transaction; 0 means no limit."},
	{Name: "idle_session_timeout", kind: intSetting, Boot: "0", unit: "ms", max: maxInt, Description: "Ends a session that sends nothing for this long outside a transaction; 0 means no limit."},
	{Name: "in_hot_standby", kind: boolSetting, context: internalContext, Report: true, Boot: "off", Description: "Always off, because every node accepts writes."},
	{Name: "integer_datetimes", kind: boolSetting, context: internalContext, Report: true, Boot: "on", Description: "Always on, because times are counted in whole microseconds."},
	{Name: "IntervalStyle", kind: enumSetting, Report: true, Boot: "postgres", options: []string{"postgres", "postgres_verbose", "sql_standard", "iso_8601"}, Description: "How intervals are written as text."},
	{Name: "is_superuser", kind: boolSetting, context: internalContext, Report: true, Boot: "on", Description: "On if the session's role has the SUPERUSER attribute."},
	{Name: "ivfflat.iterative_scan", kind: enumSetting, Boot: "off", options: []string{"off", "relaxed_order"}, Description: noEffect},
	{Name: "ivfflat.max_probes", kind: intSetting, Boot: "32768", min: 1, max: 32768, Description: noEffect},
	{Name: "ivfflat.probes", kind: intSetting, Boot: "1", min: 1, max: 32768, Description: noEffect},
	{Name: "jit", kind: boolSetting, Boot: "off", Description: noEffect},
	{Name: "lc_collate", context: internalContext, Boot: "C", Description: "The locale by which the database sorts text."},
	{Name: "lc_ctype", context: internalContext, Boot: "C.UTF-8", Description: "The locale by which the database tells letters and their case."},
	{Name: "lc_messages", Boot: "C", Description: noEffect},
	{Name: "lc_monetary", Boot: "C", Description: "Selects the currency symbol of to_char, which can be none or $."},
	{Name: "lc_numeric", Boot: "C", check: checkNumericLocale, Description: noEffect},
	{Name: "lc_time", Boot: "C", Description: "Selects the language of the prefix TM in to_char, which must be English."},
	{Name: "lock_timeout", kind: intSetting, Boot: "0", unit: "ms", max: maxInt, Description: "Fails a statement that waits this long for one lock; 0 means no limit."},
	{Name: LogMinDuration, kind: intSetting, Boot: "-1", unit: "ms", min: -1, max: maxInt, Description: "Sets the duration from which statements are logged with their waits; -1 turns this off."},
	{Name: "log_statement", kind: enumSetting, Boot: "none", options: []string{"none", "ddl", "mod", "all"}, Description: "Which kinds of statements are logged before they run."},
	{Name: "maintenance_work_mem", kind: intSetting, Boot: "65536", unit: "kB", min: 1024, max: maxInt, Description: noEffect},
	{Name: "max_connections", kind: intSetting, context: serverContext, Boot: "1000", min: 1, max: maxInt, Description: "Shows how many clients a node serves at a time."},
	{Name: "max_identifier_length", kind: intSetting, context: internalContext, Boot: "63", Description: "The number of bytes to which longer names are cut."},
	{Name: "max_index_keys", kind: intSetting, context: internalContext, Boot: "32", Description: "How many key columns an index can have."},
	{Name: "max_prepared_transactions", kind: intSetting, context: serverContext, Boot: "0", Description: "Shows that PREPARE TRANSACTION is not supported."},
	{Name: "pg_stat_statements.max", kind: intSetting, context: internalContext, Boot: strconv.Itoa(usage.MaxStatements), Description: "Shows the maximum number of statements that a node tracks."},
	{Name: "pg_trgm.similarity_threshold", kind: realSetting, Boot: "0.3", max: 1, Description: "The lowest similarity for which % is true."},
	{Name: "pg_trgm.strict_word_similarity_threshold", kind: realSetting, Boot: "0.5", max: 1, Description: "The lowest strict_word_similarity for which <<% is true."},
	{Name: "pg_trgm.word_similarity_threshold", kind: realSetting, Boot: "0.6", max: 1, Description: "The lowest word_similarity for which <% is true."},
	{Name: "plan_cache_mode", kind: enumSetting, Boot: "auto", options: []string{"auto", "force_generic_plan", "force_custom_plan"}, Description: noEffect},
	{Name: "role", Identity: true, Boot: NoRole, Description: "The role that SET ROLE has chosen, or none."},
	{Name: "row_security", kind: boolSetting, Boot: "on", Description: "If off, a statement fails if a row security policy applies to it."},
	{Name: "search_path", kind: listSetting, Boot: `"$user", public`, check: checkNames, Description: "The schemas in which unqualified names are looked up, in order."},
	{Name: "server_encoding", context: internalContext, Report: true, Boot: "UTF8", Description: "The encoding of stored text, which is always UTF8."},
	{Name: "server_version", context: internalContext, Report: true, Boot: ServerVersion, Description: "The PostgreSQL release that ssmr is compatible with."},
	{Name: "server_version_num", kind: intSetting, context: internalContext, Boot: serverVersionNum, Description: "server_version as one number, for comparisons."},
	{Name: "session_authorization", Identity: true, Report: true, Description: "The role that session_user returns."},
	{Name: ReplicationRole, kind: enumSetting, Boot: "origin", options: []string{"origin", "replica", "local"}, Description: "If set to replica, a superuser's writes skip foreign key checks and actions."},
	{Name: "shared_preload_libraries", context: internalContext, Boot: catalog.StatementsExtension, Description: "Shows the extensions that are loaded at server start."},
	{Name: "ssl", kind: boolSetting, context: serverContext, Boot: "off", Description: "Whether the node offers TLS to clients."},
	{Name: catalog.QuotaSetting, kind: intSetting, context: roleContext, Boot: "50", max: 100, Description: "Sets the percentage of the catalog's capacity that the role may use."},
	{Name: ConfineCode, kind: boolSetting, Boot: "off", Description: "Makes a superuser's statements call functions as the owner of their table."},
	{Name: "ssmr.delegation", kind: enumSetting, Boot: "auto", options: []string{"auto", "off", "always"}, Description: "Whether a statement runs on the node that has its rows."},
	{Name: "ssmr.direct_execution", kind: boolSetting, Boot: "on", Description: "Whether short statements run directly on a replica of this node."},
	{Name: "ssmr.hint", Description: "Sets a text that is passed to placement policies."},
	{Name: "ssmr.max_staleness", kind: intSetting, Boot: "10000", unit: "ms", min: 1, max: maxInt, Description: "Sets the maximum age of the data that a stale read may return."},
	{Name: "ssmr.move_rate", kind: intSetting, Boot: "0", max: maxInt, Description: "Sets the maximum number of objects that MOVE moves per second; 0 means no limit."},
	{Name: "ssmr.ordered_sequences", kind: boolSetting, Boot: "off", Description: "Takes every sequence value from the oracle, also in bulk statements and despite CACHE."},
	{Name: "ssmr.read_consistency", kind: enumSetting, Boot: "strong", options: []string{"strong", "stale"}, Description: "Whether reads are linearizable or may be answered by any replica."},
	{Name: catalog.SchemaPlacementSetting, Description: "Makes each new schema one placement group, with this placement policy or list of options."},
	{Name: "ssmr.show_placement", kind: boolSetting, Boot: "on", Description: "Includes placement in the options of tables; turn it off for a dump that will be restored into PostgreSQL."},
	{Name: "ssmr.tenant", Description: "Confines statements to the rows of the tenant with this key; an empty key matches no tenant."},
	{Name: "ssmr.tenant_group", Description: "Names the placement groups that are the tenants, if the database has several kinds."},
	{Name: "standard_conforming_strings", kind: boolSetting, Report: true, Boot: "on", onlyValue: "on", Description: "A backslash is an ordinary character, except in E'' literals; always on."},
	{Name: "statement_timeout", kind: intSetting, Boot: "0", unit: "ms", max: maxInt, Description: "Cancels a statement that runs for this long; 0 means no limit."},
	{Name: "synchronize_seqscans", kind: boolSetting, Boot: "on", Description: noEffect},
	{Name: "synchronous_commit", kind: enumSetting, Boot: "on", options: []string{"local", "remote_write", "remote_apply", "on", "off"}, Description: "Has no effect, because every commit waits until it is durable."},
	{Name: TempFileLimit, kind: intSetting, Boot: "-1", unit: "kB", min: -1, max: maxInt, Description: "Limits the total size of a session's temporary files; -1 means no limit."},
	{Name: "TimeZone", Report: true, Boot: "UTC", check: checkTimeZone, Description: "The zone in which timestamptz values are written, and read if they name none."},
	{Name: "track_activities", kind: boolSetting, Boot: "on", Description: "Whether pg_stat_activity shows the text of the session's statements."},
	{Name: "transaction_deferrable", kind: boolSetting, TransactionMode: true, Description: "Whether the open transaction was declared DEFERRABLE."},
	{Name: "transaction_isolation", kind: enumSetting, TransactionMode: true, options: isolations, Description: "The isolation level of the open transaction."},
	{Name: "transaction_read_only", kind: boolSetting, TransactionMode: true, Description: "Whether the open transaction rejects writes."},
	{Name: "transaction_timeout", kind: intSetting, Boot: "0", unit: "ms", onlyValue: "0", Description: "Only 0, which means no limit, is supported."},
	{Name: "transform_null_equals", kind: boolSetting, Boot: "off", onlyValue: "off", Description: "A comparison with NULL by = is never true; always off."},
	{Name: "vacuum_freeze_min_age", kind: intSetting, Boot: "50000000", max: 1000000000, Description: noEffect},
	{Name: "wal_level", kind: enumSetting, context: serverContext, Boot: "logical", options: []string{"minimal", "replica", "logical"}, Description: "Shows that changes can be streamed through logical replication."},
	{Name: "wal_sender_timeout", kind: intSetting, Boot: "60000", unit: "ms", max: maxInt, Description: "Ends a replication stream whose client is silent for this long; 0 means no limit."},
	{Name: "work_mem", kind: intSetting, Boot: "65536", unit: "kB", min: 64, max: maxInt, Description: "How much memory a sort or a grouping uses before it spills to disk."},
	{Name: "xmloption", kind: enumSetting, Boot: "content", options: []string{"content", "document"}, Description: noEffect},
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
		s.Description = noEffect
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
func ByKey(key string) *Setting {
	s := byKey[key]
	if s == nil && rule.TestBuild() {
		return testBuildSettings[key]
	}
	return s
}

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
	return ByKey(name), name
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
	case "ms", "s":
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

// TempFileLimit names the parameter that limits a session's temporary files.
const TempFileLimit = "temp_file_limit"

// SuperuserOnly reports whether only a superuser may set the parameter, as in PostgreSQL.
func (s *Setting) SuperuserOnly() bool {
	switch s.Key {
	case ReplicationRole, ConfineCode, "commit_delay", "deadlock_timeout", "lc_messages", "temp_file_limit":
		return true
	}
	return strings.HasPrefix(s.Key, "log_") || strings.HasPrefix(s.Key, "track_")
}

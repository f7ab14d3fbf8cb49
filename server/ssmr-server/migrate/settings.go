package migrate

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// resultSettings lists PostgreSQL's settings that change what a statement returns, or whether it fails.
var resultSettings = strings.Fields(`array_nulls backslash_quote bytea_output datestyle default_text_search_config
	default_transaction_deferrable default_transaction_isolation default_transaction_read_only extra_float_digits
	gin_fuzzy_search_limit idle_in_transaction_session_timeout intervalstyle lock_timeout pg_trgm.similarity_threshold
	pg_trgm.strict_word_similarity_threshold pg_trgm.word_similarity_threshold plpgsql.check_asserts plpgsql.variable_conflict
	quote_all_identifiers role row_security search_path session_replication_role standard_conforming_strings statement_timeout
	timezone timezone_abbreviations transaction_timeout transform_null_equals`)

// localeSettings lists the settings that change the results of to_char and to_number.
var localeSettings = strings.Fields("lc_monetary lc_numeric lc_time")

func changesResults(setting string) bool {
	return slices.Contains(slices.Concat(resultSettings, localeSettings), strings.ToLower(setting))
}

// setting is a default of new sessions.
type setting struct {
	Name, Value string
	// OfRole means that a setting of the migration's role hides the value that other roles get.
	OfRole bool
	// OfServer means that neither the role nor the database sets it.
	OfServer bool
}

// defaultSettings returns the values of resultSettings and localeSettings in a session without options. The keys are in lower case.
func (d *database) defaultSettings(ctx context.Context) (map[string]setting, error) {
	if d.defaults != nil {
		return d.defaults, nil
	}
	plain := &database{label: d.label, config: d.config.Copy()}
	plain.config.RuntimeParams = map[string]string{"application_name": ownName}
	if err := plain.dial(ctx); err != nil {
		return nil, err
	}
	defer plain.close()
	// The search path is not empty here, so every name and operator is qualified.
	list, err := queryStructs[setting](ctx, plain, `SELECT name, pg_catalog.current_setting(name),
		source OPERATOR(pg_catalog.~) 'user$', source OPERATOR(pg_catalog.!~) '^(database|user|client)' FROM pg_catalog.pg_settings`)
	if err != nil {
		return nil, err
	}
	d.defaults = make(map[string]setting)
	for _, s := range list {
		if name := strings.ToLower(s.Name); changesResults(name) {
			d.defaults[name] = s
		}
	}
	return d.defaults, nil
}

// serverSettings returns the statements that give the target's database the settings of the source's whole server, as far as
// they change results and differ. The settings of the database must follow them.
func (m *Migration) serverSettings(ctx context.Context) (objects []object, err error) {
	source, err := m.source.defaultSettings(ctx)
	if err != nil {
		return nil, err
	}
	target, err := m.target.defaultSettings(ctx)
	if err != nil {
		return nil, err
	}
	defaults, err := queryList[string](ctx, m.source, "SELECT lower(name) || '=' || boot_val FROM pg_settings WHERE boot_val IS NOT NULL")
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(resultSettings, localeSettings) {
		s, other := source[name], target[name]
		isUnknownAndUnset := other.Name == "" && slices.Contains(defaults, name+"="+s.Value)
		if !s.OfServer || sameValue(name, s.Value, other.Value) || isUnknownAndUnset {
			continue
		}
		value := sqlquote.Literal(s.Value)
		if name == "search_path" {
			value = joinMapped(splitSearchPath(s.Value), sqlquote.Literal)
		}
		objects = append(objects, object{Name: fmt.Sprintf("SETTING %s of the server", s.Name), Phase: creating,
			SQL: fmt.Sprintf("ALTER DATABASE %s SET %s TO %s", m.target.name, name, value)})
	}
	return objects, nil
}

// sameValue reports whether two values of a setting have the same effect.
func sameValue(name, a, b string) bool {
	isUTC := func(zone string) bool { return slices.Contains([]string{"UTC", "GMT", "Etc/UTC", "Etc/GMT"}, zone) }
	isPlain := func(locale string) bool { return slices.Contains([]string{"", "C"}, language(locale)) }
	return a == b || name == "timezone" && isUTC(a) && isUTC(b) || slices.Contains(localeSettings, name) && isPlain(a) && isPlain(b)
}

var searchPathItem = regexp.MustCompile(`"((?:[^"]|"")*)"|([^",\s]+)`)

// splitSearchPath returns the schemas in a value of search_path. It returns one empty name if there are none.
func splitSearchPath(path string) (schemas []string) {
	for _, item := range searchPathItem.FindAllStringSubmatch(path, -1) {
		schemas = append(schemas, strings.ReplaceAll(item[1], `""`, `"`)+strings.ToLower(item[2]))
	}
	if schemas == nil {
		return []string{""}
	}
	return schemas
}

// checkHiddenSettings reports the settings of the source's server that the migration cannot see.
func (m *Migration) checkHiddenSettings(ctx context.Context) (findings []finding, err error) {
	settings, err := m.source.defaultSettings(ctx)
	for _, name := range resultSettings {
		if s := settings[name]; s.OfRole {
			findings = append(findings, finding{Subject: fmt.Sprintf("SETTING %s of the server", s.Name), Warning: true,
				Problem: "it is not copied, because the migration's role has a value of its own",
				Advice:  fmt.Sprintf("Compare \"SHOW %s\" in both databases as the application's role.", name)})
		}
	}
	return findings, err
}

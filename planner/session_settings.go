package planner

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/plancache"
	"github.com/ssmr/ssmr/planner/settings"
)

// settingValue returns a parameter's value in its stored form. It reports false if the parameter is unknown.
func (s *Session) settingValue(key string) (string, bool) {
	if key == superuserKey {
		_, set := s.identities() // as in PostgreSQL, runAs does not change it
		return onOff(s.roleOf(set.id).Superuser), true
	}
	if v, ok := s.explicitSetting(key); ok {
		return v, true
	}
	if known := settings.ByKey(key); known != nil {
		if known.TransactionMode {
			return s.mode(key), true
		}
		return known.Boot, true
	}
	return "", false
}

// superuserKey names the parameter whose value is computed from the session's role.
const superuserKey = "is_superuser"

// explicitSetting returns a parameter's value if something has overridden the built-in default.
func (s *Session) explicitSetting(key string) (string, bool) {
	if v, ok := s.locals[key]; ok {
		return v, true
	}
	if v, ok := s.values[key]; ok {
		return v, true
	}
	v, ok := s.resets[key]
	return v, ok
}

// displayedSetting returns a parameter's value as SHOW displays it.
func (s *Session) displayedSetting(key string) (string, bool) {
	v, ok := s.settingValue(key)
	if known := settings.ByKey(key); ok && known != nil {
		v = known.Show(v)
	}
	return v, ok
}

// Parameters returns the parameter values that are reported to the client after startup.
func (s *Session) Parameters() map[string]string {
	out := make(map[string]string)
	for _, known := range settings.All {
		if known.Report {
			out[known.Name], _ = s.displayedSetting(known.Key)
		}
	}
	return out
}

// parseSetting validates a value and returns its stored form. If a DateStyle value omits the style or the field
// order, the current one is retained.
func (s *Session) parseSetting(known *settings.Setting, value string) (string, error) {
	kept, err := known.Normalize(value)
	if err == nil && known.Name == "DateStyle" {
		old, _ := s.settingValue("datestyle")
		kept = settings.CompleteDateStyle(kept, old)
	}
	return kept, err
}

// set changes a parameter. A local change lasts until the end of the transaction. Any other change lasts for the
// session, provided that the transaction commits.
func (s *Session) set(name, value string, local bool) error {
	known, key := settings.Find(name)
	if len(value) > maxSettingBytes {
		return pgerror.New(pgerror.InvalidParameterValue, "value of parameter \"%s\" is longer than %d bytes", name, maxSettingBytes)
	}
	if !s.settingsMemory.Try(int64(parameterBytes + len(key) + len(value))) {
		return pgerror.New(pgerror.OutOfMemory, "out of memory").WithDetail("The session's parameters take %d kB.", s.settingsMemory.Bytes()>>10)
	}
	key, value = strings.Clone(key), strings.Clone(value) // the strings outlive the protocol message
	if known == nil {
		if !settings.IsCustom(name) {
			return settings.ErrUnknown(name)
		}
		if _, exists := s.settingValue(key); !exists && len(s.values)+len(s.locals) >= maxCustomSettings {
			return pgerror.New(pgerror.ConfigurationLimitExceeded, "a session can have at most %d parameters", maxCustomSettings)
		}
		s.assign(nil, key, value, local)
		return nil
	}
	if err := known.CheckChangeable(); err != nil {
		return err
	}
	if err := s.checkRoleChange(known); err != nil {
		s.auditIdentity(key, value, err)
		return err
	}
	if known.SuperuserOnly() && !s.actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set parameter \"%s\"", key)
	}
	kept, err := s.parseSetting(known, value)
	if err == nil && known.Identity {
		err = s.checkIdentityChange(key, value)
		s.auditIdentity(key, value, err)
	}
	if err != nil {
		return err
	}
	if known.TransactionMode {
		return s.setMode(key, kept)
	}
	s.assign(known, key, kept, local)
	s.resetRoleOnAuthChange(key, local)
	if most := s.backend.cfg.MaxWorkMem; key == "work_mem" && most > 0 && s.derived.settings.WorkMem == most && kept != strconv.FormatInt(most>>10, 10) {
		s.notice("WARNING", pgerror.Warning, fmt.Sprintf("work_mem is capped at %d kB by limits.sort-memory in the server's configuration", most>>10))
	}
	return nil
}

// assign stores an already validated value for a parameter.
func (s *Session) assign(known *settings.Setting, key, value string, local bool) {
	s.saveForUndo(key)
	s.effects.setConfig(key, s.captureSetting(key))
	s.changeSetting(known, key, func() {
		if local {
			s.locals[key] = value
			return
		}
		s.values[key] = value
		delete(s.locals, key)
	})
}

// Limits on the parameters that a session can set.
const (
	maxCustomSettings = 1024
	maxSettingBytes   = 64 << 10
	parameterBytes    = 100 // memory overhead per parameter, excluding its name and value
)

// trimSettingsMemory releases the memory reserved for parameter values that no longer exist. Every SET reserves
// memory, even if it is later overwritten or rolled back.
func (s *Session) trimSettingsMemory() {
	if s.settingsMemory.Bytes() == s.settingsMemoryBaseline {
		return
	}
	bytes := 0
	for _, values := range []map[string]string{s.values, s.locals} {
		for key, value := range values {
			bytes += parameterBytes + len(key) + len(value)
		}
	}
	if less := s.settingsMemory.Bytes() - int64(bytes); less > 0 {
		_ = s.settingsMemory.Add(context.Background(), -less) // releasing memory cannot fail
	}
	s.settingsMemoryBaseline = s.settingsMemory.Bytes()
}

// parseStoredSetting validates a SET clause that is stored for future sessions, as in ALTER ROLE ... SET.
func (s *Session) parseStoredSetting(st *ast.Set) (name, value string, err error) {
	known, key := settings.Find(st.Name)
	switch {
	case known == nil && !settings.IsCustom(key):
		return "", "", settings.ErrUnknown(st.Name)
	case known != nil && (known.AlterRoleOnly() || known.SuperuserOnly()):
		if !s.actor().Superuser {
			return "", "", pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set parameter \"%s\"", known.Name)
		}
	case known != nil:
		if err := known.CheckChangeable(); err != nil {
			return "", "", err
		}
		if known.TransactionMode {
			return "", "", pgerror.New(pgerror.CantChangeRuntimeParam, "parameter \"%s\" cannot be set locally in functions", known.Name)
		}
	}
	if st.Values == nil {
		return key, "", nil
	}
	if value, err = settings.TextOf(known, st, bind.BuiltinType); err == nil && known != nil {
		written := value
		if value, err = s.parseSetting(known, value); known.HasUnit() { // values with units are displayed as they were written
			value = written
		}
	}
	return key, value, err
}

// reset restores a parameter to its value at the start of the session.
func (s *Session) reset(name string, local bool) error {
	known, key := settings.Find(name)
	if known == nil {
		if _, ok := s.settingValue(key); !ok && !settings.IsCustom(name) {
			return settings.ErrUnknown(name)
		}
		if _, ok := s.settingValue(key); ok { // PostgreSQL keeps a custom parameter, with an empty value
			s.assign(nil, key, s.resets[key], local)
		}
		return nil
	}
	if err := known.CheckChangeable(); err != nil {
		return err
	}
	if err := s.checkRoleChange(known); err != nil {
		return err
	}
	if known.TransactionMode {
		return nil
	}
	if local {
		value, ok := s.resets[key]
		if !ok {
			value = known.Boot
		}
		s.assign(known, key, value, true)
		s.resetRoleOnAuthChange(key, true)
		return nil
	}
	s.saveForUndo(key)
	s.changeSetting(known, key, func() {
		delete(s.values, key)
		delete(s.locals, key)
	})
	s.resetRoleOnAuthChange(key, false)
	return nil
}

// resetAll executes RESET ALL.
func (s *Session) resetAll() {
	keys := slices.Collect(maps.Keys(s.values))
	keys = slices.AppendSeq(keys, maps.Keys(s.locals))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		if known := settings.ByKey(key); known != nil && known.Identity {
			continue
		}
		s.saveForUndo(key)
		s.changeSetting(settings.ByKey(key), key, func() {
			delete(s.values, key)
			delete(s.locals, key)
		})
	}
}

// changeSetting calls make to change a parameter. It then recomputes the derived settings and, if necessary,
// reports the new value to the client.
func (s *Session) changeSetting(known *settings.Setting, key string, make func()) {
	before, _ := s.displayedSetting(key)
	super := s.actor().Superuser
	make()
	if known == nil {
		return // nothing depends on a custom parameter
	}
	after, _ := s.displayedSetting(key)
	s.refreshSettings()
	if s.startup.Client == nil {
		return
	}
	if known.Report && before != after {
		s.startup.Client.ParameterStatus(known.Name, after)
	}
	if known.Identity && s.actor().Superuser != super {
		s.startup.Client.ParameterStatus(superuserKey, onOff(!super))
	}
}

// refreshSettings recomputes the derived settings from the session's parameters.
func (s *Session) refreshSettings() {
	get := func(key string) string { v, _ := s.settingValue(key); return v }
	number := func(key string) int64 { n, _ := strconv.ParseInt(get(key), 10, 64); return n }
	milliseconds := func(key string) time.Duration { return time.Duration(number(key)) * time.Millisecond }
	f := &datum.Format{
		Location:      time.UTC,
		DateStyle:     settings.DateStyle(get("datestyle")),
		DateOrder:     settings.DateOrder(get("datestyle")),
		IntervalStyle: settings.IntervalStyle(get("intervalstyle")),
		ByteaEscape:   get("bytea_output") == "escape",
		Names:         catalogNames{s},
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
		isolation:         get("default_transaction_isolation"),
		readOnly:          get("default_transaction_read_only") == "on",
		deferrable:        get("default_transaction_deferrable") == "on",
		minSeverity:       severities[strings.ToUpper(get("client_min_messages"))],

		noRowSecurity: get("row_security") == "off",
		plan:          plancache.Settings{Format: f.Encode(zone), Database: s.startup.Database},
	}
	n.plan.Disabled = optimize.DisabledJoins{HashJoin: get("enable_hashjoin") == "off", MergeJoin: get("enable_mergejoin") == "off", NestedLoop: get("enable_nestloop") == "off"}
	n.owner, _ = s.identities()
	n.acting = s.currentRole()
	x := &execute.Settings{
		Format: f, FormatText: f.Encode(zone), Session: &s.functions, Actor: s.actor, Catalog: s.catalogSource,
		RunAs:       s.runAsDefiner,
		TableRows:   s.backend.tableRows,
		Memory:      s.startup.Memory,
		Reserve:     s.reserve,
		TimeSlices:  s.backend.cfg.Turns,
		Values:      &s.valueMemory,
		WorkMem:     s.backend.cfg.capWorkMem(number("work_mem") << 10),
		Disk:        s.disk,
		LockTimeout: milliseconds("lock_timeout"),
		MoveRate:    number("ssmr.move_rate"),
		Hint:        get("ssmr.hint"),
		// Check for a superuser here, because the value may come from the startup packet or from ALTER ROLE without
		// a privilege check.
		NoTriggers:    get(settings.ReplicationRole) == "replica" && s.catalog().Actor(s.authenticated().id).Superuser,
		Generated:     s.noteSequenceValue,
		BuildProgress: s.reportBuildProgress,
		Notice: func(m plan.Notice) {
			s.sendNotice(severityOf(m.Code), pgerror.Error{Code: m.Code, Message: m.Message, Detail: m.Detail, Hint: m.Hint})
		},
	}
	if get("ssmr.read_consistency") == "stale" {
		x.MaxStaleness = milliseconds("ssmr.max_staleness")
	}
	n.settings = x
	s.derived = n
	s.setFunctions()
	s.reportApplicationName()
	s.catalog() // a new search_path applies immediately, even within the statement that set it
}

// severityOf returns the severity that PostgreSQL uses for a notice with the given SQLSTATE. Class 01 and ignored
// parameter values are warnings.
func severityOf(code string) string {
	if strings.HasPrefix(code, "01") || code == pgerror.InvalidParameterValue {
		return "WARNING"
	}
	return "NOTICE"
}

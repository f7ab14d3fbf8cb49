package planner

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/settings"
)

// sessionSettings owns the run-time parameters of a session. It checks and applies changes, records them in the undo
// logs, and reports them to the client.
type sessionSettings struct {
	backend  *Backend
	conn     *connection
	frame    *statementFrame
	tx       *transaction
	identity *identity
	changed  func() // called after a built-in parameter has changed

	values  settings.Values
	derived derivedSettings
	// postponed holds the reported parameters that running routines have changed, with the values that the client knows.
	postponed map[string]string
}

// loadDefaults sets the initial values that come from the server's configuration and from the login.
func (ss *sessionSettings) loadDefaults() error {
	for name, value := range ss.backend.cfg.Settings {
		known, key := settings.Find(name)
		kept, err := known.Normalize(value)
		if err != nil {
			return err
		}
		if key == "datestyle" {
			kept = settings.CompleteDateStyle(kept, known.Boot)
		}
		ss.values.SetInitial(key, kept)
	}
	ss.values.SetInitial("session_authorization", ss.conn.User)
	return nil
}

// applyStartupOption sets the initial value of a parameter, which is also the value that RESET restores.
func (ss *sessionSettings) applyStartupOption(name, value string) error {
	known, key := settings.Find(name)
	if known == nil {
		if !settings.IsCustom(name) {
			return settings.ErrUnknown(name)
		}
		ss.values.SetInitial(key, value)
		return nil
	}
	if err := known.CheckChangeable(); err != nil {
		return err
	}
	if known.TransactionMode {
		return nil // no transaction has started yet
	}
	kept, err := ss.parse(known, value)
	if err == nil && known.Identity {
		err = ss.identity.checkChange(key, value)
	}
	if err == nil {
		ss.values.SetInitial(key, kept)
	}
	return err
}

// value returns a parameter's value in its stored form. It reports false if the parameter is unknown.
func (ss *sessionSettings) value(key string) (string, bool) {
	if key == superuserKey {
		_, set := ss.identity.identities() // as in PostgreSQL, runAs does not change it
		return onOff(ss.identity.roleOf(set.id).Superuser), true
	}
	if v, ok := ss.values.Explicit(key); ok {
		return v, true
	}
	if known := settings.ByKey(key); known != nil {
		if known.TransactionMode {
			return ss.mode(key), true
		}
		return known.Boot, true
	}
	return "", false
}

// superuserKey names the parameter whose value is computed from the session's role.
const superuserKey = "is_superuser"

// displayed returns a parameter's value as SHOW displays it.
func (ss *sessionSettings) displayed(key string) (string, bool) {
	v, ok := ss.value(key)
	if known := settings.ByKey(key); ok && known != nil {
		v = known.Show(v)
	}
	return v, ok
}

// parse validates a value and returns its stored form. If a DateStyle value omits the style or the field
// order, the current one is retained.
func (ss *sessionSettings) parse(known *settings.Setting, value string) (string, error) {
	kept, err := known.Normalize(value)
	if err == nil && known.Name == "DateStyle" {
		old, _ := ss.value("datestyle")
		kept = settings.CompleteDateStyle(kept, old)
	}
	return kept, err
}

// set changes a parameter. A local change lasts until the end of the transaction. Any other change lasts for the
// session, provided that the transaction commits.
func (ss *sessionSettings) set(name, value string, local bool) error {
	known, key := settings.Find(name)
	if len(value) > maxSettingBytes {
		return pgerror.New(pgerror.InvalidParameterValue, "value of parameter \"%s\" is longer than %d bytes", name, maxSettingBytes)
	}
	if err := ss.values.Reserve(key, value); err != nil {
		return err
	}
	key, value = strings.Clone(key), strings.Clone(value) // the strings outlive the protocol message
	if known == nil {
		if !settings.IsCustom(name) {
			return settings.ErrUnknown(name)
		}
		if _, exists := ss.value(key); !exists && ss.values.Len() >= maxCustomSettings {
			return pgerror.New(pgerror.ConfigurationLimitExceeded, "a session can have at most %d parameters", maxCustomSettings)
		}
		ss.assign(nil, key, value, local)
		return nil
	}
	if err := known.CheckChangeable(); err != nil {
		return err
	}
	if err := ss.identity.checkRoleChange(known); err != nil {
		ss.identity.audit(key, value, err)
		return err
	}
	if known.SuperuserOnly() && !ss.identity.actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set parameter \"%s\"", key)
	}
	kept, err := ss.parse(known, value)
	if err == nil && known.Identity {
		err = ss.identity.checkChange(key, value)
		ss.identity.audit(key, value, err)
	}
	if err != nil {
		return err
	}
	if known.TransactionMode {
		return ss.tx.setMode(key, kept)
	}
	ss.assign(known, key, kept, local)
	ss.resetRoleOnAuthChange(key, local)
	if limit := ss.backend.cfg.MaxWorkMem; key == "work_mem" && limit > 0 && ss.derived.execution.WorkMem == limit && kept != strconv.FormatInt(limit>>10, 10) {
		ss.conn.notice("WARNING", pgerror.Warning, fmt.Sprintf("work_mem is capped at %d kB by limits.sort-memory in the server's configuration", limit>>10))
	}
	return nil
}

// assign stores an already validated value for a parameter.
func (ss *sessionSettings) assign(known *settings.Setting, key, value string, local bool) {
	ss.saveForUndo(key)
	ss.frame.effects.setConfig(key, ss.values.Save(key))
	ss.change(known, key, func() { ss.values.Set(key, value, local) })
}

// unassign removes the values that SET and SET LOCAL have given a parameter.
func (ss *sessionSettings) unassign(known *settings.Setting, key string) {
	ss.saveForUndo(key)
	ss.frame.effects.setConfig(key, ss.values.Save(key))
	ss.change(known, key, func() { ss.values.Reset(key) })
}

// Limits on the parameters that a session can set.
const (
	maxCustomSettings = 1024
	maxSettingBytes   = 64 << 10
)

// parseStored validates a SET clause that is stored for future sessions, as in ALTER ROLE ... SET.
func (ss *sessionSettings) parseStored(st *ast.Set) (name, value string, err error) {
	known, key := settings.Find(st.Name)
	switch {
	case known == nil && !settings.IsCustom(key):
		return "", "", settings.ErrUnknown(st.Name)
	case known != nil && (known.AlterRoleOnly() || known.SuperuserOnly()):
		if !ss.identity.actor().Superuser {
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
		if value, err = ss.parse(known, value); known.HasUnit() { // values with units are displayed as they were written
			value = written
		}
	}
	return key, value, err
}

// reset restores a parameter to its value at the start of the session.
func (ss *sessionSettings) reset(name string, local bool) error {
	known, key := settings.Find(name)
	if known == nil {
		if _, ok := ss.value(key); !ok && !settings.IsCustom(name) {
			return settings.ErrUnknown(name)
		}
		if _, ok := ss.value(key); ok { // PostgreSQL keeps a custom parameter, with an empty value
			initial, _ := ss.values.Initial(key)
			ss.assign(nil, key, initial, local)
		}
		return nil
	}
	if err := known.CheckChangeable(); err != nil {
		return err
	}
	if err := ss.identity.checkRoleChange(known); err != nil {
		return err
	}
	if known.SuperuserOnly() && !ss.identity.actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set parameter \"%s\"", key)
	}
	if known.TransactionMode {
		return nil
	}
	if local {
		value, ok := ss.values.Initial(key)
		if !ok {
			value = known.Boot
		}
		ss.assign(known, key, value, true)
		ss.resetRoleOnAuthChange(key, true)
		return nil
	}
	ss.unassign(known, key)
	ss.resetRoleOnAuthChange(key, false)
	return nil
}

// resetAll executes RESET ALL.
func (ss *sessionSettings) resetAll() {
	for _, key := range ss.values.Keys() {
		if known := settings.ByKey(key); known == nil || !known.Identity {
			ss.unassign(known, key)
		}
	}
}

// override changes a parameter temporarily. To undo the change, the caller must pass the returned undo log to
// ss.restore.
func (ss *sessionSettings) override(key, value string) settings.Undo {
	before := settings.Undo{key: ss.values.Save(key)}
	ss.change(settings.ByKey(key), key, func() { ss.values.Set(key, value, true) })
	return before
}

// applyClauses applies the SET clauses of a routine, each of the form name=value. The caller must call restore when
// the routine ends, even if there is an error. As in PostgreSQL, restore also undoes a SET LOCAL of the same parameters,
// but not a SET.
func (ss *sessionSettings) applyClauses(clauses []string) (restore func(), err error) {
	if len(clauses) == 0 {
		return func() {}, nil
	}
	var before settings.Undo
	reserved := ss.values.Reserved()
	for _, clause := range clauses {
		name, value, _ := strings.Cut(clause, "=")
		_, key := settings.Find(name)
		before.Add(key, ss.values.Save(key))
		if err = ss.set(name, value, true); err != nil {
			break
		}
	}
	reserved = ss.values.Reserved() - reserved
	return func() {
		maps.DeleteFunc(before, ss.values.SetSince)
		ss.restore(&before)
		ss.values.Unreserve(reserved)
	}, err
}

// saveForUndo records a parameter's current value in the undo log of the innermost savepoint. During a
// security-restricted operation (see securityRestricted), it also records the value in that operation's undo log. It
// must be called before the parameter is changed.
func (ss *sessionSettings) saveForUndo(key string) {
	old := ss.values.Save(key)
	if ss.identity.security.restricted() {
		ss.identity.security.changed.Add(key, old)
	}
	ss.tx.undoAt(len(ss.tx.savepoints)).Add(key, old)
}

// restore restores the parameter values in an undo log, reports the changes to the client, and clears the log.
func (ss *sessionSettings) restore(u *settings.Undo) {
	if len(*u) == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(*u)) {
		ss.change(settings.ByKey(key), key, func() { ss.values.Restore(key, (*u)[key]) })
	}
	*u = nil
}

// endTransaction discards the SET LOCAL values, and releases the memory of all values that no longer exist.
func (ss *sessionSettings) endTransaction() {
	for _, key := range ss.values.LocalKeys() {
		ss.change(settings.ByKey(key), key, func() { ss.values.DropLocal(key) })
	}
	ss.values.Trim()
}

// change calls apply to change a parameter. It then recomputes the derived settings and, if necessary,
// reports the new value to the client.
func (ss *sessionSettings) change(known *settings.Setting, key string, apply func()) {
	before, _ := ss.displayed(key)
	super := ss.identity.actor().Superuser
	apply()
	if known == nil {
		ss.derived.encoded = encodedSession{}
		return // nothing else depends on a custom parameter
	}
	after, _ := ss.displayed(key)
	ss.changed()
	if ss.conn.Client == nil {
		return
	}
	if known.Report && before != after {
		ss.report(known, before, after)
	}
	if known.Identity && ss.identity.actor().Superuser != super {
		ss.conn.Client.ParameterStatus(superuserKey, onOff(!super))
	}
}

// report tells the client that a parameter has changed. Within a routine the report is postponed, because the change is
// usually temporary, and some drivers close the connection if they see an unexpected DateStyle or encoding.
func (ss *sessionSettings) report(known *settings.Setting, before, after string) {
	if ss.frame.outer == nil {
		ss.conn.Client.ParameterStatus(known.Name, after)
		return
	}
	if ss.postponed == nil {
		ss.postponed = make(map[string]string)
	}
	if _, ok := ss.postponed[known.Key]; !ok {
		ss.postponed[known.Key] = before
	}
}

// reportPostponed is called when a routine has ended. After the outermost one, it reports the lasting changes.
func (ss *sessionSettings) reportPostponed() {
	if ss.postponed == nil || ss.frame.outer != nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(ss.postponed)) {
		if now, _ := ss.displayed(key); now != ss.postponed[key] {
			ss.conn.Client.ParameterStatus(settings.ByKey(key).Name, now)
		}
	}
	ss.postponed = nil
}

// resetRoleOnAuthChange undoes SET ROLE if the changed parameter is session_authorization.
func (ss *sessionSettings) resetRoleOnAuthChange(key string, local bool) {
	if key == "session_authorization" {
		ss.assign(settings.ByKey("role"), "role", settings.NoRole, local)
	}
}

// setStatement executes SET.
func (ss *sessionSettings) setStatement(st *ast.Set) error {
	local := st.Scope == ast.LocalScope
	if local && ss.tx.outsideBlock() {
		ss.conn.notice("WARNING", pgerror.NoActiveSQLTransaction, "SET LOCAL can only be used in transaction blocks")
	}
	if st.Values == nil {
		return ss.reset(st.Name, local)
	}
	known, _ := settings.Find(st.Name)
	value, err := settings.TextOf(known, st, bind.BuiltinType)
	if err != nil {
		return err
	}
	return ss.set(st.Name, value, local)
}

// setDefaults sets the default modes for future transactions.
func (ss *sessionSettings) setDefaults(m *ast.TransactionModes) error {
	if level := isolationName(m.Isolation); level != "" {
		if err := ss.set("default_transaction_isolation", level, false); err != nil {
			return err
		}
	}
	if m.ReadOnly != nil {
		if err := ss.set("default_transaction_read_only", onOff(*m.ReadOnly), false); err != nil {
			return err
		}
	}
	if m.Deferrable != nil {
		return ss.set("default_transaction_deferrable", onOff(*m.Deferrable), false)
	}
	return nil
}

// mode returns the value of a parameter that represents a transaction mode.
func (ss *sessionSettings) mode(key string) string {
	modes := ss.derived.modes
	if ss.tx.state != noBlock {
		modes = ss.tx.modes
	}
	switch key {
	case "transaction_read_only":
		return onOff(modes.readOnly)
	case "transaction_deferrable":
		return onOff(modes.deferrable)
	}
	return modes.isolation
}

func (ss *sessionSettings) currentSetting(name string) (string, bool) {
	_, key := settings.Find(name)
	return ss.displayed(key)
}

// setConfig implements set_config.
func (ss *sessionSettings) setConfig(name, value string, local bool) (string, error) {
	_, key := settings.Find(name)
	if ss.tx.txn != nil {
		if err := ss.tx.replay.guardSideEffect(); err != nil { // a replay would run earlier statements with the new value
			return "", err
		}
	}
	if err := ss.set(name, value, local); err != nil {
		return "", err
	}
	v, _ := ss.displayed(key)
	return v, nil
}

// list returns the contents of pg_settings, sorted by name.
func (ss *sessionSettings) list() []pgcatalog.Setting {
	list := make([]pgcatalog.Setting, len(settings.All))
	for i, known := range settings.All {
		x := known.Describe()
		x.Value, _ = ss.value(known.Key)
		if reset, given := ss.values.Initial(known.Key); given {
			x.Reset = reset
		}
		if _, set := ss.values.Explicit(known.Key); set {
			x.Source = "session"
			if known.ServerOnly() {
				x.Source = "configuration file"
			}
		}
		list[i] = x
	}
	return list
}

// shownPlacements selects the tables whose placement options appear in pg_catalog. By default, only tables with an
// explicit placement show their options. If the client is psql, all tables do, because psql displays the options in
// \d. If ssmr.show_placement is off, no table does.
func (ss *sessionSettings) shownPlacements() pgcatalog.PlacementVisibility {
	if shown, _ := ss.value("ssmr.show_placement"); shown == "off" {
		return pgcatalog.NoPlacements
	}
	if client, _ := ss.value("application_name"); client == "psql" {
		return pgcatalog.AllPlacements
	}
	return pgcatalog.ExplicitPlacements
}

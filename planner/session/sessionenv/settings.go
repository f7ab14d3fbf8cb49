package sessionenv

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Settings owns the run-time parameters of a session. It checks and applies changes, records them in the undo
// logs, and reports them to the client.
type Settings struct {
	MaxWorkMem int64 // caps work_mem, in bytes; 0 means no cap
	Conn       *Connection
	Frame      *Frame
	Tx         *txnblock.Block
	Identity   *Identity
	Changed    func() // called after a built-in parameter has changed

	Values  settings.Values
	Derived DerivedSettings
	// postponed holds the reported parameters that running routines have changed, with the values that the client knows.
	postponed map[string]string
	version   uint64
}

// Version returns a number that grows with each SET, RESET and set_config. The SET clauses of a routine do not count, because
// its caller never sees their values.
func (ss *Settings) Version() uint64 { return ss.version }

// LoadDefaults sets the initial values that come from the server's configuration and from the login.
func (ss *Settings) LoadDefaults(defaults map[string]string) error {
	for name, value := range defaults {
		known, key := settings.Find(name)
		kept, err := known.Normalize(value)
		if err != nil {
			return err
		}
		if key == "datestyle" {
			kept = settings.CompleteDateStyle(kept, known.Boot)
		}
		ss.Values.SetInitial(key, kept)
	}
	ss.Values.SetInitial("session_authorization", ss.Conn.User)
	return nil
}

// ApplyStartupOption sets the initial value of a parameter, which is also the value that RESET restores.
func (ss *Settings) ApplyStartupOption(name, value string) error {
	known, key := settings.Find(name)
	if known == nil {
		if !settings.IsCustom(name) {
			return settings.ErrUnknown(name)
		}
		ss.Values.SetInitial(key, value)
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
		err = ss.Identity.checkChange(key, value)
	}
	if err == nil {
		ss.Values.SetInitial(key, kept)
	}
	return err
}

// Value returns a parameter's value in its stored form. It reports false if the parameter is unknown.
func (ss *Settings) Value(key string) (string, bool) {
	if key == superuserKey {
		_, set := ss.Identity.identities() // as in PostgreSQL, RunAs does not change it
		return txnblock.OnOff(ss.Identity.RoleOf(set.ID).Superuser), true
	}
	if v, ok := ss.Values.Explicit(key); ok {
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

// Displayed returns a parameter's value as SHOW displays it.
func (ss *Settings) Displayed(key string) (string, bool) {
	v, ok := ss.Value(key)
	if known := settings.ByKey(key); ok && known != nil {
		v = known.Show(v)
	}
	return v, ok
}

// parse validates a value and returns its stored form. If a DateStyle value omits the style or the field
// order, the current one is retained.
func (ss *Settings) parse(known *settings.Setting, value string) (string, error) {
	kept, err := known.Normalize(value)
	if err == nil && known.Name == "DateStyle" {
		old, _ := ss.Value("datestyle")
		kept = settings.CompleteDateStyle(kept, old)
	}
	return kept, err
}

// set changes a parameter. A local change lasts until the end of the transaction. Any other change lasts for the
// session, provided that the transaction commits.
func (ss *Settings) set(name, value string, local bool) error {
	known, key := settings.Find(name)
	if len(value) > maxSettingBytes {
		return pgerror.New(pgerror.InvalidParameterValue, "value of parameter \"%s\" is longer than %d bytes", name, maxSettingBytes)
	}
	if key == plan.TenantSetting {
		if err := ss.Frame.checkTenantChange(); err != nil {
			return err
		}
	}
	if err := ss.Values.Reserve(key, value); err != nil {
		return err
	}
	key, value = strings.Clone(key), strings.Clone(value) // the strings outlive the protocol message
	if known == nil {
		if !settings.IsCustom(name) {
			return settings.ErrUnknown(name)
		}
		if _, exists := ss.Value(key); !exists && ss.Values.Len() >= maxCustomSettings {
			return pgerror.New(pgerror.ConfigurationLimitExceeded, "a session can have at most %d parameters", maxCustomSettings)
		}
		ss.assign(nil, key, value, local)
		return nil
	}
	if err := known.CheckChangeable(); err != nil {
		return err
	}
	if err := ss.Identity.checkRoleChange(known); err != nil {
		ss.Identity.Audit(key, value, err)
		return err
	}
	if known.SuperuserOnly() && !ss.Identity.Actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set parameter \"%s\"", key)
	}
	kept, err := ss.parse(known, value)
	if err == nil && known.Identity {
		err = ss.Identity.checkChange(key, value)
		ss.Identity.Audit(key, value, err)
	}
	if err != nil {
		return err
	}
	if known.TransactionMode {
		return ss.Tx.SetMode(key, kept)
	}
	ss.assign(known, key, kept, local)
	ss.resetRoleOnAuthChange(key, local)
	if limit := ss.MaxWorkMem; key == "work_mem" && limit > 0 && ss.Derived.Execution.WorkMem == limit && kept != strconv.FormatInt(limit>>10, 10) {
		ss.Conn.Notice("WARNING", pgerror.Warning, fmt.Sprintf("work_mem is capped at %d kB by limits.sort-memory in the server's configuration", limit>>10))
	}
	return nil
}

// assign stores an already validated value for a parameter.
func (ss *Settings) assign(known *settings.Setting, key, value string, local bool) {
	ss.version++
	ss.saveForUndo(key)
	ss.Frame.Effects.setConfig(key, ss.Values.Save(key))
	ss.change(known, key, func() { ss.Values.Set(key, value, local) })
}

// unassign removes the values that SET and SET LOCAL have given a parameter, or hides them until the transaction ends.
func (ss *Settings) unassign(known *settings.Setting, key string, local bool) {
	reset := ss.Values.Reset
	if local {
		reset = ss.Values.ResetLocal
	}
	ss.version++
	ss.saveForUndo(key)
	ss.Frame.Effects.setConfig(key, ss.Values.Save(key))
	ss.change(known, key, func() { reset(key) })
}

// Limits on the parameters that a session can set.
const (
	maxCustomSettings = 1024
	maxSettingBytes   = 64 << 10
)

// ParseStored validates a SET clause that is stored for future sessions, as in ALTER ROLE ... SET.
func (ss *Settings) ParseStored(st *ast.Set) (name, value string, err error) {
	known, key := settings.Find(st.Name)
	switch {
	case known == nil && !settings.IsCustom(key):
		return "", "", settings.ErrUnknown(st.Name)
	case known != nil && (known.AlterRoleOnly() || known.SuperuserOnly()):
		if !ss.Identity.Actor().Superuser {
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
	if value, err = settings.TextOf(known, st, resolve.BuiltinType); err == nil && known != nil {
		written := value
		value, err = ss.parse(known, value)
		if known.HasUnit() { // values with units are displayed as they were written
			value = written
		}
	}
	return key, value, err
}

// Reset restores a parameter to its value at the start of the session.
func (ss *Settings) Reset(name string, local bool) error {
	known, key := settings.Find(name)
	if known == nil {
		initial, _ := ss.Values.Initial(key) // PostgreSQL keeps or creates a custom parameter, with an empty value
		return ss.set(name, initial, local)
	}
	if err := known.CheckChangeable(); err != nil {
		return err
	}
	if err := ss.Identity.checkRoleChange(known); err != nil {
		return err
	}
	if known.SuperuserOnly() && !ss.Identity.Actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set parameter \"%s\"", key)
	}
	if known.TransactionMode {
		return nil
	}
	ss.unassign(known, key, local)
	ss.resetRoleOnAuthChange(key, local)
	return nil
}

// ResetAll executes RESET ALL.
func (ss *Settings) ResetAll() {
	for _, key := range ss.Values.Keys() {
		if known := settings.ByKey(key); known == nil || !known.Identity {
			ss.unassign(known, key, false)
		}
	}
}

// Override changes a parameter temporarily. To undo the change, the caller must pass the returned undo log to
// Restore.
func (ss *Settings) Override(key, value string) settings.Undo {
	before := settings.Undo{key: ss.Values.Save(key)}
	ss.change(settings.ByKey(key), key, func() { ss.Values.Set(key, value, true) })
	return before
}

// ApplyClauses applies the SET clauses of a routine, each of the form name=value. The caller must call restore when
// the routine ends, even if there is an error. As in PostgreSQL, restore also undoes a SET LOCAL of the same parameters,
// but not a SET.
func (ss *Settings) ApplyClauses(clauses []string) (restore func(), err error) {
	if len(clauses) == 0 {
		return func() {}, nil
	}
	var before settings.Undo
	reserved, version := ss.Values.Reserved(), ss.version
	for _, clause := range clauses {
		name, value, _ := strings.Cut(clause, "=")
		_, key := settings.Find(name)
		before.Add(key, ss.Values.Save(key))
		ss.Frame.hasOwnTenant = ss.Frame.hasOwnTenant || key == plan.TenantSetting
		if err = ss.set(name, value, true); err != nil {
			break
		}
	}
	reserved = ss.Values.Reserved() - reserved
	ss.version = version
	return func() {
		maps.DeleteFunc(before, ss.Values.SetSince)
		ss.Restore(&before)
		ss.Values.Unreserve(reserved)
	}, err
}

// saveForUndo records a parameter's current value in the undo log of the innermost savepoint. During a
// security-restricted operation (see SecurityRestricted), it also records the value in that operation's undo log. It
// must be called before the parameter is changed.
func (ss *Settings) saveForUndo(key string) {
	old := ss.Values.Save(key)
	if ss.Identity.Security.Restricted() {
		ss.Identity.Security.changed.Add(key, old)
	}
	ss.Tx.UndoAt(len(ss.Tx.Savepoints)).Add(key, old)
}

// Restore restores the parameter values in an undo log, reports the changes to the client, and clears the log.
func (ss *Settings) Restore(u *settings.Undo) {
	if len(*u) == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(*u)) {
		ss.change(settings.ByKey(key), key, func() { ss.Values.Restore(key, (*u)[key]) })
	}
	*u = nil
}

// EndTransaction discards the SET LOCAL values, and releases the memory of all values that no longer exist.
func (ss *Settings) EndTransaction() {
	for _, key := range ss.Values.LocalKeys() {
		ss.change(settings.ByKey(key), key, func() { ss.Values.DropLocal(key) })
	}
	ss.Values.Trim()
}

// change calls apply to change a parameter. It then recomputes the derived settings and, if necessary,
// reports the new value to the client.
func (ss *Settings) change(known *settings.Setting, key string, apply func()) {
	before, _ := ss.Displayed(key)
	super := ss.Identity.Actor().Superuser
	apply()
	if known == nil {
		ss.Derived.Encoded = EncodedSession{}
		return // nothing else depends on a custom parameter
	}
	after, _ := ss.Displayed(key)
	ss.Changed()
	if ss.Conn.Client == nil {
		return
	}
	if known.Report && before != after {
		ss.report(known, before, after)
	}
	if known.Identity && ss.Identity.Actor().Superuser != super {
		ss.Conn.Client.ParameterStatus(superuserKey, txnblock.OnOff(!super))
	}
}

// report tells the client that a parameter has changed. Within a routine the report is postponed, because the change is
// usually temporary, and some drivers close the connection if they see an unexpected DateStyle or encoding.
func (ss *Settings) report(known *settings.Setting, before, after string) {
	if ss.Frame.Outer == nil {
		ss.Conn.Client.ParameterStatus(known.Name, after)
		return
	}
	if ss.postponed == nil {
		ss.postponed = make(map[string]string)
	}
	if _, ok := ss.postponed[known.Key]; !ok {
		ss.postponed[known.Key] = before
	}
}

// ReportPostponed is called when a routine has ended. After the outermost one, it reports the lasting changes.
func (ss *Settings) ReportPostponed() {
	if ss.postponed == nil || ss.Frame.Outer != nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(ss.postponed)) {
		if now, _ := ss.Displayed(key); now != ss.postponed[key] {
			ss.Conn.Client.ParameterStatus(settings.ByKey(key).Name, now)
		}
	}
	ss.postponed = nil
}

// resetRoleOnAuthChange undoes SET ROLE if the changed parameter is session_authorization.
func (ss *Settings) resetRoleOnAuthChange(key string, local bool) {
	if key == "session_authorization" {
		ss.assign(settings.ByKey("role"), "role", settings.NoRole, local)
	}
}

// SetStatement executes SET.
func (ss *Settings) SetStatement(st *ast.Set) error {
	local := st.Scope == ast.LocalScope
	if local && ss.Tx.OutsideBlock() {
		ss.Conn.Notice("WARNING", pgerror.NoActiveSQLTransaction, "SET LOCAL can only be used in transaction blocks")
	}
	if st.Values == nil {
		return ss.Reset(st.Name, local)
	}
	known, _ := settings.Find(st.Name)
	value, err := settings.TextOf(known, st, resolve.BuiltinType)
	if err != nil {
		return err
	}
	return ss.set(st.Name, value, local)
}

// SetDefaults sets the default modes for future transactions.
func (ss *Settings) SetDefaults(m *ast.TransactionModes) error {
	if level := txnblock.IsolationName(m.Isolation); level != "" {
		if err := ss.set("default_transaction_isolation", level, false); err != nil {
			return err
		}
	}
	if m.ReadOnly != nil {
		if err := ss.set("default_transaction_read_only", txnblock.OnOff(*m.ReadOnly), false); err != nil {
			return err
		}
	}
	if m.Deferrable != nil {
		return ss.set("default_transaction_deferrable", txnblock.OnOff(*m.Deferrable), false)
	}
	return nil
}

// mode returns the value of a parameter that represents a transaction mode.
func (ss *Settings) mode(key string) string {
	modes := ss.Derived.Modes
	if ss.Tx.State != txnblock.NoBlock {
		modes = ss.Tx.Modes
	}
	switch key {
	case "transaction_read_only":
		return txnblock.OnOff(modes.ReadOnly)
	case "transaction_deferrable":
		return txnblock.OnOff(modes.Deferrable)
	}
	return modes.Isolation
}

// CurrentSetting implements current_setting.
func (ss *Settings) CurrentSetting(name string) (string, bool) {
	_, key := settings.Find(name)
	return ss.Displayed(key)
}

// SetConfig implements set_config. As in PostgreSQL, a NULL value resets the parameter. The exception is the tenant,
// because a missing key must not lift the confinement.
func (ss *Settings) SetConfig(name string, value datum.Datum, local bool) (_ string, err error) {
	_, key := settings.Find(name)
	if ss.Tx.Txn != nil {
		if err := ss.Tx.Replay.GuardSideEffect(); err != nil { // a replay would run earlier statements with the new value
			return "", err
		}
	}
	switch {
	case !value.IsNull():
		err = ss.set(name, value.Text(), local)
	case key == plan.TenantSetting:
		err = ss.set(name, "", local)
	default:
		err = ss.Reset(name, local)
	}
	if err != nil {
		return "", err
	}
	v, _ := ss.Displayed(key)
	return v, nil
}

// List returns the contents of pg_settings, sorted by name.
func (ss *Settings) List() []pgcatalog.Setting {
	list := make([]pgcatalog.Setting, len(settings.All))
	for i, known := range settings.All {
		x := known.Describe()
		x.Value, _ = ss.Value(known.Key)
		if reset, given := ss.Values.Initial(known.Key); given {
			x.Reset = reset
		}
		if _, set := ss.Values.Explicit(known.Key); set {
			x.Source = "session"
			if known.ServerOnly() {
				x.Source = "configuration file"
			}
		}
		list[i] = x
	}
	return list
}

// ShownPlacements selects the tables whose placement options appear in pg_catalog. By default, only tables with an
// explicit placement show their options. If the client is psql, all tables do, because psql displays the options in
// \d. If ssmr.show_placement is off, no table does.
func (ss *Settings) ShownPlacements() pgcatalog.PlacementVisibility {
	if shown, _ := ss.Value("ssmr.show_placement"); shown == "off" {
		return pgcatalog.NoPlacements
	}
	if client, _ := ss.Value("application_name"); client == "psql" {
		return pgcatalog.AllPlacements
	}
	return pgcatalog.ExplicitPlacements
}

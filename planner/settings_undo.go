package planner

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/planner/settings"
)

// settingsUndo is an undo log that maps each changed parameter to its value before the first change. Each
// transaction and each savepoint has one.
type settingsUndo map[string]savedSetting

// savedSetting holds the session value and the SET LOCAL value of a parameter. A nil field means that the value was
// not set.
type savedSetting struct{ value, local *string }

// merge adds the entries of a later undo log. Existing entries take precedence, because they hold older values.
func (u *settingsUndo) merge(later settingsUndo) {
	if *u == nil {
		*u = later
		return
	}
	for key, old := range later {
		if _, ok := (*u)[key]; !ok {
			(*u)[key] = old
		}
	}
}

// saveForUndo records a parameter's current value in the innermost undo log. It must be called before the parameter
// is changed.
func (s *Session) saveForUndo(key string) {
	s.settingsMemoryBaseline = -1
	if s.security.restricted() {
		s.security.changed.merge(settingsUndo{key: s.captureSetting(key)})
	}
	u := s.undoAt(len(s.tx.savepoints))
	if _, ok := (*u)[key]; ok {
		return
	}
	if *u == nil {
		*u = make(settingsUndo)
	}
	(*u)[key] = s.captureSetting(key)
}

func (s *Session) captureSetting(key string) savedSetting {
	return savedSetting{value: optionalValue(s.values, key), local: optionalValue(s.locals, key)}
}

func optionalValue(m map[string]string, key string) *string {
	if v, ok := m[key]; ok {
		return &v
	}
	return nil
}

// restoreSettings restores the parameter values in an undo log, reports the changes to the client, and clears the
// log.
func (s *Session) restoreSettings(u *settingsUndo) {
	if len(*u) == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(*u)) {
		old := (*u)[key]
		known := settings.ByKey(key)
		if known == nil && old.value == nil && s.resets[key] == "" {
			old.value = new(string) // PostgreSQL keeps a custom parameter, with an empty value
		}
		s.changeSetting(known, key, func() {
			restore(s.values, key, old.value)
			restore(s.locals, key, old.local)
		})
	}
	*u = nil
}

func restore(m map[string]string, key string, value *string) {
	if value == nil {
		delete(m, key)
		return
	}
	m[key] = *value
}

// dropLocals discards the SET LOCAL values at the end of a transaction.
func (s *Session) dropLocals() {
	if len(s.locals) == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(s.locals)) {
		known := settings.ByKey(key)
		s.changeSetting(known, key, func() {
			delete(s.locals, key)
			if _, ok := s.settingValue(key); known == nil && !ok {
				s.values[key] = "" // PostgreSQL keeps a custom parameter, with an empty value
			}
		})
	}
}

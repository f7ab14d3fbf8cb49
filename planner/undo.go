package planner

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/planner/settings"
)

// settingsUndo is an undo log that maps each changed parameter to its value before the first change. Each
// transaction and each savepoint has one.
type undo map[string]before

// savedSetting holds the session value and the SET LOCAL value of a parameter. A nil field means that the value was
// not set.
type before struct{ value, local *string }

// merge adds the entries of a later undo log. Existing entries take precedence, because they hold older values.
func (u *undo) merge(later undo) {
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
func (s *Session) remember(key string) {
	s.weighed = -1
	if s.security.restricted() {
		s.security.changed.merge(undo{key: s.was(key)})
	}
	u := s.undoAt(len(s.tx.savepoints))
	if _, ok := (*u)[key]; ok {
		return
	}
	if *u == nil {
		*u = make(undo)
	}
	(*u)[key] = s.was(key)
}

func (s *Session) was(key string) before {
	return before{value: entry(s.values, key), local: entry(s.locals, key)}
}

func entry(m map[string]string, key string) *string {
	if v, ok := m[key]; ok {
		return &v
	}
	return nil
}

// restoreSettings restores the parameter values in an undo log, reports the changes to the client, and clears the
// log.
func (s *Session) takeBack(u *undo) {
	if len(*u) == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(*u)) {
		old := (*u)[key]
		known := settings.Of(key)
		if known == nil && old.value == nil && s.resets[key] == "" {
			old.value = new(string) // PostgreSQL keeps a custom parameter, with an empty value
		}
		s.change(known, key, func() {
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
		known := settings.Of(key)
		s.change(known, key, func() {
			delete(s.locals, key)
			if _, ok := s.value(key); known == nil && !ok {
				s.values[key] = "" // PostgreSQL keeps a custom parameter, with an empty value
			}
		})
	}
}

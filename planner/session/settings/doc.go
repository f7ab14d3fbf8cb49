// Package settings defines the run-time parameters of sessions. It describes them for SET, SHOW and pg_settings,
// validates their values and formats them for display.
//
// Each session stores its values in a Values. To make a change transactional, save the old value in an Undo log:
//
//	undo.Add(key, values.Save(key))
//	values.Set(key, value, false)
//	...
//	values.Restore(key, undo[key]) // on rollback
package settings

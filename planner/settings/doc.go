// Package settings defines the run-time parameters of sessions. It describes them for SET, SHOW and pg_settings,
// validates their values and formats them for display. It holds no session state: each session stores the values
// that it has set.
package settings

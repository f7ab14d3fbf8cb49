// Package activity tracks what the sessions of one node are doing, for pg_stat_activity and the progress views.
//
// A node has one Registry. Each session registers itself and reports its state to its Entry:
//
//	entry := registry.Register(pgcatalog.Activity{PID: pid, User: user, Began: now})
//	defer registry.Unregister(entry)
//	entry.SetActive(query, statementStart, transactionStart)
//	entry.SetIdle(session.Idle, now)
//
// Registry.List returns a copy of all entries. Times are in microseconds, as datum.Micros returns them. All methods
// are safe for concurrent use.
package activity

// Package lockmode defines PostgreSQL's table lock modes and their conflicts. See "Explicit Locking" in its manual.
package lockmode

import "strings"

// Mode is the mode of a table lock.
type Mode int8

// The modes, from weakest to strongest. The values are sent between nodes.
const (
	AccessShare Mode = iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	Share
	ShareRowExclusive
	Exclusive
	AccessExclusive
	Count // the number of modes
)

// modes has each mode's name in SQL and in pg_locks, and an X at the position of each mode that conflicts with it.
var modes = [Count]struct{ conflicts, sql, view string }{
	{".......X", "access share", "AccessShareLock"},
	{"......XX", "row share", "RowShareLock"},
	{"....XXXX", "row exclusive", "RowExclusiveLock"},
	{"...XXXXX", "share update exclusive", "ShareUpdateExclusiveLock"},
	{"..XX.XXX", "share", "ShareLock"},
	{"..XXXXXX", "share row exclusive", "ShareRowExclusiveLock"},
	{".XXXXXXX", "exclusive", "ExclusiveLock"},
	{"XXXXXXXX", "access exclusive", "AccessExclusiveLock"},
}

// Conflicts reports whether two transactions cannot hold m and other on the same table.
func (m Mode) Conflicts(other Mode) bool { return modes[m].conflicts[other] == 'X' }

// IsWeak reports whether m is one of the modes that queries and DML take. They do not conflict with each other.
func (m Mode) IsWeak() bool { return m <= RowExclusive }

// String returns the mode's SQL name in lower case.
func (m Mode) String() string { return modes[m].sql }

// ViewName returns the mode's name in pg_locks.
func (m Mode) ViewName() string { return modes[m].view }

// Parse returns the mode that has the given SQL name, in any case.
func Parse(name string) (Mode, bool) {
	for m := range Count {
		if strings.EqualFold(name, m.String()) {
			return m, true
		}
	}
	return 0, false
}

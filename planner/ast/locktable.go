package ast

// TableLockMode is a lock mode of LOCK TABLE.
type TableLockMode uint8

// The table lock modes, from weakest to strongest.
const (
	AccessShare TableLockMode = iota
	RowShare
	RowExclusive
	ShareUpdateExclusive
	ShareLock
	ShareRowExclusive
	ExclusiveLock
	AccessExclusive
)

// LockTable is a LOCK TABLE statement.
type LockTable struct {
	Pos
	Tables []Table
	Mode   TableLockMode
	NoWait bool
}

func (*LockTable) class() Class { return Class{Subject: DataSubject} }

// String returns the lock mode's SQL name in lower case.
func (e TableLockMode) String() string {
	return enumName(e, "access share", "row share", "row exclusive", "share update exclusive", "share", "share row exclusive", "exclusive", "access exclusive")
}

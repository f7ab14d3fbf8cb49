package ast

import "github.com/ssmr/ssmr/internal/sql/lockmode"

// LockTable is a LOCK TABLE statement.
type LockTable struct {
	Pos
	Tables []Table
	Mode   lockmode.Mode
	NoWait bool
}

func (*LockTable) class() Class { return Class{Subject: DataSubject} }

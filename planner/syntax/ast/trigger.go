package ast

// CreateTrigger is CREATE [OR REPLACE] [CONSTRAINT] TRIGGER.
type CreateTrigger struct {
	Pos
	Replace     bool
	Name        Ident
	Timing      string   // "BEFORE", "AFTER" or "INSTEAD OF"
	Events      []string // "INSERT", "UPDATE", "DELETE" and "TRUNCATE", without duplicates
	Columns     []Ident  // UPDATE OF
	Table       TableName
	Transitions []TriggerTransition
	Row         bool
	When        *Condition
	Function    TableName
	Args        []string

	Constraint           bool
	From                 *TableName
	Deferrable, Deferred bool
}

// TriggerTransition is an item of the REFERENCING clause.
type TriggerTransition struct {
	New  bool // NEW, as opposed to OLD
	Row  bool // ROW, as opposed to TABLE
	Name Ident
}

// RenameTrigger is ALTER TRIGGER <name> ON <table> RENAME TO <name>.
type RenameTrigger struct {
	Pos
	Name  Ident
	Table TableName
	To    Ident
}

// DropTrigger is DROP TRIGGER [IF EXISTS] <name> ON <table>.
type DropTrigger struct {
	Pos
	IfExists bool
	Name     Ident
	Table    TableName
}

// SetTriggers is the ENABLE or DISABLE TRIGGER action of ALTER TABLE.
type SetTriggers struct {
	Pos
	Disable bool
	Role    string // "replica" or "always" if the word follows ENABLE
	// Name is empty for ALL and USER. ALL includes foreign keys, which PostgreSQL enforces with triggers.
	Name string
	User bool
}

func (*CreateTrigger) class() Class { return ddl() }
func (*RenameTrigger) class() Class { return ddl() }
func (*DropTrigger) class() Class   { return ddl() }
func (*SetTriggers) alterAction()   {}

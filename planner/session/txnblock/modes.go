package txnblock

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Modes holds the characteristics that BEGIN and SET TRANSACTION can set.
type Modes struct {
	Isolation            string // the level that the client requested; see ReadsCommitted for the effective level
	ReadOnly, Deferrable bool
}

// SetModes sets the modes of the current transaction.
func (tx *Block) SetModes(m *ast.TransactionModes) error {
	if level := IsolationName(m.Isolation); level != "" {
		if err := tx.setIsolation(level); err != nil {
			return err
		}
	}
	if m.ReadOnly != nil {
		if err := tx.SetMode("transaction_read_only", OnOff(*m.ReadOnly)); err != nil {
			return err
		}
	}
	if m.Deferrable != nil {
		return tx.SetMode("transaction_deferrable", OnOff(*m.Deferrable))
	}
	return nil
}

// SetMode sets a parameter that represents a transaction mode. After the first query, the only change allowed is to
// make the transaction read-only.
func (tx *Block) SetMode(key, value string) error {
	on := value == "on"
	switch key {
	case "transaction_isolation":
		return tx.setIsolation(value)
	case "transaction_read_only":
		switch {
		case on || !tx.Modes.ReadOnly:
		case len(tx.Savepoints) > 0:
			return pgerror.New(pgerror.ActiveSQLTransaction, "cannot set transaction read-write mode inside a read-only transaction")
		case tx.Queried:
			return pgerror.New(pgerror.ActiveSQLTransaction, "transaction read-write mode must be set before any query")
		}
		tx.SetReadOnly(on)
	case "transaction_deferrable":
		switch {
		case len(tx.Savepoints) > 0:
			return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION [NOT] DEFERRABLE cannot be called within a subtransaction")
		case tx.Queried:
			return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION [NOT] DEFERRABLE must be called before any query")
		}
		tx.Modes.Deferrable = on
	}
	return nil
}

// The isolation levels at which a transaction sees one consistent state.
const (
	LevelRepeatableRead = "repeatable read"
	LevelSerializable   = "serializable"
)

// ReadsCommitted reports whether an isolation level runs as READ COMMITTED.
func ReadsCommitted(level string) bool {
	return level == "read committed" || level == "read uncommitted"
}

// setIsolation sets the isolation level of the current transaction.
func (tx *Block) setIsolation(level string) error {
	switch {
	case level == tx.Modes.Isolation:
	case tx.Queried:
		return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION ISOLATION LEVEL must be called before any query")
	case len(tx.Savepoints) > 0:
		return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction")
	}
	tx.Modes.Isolation = level
	return nil
}

// SetReadOnly changes the access mode without the checks of SetMode.
func (tx *Block) SetReadOnly(on bool) {
	tx.Modes.ReadOnly = on
	if tx.Txn != nil {
		tx.Txn.SetReadOnly(on)
	}
}

// OnOff formats the value of a Boolean parameter.
func OnOff(b bool) string {
	if b {
		return "on"
	}
	return "off"
}

// IsolationName returns a level as SHOW displays it, or "" if the statement has named none.
func IsolationName(i ast.Isolation) string {
	switch i {
	case ast.ReadUncommitted:
		return "read uncommitted"
	case ast.ReadCommitted:
		return "read committed"
	case ast.RepeatableRead:
		return LevelRepeatableRead
	case ast.Serializable:
		return LevelSerializable
	}
	return ""
}

// Options returns the options for the transaction's txn.Transaction. retry is true if it follows a conflict.
func (tx *Block) Options(retry bool) txn.Options {
	return txn.Options{ReadOnly: tx.Modes.ReadOnly, Isolation: tx.Isolation(), Replay: retry}
}

// Isolation returns the effective isolation level.
func (tx *Block) Isolation() txn.Isolation {
	switch tx.Modes.Isolation {
	case LevelSerializable:
		return txn.Serializable
	case LevelRepeatableRead:
		return txn.RepeatableRead
	}
	return txn.ReadCommitted
}

// ErrReadOnly returns the error for a plan that writes or locks rows in a read-only transaction. lock may be nil.
func ErrReadOnly(p *plan.Plan, lock *plan.Lock) error {
	what := p.Tag
	switch {
	case p.Copy != nil && p.Copy.From:
		what += " FROM"
	case lock != nil && p.Columns != nil:
		what += " " + lock.Mode.String()
	}
	return pgerror.New(pgerror.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", what)
}

package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
)

// transactionModes holds the characteristics that BEGIN and SET TRANSACTION can set.
type transactionModes struct {
	isolation            string // the level that the client requested; see readsCommitted for the effective level
	readOnly, deferrable bool
}

// setTransaction executes SET TRANSACTION or SET SESSION CHARACTERISTICS.
func (s *Session) setTransaction(ctx context.Context, st *ast.SetTransaction) error {
	if st.Session {
		return s.settings.setDefaults(&st.Modes)
	}
	if s.tx.outsideBlock() {
		s.conn.notice("WARNING", pgerror.NoActiveSQLTransaction, "SET TRANSACTION can only be used in transaction blocks")
	}
	if st.Snapshot != "" {
		return s.importSnapshot(ctx, st.Snapshot)
	}
	return s.tx.setModes(&st.Modes)
}

// setModes sets the modes of the current transaction.
func (tx *transaction) setModes(m *ast.TransactionModes) error {
	if level := isolationName(m.Isolation); level != "" {
		if err := tx.setIsolation(level); err != nil {
			return err
		}
	}
	if m.ReadOnly != nil {
		if err := tx.setMode("transaction_read_only", onOff(*m.ReadOnly)); err != nil {
			return err
		}
	}
	if m.Deferrable != nil {
		return tx.setMode("transaction_deferrable", onOff(*m.Deferrable))
	}
	return nil
}

// setMode sets a parameter that represents a transaction mode. After the first query, the only change allowed is to
// make the transaction read-only.
func (tx *transaction) setMode(key, value string) error {
	on := value == "on"
	switch key {
	case "transaction_isolation":
		return tx.setIsolation(value)
	case "transaction_read_only":
		switch {
		case on || !tx.modes.readOnly:
		case len(tx.savepoints) > 0:
			return pgerror.New(pgerror.ActiveSQLTransaction, "cannot set transaction read-write mode inside a read-only transaction")
		case tx.queried:
			return pgerror.New(pgerror.ActiveSQLTransaction, "transaction read-write mode must be set before any query")
		}
		tx.setReadOnly(on)
	case "transaction_deferrable":
		switch {
		case len(tx.savepoints) > 0:
			return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION [NOT] DEFERRABLE cannot be called within a subtransaction")
		case tx.queried:
			return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION [NOT] DEFERRABLE must be called before any query")
		}
		tx.modes.deferrable = on
	}
	return nil
}

// The isolation levels at which a transaction sees one consistent state.
const (
	levelRepeatableRead = "repeatable read"
	levelSerializable   = "serializable"
)

// readsCommitted reports whether an isolation level runs as READ COMMITTED.
func readsCommitted(level string) bool {
	return level == "read committed" || level == "read uncommitted"
}

// setIsolation sets the isolation level of the current transaction.
func (tx *transaction) setIsolation(level string) error {
	switch {
	case level == tx.modes.isolation:
	case tx.queried:
		return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION ISOLATION LEVEL must be called before any query")
	case len(tx.savepoints) > 0:
		return pgerror.New(pgerror.ActiveSQLTransaction, "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction")
	}
	tx.modes.isolation = level
	return nil
}

func (tx *transaction) setReadOnly(on bool) {
	tx.modes.readOnly = on
	if tx.txn != nil {
		tx.txn.SetReadOnly(on)
	}
}

func onOff(b bool) string {
	if b {
		return "on"
	}
	return "off"
}

func isolationName(i ast.Isolation) string {
	switch i {
	case ast.ReadUncommitted:
		return "read uncommitted"
	case ast.ReadCommitted:
		return "read committed"
	case ast.RepeatableRead:
		return levelRepeatableRead
	case ast.Serializable:
		return levelSerializable
	}
	return ""
}

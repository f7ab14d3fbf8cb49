package txn

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ErrConflict returns the serialization failure for a transaction whose reads were changed concurrently.
func ErrConflict(t *catalog.Table, c *command.Conflict) *pgerror.Error {
	if t == nil {
		return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change").
			WithDetail("The transaction did not take effect.").WithHint(txnstate.RetryHint)
	}
	if c.ID == "" {
		return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of rows of table %q", t.Name).
			WithDetail("Rows that the transaction read or searched for have changed. The transaction did not take effect.").WithHint(txnstate.RetryHint)
	}
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of key (%s) of table %q", plan.KeyOrHex(t, c.ID), t.Name).
		WithDetail("The transaction did not take effect.").WithHint(txnstate.RetryHint)
}

// ErrReadOnly returns the error for a statement that would write in a read-only transaction.
func ErrReadOnly(what string) *pgerror.Error {
	return pgerror.New(pgerror.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", what)
}

// MayRead reports whether an actor may read columns of every row of a table.
func MayRead(who func() *catalog.Actor, t *catalog.Table, columns []int) bool {
	return who == nil || who().MayRead(t, columns...)
}

// ShownColumns returns the columns whose values an error about a row may reveal: the key columns for a unique
// or exclusion violation, and otherwise all visible columns.
func ShownColumns(t *catalog.Table, failed *pgerror.Error) (columns []int) {
	if failed.Code == pgerror.UniqueViolation || failed.Code == pgerror.ExclusionViolation {
		for i := range t.Indexes {
			if t.Indexes[i].Name == failed.Constraint {
				return t.Indexes[i].Reads
			}
		}
		return t.PrimaryKey
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && !c.Hidden {
			columns = append(columns, i)
		}
	}
	return columns
}

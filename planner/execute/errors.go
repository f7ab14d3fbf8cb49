package execute

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxPresized limits the initial capacity of maps. A map grows in small steps, but its initial allocation is one
// uninterruptible step.
const maxPresized = 1 << 14

// internalError returns an error for a violated contract between packages. Its text is logged and not sent to the
// client.
func internalError(format string, args ...any) error { return fmt.Errorf("execute: "+format, args...) }

const retryHint = "The transaction might succeed if retried."

// errConflict returns the serialization failure for a transaction whose reads were changed concurrently.
func errConflict(t *catalog.Table, c *command.Conflict) *pgerror.Error {
	if t == nil {
		return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change").
			WithDetail("The transaction did not take effect.").WithHint(retryHint)
	}
	if c.ID == "" {
		return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of rows of table %q", t.Name).
			WithDetail("Rows that the transaction read or searched for have changed. The transaction did not take effect.").WithHint(retryHint)
	}
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of key (%s) of table %q", plan.KeyOrHex(t, c.ID), t.Name).
		WithDetail("The transaction did not take effect.").WithHint(retryHint)
}

func errTableChanged(name string) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to a concurrent change of the definition of table %q", name).
		WithDetail("The transaction did not take effect.").WithHint(retryHint)
}

func errInBlock(what string) *pgerror.Error {
	return pgerror.New(pgerror.ActiveSQLTransaction, "%s cannot run inside a transaction block", what)
}

func errReadOnly(what string) *pgerror.Error {
	return pgerror.New(pgerror.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", what)
}

// addMemoryDetail appends an explanation to the detail of an out-of-memory or size limit error. It returns other
// errors unchanged.
func addMemoryDetail(err error, why string) error {
	e := pgerror.As(err)
	if e == nil || why == "" || e.Code != pgerror.OutOfMemory && e.Code != pgerror.ProgramLimitExceeded {
		return err
	}
	copied := *e
	return copied.WithDetail("%s %s", e.Detail, why)
}

func errTooLarge(what string, limit int64) *pgerror.Error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "%s is too large", what).
		WithDetail("The data that a transaction reads and writes is limited to %d kB.", limit/1024).
		WithHint("Split the work into smaller transactions, or raise limits.transaction in the server's configuration.")
}

// toClient completes an error for the client. Partitions do not know schema names, type names or the current role:
// they always report schema public and include the failing row. toClient corrects the names and removes details
// that the role may not read. Foreign key errors are created on this node and need no correction.
func (e *Execution) toClient(err error) error {
	err = e.catalog().ResolveTypeNames(err)
	failed := pgerror.As(err)
	if failed == nil || failed.Table == "" || failed.Code == pgerror.ForeignKeyViolation {
		return err
	}
	copied := *failed
	for _, t := range e.writer.failedTables(failed.Table) {
		if schema := e.catalog().SchemaByID(t.Schema); schema != nil {
			copied.Schema = schema.Name
		}
		if !mayRead(e.settings.Actor, t, shownColumns(t, failed)) {
			copied.Detail = ""
		}
	}
	if failed.Code == pgerror.WithCheckOptionViolation { // the error concerns the view, not the table
		copied.Schema, copied.Table = "", ""
	}
	return &copied
}

// shownColumns returns the columns whose values an error about a row may reveal: the key columns for a unique
// violation, and otherwise all visible columns.
func shownColumns(t *catalog.Table, failed *pgerror.Error) (columns []int) {
	if failed.Code == pgerror.UniqueViolation {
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

package stmt

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ToClient completes an error for the client. Partitions do not know schema names, type names or the current role:
// they always report schema public and include the failing row. ToClient corrects the names and removes details
// that the role may not read. Foreign key errors are created on this node and need no correction.
func (st *Statement) ToClient(err error) error {
	err = st.Catalog().ResolveTypeNames(st.keptError(err))
	failed := pgerror.As(err)
	if failed == nil || failed.Table == "" || failed.Code == pgerror.ForeignKeyViolation {
		return err
	}
	copied := *failed
	for _, t := range st.failedTables(failed.Table) {
		if schema := st.Catalog().SchemaByID(t.Schema); schema != nil {
			copied.Schema = schema.Name
		}
		if !txn.MayRead(st.Settings.Actor, t, txn.ShownColumns(t, failed)) {
			copied.Detail = ""
		}
	}
	if failed.Code == pgerror.ExclusionViolation && copied.Detail == "" && failed.Detail != "" {
		copied.Detail = globalindex.HiddenConflict
	}
	if failed.Code == pgerror.WithCheckOptionViolation { // the error concerns the view, not the table
		copied.Schema, copied.Table = "", ""
	}
	return &copied
}

// NoteError records the table of a failed write and returns err. The error names the table without its schema, so
// failedTables needs this record to identify the table.
func (st *Statement) NoteError(t *catalog.Table, err error) error {
	if err != nil && st.failedIn == nil {
		st.failedIn = t
	}
	return err
}

// failedTables returns the tables that an error may refer to, given the table name without a schema.
func (st *Statement) failedTables(name string) []*catalog.Table {
	if t := st.failedIn; t != nil && t.Name == name {
		return []*catalog.Table{t}
	}
	other := func(t *catalog.Table) bool { return t.Name != name }
	if planned := slices.DeleteFunc(slices.Clone(st.Plan.Tables), other); len(planned) > 0 {
		return planned
	}
	// The plan does not list the tables that the actions of foreign keys change.
	return slices.DeleteFunc(slices.Collect(st.Catalog().Tables.Values()), other)
}

// StreamError converts an error from the statement's rows, so that it requests a restart only if no row has been returned.
func (st *Statement) StreamError(err error, returned bool) error {
	var r *routing.RestartError
	switch {
	case st.Tx.Err() != nil:
		return st.Tx.Err()
	case !returned && st.Tx != nil:
		return err // restartable errors are already marked
	case !returned:
		return routing.MarkRestartable(err)
	case errors.Is(err, routing.ErrReplan):
		return routing.ErrSchemaChanged()
	case errors.As(err, &r):
		return r.Cause
	}
	return err
}

// WarnOfFallback tells the client that t's placement policy was not followed. The notice can quote the policy's
// error, which in turn can quote any row. Only a role that may read the table therefore gets the full notice.
func (st *Statement) WarnOfFallback(t *catalog.Table, notice string) {
	if !st.Actor().MayReadPlacement(t) {
		notice = fmt.Sprintf("placement policy %q was not followed", t.Placement.Policy)
	}
	st.Settings.Notify(plan.Notice{Code: pgerror.Warning, Message: notice})
}

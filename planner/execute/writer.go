package execute

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// writer executes the statements that change rows or their locations: INSERT, UPDATE, DELETE and MOVE.
type writer struct {
	e        *Execution
	affected int64          // the row count for the command tag
	failedIn *catalog.Table // table of the first write that failed
}

// noteError records the table of a failed write and returns err. The error names the table without its schema, so
// failedTables needs this record to identify the table.
func (wr *writer) noteError(t *catalog.Table, err error) error {
	if err != nil && wr.failedIn == nil {
		wr.failedIn = t
	}
	return err
}

// failedTables returns the tables that an error may refer to, given the table name without a schema.
func (wr *writer) failedTables(name string) []*catalog.Table {
	if t := wr.failedIn; t != nil && t.Name == name {
		return []*catalog.Table{t}
	}
	other := func(t *catalog.Table) bool { return t.Name != name }
	if planned := slices.DeleteFunc(slices.Clone(wr.e.plan.Tables), other); len(planned) > 0 {
		return planned
	}
	// The plan does not list the tables that the actions of foreign keys change.
	return slices.DeleteFunc(slices.Collect(wr.e.catalog().Tables.Values()), other)
}

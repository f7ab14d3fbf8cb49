package execute

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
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
	return slices.DeleteFunc(slices.Collect(maps.Values(wr.e.catalog().Tables)), other)
}

// constantAssignments returns the columns that an update sets to values that do not depend on the row, and those
// values.
func (wr *writer) constantAssignments(p *plan.PushdownExpr) (columns []int, values []datum.Datum) {
	if p.Volatile {
		return nil, nil
	}
	for _, s := range p.Set {
		if expr.HasColumns(s.Value) {
			continue
		}
		v, err := s.Value.Eval(&wr.e.env)
		if err != nil {
			continue // the partition will report the error
		}
		columns, values = append(columns, s.Column), append(values, v)
	}
	return columns, values
}

func (wr *writer) traceModify(m *plan.Modify, objects *plan.ResolvedKeys) {
	like := ObjectAccess{Kind: AccessDelete}
	if m.Kind == command.Update {
		like.Kind = AccessUpdate
		like.Set, like.Values = wr.constantAssignments(&m.Program)
	}
	wr.e.touch(m.Table, objects, like)
}

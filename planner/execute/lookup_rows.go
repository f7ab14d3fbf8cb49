package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plan"
)

// LookUpRows reads the rows of t that have one of the given values in the columns of a unique key, and returns the
// listed columns in any order of rows. It takes no lock and no snapshot, so it may miss a row whose key is being
// changed. The caller must check privileges and row security.
//
// The error may be routing.ErrReplan or routing.ErrRestart.
func (x *Executor) LookUpRows(ctx context.Context, t *catalog.Table, key []int, values [][]datum.Datum, columns []int, settings *Settings) ([][]datum.Datum, error) {
	e := x.execution(ctx, &plan.Plan{Tables: []*catalog.Table{t}, ReadOnly: true}, settings, nil)
	defer e.Close()
	e.prepare()
	ids, err := e.rowIDs(ctx, t, key, values)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	found, err := e.scanner.readByIDs(ctx, t, columns, ids, 0)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	rows := make([][]datum.Datum, 0, len(found))
	for _, row := range found {
		rows = append(rows, row[len(t.PrimaryKey):])
	}
	return rows, nil
}

// rowIDs returns the IDs of the rows that may have the given values in the columns of a unique key. It resolves them
// like the values of a foreign key that references those columns.
func (e *Execution) rowIDs(ctx context.Context, t *catalog.Table, key []int, values [][]datum.Datum) ([]object.ID, error) {
	resolver, err := e.constraints.newParentKeyResolver(t, &catalog.ForeignKey{Columns: key, Parent: t.OID, ParentColumns: key})
	if err != nil {
		return nil, err
	}
	ids := make([]object.ID, 0, len(values))
	for _, v := range values {
		if id, err := resolver.id(foreignKeyValue{values: v}); err != nil {
			return nil, err
		} else if id != "" {
			ids = append(ids, id)
		}
	}
	index, _ := t.UniqueKey(key)
	if index == nil {
		return ids, nil
	}
	global, err := newGlobalIndex(t, index)
	if err != nil {
		return nil, err
	}
	entries, err := e.scanner.readByIDs(ctx, global.entryTable, global.rowColumns(), ids, 0)
	if err != nil {
		return nil, err
	}
	ids = ids[:0]
	for _, entry := range entries {
		id, err := global.rowOf(entry)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

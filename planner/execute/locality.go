package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// locality remembers the placement group that a transaction or a standalone statement accessed last. Later accesses
// that have a choice prefer that group or its partition. It never affects a result.
type locality struct {
	table *catalog.Table // nil before the first access
	id    object.ID      // a row's id, or a key prefix that determines the partition
}

// note records an access to a row. An ungrouped table counts only until a placement group has been accessed.
// Reference tables and index entries are ignored, because they do not show where the transaction's rows are.
func (l *locality) note(t *catalog.Table, id object.ID) {
	if !t.Placement.Replicated && !t.IndexEntries && (t.Grouped() || l.table == nil || !l.table.Grouped()) {
		l.table, l.id = t, id
	}
}

// noteKeys records an access to rows or key ranges. Ranges count only if they lie in one partition.
func (l *locality) noteKeys(t *catalog.Table, o *plan.ResolvedKeys) {
	if len(o.IDs) > 0 {
		l.note(t, o.IDs[0])
	} else if o.Home {
		l.note(t, o.Spans[0].Start)
	}
}

// group returns the directory ID of the current placement group, or "" if there is none.
func (l *locality) group() object.ID {
	if l.table == nil || !l.table.Grouped() {
		return ""
	}
	return l.table.DirectoryID(l.id)
}

// locality returns the locality of the statement's transaction, or of the statement if it has no transaction.
func (e *Execution) locality() *locality {
	if e.tx != nil {
		return &e.tx.locality
	}
	return &e.ownLocality
}

// currentPartition returns the presumed partition of the current placement group. Without one, it returns that of the
// row that was accessed last. It returns 0 if the transaction has accessed neither.
func (e *Execution) currentPartition(ctx context.Context) object.PartitionID {
	l := e.locality()
	if l.table == nil {
		return 0
	}
	at, _ := e.x.router.LocatePlacementGroup(ctx, l.table, l.id)
	return at
}

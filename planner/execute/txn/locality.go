package txn

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Locality remembers the placement group that a transaction or a standalone statement accessed last. Later accesses
// that have a choice prefer that group or its partition. It never affects a result.
type Locality struct {
	table *catalog.Table // nil before the first access
	id    object.ID      // a row's id, or a key prefix that determines the partition
}

// Note records an access to a row. An ungrouped table counts only until a placement group has been accessed.
// Reference tables and index entries are ignored, because they do not show where the transaction's rows are.
func (l *Locality) Note(t *catalog.Table, id object.ID) {
	if !t.Placement.Replicated && !t.IndexEntries && (t.Grouped() || l.table == nil || !l.table.Grouped()) {
		l.table, l.id = t, id
	}
}

// ID returns the argument of NoteID that reproduces l on another node.
func (l *Locality) ID() object.ID { return l.id }

// NoteID is Note for a row of a table in snap. It ignores an empty ID.
func (l *Locality) NoteID(snap *catalog.Snapshot, id object.ID) {
	if id == "" {
		return
	}
	if t := snap.Tables.Get(id.Table()); t != nil {
		l.Note(t, id)
	}
}

// NoteKeys records an access to rows or key ranges. Ranges count only if they lie in one partition.
func (l *Locality) NoteKeys(t *catalog.Table, o *plan.ResolvedKeys) {
	if len(o.IDs) > 0 {
		l.Note(t, o.IDs[0])
	} else if o.Home {
		l.Note(t, o.Spans[0].Start)
	}
}

// Group returns the directory ID of the current placement group, or "" if there is none.
func (l *Locality) Group() object.ID {
	if l.table == nil || !l.table.Grouped() {
		return ""
	}
	return l.table.DirectoryID(l.id)
}

// Partition returns the presumed partition of the current placement group. Without one, it returns that of the row that
// was accessed last. It returns 0 if there was no access.
func (l *Locality) Partition(ctx context.Context, router *routing.Router) object.PartitionID {
	if l.table == nil {
		return 0
	}
	at, _ := router.LocatePlacementGroup(ctx, l.table, l.id)
	return at
}

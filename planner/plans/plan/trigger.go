package plan

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// TriggerEventOf returns the operation whose triggers a write fires.
func TriggerEventOf(kind command.WriteKind) catalog.TriggerEvents {
	switch kind {
	case command.Update:
		return catalog.UpdateEvent
	case command.Delete:
		return catalog.DeleteEvent
	}
	return catalog.InsertEvent
}

// OldAndNew returns the parts of a Source row that row triggers receive. OldRow must not be 0. newRow is nil for a delete.
func (m *ModifyRows) OldAndNew(row []datum.Datum) (oldRow, newRow []datum.Datum) {
	n := len(m.Table.Columns)
	if m.Kind == command.Update {
		newRow = row[:n]
	}
	return row[m.OldRow:][:n], newRow
}

// Cascade is an update or delete of a table that foreign keys reference.
type Cascade struct {
	Table object.OID
	Event catalog.TriggerEvents
}

// ReachesTriggers reports whether the referential actions of the writes may fire a trigger.
func ReachesTriggers(snap *catalog.Snapshot, writes []Cascade) bool {
	if len(writes) == 0 {
		return false
	}
	seen, pending := make(map[Cascade]bool), append([]Cascade(nil), writes...)
	for i := 0; i < len(pending); i++ {
		parent := snap.TableByOID(pending[i].Table)
		if parent == nil {
			continue
		}
		for _, r := range subtable.ReferencingKeys(snap, parent) {
			action, next := r.Key.OnUpdate, Cascade{r.Table.OID, catalog.UpdateEvent}
			if pending[i].Event == catalog.DeleteEvent {
				if action = r.Key.OnDelete; action == catalog.Cascade {
					next.Event = catalog.DeleteEvent
				}
			}
			if action <= catalog.Restrict || seen[next] {
				continue
			}
			if r.Table.HasTriggers(next.Event) {
				return true
			}
			if r.Table.HasBound() && next.Event == catalog.UpdateEvent { // a row may move to another subtable
				if r.Table.HasTriggers(catalog.InsertEvent) || r.Table.HasTriggers(catalog.DeleteEvent) {
					return true
				}
				pending = append(pending, Cascade{r.Table.OID, catalog.DeleteEvent})
			}
			seen[next], pending = true, append(pending, next)
		}
	}
	return false
}

package simulate

import (
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/trace"
)

// command is a recorded command as the simulated cluster would execute it.
type command struct {
	at     time.Time
	region string // of the client's node
	// accesses holds the accesses to rows, placement groups and key ranges, with the keys of the simulated layout.
	accesses []trace.AccessRecord
	// slots holds the hash slots of everything else that the command uses, such as global index entries.
	slots []object.HashSlot
	// everywhere means that the command needs all partitions.
	everywhere bool
}

// translator converts the accesses of one recorded command to the layouts of a simulated cluster.
type translator struct {
	w *simulatedCluster
	command
	groups []string // the names of the placement groups that the command has used so far
}

// translate returns the command that corresponds to a line of the trace.
func (w *simulatedCluster) translate(l *trace.Line, region string) (*command, error) {
	rows := make([]*knownRow, len(l.Touches))
	for i := range l.Touches { // a later access may show the placement group of an earlier one
		a := &l.Touches[i]
		t := w.tables[a.Table]
		switch {
		case t == nil:
			return nil, fmt.Errorf("trace refers to table %d but does not describe it", a.Table)
		case a.Key != nil && len(a.Key) != len(t.recorded.Key), len(a.Range) > len(t.recorded.Key), a.Kind == trace.Create && a.Key == nil && a.Index == "":
			return nil, fmt.Errorf("table %s: key has %d columns, expected %d", t.Name, max(len(a.Key), len(a.Range)), len(t.recorded.Key))
		case w.rows != nil:
			rows[i] = w.rows.learn(t.recorded, a)
		}
	}
	x := &translator{w: w, command: command{at: l.At, region: region}}
	for i, a := range l.Touches {
		switch t := w.tables[a.Table]; {
		case t.replicated:
			x.everywhere = x.everywhere || a.Kind != trace.Read
		case t.regrouped:
			x.addRegrouped(t, a, rows[i])
		default:
			x.addAsRecorded(t, a)
		}
		if rows[i] != nil {
			rows[i].update(a.Set)
		}
	}
	return &x.command, nil
}

// addAsRecorded adds an access to a table whose rows are stored under their recorded keys.
func (x *translator) addAsRecorded(t *simulatedTable, a trace.AccessRecord) {
	_, oneUnit := placementUnitKey(t, &a)
	switch {
	case a.All:
		x.everywhere = true
	case a.Index != "" && t.autoSlot != nil:
		x.slots = append(x.slots, object.HashSlot(*t.autoSlot))
	case a.Index != "" && a.Range != nil:
		x.add(t, trace.AccessRecord{Table: a.Table, Range: a.Range, Partition: a.Partition})
	case a.Index != "":
		if index := t.index(a.Index); !index.Primary || a.Kind != trace.Create || !t.localToGroup || !x.generatesLocalKey(t, &a) {
			x.slots = append(x.slots, object.HashSlot(a.Slot))
		}
	case !oneUnit && a.Partition != 0 && len(t.Group) > 0: // a join took the placement group from another table
	default:
		x.add(t, a)
	}
}

// generatesLocalKey reports whether local_to_group chose the key of a new primary key entry. It would then have
// chosen another key if the row were in another partition.
func (x *translator) generatesLocalKey(t *simulatedTable, entry *trace.AccessRecord) bool {
	return !t.recorded.Placement.LocalToGroup || slices.ContainsFunc(x.accesses, func(a trace.AccessRecord) bool {
		return a.Table == entry.Table && a.Kind == trace.Create && a.Partition == entry.Partition
	})
}

func (x *translator) add(t *simulatedTable, a trace.AccessRecord) {
	if key, ok := placementUnitKey(t, &a); ok && len(t.Group) > 0 {
		if name := unitName(t, key); !slices.Contains(x.groups, name) && len(x.groups) < maxRememberedGroups {
			x.groups = append(x.groups, name)
		}
	}
	x.accesses = append(x.accesses, a)
}

// maxRememberedGroups limits translator.groups, so that a bulk load does not take quadratic time.
const maxRememberedGroups = 16

// addRegrouped adds the accesses that a database would make if the table had its simulated placement groups.
func (x *translator) addRegrouped(t *simulatedTable, a trace.AccessRecord, r *knownRow) {
	index := t.index(a.Index)
	switch {
	case index.Primary && a.Kind != trace.Read: // the access to the row accounts for it
		return
	case a.Index != "" && !index.Primary && (!index.Unique || !containsAll(index.Columns, t.leadingColumns())):
		if a.Range != nil { // the entry was stored in a placement group
			a.Slot = uint16(catalog.HashSlot(rowName(t.recorded, index.Columns, r)))
		}
		x.slots = append(x.slots, object.HashSlot(a.Slot))
		return
	}
	single := a.Key != nil || index.Primary || a.Index == "" && len(a.Range) == len(t.recorded.Key)
	if !single && r.get(t.leadingColumns()) == nil {
		x.everywhere = true
		return
	}
	group, ancestor := x.w.groupOf(t, r)
	if single && t.hasKeyIndex(t.recorded) && x.usesKeyIndex(t, &a, r, group) {
		x.slots = append(x.slots, catalog.HashSlot(rowName(t.recorded, primaryKey(t.recorded), r)))
	}
	if group == nil {
		x.w.unknownGroups[t.Name]++
		x.slots = append(x.slots, catalog.HashSlot(ancestor))
		return
	}
	out := trace.AccessRecord{Table: a.Table, Range: group}
	if rest := r.get(t.Key[len(group):]); single && rest != nil {
		out = trace.AccessRecord{Table: a.Table, Kind: a.Kind, Key: slices.Concat(group, rest), Values: a.Values, Set: a.Set, Bytes: a.Bytes}
	}
	x.add(t, out)
	r.update(a.Set)
	if next, _ := x.w.groupOf(t, r); next != nil && !slices.Equal(next, group) { // the update moves the row
		x.add(t, trace.AccessRecord{Table: a.Table, Range: next})
		x.slots = append(x.slots, catalog.HashSlot(rowName(t.recorded, primaryKey(t.recorded), r)))
	}
}

// usesKeyIndex reports whether an access to a row also needs the entry of the primary key's global index. A lookup does
// not if the node remembers the row's placement group, or if the command has already used that group.
func (x *translator) usesKeyIndex(t *simulatedTable, a *trace.AccessRecord, r *knownRow, group []string) bool {
	located := r.located
	r.located = true
	switch a.Kind {
	case trace.Create:
		return !t.localToGroup
	case trace.Delete:
		return true
	}
	return !located && (group == nil || !slices.Contains(x.groups, unitName(t, group)))
}

// groupOf returns the key of a row's placement group. If the trace has not shown it, the key is nil, and ancestor names
// the last known row on the way to it.
func (w *simulatedCluster) groupOf(t *simulatedTable, r *knownRow) (key []string, ancestor string) {
	for t.parent != nil {
		parent := w.rows.parent(r, t.follow, t.parent.recorded)
		if parent == nil {
			return nil, rowName(t.recorded, primaryKey(t.recorded), r)
		}
		t, r = t.parent, parent
	}
	return r.get(t.Group), rowName(t.recorded, primaryKey(t.recorded), r)
}

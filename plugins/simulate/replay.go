package simulate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/observe/trace"
	"github.com/ssmr/ssmr/plugins/placement"
)

// replayCommand simulates one command. It places the command's objects, counts the partitions that the command
// touches, and then applies any relocations, deletions and rebalancing.
func (w *simulatedCluster) replayCommand(ctx context.Context, c *command) error {
	if err := w.place(ctx, c); err != nil {
		return err
	}
	units, touched := w.footprint(c)
	w.recordTraffic(c, units, slices.Sorted(maps.Keys(touched)))
	for _, at := range units {
		touched[at.partition] = true
	}
	if len(touched) == 0 { // the command reads only reference tables, which any partition can serve
		touched[w.partitions[int(w.touched)%len(w.partitions)].ID] = true
	}
	w.touched += int64(len(touched))
	if len(touched) == 1 {
		w.out.SinglePartitionCommands++
	}
	for i := range w.partitions {
		r := &w.rates[i]
		if touched[w.partitions[i].ID] {
			r.add(c.at)
			w.out.Partitions[i].Commands++
		}
		w.partitions[i].CommandsPerSecond = r.perSecond(c.at)
	}
	if err := w.relocateUpdated(ctx, c); err != nil {
		return err
	}
	for i := range c.accesses {
		if t := &c.accesses[i]; t.Kind == trace.Delete && t.Key != nil {
			w.drop(w.tables[t.Table].objectName(t.Key))
		}
	}
	return w.rebalance(ctx, c.at)
}

// footprint returns the distinct placement units that a command uses, which must have been placed. It also returns the
// partitions of everything else that the command uses, and sets c.everywhere if a search needs all partitions.
func (w *simulatedCluster) footprint(c *command) (units []*placementUnit, touched map[uint32]bool) {
	touched, seen := make(map[uint32]bool), make(map[*placementUnit]bool)
	for i := range c.accesses {
		t := &c.accesses[i]
		table := w.tables[t.Table]
		key, together := placementUnitKey(table, t)
		recorded := table.asRecorded && w.partition(t.Partition) != nil
		switch {
		case together:
			at := w.units[unitName(table, key)]
			if recorded {
				w.move(at, t.Partition)
			}
			if !seen[at] {
				units, seen[at] = append(units, at), true
			}
		case recorded:
			touched[t.Partition] = true
		case w.hasSingleHome(table, t):
			touched[w.home(table, t.Range)] = true
		default:
			c.everywhere = true
		}
	}
	for _, slot := range c.slots {
		touched[w.slotHome(slot)] = true
	}
	for i := 0; c.everywhere && i < len(w.partitions); i++ {
		touched[w.partitions[i].ID] = true
	}
	return units, touched
}

// drop removes an object, and also its placement unit if that is now empty.
func (w *simulatedCluster) drop(name string) {
	o := w.objects[name]
	if o == nil {
		return
	}
	delete(w.objects, name)
	if w.resizeUnit(o.unit, -1, -o.bytes); o.unit.objects == 0 && !o.unit.predatesTrace {
		delete(w.units, o.unit.name)
	}
}

// singleObjectKey returns the key of the accessed object, and reports whether the access covers exactly one object.
// A range access also covers one object if its prefix includes every key column.
func singleObjectKey(t *simulatedTable, touch *trace.AccessRecord) ([]string, bool) {
	if touch.Key != nil {
		return touch.Key, true
	}
	return touch.Range, len(touch.Range) == len(t.Key)
}

// placementUnitKey returns the key or key prefix of an access, and reports whether the access stays within one
// placement unit: a single object or one placement group.
func placementUnitKey(t *simulatedTable, touch *trace.AccessRecord) ([]string, bool) {
	if key, ok := singleObjectKey(t, touch); ok {
		return key, true
	}
	return touch.Range, len(t.Group) > 0 && len(touch.Range) >= len(t.Group)
}

// hasSingleHome reports whether static placement puts all objects of the accessed range in the same partition.
func (w *simulatedCluster) hasSingleHome(t *simulatedTable, touch *trace.AccessRecord) bool {
	return t.autoSlot != nil || t.static && len(t.columns) > 0 && slices.Max(t.hashed) < len(touch.Range)
}

// placementRequest collects the placement units of one table that are sent to the policy together. Each unit is
// represented by one object.
type placementRequest struct {
	table   *simulatedTable
	keys    [][]string
	names   []string // names of the placement units
	objects []placement.Object
}

// placementRequests holds one request per table, in order of first use.
type placementRequests []*placementRequest

func (q *placementRequests) forTable(t *simulatedTable) *placementRequest {
	for _, known := range *q {
		if known.table == t {
			return known
		}
	}
	*q = append(*q, &placementRequest{table: t})
	return (*q)[len(*q)-1]
}

func (q *placementRequest) add(key []string, name string, o placement.Object) {
	q.keys, q.names, q.objects = append(q.keys, key), append(q.names, name), append(q.objects, o)
}

// place assigns partitions to the objects that a command creates. It also places objects that existed before the
// trace began, when a command first touches them.
func (w *simulatedCluster) place(ctx context.Context, c *command) error {
	var created, met placementRequests
	creates, asked := make(map[string]bool), make(map[string]bool)
	for i := range c.accesses {
		t := &c.accesses[i]
		if t.Kind == trace.Create {
			creates[unitName(w.tables[t.Table], t.Key)] = true
		}
	}
	for i := range c.accesses {
		t := &c.accesses[i]
		table := w.tables[t.Table]
		key, ok := placementUnitKey(table, t)
		if !ok {
			continue
		}
		name := unitName(table, key)
		switch {
		case asked[name] || w.units[name] != nil: // already placed; INSERT ... ON CONFLICT does not move it
		case table.parent != nil: // the parent row has created the placement group
			asked[name], key = true, key[:len(table.Group)]
			met.forTable(table.root()).add(key, name, placement.Object{Values: valuesOf(table.root(), key, nil)})
		case t.Kind == trace.Create:
			asked[name] = true
			created.forTable(table).add(key, name, placement.Object{Values: valuesOf(table, key, t.Values)})
		case !creates[name]:
			asked[name] = true
			met.forTable(table).add(key, name, placement.Object{Values: valuesOf(table, key, nil)})
		}
	}
	for _, q := range met {
		if err := w.placeUnits(ctx, q, false); err != nil {
			return err
		}
	}
	for _, q := range created {
		if err := w.placeUnits(ctx, q, true); err != nil {
			return err
		}
	}
	w.addObjects(c)
	return nil
}

// addObjects adds each object that the command touches to its placement unit, unless the cluster already has the
// object. An added object is either created by the command or assumed to have existed before the trace began.
func (w *simulatedCluster) addObjects(c *command) {
	for _, creating := range []bool{true, false} {
		for i := range c.accesses {
			t := &c.accesses[i]
			table := w.tables[t.Table]
			key, ok := singleObjectKey(table, t)
			if !ok || creating != (t.Kind == trace.Create) {
				continue
			}
			name := table.objectName(key)
			if w.objects[name] != nil {
				continue
			}
			o := &simulatedObject{unit: w.units[unitName(table, key)]}
			if creating {
				o.bytes = t.Bytes
				w.out.Created++
			} else {
				w.out.Preexisting++
			}
			if table.replace != nil {
				o.values = valuesOf(table, key, t.Values)
			}
			w.objects[name] = o
			w.resizeUnit(o.unit, 1, o.bytes)
		}
	}
}

// placeUnits chooses a partition for each placement unit of q and records it. It uses the fallback if the policy
// fails or chooses a partition that is not allowed.
func (w *simulatedCluster) placeUnits(ctx context.Context, q *placementRequest, created bool) error {
	for i := range q.objects {
		q.objects[i].Home = w.home(q.table, q.keys[i])
	}
	var answers []placement.Placement
	var failure error
	if !q.table.static {
		answers, failure = w.callPolicy(ctx, q.table.tablePolicy.place, q, created)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	for i := range q.objects {
		to := q.objects[i].Home
		switch {
		case q.table.static:
		case failure == nil && w.allowed(q.table, answers[i].Partition):
			to = answers[i].Partition
		default:
			to = w.fallBack(q.table, q.keys[i])
			if created {
				w.out.FallBacks++
			}
			if failure == nil {
				w.recordFailure(fmt.Sprintf("policy chose partition %d, which cannot accept objects of table %s", answers[i].Partition, q.table.Name))
			}
		}
		at := &placementUnit{name: q.names[i], partition: to}
		if len(q.table.Group) > 0 {
			at.table, at.key, at.predatesTrace = q.table, q.keys[i][:len(q.table.Group)], !created
		}
		w.units[at.name] = at
	}
	return nil
}

// maxObjectsPerCall is the most objects that a real database sends in one call.
const maxObjectsPerCall = 4096

// callPolicy calls f (Place or Replace) in batches of at most maxObjectsPerCall. The calls are added to the
// statistics only if the counted argument is true, which means that a real database would also make them.
func (w *simulatedCluster) callPolicy(ctx context.Context, f func(context.Context, *placement.Batch) ([]placement.Placement, error), g *placementRequest, counted bool) ([]placement.Placement, error) {
	batch := &placement.Batch{Table: &g.table.Table, Partitions: w.partitionsFor(g.table)}
	var all []placement.Placement
	for batch.Objects = range slices.Chunk(g.objects, maxObjectsPerCall) {
		began := time.Now()
		answers, err := f(ctx, batch)
		took := time.Since(began)
		if err == nil && len(answers) != len(batch.Objects) {
			err = fmt.Errorf("policy returned %d placements for %d objects", len(answers), len(batch.Objects))
		}
		if counted && g.table.policy.isPlugin() {
			w.out.Calls++
			w.spent += took
			w.out.Slowest = max(w.out.Slowest, Latency(took))
			if err != nil {
				w.out.FailedCalls++
			}
		}
		if err != nil {
			w.recordFailure(err.Error())
			return nil, err
		}
		all = append(all, answers...)
	}
	return all, nil
}

// recordFailure keeps the first failure message for the report.
func (w *simulatedCluster) recordFailure(what string) {
	if w.out.Failure == "" {
		w.out.Failure = what
	}
}

// relocateUpdated calls Replace for objects whose watched columns the command updated, and applies the moves.
func (w *simulatedCluster) relocateUpdated(ctx context.Context, c *command) error {
	var changed placementRequests
	for i := range c.accesses {
		t := &c.accesses[i]
		table := w.tables[t.Table]
		if t.Kind != trace.Update || t.Key == nil || table.replace == nil || len(t.Set) == 0 {
			continue
		}
		o := w.objects[table.objectName(t.Key)]
		o.values = slices.Clone(o.values)
		asked := false
		for column, value := range t.Set {
			if n := table.Column(column); n >= 0 && n < len(o.values) {
				o.values[n] = valueOf(value)
				asked = asked || slices.Contains(table.relocateColumns, column)
			}
		}
		q := changed.forTable(table)
		if asked && !slices.Contains(q.names, o.unit.name) {
			q.add(t.Key, o.unit.name, placement.Object{Values: o.values, Home: w.home(table, t.Key), Current: o.unit.partition, Bytes: max(o.bytes, 1)})
		}
	}
	for _, q := range changed {
		if len(q.objects) == 0 {
			continue
		}
		w.out.RelocationChecks += int64(len(q.objects))
		answers, err := w.callPolicy(ctx, q.table.replace, q, true)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		for i := range answers {
			to := answers[i].Partition
			if err != nil || to == 0 || to == q.objects[i].Current || !w.allowed(q.table, to) {
				continue
			}
			w.move(w.units[q.names[i]], to)
			w.out.Moves++
		}
	}
	return nil
}

// valuesOf returns the known column values of an object, which include at least its key. Unknown values are NULL.
func valuesOf(t *simulatedTable, key []string, recorded []*string) []placement.Value {
	values := make([]placement.Value, len(t.Columns))
	for i := range values {
		values[i].Null = true
		if i < len(recorded) {
			values[i] = valueOf(recorded[i])
		}
	}
	for i := range key {
		if c := t.Column(t.Key[i]); c >= 0 && t.Key[i] != "" {
			values[c] = placement.Value{Text: key[i]}
		}
	}
	return values
}

func valueOf(text *string) placement.Value {
	if text == nil {
		return placement.Value{Null: true}
	}
	return placement.Value{Text: *text}
}

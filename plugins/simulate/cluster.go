package simulate

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/trace"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/plugins/placement"
)

// simulatedCluster models where a database would store its objects under one choice of policies.
type simulatedCluster struct {
	choose policySelector

	partitions  []placement.Partition
	rates       []decayingRate
	slots       [object.NumHashSlots]uint32 // the recorded partition of each hash slot, or 0
	tables      map[uint32]*simulatedTable
	tablesByOID map[uint32]*simulatedTable
	rows        knownRows // nil unless a table may be regrouped
	// unknownGroups counts, by table name, the accesses to rows whose placement group the trace does not show.
	unknownGroups map[string]int64
	objects       map[string]*simulatedObject
	units         map[string]*placementUnit // by unitName
	samples       []sample                  // oldest first
	lastRebalance time.Time                 // trace time of the last Rebalance round
	out           Outcome
	touched       int64         // partitions touched, summed over all commands
	spent         time.Duration // total duration of plugin calls
	policies      map[string]string
	notes         []string
}

// simulatedTable is a table together with the policy that places it in one cluster.
type simulatedTable struct {
	recorded *trace.Table
	placement.Table
	tableChoice
	parent *simulatedTable // set for a following table
	// hashed holds the positions, within the key, of the columns that determine the home partition.
	hashed []int
}

// simulatedObject is a row in a simulated cluster.
type simulatedObject struct {
	unit   *placementUnit
	bytes  int64
	values []placement.Value // kept only if the policy implements Replace
}

// placementUnit is the unit that is placed and moved as a whole: a single object or a placement group.
type placementUnit struct {
	name           string
	partition      uint32
	objects, bytes int64
	// The following fields are set only for a placement group.
	table   *simulatedTable
	key     []string
	rate    decayingRate
	regions map[string]decayingRate // the rate by the region of the client's node
	// predatesTrace means that the group may have objects that the trace does not show.
	predatesTrace bool
	usedAt        time.Time
	movedAt       time.Time // when Rebalance last moved it
}

// decayingRate is an exponentially decaying count of commands. Dividing weight by rateTimeConstant yields commands
// per second.
type decayingRate struct {
	weight float64
	at     time.Time
}

// rateTimeConstant is the time in which a decayingRate falls by a factor of e.
const rateTimeConstant = 10 * time.Second

func (r *decayingRate) decay(now time.Time) {
	if passed := now.Sub(r.at); passed > 0 {
		r.weight *= math.Exp(-float64(passed) / float64(rateTimeConstant))
		r.at = now
	}
}

// add counts one command.
func (r *decayingRate) add(now time.Time) {
	r.decay(now)
	r.weight++
}

func (r decayingRate) perSecond(now time.Time) float64 {
	r.decay(now)
	return r.weight / rateTimeConstant.Seconds()
}

// setTable adds or replaces a table definition and selects its policy.
func (w *simulatedCluster) setTable(ctx context.Context, recorded *trace.Table) error {
	chosen, err := w.choose(ctx, recorded)
	if err != nil {
		return fmt.Errorf("table %s: %w", recorded.Name, err)
	}
	t := &simulatedTable{recorded: recorded, Table: chosen.describe(recorded), tableChoice: chosen}
	if t.follow != nil {
		if err := t.followParent(w.tablesByOID[t.follow.Parent]); err != nil {
			return fmt.Errorf("table %s: %w", recorded.Name, err)
		}
	}
	if len(t.Group) > 0 { // all rows of a placement group share one home
		t.columns = t.Key[:len(t.Group)]
	}
	for i, name := range t.Key {
		if len(t.columns) == 0 || slices.Contains(t.columns, name) {
			t.hashed = append(t.hashed, i)
		}
	}
	w.tables[recorded.ID], w.tablesByOID[tableOID(recorded)] = t, t
	if t.policy != nil {
		w.policies[t.policy.name()] = t.policy.version()
	}
	if t.note != "" && !slices.Contains(w.notes, t.note) {
		w.notes = append(w.notes, t.note)
	}
	return nil
}

// followParent gives a following table the placement groups and the policy of its parent, which may be nil.
func (t *simulatedTable) followParent(parent *simulatedTable) error {
	if parent == nil || len(parent.Group) == 0 {
		return fmt.Errorf("cannot follow %s, because the table that it references has no placement groups", t.follow.Name)
	}
	t.parent, t.tablePolicy, t.policy, t.asRecorded = parent, parent.tablePolicy, parent.policy, parent.asRecorded
	t.replace, t.GroupName = nil, parent.GroupName
	if t.regrouped = t.regrouped || parent.regrouped; t.regrouped {
		t.Key = slices.Concat(make([]string, len(parent.Group)), primaryKey(t.recorded)) // the copies of the group's columns have no names
	}
	if len(t.Key) < len(parent.Group) {
		return errors.New("key does not start with the placement group's columns")
	}
	t.Group = t.Key[:len(parent.Group)]
	return nil
}

// root returns the table that the policy is asked about for the rows of t.
func (t *simulatedTable) root() *simulatedTable {
	for t.parent != nil {
		t = t.parent
	}
	return t
}

// leadingColumns returns the columns whose values determine the placement group of a row.
func (t *simulatedTable) leadingColumns() []string {
	if t.follow != nil {
		return t.follow.Columns
	}
	return t.Group
}

// index returns the named global index, or the zero Index if there is none.
func (t *simulatedTable) index(name string) trace.Index {
	if i := slices.IndexFunc(t.recorded.Indexes, func(x trace.Index) bool { return x.Name == name }); i >= 0 {
		return t.recorded.Indexes[i]
	}
	return trace.Index{}
}

// home returns the partition that static placement chooses for a key. key may be a prefix, as long as it covers all
// hashed columns.
func (w *simulatedCluster) home(t *simulatedTable, key []string) uint32 {
	t = t.root()
	if t.autoSlot != nil {
		return w.slotHome(object.HashSlot(*t.autoSlot))
	}
	if slot, ok := t.slot(key); ok {
		return w.slotHome(slot)
	}
	h := fnv.New64a()
	if len(t.columns) == 0 { // otherwise equal values of different tables must hash alike
		fmt.Fprintf(h, "%d", t.recorded.ID)
	}
	for _, i := range t.hashed {
		h.Write([]byte{0})
		h.Write([]byte(key[i]))
	}
	return w.partitions[mix(h.Sum64())%uint64(len(w.partitions))].ID
}

// slot returns the hash slot that a database computes for a key. It returns false if the trace does not have the
// types of the key, or if a type is user-defined.
func (t *simulatedTable) slot(key []string) (object.HashSlot, bool) {
	var encoded []byte
	for _, i := range t.hashed {
		c := t.Column(t.Key[i])
		if c < 0 {
			return 0, false
		}
		typ := datum.Type{OID: t.recorded.Columns[c].TypeOID, Mod: -1}
		if typ.OID == 0 || typ.IsUserDefined() {
			return 0, false
		}
		d, err := datum.ParseText(key[i], typ, &datum.Format{})
		if err == nil {
			encoded, err = datum.AppendKey(encoded, d, typ)
		}
		if err != nil {
			return 0, false
		}
	}
	if len(t.columns) == 0 {
		return catalog.HashSlot(string(object.NewID(object.TableID(t.recorded.ID), encoded))), true
	}
	return catalog.HashSlot(string(encoded)), true
}

// slotHome returns the partition that has a hash slot.
func (w *simulatedCluster) slotHome(slot object.HashSlot) uint32 {
	if p := w.slots[slot%object.NumHashSlots]; p != 0 {
		return p
	}
	return w.partitions[int(slot)%len(w.partitions)].ID
}

// mix scrambles the bits of a hash.
func mix(h uint64) uint64 {
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	return h ^ h>>33
}

// allowed reports whether a partition may receive objects of a table.
func (w *simulatedCluster) allowed(t *simulatedTable, id uint32) bool {
	p := w.partition(id)
	if p == nil || p.Closed {
		return false
	}
	for name, value := range t.recorded.Require {
		if p.Labels[name] != value {
			return false
		}
	}
	return true
}

// partitionsFor returns the partitions as the policy of a table sees them.
func (w *simulatedCluster) partitionsFor(t *simulatedTable) []placement.Partition {
	list := slices.Clone(w.partitions)
	for i := range list {
		list[i].Closed = !w.allowed(t, list[i].ID)
	}
	return list
}

// fallBack returns the partition for an object that the policy failed to place: its home if that is allowed, and
// otherwise another allowed partition.
func (w *simulatedCluster) fallBack(t *simulatedTable, key []string) uint32 {
	home := w.home(t, key)
	if w.allowed(t, home) {
		return home
	}
	var open []uint32
	for i := range w.partitions {
		if w.allowed(t, w.partitions[i].ID) {
			open = append(open, w.partitions[i].ID)
		}
	}
	if len(open) == 0 {
		return home
	}
	return open[int(home)%len(open)]
}

func (w *simulatedCluster) partition(id uint32) *placement.Partition {
	i := slices.IndexFunc(w.partitions, func(p placement.Partition) bool { return p.ID == id })
	if i < 0 {
		return nil
	}
	return &w.partitions[i]
}

// move reassigns a placement unit to a partition and updates the sizes of both partitions.
func (w *simulatedCluster) move(at *placementUnit, partition uint32) {
	w.resizePartition(at.partition, -at.objects, -at.bytes)
	at.partition = partition
	w.resizePartition(at.partition, at.objects, at.bytes)
}

// resizeUnit adds objects and bytes, which may be negative, to a placement unit and its partition.
func (w *simulatedCluster) resizeUnit(at *placementUnit, objects, bytes int64) {
	at.objects, at.bytes = at.objects+objects, at.bytes+bytes
	w.resizePartition(at.partition, objects, bytes)
}

func (w *simulatedCluster) resizePartition(id uint32, objects, bytes int64) {
	if p := w.partition(id); p != nil {
		p.Objects, p.Bytes = p.Objects+objects, p.Bytes+bytes
	}
}

// unitName returns the unique name of an object's placement unit. For a table with placement groups, key may be any
// prefix that covers the group's columns.
func unitName(t *simulatedTable, key []string) string {
	if len(t.Group) == 0 {
		return objectName(t.recorded.ID, key)
	}
	return "group " + t.root().Schema + "\x00" + t.GroupName + "\x00" + strings.Join(key[:len(t.Group)], "\x00")
}

// objectName returns the name of the row with the given key. The name is the same under all layouts.
func (t *simulatedTable) objectName(key []string) string {
	var identity []string
	for _, c := range primaryKey(t.recorded) {
		if i := slices.Index(t.Key, c); i >= 0 {
			identity = append(identity, key[i])
		}
	}
	return objectName(t.recorded.ID, identity)
}

// objectName returns a unique name for an object. NUL is a safe separator because PostgreSQL text cannot contain
// it.
func objectName(table uint32, key []string) string {
	return fmt.Sprint(table) + "\x00" + strings.Join(key, "\x00")
}

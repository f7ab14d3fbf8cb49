package simulate

import (
	"context"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/trace"
	"github.com/ssmr/ssmr/plugins/placement"
)

// simulatedCluster models where a database would store its objects under one choice of policies.
type simulatedCluster struct {
	choose policySelector

	partitions    []placement.Partition
	rates         []decayingRate
	tables        map[uint32]*simulatedTable
	objects       map[string]*simulatedObject
	units         map[string]*placementUnit // by unitName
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
	tablePolicy
	policy simulatedPolicy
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
	// The following fields are set only for a placement group. They hold its table, its key and its command rate.
	table *simulatedTable
	key   []string
	rate  decayingRate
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

// setTable adds or replaces a table definition and selects its policy.
func (w *simulatedCluster) setTable(ctx context.Context, recorded *trace.Table) error {
	t := &simulatedTable{recorded: recorded, Table: placement.Table{Schema: recorded.Schema, Name: recorded.Name, Key: recorded.Key,
		Group: recorded.Placement.Group, GroupName: recorded.Placement.GroupName}}
	for _, c := range recorded.Columns {
		t.Columns = append(t.Columns, placement.Column{Name: c.Name, Type: c.Type})
	}
	chosen, p, why, err := w.choose(ctx, recorded, t.Table)
	if err != nil {
		return fmt.Errorf("table %s: %w", recorded.Name, err)
	}
	t.tablePolicy, t.policy = chosen, p
	t.Group, t.GroupName = chosen.groups.Group, chosen.groups.GroupName
	if len(t.Group) > 0 { // all rows of a placement group share one home
		t.columns = t.Group
	}
	for i, name := range t.Key {
		if len(t.columns) == 0 || slices.Contains(t.columns, name) {
			t.hashed = append(t.hashed, i)
		}
	}
	w.tables[recorded.ID] = t
	w.policies[p.name()] = p.version()
	if why != "" && !slices.Contains(w.notes, why) {
		w.notes = append(w.notes, why)
	}
	return nil
}

// home returns the partition that static placement chooses for a key. key may be a prefix, as long as it covers all
// hashed columns.
func (w *simulatedCluster) home(t *simulatedTable, key []string) uint32 {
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
	return "group " + t.Schema + "\x00" + t.GroupName + "\x00" + strings.Join(key[:len(t.Group)], "\x00")
}

// objectName returns a unique name for an object. NUL is a safe separator because PostgreSQL text cannot contain
// it.
func objectName(table uint32, key []string) string {
	return fmt.Sprint(table) + "\x00" + strings.Join(key, "\x00")
}

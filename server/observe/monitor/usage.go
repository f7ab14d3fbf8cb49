package monitor

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/service"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// ReplicaUsage is an element of the response to rpc.MethodUsage.
type ReplicaUsage struct {
	Partition object.PartitionID `json:"partition"`
	Weights   catalog.Weights    `json:"weights"`
}

// LocalUsage sums the usage of a node's replicas by database. It omits the usage that no split can divide: reference
// tables, and the scans of spread tables.
func LocalUsage(snap *catalog.Snapshot, replicas map[object.PartitionID]map[object.TableID]service.TableUsage) (list []ReplicaUsage) {
	for partition, tables := range replicas {
		w := catalog.Weights{Databases: make(map[object.HashSlot]catalog.Usage)}
		for id, u := range tables {
			t := snap.RowTable(id)
			if t == nil {
				continue
			}
			switch p := &t.Placement; {
			case p.Replicated || u == service.TableUsage{}:
			case p.IsAuto():
				w.Databases[p.Slot] = w.Databases[p.Slot].Plus(catalog.Usage{Bytes: u.Bytes, Load: int64(math.Round(u.Load))})
			default:
				w.Spread = w.Spread.Plus(catalog.Usage{Bytes: u.Bytes, Load: int64(math.Round(u.Load - u.ScanLoad))})
			}
		}
		list = append(list, ReplicaUsage{partition, w})
	}
	return list
}

// Usage returns the current size and load of the databases and of the spread tables, according to the nodes that respond.
func (m *Monitor) Usage(ctx context.Context) (catalog.Weights, error) {
	replicas, err := rpc.Gather[ReplicaUsage](ctx, m.deps.Peers, rpc.MethodUsage, nil)
	return totalUsage(replicas), err
}

// totalUsage counts the size of each partition once, and the load of all its replicas. In the sum of the spread tables,
// the busiest partition counts only as much as the second, because no split divides a hot key.
func totalUsage(replicas []ReplicaUsage) catalog.Weights {
	type location struct {
		partition object.PartitionID
		slot      object.HashSlot
	}
	merge := func(a, b catalog.Usage) catalog.Usage {
		return catalog.Usage{Bytes: max(a.Bytes, b.Bytes), Load: a.Load + b.Load}
	}
	spread, databases := make(map[object.PartitionID]catalog.Usage), make(map[location]catalog.Usage)
	for _, r := range replicas {
		spread[r.Partition] = merge(spread[r.Partition], r.Weights.Spread)
		for slot, u := range r.Weights.Databases {
			databases[location{r.Partition, slot}] = merge(databases[location{r.Partition, slot}], u)
		}
	}
	total := catalog.Weights{Databases: make(map[object.HashSlot]catalog.Usage), Partitions: spread}
	for l, u := range databases {
		total.Databases[l.slot] = total.Databases[l.slot].Plus(u)
	}
	var loads []int64
	for _, u := range spread {
		total.Spread, loads = total.Spread.Plus(u), append(loads, u.Load)
	}
	if slices.Sort(loads); len(loads) > 1 {
		total.Spread.Load -= loads[len(loads)-1] - loads[len(loads)-2]
	}
	return total
}

package main

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/ssmr/ssmr/plugins/placement"
)

// ReadColumns returns the tenant column.
func (t *tenantPolicy) ReadColumns(placement.Table) []string { return []string{t.name} }

// Objectwise returns true because a placement depends only on the tenant and the partitions.
func (*tenantPolicy) Objectwise() bool { return true }

// Place puts each object in its tenant's partition.
func (t *tenantPolicy) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	pools := t.buildPools(b.Partitions)
	places := make(map[string]placement.Placement, 1) // most statements involve a single tenant
	placed := make([]placement.Placement, len(b.Objects))
	for i := range b.Objects {
		o := &b.Objects[i]
		if t.column >= len(o.Values) || o.Values[t.column].Null {
			placed[i] = placement.Placement{Partition: o.Home, Reason: "no " + t.name + ": its home"}
			continue
		}
		tenant := o.Values[t.column].Text
		place, known := places[tenant]
		if !known {
			place = t.place(tenant, pools, o.Current)
			places[tenant] = place
		}
		placed[i] = place
	}
	return placed, nil
}

// partitionPools holds the partitions that accept objects, divided into dedicated and shared ones.
type partitionPools struct {
	dedicated map[string][]placement.Partition // by the tenant named in the partition's label
	shared    []placement.Partition            // for tenants without a dedicated partition
	all       []placement.Partition
}

func (t *tenantPolicy) buildPools(partitions []placement.Partition) partitionPools {
	out := partitionPools{dedicated: make(map[string][]placement.Partition)}
	for _, partition := range partitions {
		if partition.Closed {
			continue
		}
		out.all = append(out.all, partition)
		owner, owned := partition.Labels[dedicatedLabel]
		if owned {
			out.dedicated[owner] = append(out.dedicated[owner], partition)
		}
		if !owned && !slices.Contains(t.reserved, partition.ID) {
			out.shared = append(out.shared, partition)
		}
	}
	if len(out.all) == 0 { // all are closed; the server validates the choice anyway
		out.all = partitions
	}
	if len(out.shared) == 0 {
		out.shared = out.all
	}
	return out
}

// With the option new = 'load', a new tenant goes to its second candidate partition instead of its first if
// first.Bytes > loadFactor*second.Bytes + loadBytes.
const (
	loadFactor = 2
	loadBytes  = 1 << 20
)

// place chooses a tenant's partition. current is the tenant's present partition, or 0 if the tenant is new.
func (t *tenantPolicy) place(tenant string, pools partitionPools, current uint32) placement.Placement {
	who := fmt.Sprintf("%s %s", t.name, shorten(tenant))
	if id, named := t.big[tenant]; named && slices.ContainsFunc(pools.all, func(c placement.Partition) bool { return c.ID == id }) {
		return placement.Placement{Partition: id, Reason: who + " is big: its own partition"}
	}
	if own := pools.dedicated[tenant]; len(own) > 0 {
		first, _ := candidates(tenant, own)
		return placement.Placement{Partition: first.ID, Reason: who + " has a partition by its label"}
	}
	first, second := candidates(tenant, pools.shared)
	switch {
	case !t.byLoad:
	case current == first.ID, current == second.ID:
		return placement.Placement{Partition: current, Reason: who + " lives there"}
	case second.Bytes > 0 && first.Bytes > loadFactor*second.Bytes+loadBytes:
		return placement.Placement{Partition: second.ID, Reason: fmt.Sprintf("%s: partition %d holds much more (%d bytes)", who, first.ID, first.Bytes)}
	}
	return placement.Placement{Partition: first.ID, Reason: who + " shares a partition with others"}
}

// candidates returns the two partitions with the highest scores for a tenant, or the same partition twice if there
// is only one. It uses rendezvous hashing (Thaler and Ravishankar, 1998), so adding or removing a partition does
// not change the relative order of the others.
func candidates(tenant string, of []placement.Partition) (first, second placement.Partition) {
	h := fnv.New64a()
	h.Write([]byte(tenant))
	sum := h.Sum64()
	var highest, next uint64
	for i, partition := range of {
		switch score := mix(sum ^ mix(uint64(partition.ID))); {
		case i == 0 || score > highest:
			second, next = first, highest
			first, highest = partition, score
		case i == 1 || score > next:
			second, next = partition, score
		}
	}
	if len(of) == 1 {
		second = first
	}
	return first, second
}

// mix scrambles the bits of x (the finalizer of splitmix64).
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// shorten truncates a long tenant name for use in a placement reason.
func shorten(tenant string) string {
	const limit = 60
	if r := []rune(tenant); len(r) > limit {
		return string(r[:limit]) + "..."
	}
	return tenant
}

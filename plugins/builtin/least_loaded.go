package builtin

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/ssmr/ssmr/plugins/placement"
)

// leastLoadedPolicy places new objects in the partition that holds the fewest bytes. It also counts the bytes that
// it has placed since each partition's last size report, so that a burst of inserts does not all go to one
// partition. It moves an existing object only if that makes the sizes more even.
type leastLoadedPolicy struct {
	mu       sync.Mutex // guards the maps below, which have one entry per partition
	reported map[uint32]int64
	placed   map[uint32]int64
}

func (*leastLoadedPolicy) Name() string    { return "least_loaded" }
func (*leastLoadedPolicy) Version() string { return version }

func (l *leastLoadedPolicy) Configure(options placement.Options, _ placement.Table) (placement.Policy, error) {
	return l, checkOptions(options)
}

// partitionSize is the policy's estimate of how many bytes a partition holds.
type partitionSize struct {
	id    uint32
	bytes int64
}

func (l *leastLoadedPolicy) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	loads := l.partitionSizes(openPartitions(b.Partitions), b.DryRun)
	add := func(at int, bytes int64) {
		loads[at].bytes += bytes
		if !b.DryRun {
			l.placed[loads[at].id] += bytes
		}
	}
	out := make([]placement.Placement, len(b.Objects))
	for i, o := range b.Objects {
		lightest, current := 0, -1
		for j := range loads {
			if cmp.Or(cmp.Compare(loads[j].bytes, loads[lightest].bytes), cmp.Compare(loads[j].id, loads[lightest].id)) < 0 {
				lightest = j
			}
			if loads[j].id == o.Current {
				current = j
			}
		}
		size := sizeOf(o)
		if current >= 0 {
			if loads[current].bytes-loads[lightest].bytes < 2*size {
				out[i] = placement.Placement{Partition: o.Current, Reason: "no other partition holds noticeably fewer bytes"}
				continue
			}
			add(current, -size)
		}
		out[i] = placement.Placement{Partition: loads[lightest].id, Reason: fmt.Sprintf("holds the fewest bytes (%d)", loads[lightest].bytes)}
		add(lightest, size)
	}
	return out, nil
}

// partitionSizes returns each partition's reported size plus the bytes placed there since that report.
func (l *leastLoadedPolicy) partitionSizes(partitions []placement.Partition, dry bool) []partitionSize {
	if l.placed == nil {
		l.reported, l.placed = make(map[uint32]int64), make(map[uint32]int64)
	}
	out := make([]partitionSize, 0, len(partitions))
	for _, p := range partitions {
		if dry { // a dry run uses the reported size and changes no state
			out = append(out, partitionSize{p.ID, p.Bytes})
			continue
		}
		if l.reported[p.ID] != p.Bytes {
			l.reported[p.ID], l.placed[p.ID] = p.Bytes, 0
		}
		out = append(out, partitionSize{p.ID, p.Bytes + l.placed[p.ID]})
	}
	return out
}

// sizeOf returns the size of an object, estimated from its values if the size is unknown.
func sizeOf(o placement.Object) int64 {
	if o.Bytes > 0 {
		return o.Bytes
	}
	size := int64(64)
	for _, v := range o.Values {
		size += int64(len(v.Text))
	}
	return size
}

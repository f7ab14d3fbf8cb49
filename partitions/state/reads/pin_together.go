package reads

import (
	"github.com/ssmr/ssmr/internal/storage"
)

// PinTogether pins several partitions of one Raft group at the same instant. It must be called under the leader's
// lease. One snapshot of the store suffices, because a log entry changes all of these partitions atomically.
//
// It returns nil if a log entry is being published. It also returns nil if a transaction or move is in flight,
// because the caller must then check its status at every partition that takes part in it.
func PinTogether(partitions []*Partition) ([]*PinnedState, error) {
	pinned, spaces := make([]*PinnedState, len(partitions)), make([]*storage.Space, len(partitions))
	seqs := make([]uint64, len(partitions))
	for i, m := range partitions {
		seqs[i] = m.publishSeq.Load()
		p := &PinnedState{m: m, users: 1, index: m.publishedIndex.Load(), schema: m.PublishedSchema.Load(), idle: true, hidden: m.hidden.Load()}
		if spaces[i] = m.ReadSpace.Load(); spaces[i] == nil {
			return nil, storage.ErrClosed
		}
		if seqs[i]%2 != 0 || !m.inFlight.none.Load() {
			return nil, nil
		}
		pinned[i] = p
	}
	snaps, err := storage.Snapshots(spaces)
	if err != nil {
		return nil, err
	}
	steady := true
	for i, p := range pinned {
		p.snap = snaps[i]
		steady = steady && p.m.publishSeq.Load() == seqs[i]
	}
	if !steady {
		for _, p := range pinned {
			p.Close()
		}
		return nil, nil
	}
	return pinned, nil
}

// ReleaseCaches frees resources that only speed up the next read. Call it when the pinned state has been idle for a
// while.
func (p *PinnedState) ReleaseCaches() {
	if p.retain() == nil {
		p.snap.ReleaseIdleIterator()
		p.release()
	}
}

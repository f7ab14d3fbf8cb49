package reads

import (
	"github.com/ssmr/ssmr/internal/storage"
)

// PinTogether is like Partition.Pin, for several partitions of one Raft group. They share one snapshot of the store.
func PinTogether(partitions []*Partition) ([]*PinnedState, error) {
	pinned, spaces := make([]*PinnedState, len(partitions)), make([]*storage.Space, len(partitions))
	before := make([]struct{ seq, added uint64 }, len(partitions))
	for i, m := range partitions {
		if spaces[i] = m.ReadSpace.Load(); spaces[i] == nil {
			return nil, storage.ErrClosed
		}
		before[i].seq, before[i].added = m.publishSeq.Load(), m.inFlight.added.Load()
		pinned[i] = &PinnedState{
			m: m, users: 1, index: m.publishedIndex.Load(), asOf: m.Cache.Now(), hidden: m.hidden.Load(),
			inFlight: m.inFlight.published.Load(), idle: m.inFlight.none.Load(),
		}
	}
	snaps, err := storage.Snapshots(spaces)
	if err != nil {
		return nil, err
	}
	for i, p := range pinned {
		p.snap, p.idle = snaps[i], p.idle && p.m.inFlight.added.Load() == before[i].added
		if seq := before[i].seq; seq%2 != 0 || p.m.publishSeq.Load() != seq {
			p.inFlight = nil
		}
		if err == nil {
			p.schema, err = p.m.schemaOf(p.snap, p.hidden)
		}
	}
	if err != nil {
		CloseAll(pinned)
		return nil, err
	}
	return pinned, nil
}

// CloseAll closes pinned states.
func CloseAll(pinned []*PinnedState) {
	for _, p := range pinned {
		p.Close()
	}
}

// ReleaseCaches frees resources that only speed up the next read. Call it when the pinned state has been idle for a
// while.
func (p *PinnedState) ReleaseCaches() {
	if p.retain() == nil {
		p.snap.ReleaseIdleIterator()
		p.release()
	}
}

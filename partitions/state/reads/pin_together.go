package reads

import (
	"github.com/ssmr/ssmr/internal/storage"
)

// PinTogether pins several partitions of one Raft group at the same instant. It must be called under the leader's
// lease. One snapshot of the store suffices, because a log entry changes all of these partitions atomically. It
// returns nil if a log entry is being published. It also returns nil if transactions or moves are in flight,
// because their status must be checked at all their participants.
func PinTogether(partitions []*Partition) ([]*Pinned, error) {
	pinned, spaces := make([]*Pinned, len(partitions)), make([]*storage.Space, len(partitions))
	turns := make([]uint64, len(partitions))
	for i, m := range partitions {
		turns[i] = m.turn.Load()
		p := &Pinned{m: m, users: 1, index: m.shown.Load(), schema: m.Published.Load(), idle: true, hidden: m.hidden.Load()}
		if spaces[i] = m.Reading.Load(); spaces[i] == nil {
			return nil, storage.ErrClosed
		}
		if turns[i]%2 != 0 || !m.underway.none.Load() {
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
		steady = steady && p.m.turn.Load() == turns[i]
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
func (p *Pinned) Rest() {
	if p.use() == nil {
		p.snap.Rest()
		p.release()
	}
}

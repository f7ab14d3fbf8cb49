package reads

import (
	"github.com/ssmr/ssmr/internal/storage"
)

// PinTogether pins partitions of one group at one moment, under the leader's lease: an entry of the log changes all of them
// at once, so one look at the store is enough. It gives nil where an entry is just being shown, or where transactions or
// moves are under way, which have to be asked about at all partitions that they are of.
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

// Rest gives back what only makes the next read faster. It is called where nobody reads for long.
func (p *Pinned) Rest() {
	if p.use() == nil {
		p.snap.Rest()
		p.release()
	}
}

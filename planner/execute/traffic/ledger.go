package traffic

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

const (
	ledgerShards = 32
	// maxShardBytes limits a Ledger to 16 MiB. That suffices for 100,000 placement groups with integer keys, and for 10,000
	// with the longest keys that are counted.
	maxShardBytes = 512 << 10
	// entryOverhead is the memory of a map entry without the bytes of its id.
	entryOverhead = 128
)

// Ledger holds the cumulative work of a node for each placement group. If it is full, it evicts the placement groups with the
// least execution time. It is safe for concurrent use.
type Ledger struct {
	recent  *Counter
	seed    maphash.Seed
	shards  [ledgerShards]ledgerShard
	evicted atomic.Int64
}

type ledgerShard struct {
	mu    sync.Mutex // guards the fields below
	work  map[object.ID]status.Work
	bytes int
}

// NewLedger returns an empty Ledger that also counts the rows in recent, which may be nil.
func NewLedger(recent *Counter) *Ledger {
	l := &Ledger{recent: recent, seed: maphash.MakeSeed()}
	for i := range l.shards {
		l.shards[i].work = make(map[object.ID]status.Work)
	}
	return l
}

func (l *Ledger) add(group object.ID, w status.Work) {
	l.recent.countRows(group, w)
	s := &l.shards[maphash.String(l.seed, string(group))%ledgerShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	old, known := s.work[group]
	if !known {
		if s.bytes+entryOverhead+len(group) > maxShardBytes {
			l.evicted.Add(s.evict())
		}
		s.bytes += entryOverhead + len(group)
	}
	s.work[group] = old.Plus(w)
}

// evict frees a quarter of the shard, so that the cost of sorting is spread over many insertions. It returns the number of
// evicted placement groups.
func (s *ledgerShard) evict() (evicted int64) {
	byTime := func(a, b object.ID) int { return cmp.Compare(s.work[a].Time, s.work[b].Time) }
	for _, group := range slices.SortedFunc(maps.Keys(s.work), byTime) {
		if s.bytes <= maxShardBytes*3/4 {
			break
		}
		s.remove(group)
		evicted++
	}
	return evicted
}

func (s *ledgerShard) remove(group object.ID) {
	delete(s.work, group)
	s.bytes -= entryOverhead + len(group)
}

// Evicted returns how often the Ledger has forgotten a placement group to stay within its memory.
func (l *Ledger) Evicted() int64 { return l.evicted.Load() }

// Retain forgets the placement groups for whose catalog.PlacementGroup.ID exists returns false.
func (l *Ledger) Retain(exists func(object.TableID) bool) {
	for i := range l.shards {
		s := &l.shards[i]
		s.mu.Lock()
		for group := range s.work {
			if !exists(group.Table()) {
				s.remove(group)
			}
		}
		s.mu.Unlock()
	}
}

// Report is the encoded work of some placement groups. It is binary because JSON would cost ten times as much to decode.
type Report []byte

// Reports returns the contents of the Ledger.
func (l *Ledger) Reports() (reports []Report) {
	for i := range l.shards {
		s := &l.shards[i]
		var r Report
		s.mu.Lock()
		for group, w := range s.work {
			r = r.Append(group, w)
		}
		s.mu.Unlock()
		if r != nil {
			reports = append(reports, r)
		}
	}
	return reports
}

// Append adds a placement group to the report.
func (r Report) Append(group object.ID, w status.Work) Report {
	r = wire.AppendBytes(r, group)
	for _, n := range [...]int64{w.RowsRead, w.RowsWritten, int64(w.Time), int64(w.Delay)} {
		r = binary.AppendVarint(r, n)
	}
	return r
}

var errMalformed = errors.New("traffic: malformed report")

// AddTo adds the report's work to sums.
func (r Report) AddTo(sums map[object.ID]status.Work) error {
	in := wire.NewReader(r, errMalformed)
	for in.Len() > 0 {
		group := object.ID(in.Text())
		w := status.Work{RowsRead: in.Varint(), RowsWritten: in.Varint(), Time: time.Duration(in.Varint()), Delay: time.Duration(in.Varint())}
		if in.Err() != nil {
			break
		}
		sums[group] = sums[group].Plus(w)
	}
	return in.Err()
}

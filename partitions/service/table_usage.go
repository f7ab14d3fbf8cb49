package service

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// tableLoadWindow is the period over which the load of the tables is averaged.
	tableLoadWindow = 4500 * time.Millisecond
	// One request in 2^tableLoadSampleBits is counted, so that most requests take no lock.
	tableLoadSampleBits = 3
)

// TableUsage is the size and the recent load of a table in one replica.
type TableUsage struct {
	Bytes int64
	// Load estimates catalog.Usage.Load. ScanLoad is the part that was sent to every partition of the table.
	Load, ScanLoad float64
}

// TableUsage returns the usage of the tables in each local replica.
func (s *Service) TableUsage() map[object.PartitionID]map[object.TableID]TableUsage {
	list := s.localReplicas()
	all := make(map[object.PartitionID]map[object.TableID]TableUsage, len(list))
	for _, r := range list {
		tables := r.tableLoad.rates()
		for id, size := range r.machine.Sizes() {
			u := tables[id]
			u.Bytes = size.Bytes
			tables[id] = u
		}
		all[r.id] = tables
	}
	return all
}

// tableLoadMeter estimates the rate of requests for each table. The zero value is ready to use.
type tableLoadMeter struct {
	requests atomic.Uint64

	mu                sync.Mutex // guards the fields below
	current, previous map[object.TableID]requestCounts
	began             time.Time     // of the current window
	took              time.Duration // the previous window
}

type requestCounts struct{ all, scans int64 }

// record counts a request. rowLoad is the result of catalog.RowLoad for its rows.
func (m *tableLoadMeter) record(table object.TableID, scan bool, rowLoad int64) {
	const goldenRatio = 0x9e3779b97f4a7c15 // Fibonacci hashing keeps a periodic workload from hiding a table
	load := rowLoad                        // large requests are too rare to be sampled
	if m.requests.Add(1)*goldenRatio>>(64-tableLoadSampleBits) == 0 {
		load += 1 << tableLoadSampleBits
	}
	if load == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.current == nil {
		m.current = make(map[object.TableID]requestCounts)
	}
	c := m.current[table]
	c.all += load
	if scan {
		c.scans += load
	}
	m.current[table] = c
}

func (m *tableLoadMeter) recordRead(q *command.Read, first *command.ReadChunk) {
	m.record(q.Table, len(q.Targets) == 0 && !q.Home, catalog.RowLoad(first.Scanned, 0))
}

func (m *tableLoadMeter) recordWrite(w *command.Write) {
	m.record(w.Table, len(w.Targets) == 0 && !w.Home, catalog.RowLoad(0, int64(len(w.Targets))))
}

// recordCommand charges a commit to its first table, and ignores the commands that clients do not send.
func (m *tableLoadMeter) recordCommand(body command.Body) {
	switch b := body.(type) {
	case *command.Write:
		m.recordWrite(b)
	case *command.Prepare:
		if len(b.Part.Writes) > 0 {
			m.recordWrite(b.Part.Writes[0])
		} else if len(b.Part.Tables) > 0 {
			m.record(b.Part.Tables[0].Table, len(b.Part.Effects) == 0, catalog.RowLoad(0, int64(len(b.Part.Effects))))
		}
	}
}

// tick ends the current window if it is long enough.
func (m *tableLoadMeter) tick(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if took := now.Sub(m.began); took >= tableLoadWindow {
		m.previous, m.current, m.began, m.took = m.current, nil, now, took
	}
}

// rates returns the load during the last complete window.
func (m *tableLoadMeter) rates() map[object.TableID]TableUsage {
	m.mu.Lock()
	defer m.mu.Unlock()
	rates := make(map[object.TableID]TableUsage, len(m.previous))
	for table, c := range m.previous {
		rates[table] = TableUsage{Load: float64(c.all) / m.took.Seconds(), ScanLoad: float64(c.scans) / m.took.Seconds()}
	}
	return rates
}

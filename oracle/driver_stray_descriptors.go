package oracle

import (
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// strayDelay is the time for which dropped tables are collected, so that their commands share log entries.
	strayDelay = 5 * time.Second
	// maxStrayTables limits the collected tables. Further ones are ignored.
	maxStrayTables = 1 << 14
)

// strayDescriptors collects dropped auto tables. A partition that has no rows of such a table may still have its descriptor,
// for example from a slot split. No statement waits for its removal, and after a failure it only occupies space.
type strayDescriptors struct {
	mu     sync.Mutex
	tables []*catalog.Table // only their IDs are set
}

func (s *strayDescriptors) add(dropped []*catalog.Table) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range dropped {
		if t.Placement.IsAuto() && len(s.tables) < maxStrayTables {
			s.tables = append(s.tables, &catalog.Table{ID: t.ID})
		}
	}
}

func (s *strayDescriptors) pending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.tables) > 0
}

func (s *strayDescriptors) take() (tables []*catalog.Table) {
	s.mu.Lock()
	defer s.mu.Unlock()
	tables, s.tables = s.tables, nil
	return tables
}

// dropStrayDescriptors makes one attempt to drop the collected tables in all partitions.
func (d *driver) dropStrayDescriptors() {
	if !backoff.Sleep(d.ctx, strayDelay) {
		return
	}
	drops, parts := dropCommands(d.strays.take()), slices.DeleteFunc(d.machine.PartitionIDs(), d.unavailable.has)
	d.forPartitions(parts, "drop", func() bool { return false }, func(p object.PartitionID) error {
		return d.sendTableCommands(drops, nil, func(body command.Body) (any, error) {
			// d.execute would record the partition as unavailable, and no retry would correct that.
			return d.partitions.Execute(d.ctx, p, body)
		})
	})
}

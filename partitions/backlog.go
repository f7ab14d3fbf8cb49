package partitions

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state"
)

// Commands that meet a lock in the log wait in the partition's queue, and the entry that ends the lock executes them all. So the
// leader lets in only as many costly ones of a table as an entry has time for, until these have an outcome.
const maxBacklog = state.EntryCost / 2

// backlog is what the costly commands cost that may be waiting in the queue of a partition.
type backlog struct {
	mu     sync.Mutex
	tables map[object.TableID]time.Duration // guarded by mu
	less   signal
}

// add waits until there is room for a command, of whatever cost. After its outcome remove has to be called.
func (b *backlog) add(ctx context.Context, table object.TableID, cost time.Duration) error {
	for {
		less := b.less.wait()
		b.mu.Lock()
		if b.tables[table] < maxBacklog {
			if b.tables == nil {
				b.tables = make(map[object.TableID]time.Duration)
			}
			b.tables[table] += cost
			b.mu.Unlock()
			return nil
		}
		b.mu.Unlock()
		select {
		case <-less:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (b *backlog) remove(table object.TableID, cost time.Duration) {
	b.mu.Lock()
	if b.tables[table] -= cost; b.tables[table] == 0 {
		delete(b.tables, table)
	}
	b.mu.Unlock()
	b.less.fire()
}

// backlogOf returns the table in whose backlog a command counts; 0: in none. It does not where it never waits in the queue, or where
// those who do may be waiting for it.
func backlogOf(body command.Body, cost time.Duration) object.TableID {
	if cost < stepCost {
		return 0
	}
	switch b := body.(type) {
	case *command.Write:
		return b.Table
	case *command.Prepare:
		switch part := &b.Part; {
		case !b.Wait || b.Continues:
		case len(part.Writes) > 0:
			return part.Writes[0].Table
		case len(part.Effects) > 0:
			return part.Effects[0].ID.Table()
		}
	case *command.Depart:
		if b.To == 0 && len(b.Objects) > 0 {
			return b.Objects[0].Table()
		}
	}
	return 0
}

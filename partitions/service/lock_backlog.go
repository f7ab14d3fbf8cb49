package service

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state"
)

// maxBacklog limits the total cost of a table's expensive commands that are in flight. Commands that hit a lock
// wait in the partition's lock queue, and the log entry that releases the lock executes all of them. The leader
// therefore admits only as many as one entry has time to execute.
const maxBacklog = state.EntryCost / 2

// lockQueueBacklog tracks, per table, the total cost of the expensive commands that may be waiting in a partition's
// lock queue.
type lockQueueBacklog struct {
	mu     sync.Mutex
	tables map[object.TableID]time.Duration // guarded by mu
	shrunk broadcast.Signal
}

// add waits until the table's backlog is below maxBacklog, then adds cost, however large. The caller must call
// remove once the command has an outcome.
func (b *lockQueueBacklog) add(ctx context.Context, table object.TableID, cost time.Duration) error {
	for {
		less := b.shrunk.Wait()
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

func (b *lockQueueBacklog) remove(table object.TableID, cost time.Duration) {
	b.mu.Lock()
	b.tables[table] -= cost
	if b.tables[table] == 0 {
		delete(b.tables, table)
	}
	b.mu.Unlock()
	b.shrunk.Wake()
}

// backlogTable returns the table whose backlog a command counts against, or 0 if the command is exempt. A command is
// exempt if it is cheap or never waits in the lock queue. It is also exempt if commands in the queue may be waiting
// for it, because delaying it could then deadlock.
func backlogTable(body command.Body, cost time.Duration) object.TableID {
	if cost < minStepCost {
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

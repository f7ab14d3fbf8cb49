package oracle

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/oracle/state"
)

// If the oracle has no leader, calls time out with an error that shows whether they may have taken effect.
func TestOracleWithoutLeader(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	o.client.cfg.LeaderTimeout = 50 * time.Millisecond
	o.group.mu.Lock()
	o.group.after = func(c state.Command) error {
		if _, ok := c.(*state.CreateTable); !ok {
			return nil
		}
		o.group.loseLocked() // the command is logged, but its result is never returned
		return errInjected
	}
	o.group.mu.Unlock()
	if _, _, err := o.cache.CreateTable(o.ctx(), tableSpec("u", true)); sqlState(err) != pgerror.StatementCompletionUnknown {
		t.Errorf("a CREATE TABLE that is in the log: %v, want 40003", err)
	}
	id := []object.ID{idOf(t, d.ID, 1)}
	for what, call := range map[string]func() error{
		"CreateTable": func() error { _, _, err := o.cache.CreateTable(o.ctx(), tableSpec("v", true)); return err },
		"Refresh":     func() error { return o.cache.Refresh(o.ctx()) },
		"Locate":      func() error { _, err := o.cache.Locate(o.ctx(), id); return err },
		"Assign": func() error {
			_, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: id[0], Partition: 1}})
			return err
		},
		"Move":  func() error { _, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 1, IDs: id}); return err },
		"Moves": func() error { _, err := o.cache.Moves(o.ctx()); return err },
	} {
		if err := call(); sqlState(err) != pgerror.CannotConnectNow {
			t.Errorf("%s: %v, want 57P03", what, err)
		}
	}
}

// Work that needs a leaderless partition resumes when the partition has a leader again. The client gets an error
// instead of waiting.
func TestPartitionWithoutLeader(t *testing.T) {
	o := startOracle(t)
	away := func(p object.PartitionID, _ command.Body) error {
		if p == 3 {
			return pgerror.Unavailable("partition 3")
		}
		return nil
	}
	o.partitions.mu.Lock()
	o.partitions.before = away
	o.partitions.mu.Unlock()
	if _, _, err := o.cache.CreateTable(o.ctx(), tableSpec("t", true)); sqlState(err) != pgerror.StatementCompletionUnknown {
		t.Errorf("got %v, want 40003", err)
	}
	o.partitions.mu.Lock()
	o.partitions.before = nil
	o.partitions.mu.Unlock()
	eventually(t, "the table is there", func() bool {
		if err := o.cache.Refresh(o.ctx()); err != nil {
			t.Fatal(err)
		}
		for d := range o.cache.Catalog().Tables.Values() {
			if d.Name == "t" && !d.Fenced {
				return true
			}
		}
		return false
	})
}

package oracle

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/oracle/state"
)

// If the oracle has no leader, calls time out with an error that shows whether they may have taken effect.
func TestOracleWithoutLeader(t *testing.T) { bubble.Test(t, testOracleWithoutLeader) }

func testOracleWithoutLeader(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", false)
	o.client.cfg.CurrentLeaderTimeout = func() time.Duration { return 50 * time.Millisecond }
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
func TestPartitionWithoutLeader(t *testing.T) { bubble.Test(t, testPartitionWithoutLeader) }

func testPartitionWithoutLeader(t *testing.T) {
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
	poll.Until(t, "the table is there", func() bool {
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

// A leader that steps down while it waits for a logged operation must not answer that the call had no effect, because
// the next leader completes the operation.
func TestLeaderStepsDownAfterLogging(t *testing.T) { bubble.Test(t, testLeaderStepsDownAfterLogging) }

func testLeaderStepsDownAfterLogging(t *testing.T) {
	for name, call := range map[string]func(*oracleUnderTest, object.ID) error{
		"CreateTable": func(o *oracleUnderTest, _ object.ID) error {
			_, _, err := o.cache.CreateTable(o.ctx(), tableSpec("u", true))
			return err
		},
		"Move": func(o *oracleUnderTest, id object.ID) error {
			to := o.cache.Catalog().Home(o.cache.Catalog().Tables.Get(id.Table()), id).Partition%4 + 1
			_, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: to, IDs: []object.ID{id}})
			return err
		},
	} {
		o := startOracle(t)
		id := o.fill(o.createTable("t", true))[0]
		o.client.cfg.CurrentLeaderTimeout = func() time.Duration { return 50 * time.Millisecond }
		o.group.mu.Lock()
		o.group.after = func(c state.Command) error {
			switch c.(type) {
			case *state.CreateTable, *state.BeginMoves:
				o.group.loseLocked()
			}
			return nil
		}
		o.group.mu.Unlock()
		if err := call(o, id); sqlState(err) != pgerror.StatementCompletionUnknown {
			t.Errorf("%s: %v, want 40003", name, err)
		}
	}
}

// The error of a repeated request says nothing about an earlier attempt that was lost or is still pending.
func TestErrorOfRepeatedRequestLeavesOutcomeUnknown(t *testing.T) {
	bubble.Test(t, testErrorOfRepeatedRequestLeavesOutcomeUnknown)
}

func testErrorOfRepeatedRequestLeavesOutcomeUnknown(t *testing.T) {
	for _, first := range []error{errInjected, nil} {
		for _, later := range []error{pgerror.Unavailable("partition 1"), pgerror.New(pgerror.SerializationFailure, "partition 1 did not answer")} {
			o, sent := startOracle(t), false
			o.transport.Handle(methodSchema, func(context.Context, object.NodeID, []byte) ([]byte, error) {
				if sent {
					return nil, later
				}
				sent = true
				pending, _ := json.Marshal(schemaReply{Pending: true})
				return pending, first
			})
			if _, _, err := o.cache.CreateTable(o.ctx(), tableSpec("t", true)); sqlState(err) != pgerror.StatementCompletionUnknown {
				t.Errorf("%v, then %q: got %v, want 40003", first, later, err)
			}
		}
	}
}

package partitions

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ReadChanges asks a partition's leader for records of its change log. Use package changelog to
// read the changes of all partitions in order.
func (c *Client) ReadChanges(ctx context.Context, p object.PartitionID, q *command.ChangeRequest) (*command.ChangePage, error) {
	r := leaderRouter{c: c, p: p, l: c.session(p), noSideEffects: true}
	return callLeader(ctx, &r, func(node object.NodeID) (*command.ChangePage, error) {
		if r.isLocal(node) {
			fanout.From(ctx).Leave()
			return c.service.readChanges(ctx, p, q)
		}
		answer, err := c.call(ctx, node, methodReadChanges, command.AppendChangeRequest(partitionRequest(p), q))
		if err != nil {
			return nil, err
		}
		return command.DecodeChangePage(answer)
	})
}

func (s *Service) handleReadChanges(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	q, err := command.DecodeChangeRequest(encoded)
	if err != nil {
		return nil, err
	}
	page, err := s.readChanges(ctx, p, q)
	if err != nil {
		return nil, err
	}
	return command.AppendChangePage(nil, page), nil
}

func (s *Service) readChanges(ctx context.Context, p object.PartitionID, q *command.ChangeRequest) (page *command.ChangePage, err error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	if err := r.group.AdvanceClock(ctx, q.Advance); err != nil {
		return nil, err
	}
	err = r.group.Read(ctx, func() (err error) {
		page, err = r.machine.ReadChanges(q, r.group.Timestamp())
		return err
	})
	return page, err
}

// TimestampSnapshot is like LeaderSnapshot, but the snapshot has exactly the transactions with timestamps up to at. A reader of
// the change log that starts after at therefore continues it. parts must list all partitions, and Snapshot.Layout tells whether
// it did. TimestampSnapshot takes some tens of milliseconds, and delays no writer.
func (c *Client) TimestampSnapshot(ctx context.Context, parts []object.PartitionID) (s *Snapshot, at hlc.Timestamp, err error) {
	if c.clock.Now() == 0 {
		return nil, 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the clock of this node has not been synchronized")
	}
	c.counters.snapshots.Add(1)
	var last *pinRound
	shared, err := c.runPinRounds(ctx, parts, func(g *pinRound, attempt int) {
		g.when = pinTime{wait: (timestampMargin + g.roundTrip) << min(attempt, maxHoldDoublings+1)}
		g.when.at, last = c.clock.Now().Add(g.when.wait), g
	})
	if err != nil {
		return nil, 0, err
	}
	shared.users.Store(1)
	return &Snapshot{c: c, sharedSnapshot: shared}, last.when.at, nil
}

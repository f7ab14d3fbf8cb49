package partitions

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// Without a majority, every call fails with 57P03, or with 40003 if the command may be in a log. The code 40001
// would make the client retry forever.
func TestMajorityLost(t *testing.T) { bubble.Test(t, testMajorityLost) }

func testMajorityLost(t *testing.T) {
	nodes := newClusterOf(t, 3, 2, nil)
	left := nodes[0]
	mustWrite(t, left.client, createOf(10, 1))
	nodes[1].close()
	nodes[2].close()
	left.client.cfg.LeaderTimeout = time.Second

	ctx := testContext(t)
	poll.Until(t, "the leader's lease to expire", func() bool {
		_, err := left.client.Read(ctx, testPartition, pointRead(1))
		return err != nil
	})
	for what, call := range map[string]func() error{
		"read":     func() error { _, err := left.client.Read(ctx, testPartition, pointRead(1)); return err },
		"write":    func() error { _, err := left.client.Write(ctx, testPartition, incrementOf(1)); return err },
		"snapshot": func() error { _, err := left.client.Snapshot(ctx, []object.PartitionID{1, 2}); return err },
		"transaction": func() error {
			_, err := left.client.Transact(ctx, &command.Transaction{Parts: []command.ParticipantPart{
				{Partition: 1, Part: command.TransactionPart{Writes: []*command.Write{incrementOf(1)}}},
				{Partition: 2, Part: command.TransactionPart{Writes: []*command.Write{incrementOf(2)}}},
			}})
			return err
		},
		"descriptor": func() error {
			next := table()
			next.Version++
			_, err := left.client.Execute(ctx, testPartition, &command.InstallTable{Table: next})
			return err
		},
	} {
		e := pgerror.As(call())
		harmless := what == "read" || what == "snapshot"
		if e == nil || e.Code != pgerror.CannotConnectNow && (harmless || e.Code != pgerror.StatementCompletionUnknown) {
			t.Errorf("%s: got %v", what, e)
		}
	}
}

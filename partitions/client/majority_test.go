package client_test

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

// Without a majority, every call fails with 57P03, or with 40003 if the command may be in a log. The code 40001
// would make the client retry forever.
func TestMajorityLost(t *testing.T) { bubble.Test(t, testMajorityLost) }

func testMajorityLost(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 2, nil)
	left := nodes[0]
	MustWrite(t, left.Client, CreateOf(10, 1))
	nodes[1].Close()
	nodes[2].Close()
	left.Client.Config().LeaderTimeout = time.Second

	ctx := TestContext(t)
	poll.Until(t, "the leader's lease to expire", func() bool {
		_, err := left.Client.Read(ctx, TestPartition, PointRead(1))
		return err != nil
	})
	for what, call := range map[string]func() error{
		"read":     func() error { _, err := left.Client.Read(ctx, TestPartition, PointRead(1)); return err },
		"write":    func() error { _, err := left.Client.Write(ctx, TestPartition, IncrementOf(1)); return err },
		"snapshot": func() error { _, err := left.Client.Snapshot(ctx, []object.PartitionID{1, 2}); return err },
		"transaction": func() error {
			_, err := left.Client.Transact(ctx, &command.Transaction{Parts: []command.ParticipantPart{
				{Partition: 1, Part: command.TransactionPart{Writes: []*command.Write{IncrementOf(1)}}},
				{Partition: 2, Part: command.TransactionPart{Writes: []*command.Write{IncrementOf(2)}}},
			}})
			return err
		},
		"descriptor": func() error {
			next := Table()
			next.Version++
			_, err := left.Client.Execute(ctx, TestPartition, &command.InstallTable{Table: next})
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

package client_test

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// A node waits for the installation of a transaction that another node has committed. Each of its polls installs one row.
func TestAwaitInstallationsOfAnotherNode(t *testing.T) {
	bubble.Test(t, testAwaitInstallationsOfAnotherNode)
}

func testAwaitInstallationsOfAnotherNode(t *testing.T) {
	const rows = 5
	ctx, n := TestContext(t), NewCluster(t, service.New, 1, func(c *service.Config) { c.RecoverAfter = time.Hour })[0]
	id, parts := object.TransactionID{Node: "x", Incarnation: 1, Sequence: 1}, []object.PartitionID{1, 2}
	part := command.TransactionPart{Writes: []*command.Write{CreateOf(10, RangeOf(rows)...)}}
	Must(n.Client.Execute(ctx, 1, &command.Prepare{Transaction: id, Participants: parts, More: true, Part: part}))
	Must(n.Client.Execute(ctx, 1, &command.Prepare{Transaction: id, Participants: parts, Continues: true}))
	installed := false
	c := ClientThrough(t, n, rpc.MethodInstallation, func(deliver func() ([]byte, error)) ([]byte, error) {
		outcome := Must(n.Client.Execute(ctx, 1, &command.Finalize{Commit: []object.TransactionID{id}, Objects: 1}))
		installed = len(outcome.(*command.FinalizeResult).Rest) == 0
		return deliver()
	})
	if c.AwaitInstallations(ctx, parts[:1], []object.TableID{TestTable + 1}); installed {
		t.Error("waited for the installation in another table")
	}
	if c.AwaitInstallations(ctx, parts[:1], []object.TableID{TestTable}); !installed {
		t.Error("did not wait for the installation")
	}
}

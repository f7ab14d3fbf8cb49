package service

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// A leader locks a row for an evaluation, and is elected again before it answers. The reclaimed locks lack that row, so the
// answer must not carry their grant.
func TestEvaluationAcrossReclaim(t *testing.T) { bubble.Test(t, testEvaluationAcrossReclaim) }

func testEvaluationAcrossReclaim(t *testing.T) {
	n := LeaderOf(t, NewCluster(t, New, 1, nil))
	r := Must(n.Service.replica(TestPartition))
	owner := n.Client.NewTransaction()
	defer n.Client.Unlock(owner)
	granted := Must(r.lock(TestContext(t), &command.LockRequest{Owner: owner, Mode: command.ForUpdate, IDs: []object.ID{IDOf(1), IDOf(2)}})).Grant

	reclaimed := r.locks.ReclaimedGrant(granted.Term + 1)
	r.locks.Begin(reclaimed.Term, func() []*rowlocks.Request {
		return []*rowlocks.Request{{Owner: owner, Grant: reclaimed, Mode: command.ForUpdate, IDs: []object.ID{IDOf(1)}, Partition: TestPartition}}
	})
	if got := Must(r.currentGrant(owner, granted)); got == reclaimed || got == granted || got == (command.LockGrant{}) {
		t.Errorf("the answer has the grant %v, want one that reveals the loss", got)
	}
}

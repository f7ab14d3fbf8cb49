package partitions

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A leader locks a row for an evaluation, and is elected again before it answers. The reclaimed locks lack that row, so the
// answer must not carry their grant.
func TestEvaluationAcrossReclaim(t *testing.T) { bubble.Test(t, testEvaluationAcrossReclaim) }

func testEvaluationAcrossReclaim(t *testing.T) {
	n := leaderOf(t, newCluster(t, 1, nil))
	r := must(n.service.replica(testPartition))
	owner := n.client.NewTransaction()
	defer n.client.Unlock(owner)
	granted := must(r.lock(testContext(t), &command.LockRequest{Owner: owner, Mode: command.ForUpdate, IDs: []object.ID{idOf(1), idOf(2)}})).Grant

	reclaimed := r.locks.ReclaimedGrant(granted.Term + 1)
	r.locks.Begin(reclaimed.Term, func() []*rowlocks.Request {
		return []*rowlocks.Request{{Owner: owner, Grant: reclaimed, Mode: command.ForUpdate, IDs: []object.ID{idOf(1)}, Partition: testPartition}}
	})
	if got := must(r.currentGrant(owner, granted)); got == reclaimed || got == granted || got == (command.LockGrant{}) {
		t.Errorf("the answer has the grant %v, want one that reveals the loss", got)
	}
}

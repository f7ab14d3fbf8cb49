package client_test

import (
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/partitions"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

// If two sessions wait for each other, one fails with a deadlock error and the other continues.
func TestDeadlock(t *testing.T) { bubble.Test(t, testDeadlock) }

func testDeadlock(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 2, nil)
	Fill(t, nodes[0].Client, 2, 1)
	a, b := nodes[0].Client, nodes[1].Client
	ownerA, ownerB := a.NewTransaction(), b.NewTransaction()
	MustLock(t, a, ownerA, 1, 1000)
	MustLock(t, b, ownerB, 2, 2000)
	errs := make(chan error, 2)
	var wg sync.WaitGroup
	for _, one := range []struct {
		c     *partitions.Client
		owner object.TransactionID
		p     object.PartitionID
		id    int
	}{{a, ownerA, 2, 2000}, {b, ownerB, 1, 1000}} {
		wg.Go(func() {
			a, err := one.c.Lock(TestContext(t), one.p, LockOf(one.owner, one.id))
			if err == nil && a.Err != nil {
				err = a.Err
			}
			one.c.Unlock(one.owner)
			errs <- err
		})
	}
	wg.Wait()
	lost := 0
	for range 2 {
		err := <-errs
		if e := pgerror.As(err); e != nil && e.Code == pgerror.DeadlockDetected {
			lost++
		} else if err != nil {
			t.Error(err)
		}
	}
	if lost != 1 {
		t.Errorf("%d sessions got a deadlock error", lost)
	}
	CheckNoLeftovers(t, nodes, 2)
}

// A statement that has yielded too often wins a deadlock across Raft groups, even if it is the younger one. Until
// then it yields, even if it is the older one.
func TestDeadlockVictimSelection(t *testing.T) { bubble.Test(t, testDeadlockVictimSelection) }

func testDeadlockVictimSelection(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 1, 2, nil)
	c := nodes[0].Client
	Fill(t, c, 2, 1)
	for _, yields := range []bool{false, true} {
		newLoser := c.NewTransaction
		if yields {
			newLoser = c.NewSeniorTransaction
		}
		loser, winner := newLoser(), c.NewSeniorTransaction()
		MustLock(t, c, loser, 1, 1000)
		MustLock(t, c, winner, 2, 2000)
		var wg sync.WaitGroup
		wg.Go(func() {
			if a, err := c.LockOrYield(TestContext(t), 2, LockOf(loser, 2000), yields); err != nil || a.Err == nil || a.Err.Code != pgerror.DeadlockDetected {
				t.Errorf("yields %v: the expected victim got %v %+v", yields, err, a)
			}
			c.Unlock(loser)
		})
		if a, err := c.Lock(TestContext(t), 1, LockOf(winner, 1000)); err != nil || a.Err != nil {
			t.Errorf("yields %v: the expected survivor got %v %+v", yields, err, a)
		}
		c.Unlock(winner)
		wg.Wait()
	}
	CheckNoLeftovers(t, nodes, 2)
}

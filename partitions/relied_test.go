package partitions

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// handOver has a partition's leader hand over to another node.
func handOver(t *testing.T, nodes []*node, p object.PartitionID) {
	t.Helper()
	eventually(t, "a hand-over", func() bool {
		for _, n := range nodes {
			r := must(n.service.replica(p))
			if r.group.IsLeader() {
				return r.group.(interface {
					TransferLeadership(context.Context, object.NodeID) error
				}).TransferLeadership(testContext(t), "") == nil
			}
		}
		return false
	})
}

// TestCommitNeedsItsLocks commits transactions whose client relies on a lock: while it stands, and
// after it was lost, with its leader or because the session seemed to be gone. The lock is in a
// partition that is written, and in one that is not.
func TestCommitNeedsItsLocks(t *testing.T) {
	eachLayout(t, func(t *testing.T, groups layout) {
		nodes := newClusterIn(t, 3, 2, groups, nil)
		c := nodes[0].client
		fill(t, c, 2, 1)
		sum := int64(0)
		for what, lose := range map[string]func(object.TransactionID){
			"kept":       nil,
			"new leader": func(object.TransactionID) { handOver(t, nodes, 1) },
			"given up": func(owner object.TransactionID) {
				for _, n := range nodes {
					must(n.service.replica(1)).locks.Abandon(owner)
				}
			},
		} {
			for _, writes := range []object.PartitionID{1, 2} {
				owner := c.NewTransaction()
				locked, err := c.Lock(testContext(t), 1, lockOf(owner, 1000))
				if err != nil || locked.Err != nil {
					t.Fatal(err, locked)
				}
				if lose != nil {
					lose(owner)
				}
				x := transactionOf(addTo(1000, 1))
				if writes == 2 {
					x = transactionOf(addTo(1000, 0), addTo(2000, 1))
					x.Parts[0].Part = command.Part{}
				}
				x.Owner, x.Parts[0].Grant = owner, locked.Grant
				votes, err := c.Transact(testContext(t), x)
				if err != nil {
					t.Fatal(err)
				}
				first := votes[0]
				if lost := first.Refusal != nil && first.Refusal.Reason == command.Unlocked; lost != (lose != nil) || !lost && !first.Yes() {
					t.Errorf("%s, written in %d: %+v", what, writes, first.Refusal)
				}
				c.Unlock(owner)
				if lose == nil {
					sum++
				}
			}
		}
		if got := valueOf(t, c, 1, 1000) + valueOf(t, c, 2, 2000); got != sum {
			t.Errorf("%d were written, want %d", got, sum)
		}
		nothingLeft(t, nodes, 2)
	})
}

// TestMoveOfWhatIsLocked moves an object that a session has locked, and one that is free: to a partition of the same group,
// where the lock holds on, and to another one, which waits for a while, and leaves the object behind then.
func TestMoveOfWhatIsLocked(t *testing.T) {
	eachLayout(t, func(t *testing.T, groups layout) {
		nodes := newClusterIn(t, 3, 2, groups, nil)
		c := nodes[0].client
		fill(t, c, 2, 4)
		depart := func(move int, ids ...int) (fates string) {
			b := &command.Depart{Move: object.LocationVersion(move), To: 2}
			for _, id := range ids {
				b.Objects = append(b.Objects, idOf(id))
			}
			out, err := nodes[1].client.Execute(testContext(t), 1, b)
			d, ok := out.(*command.Departed)
			if err != nil || !ok || d.Refusal != nil {
				t.Fatalf("%v %+v", err, out)
			}
			for _, o := range d.Objects {
				fates += map[[2]bool]string{{true, false}: "gone ", {false, true}: "locked "}[[2]bool{o.Gone, o.Locked}]
			}
			return fates
		}
		owner := c.NewTransaction()
		defer c.Unlock(owner)
		grant := func() command.LockGrant {
			answer, err := c.Lock(testContext(t), 1, &command.LockRequest{Owner: owner, Mode: command.ForUpdate})
			if err != nil {
				t.Fatal(err)
			}
			return answer.Grant
		}
		mustLock(t, c, owner, 1, 1000)
		before, want := grant(), "locked gone "
		if groups(1) == groups(2) {
			want = "gone gone "
		}
		if got := depart(100, 1000, 1001); got != want || grant() != before {
			t.Errorf("the objects are %q, want %q; the lock %+v became %+v", got, want, before, grant())
		}
		mustLock(t, c, owner, 1, 1001) // by somebody who does not know that it has left
		if got := depart(100, 1000, 1001); got != want {
			t.Errorf("sent again: the objects are %q, want %q", got, want)
		}
		mustLock(t, c, owner, 1, 1002)
		c.Unlock(owner)
		move := 101
		for ; depart(move, 1002) != "gone " && move < 1000; move++ { // Unlock does not wait
			time.Sleep(time.Millisecond)
		}
		if move == 1000 {
			t.Error("what is not locked any more stays")
		}
	})
}

// TestLocksInChangedTable changes the schema of a table whose objects are locked: from then on the locks do not stand for
// what was read, but for those of the transaction that changes it.
func TestLocksInChangedTable(t *testing.T) {
	c := newCluster(t, 1, nil)[0].client
	fill(t, c, 1, 2)
	grantOf := func(owner object.TransactionID) command.LockGrant {
		answer, err := c.Lock(testContext(t), 1, &command.LockRequest{Owner: owner, Mode: command.ForUpdate})
		if err != nil {
			t.Fatal(err)
		}
		return answer.Grant
	}
	changing, other := c.NewTransaction(), c.NewTransaction()
	defer c.Unlock(changing)
	defer c.Unlock(other)
	next := table()
	next.Version++
	next.Fenced, next.Holder = true, changing
	for _, lost := range []bool{true, false} { // it may be told twice
		mustLock(t, c, changing, 1, 1000)
		mustLock(t, c, other, 1, 1001)
		own, others := grantOf(changing), grantOf(other)
		if _, err := c.Execute(testContext(t), 1, &command.InstallTable{Table: next}); err != nil {
			t.Fatal(err)
		}
		if grantOf(changing) != own || (grantOf(other) != others) != lost {
			t.Errorf("the locks of the one who changes it stand: %v; those of another: %v", grantOf(changing) == own, grantOf(other) == others)
		}
	}
}

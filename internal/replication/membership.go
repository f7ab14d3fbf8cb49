package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/backoff"
)

// catchUpTimeout is how long ReplaceMember waits for a new member to catch up.
const catchUpTimeout = time.Second

// ErrNoMajority is returned by ReplaceMember if a majority of the remaining voters is not reachable. The old member
// is not removed.
var ErrNoMajority = errors.New("too few of the other members are reachable")

// membershipStep is one step in replacing a member.
type membershipStep uint8

const (
	changeNone    membershipStep = iota
	changeAdd                    // add the new member as a non-voter
	changeRemove                 // remove the old member
	changePromote                // make the new member a voter
)

// nextChange returns the next step in replacing a node's earlier members with its new member, and the member that
// the step applies to. The parameter next is the new member. The result depends only on the Raft configuration, so
// any leader can resume the replacement.
func nextChange(c raft.Configuration, next MemberID) (membershipStep, MemberID) {
	var earlier MemberID
	present, votes := false, false
	for _, s := range c.Servers {
		switch m := MemberID(s.ID); {
		case m.Node() != next.Node():
		case m == next:
			present, votes = true, s.Suffrage == raft.Voter
		case m.Generation() >= next.Generation():
			return changeNone, "" // next has itself been replaced
		default:
			earlier = m
		}
	}
	switch {
	case earlier != "" && !present:
		return changeAdd, next
	case earlier != "":
		return changeRemove, earlier
	case present && !votes:
		return changePromote, next
	}
	return changeNone, ""
}

// ReplaceMember makes next, a node's new member, replace any earlier members on the same node. It reports whether
// the replacement is complete. It adds the new member as a non-voter, removes the old member, and promotes the new
// member once it has caught up. It performs as many of these steps as are currently possible, and may be called
// again at any time.
//
// It must be called on the leader. It returns *cluster.NotLeader, ErrNoMajority, the context's error or a Raft
// error.
func (g *RaftGroup) ReplaceMember(ctx context.Context, next MemberID) (done bool, err error) {
	for {
		step, member := nextChange(g.raft.GetConfiguration().Configuration(), next)
		if step == changeNone {
			return true, nil
		}
		if step == changePromote {
			if ok, err := g.caughtUp(ctx, member); !ok {
				return false, err
			}
		}
		if err := g.changeMembers(ctx, next); err != nil {
			return false, err
		}
	}
}

// changeMembers performs the next step and waits until it is committed. Only one change runs at a time, even if an
// earlier caller has stopped waiting.
func (g *RaftGroup) changeMembers(ctx context.Context, next MemberID) error {
	select {
	case g.membershipSlot <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if !g.enter() {
		<-g.membershipSlot
		return ErrStopped
	}
	done := make(chan error, 1)
	go func() {
		defer g.running.Done()
		defer func() { <-g.membershipSlot }()
		done <- g.changeOnce(next)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// changeOnce performs one step of a member replacement. It updates the leader lease's list of voters before and
// after the step. That list is therefore at most one change away from any configuration that could elect another
// leader, so the lease's quorum overlaps the quorum of any such election.
func (g *RaftGroup) changeOnce(next MemberID) error {
	role := g.Role()
	if !role.Leading {
		return g.notLeader()
	}
	latest := g.raft.GetConfiguration().Configuration()
	g.lease.setVoters(role.Term, votersOf(latest))
	step, member := nextChange(latest, next)
	var request func() raft.IndexFuture
	switch step {
	case changeAdd:
		request = func() raft.IndexFuture {
			return g.raft.AddNonvoter(raft.ServerID(member), raft.ServerAddress(member), 0, 0)
		}
	case changeRemove:
		if !g.majorityWithout(member) {
			return fmt.Errorf("%w: without %q, Raft group %d would have no quorum", ErrNoMajority, member, g.id)
		}
		request = func() raft.IndexFuture { return g.raft.RemoveServer(raft.ServerID(member), 0, 0) }
	case changePromote:
		request = func() raft.IndexFuture {
			return g.raft.AddVoter(raft.ServerID(member), raft.ServerAddress(member), 0, 0)
		}
	default:
		return nil
	}
	asked := make(chan raft.IndexFuture, 1)
	go func() { asked <- request() }() // Raft accepts it once the previous change is committed
	select {
	case f := <-asked:
		if err := g.awaitFuture(g.ctx, f); err != nil {
			return fmt.Errorf("could not change the members of Raft group %d: %w", g.id, err)
		}
	case <-g.dead:
		return g.stoppedError()
	}
	g.lease.setVoters(role.Term, g.voters())
	g.log.Info("Raft group membership changed", "change", step, "member", member)
	return nil
}

// String names the change for logs.
func (c membershipStep) String() string {
	return [...]string{"none", "added as non-voter", "removed", "promoted to voter"}[c]
}

// majorityWithout reports whether a majority of the voters that would remain is responsive.
func (g *RaftGroup) majorityWithout(removed MemberID) bool {
	voters, answer := 0, 0
	for _, v := range g.voters() {
		if v == removed {
			continue
		}
		voters++
		if v == g.host.member || g.isResponsive(v) {
			answer++
		}
	}
	return answer > voters/2
}

// isResponsive reports whether a member has acknowledged a message within the last two heartbeat timeouts.
func (g *RaftGroup) isResponsive(member MemberID) bool {
	return g.host.cfg.Clock.Now().Sub(g.lease.lastAck(member).sent) < 2*g.host.cfg.Timing.Heartbeat
}

// caughtUp reports whether a member has all entries that the log had at the time of the call. It waits up to
// catchUpTimeout.
func (g *RaftGroup) caughtUp(ctx context.Context, member MemberID) (bool, error) {
	if !g.isResponsive(member) {
		return false, nil
	}
	// Append a barrier, so that the member has an entry to acknowledge even if the log is idle.
	if err := g.awaitFuture(ctx, g.raft.Barrier(0)); err != nil {
		return false, err
	}
	last := g.raft.LastIndex()
	for deadline := time.Now().Add(catchUpTimeout); time.Now().Before(deadline); {
		if g.lease.lastAck(member).match >= last {
			return true, nil
		}
		if !backoff.Sleep(ctx, 10*time.Millisecond) {
			return false, ctx.Err()
		}
	}
	return false, nil
}

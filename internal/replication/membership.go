package replication

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// catchUpTimeout is how long Converge waits for a new member to catch up.
const catchUpTimeout = time.Second

// Target tells Converge which members a Raft group should have.
type Target struct {
	// Voters returns the wanted members, in order of preference as the leader. It is called before each step. Its
	// result must be at least as new as the call, because the leader removes every other member.
	Voters func(context.Context) ([]MemberID, error)
	// Quiesce, if not nil, is called before the leader transfers its leadership, and resume is called afterwards.
	Quiesce func(context.Context) (resume func())
}

// BlockedError is returned by Converge if the next step has to wait for other members.
type BlockedError struct{ Reason string }

// Error returns the reason, such as "waiting for n4 to catch up".
func (e *BlockedError) Error() string { return e.Reason }

func blocked(format string, args ...any) error { return &BlockedError{fmt.Sprintf(format, args...)} }

// membershipStep is one step toward the wanted members.
type membershipStep uint8

const (
	changeNone     membershipStep = iota
	changeAdd                     // add a wanted member as a non-voter
	changeRemove                  // remove an unwanted member
	changePromote                 // make a wanted member a voter, once it has caught up
	changeHandOver                // transfer leadership to a wanted voter, because the leader is next to be removed
)

// String names the change for logs.
func (c membershipStep) String() string {
	return [...]string{"none", "added as non-voter", "removed", "promoted to voter", "made the leader"}[c]
}

// nextChange returns the next step from a Raft configuration toward the wanted voters, and the members that are
// candidates for the step. The result depends only on its arguments, so any leader can resume the change.
func nextChange(c raft.Configuration, wanted []MemberID, leader MemberID) (membershipStep, []MemberID) {
	missing := slices.Clone(wanted)
	var staying, learning, useless, leaving []MemberID
	voters := 0
	for _, s := range c.Servers {
		m, votes := MemberID(s.ID), s.Suffrage == raft.Voter
		missing = slices.DeleteFunc(missing, func(w MemberID) bool { return w == m })
		if votes {
			voters++
		}
		switch isWanted := slices.Contains(wanted, m); {
		case isWanted && votes:
			staying = append(staying, m)
		case isWanted:
			learning = append(learning, m)
		case m == leader:
		case !votes, slices.ContainsFunc(wanted, func(w MemberID) bool { return w.Node() == m.Node() }):
			useless = append(useless, m) // a member that its node has replaced never responds again
		default:
			leaving = append(leaving, m)
		}
	}
	switch surplus := voters > len(wanted); {
	case len(missing) > 0:
		return changeAdd, missing
	case len(useless) > 0:
		return changeRemove, useless
	case surplus && len(leaving) > 0:
		return changeRemove, leaving
	case surplus:
		return changeHandOver, slices.DeleteFunc(slices.Clone(wanted), func(w MemberID) bool { return !slices.Contains(staying, w) })
	case len(learning) > 0:
		return changePromote, learning
	}
	return changeNone, nil
}

// Converge changes the members of the Raft group toward a target, one member at a time. It performs as many steps as
// are currently possible, and may be called again at any time, on any leader.
//
// A nil result means that the last result of Target.Voters is the committed configuration, and that no earlier
// leader can still change it. The data of other members may then be deleted. The errors are *BlockedError,
// *transport.NotLeader, the error of Target.Voters, the context's error or a Raft error. A leader that is not wanted
// transfers its leadership and returns *transport.NotLeader.
func (g *RaftGroup) Converge(ctx context.Context, target Target) error {
	// The steps continue on their own goroutine after ctx ends, because a change that Raft has accepted cannot be
	// cancelled. The next call must wait for it.
	select {
	case g.membershipSlot <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if !g.enter() {
		<-g.membershipSlot
		return g.stoppedError()
	}
	done := make(chan error, 1)
	go func() {
		defer g.running.Done()
		defer func() { <-g.membershipSlot }()
		steps, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(g.ctx, cancel)()
		done <- g.converge(steps, target)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *RaftGroup) converge(ctx context.Context, target Target) error {
	role := g.Role()
	if !role.Leading {
		return g.notLeader()
	}
	for ctx.Err() == nil {
		wanted, err := target.Voters(ctx)
		if err != nil {
			return err
		}
		if len(wanted) == 0 {
			return fmt.Errorf("cannot remove all members of Raft group %d", g.id)
		}
		// The barrier proves that this replica was still the leader after it had read the target, and that its
		// configuration is committed. It also gives new members an entry to acknowledge.
		err = g.awaitFuture(ctx, g.raft.Barrier(0))
		if !g.leadsTerm(role.Term) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			return g.notLeader()
		} else if err != nil {
			return err
		}
		step, candidates := nextChange(g.raft.GetConfiguration().Configuration(), wanted, g.member)
		if step == changeNone {
			return nil
		}
		member, err := g.chooseMember(ctx, step, candidates)
		if err != nil {
			return err
		}
		if step == changeHandOver {
			return g.handOver(ctx, target, member)
		}
		if err := g.changeOnce(role.Term, step, member); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (g *RaftGroup) leadsTerm(term uint64) bool {
	return g.raft.State() == raft.Leader && g.raft.CurrentTerm() == term
}

// chooseMember returns a candidate for which a step is safe now, or a *BlockedError if there is none.
func (g *RaftGroup) chooseMember(ctx context.Context, step membershipStep, candidates []MemberID) (MemberID, error) {
	switch step {
	case changeRemove:
		// Removing a silent member first leaves the group with more live voters.
		member := candidates[max(slices.IndexFunc(candidates, func(m MemberID) bool { return !g.isResponsive(m) }), 0)]
		if silent, majority := g.majorityWithout(member); !majority {
			return "", blocked("waiting for %s to respond, because removing %s would leave no majority", nodeList(silent), member.Node())
		}
		return member, nil
	case changePromote, changeHandOver:
		return g.awaitCaughtUp(ctx, candidates)
	}
	return candidates[0], nil
}

// handOver transfers leadership, so that the next leader can remove this replica.
func (g *RaftGroup) handOver(ctx context.Context, target Target, to MemberID) error {
	if target.Quiesce != nil {
		defer target.Quiesce(ctx)()
	}
	if err := g.TransferLeadership(ctx, to.Node()); err != nil {
		return blocked("could not transfer leadership to %s: %v", to.Node(), err)
	}
	g.log.Info("Raft group membership changed", "change", changeHandOver, "member", to)
	return g.notLeader()
}

// changeOnce performs one step and waits until it is committed. It updates the leader lease's list of voters before
// and after the step. That list is therefore at most one change away from any configuration that could elect another
// leader, so the lease's quorum overlaps the quorum of any such election.
func (g *RaftGroup) changeOnce(term uint64, step membershipStep, member MemberID) error {
	g.lease.setVoters(term, g.voters())
	g.host.cfg.CrashPoints.BeforeStep(crashpoint.ReplicaChange, "ChangeMembers")
	defer g.host.cfg.CrashPoints.AfterStep(crashpoint.ReplicaChange, "ChangeMembers")
	asked := make(chan error, 1)
	go func() { // leaks if Raft drops the request during shutdown
		switch id, address := raft.ServerID(member), raft.ServerAddress(member); {
		case !g.leadsTerm(term):
			asked <- g.notLeader()
		case step == changeAdd:
			asked <- g.raft.AddNonvoter(id, address, 0, 0).Error()
		case step == changePromote:
			asked <- g.raft.AddVoter(id, address, 0, 0).Error()
		default:
			asked <- g.raft.RemoveServer(id, 0, 0).Error()
		}
	}()
	select {
	case err := <-asked:
		if err != nil && !g.leadsTerm(term) {
			return g.notLeader()
		} else if err != nil {
			return fmt.Errorf("could not change the members of Raft group %d: %w", g.id, err)
		}
	case <-g.dead:
		return g.stoppedError()
	}
	g.lease.setVoters(term, g.voters())
	g.log.Info("Raft group membership changed", "change", step, "member", member)
	return nil
}

// majorityWithout reports whether a majority of the voters that would remain is responsive, and which are not.
func (g *RaftGroup) majorityWithout(removed MemberID) (silent []MemberID, majority bool) {
	remaining := slices.DeleteFunc(g.voters(), func(v MemberID) bool { return v == removed })
	silent = slices.DeleteFunc(slices.Clone(remaining), g.isResponsive)
	return silent, len(remaining)-len(silent) > len(remaining)/2
}

// isResponsive reports whether a member has acknowledged a message within the last two heartbeat timeouts.
func (g *RaftGroup) isResponsive(member MemberID) bool {
	return member == g.member || g.host.cfg.Clock.Now().Sub(g.lease.lastAck(member).sent) < 2*g.host.cfg.Timing.Heartbeat
}

// awaitCaughtUp returns the first candidate that has all entries that the log had at the time of the call. It waits up
// to catchUpTimeout.
func (g *RaftGroup) awaitCaughtUp(ctx context.Context, candidates []MemberID) (MemberID, error) {
	last := g.raft.LastIndex()
	for deadline := time.Now().Add(catchUpTimeout + 4*g.host.LongestRoundTrip()); time.Now().Before(deadline); {
		if !backoff.Sleep(ctx, 10*time.Millisecond) {
			return "", ctx.Err()
		}
		if i := slices.IndexFunc(candidates, func(m MemberID) bool { return g.lease.lastAck(m).match >= last }); i >= 0 {
			return candidates[i], nil
		}
	}
	if responsive := slices.DeleteFunc(slices.Clone(candidates), func(m MemberID) bool { return !g.isResponsive(m) }); len(responsive) > 0 {
		return "", blocked("waiting for %s to catch up", nodeList(responsive))
	}
	return "", blocked("waiting for %s to respond", nodeList(candidates))
}

// nodeList returns the names of the members' nodes, separated by commas.
func nodeList(members []MemberID) string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = string(m.Node())
	}
	return strings.Join(names, ", ")
}

// HasVoters reports whether this replica's newest configuration consists of exactly the given voters.
func (g *RaftGroup) HasVoters(wanted []MemberID) bool {
	step, _ := nextChange(g.raft.GetConfiguration().Configuration(), wanted, "")
	return step == changeNone
}

// IsVoter reports whether this replica is a voter according to its newest configuration.
func (g *RaftGroup) IsVoter() bool { return slices.Contains(g.voters(), g.member) }

// Member returns this replica's ID in the Raft group.
func (g *RaftGroup) Member() MemberID { return g.member }

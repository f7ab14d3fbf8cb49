package partitions

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/locks"
	"github.com/ssmr/ssmr/internal/object"
)

// groupLocks is the lock table of a Raft group. It sees to it that the locks which a prepared transaction relies on stand until
// that is decided: whoever got one earlier might not yet see what the transaction writes in other partitions.
type groupLocks struct {
	locks.Table

	mu       sync.Mutex
	replicas []*replica // of the group; guarded by mu
}

// add takes a replica in, before it is served.
func (g *groupLocks) add(r *replica) {
	g.mu.Lock()
	g.replicas = append(g.replicas, r)
	g.mu.Unlock()
	if table, err := r.rowLocks(); err == nil { // the term may have begun without it
		table.Inherit(r.relied())
	}
}

// relied asks for the locks that the group's prepared transactions rely on.
func (g *groupLocks) relied() (requests []*locks.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.replicas {
		requests = append(requests, r.relied()...)
	}
	return requests
}

func (r *replica) relied() (requests []*locks.Request) {
	for owner, list := range r.machine.Relied() {
		for _, l := range list {
			requests = append(requests, &locks.Request{Owner: owner, Mode: l.Mode, IDs: l.IDs, Spans: l.Spans, Partition: r.id})
		}
	}
	return requests
}

// relying returns a command with the locks that it relies on, where these have to outlast the leader; nil for any other.
func (r *replica) relying(body command.Body) command.Body {
	b, ok := body.(*command.Prepare)
	if !ok || b.Grant == (command.LockGrant{}) || b.More || len(b.Participants) == 1 {
		return nil
	}
	with := *b
	with.Relied = r.locks.HeldBy(b.Owner)
	return &with
}

// abandon gives up the locks of a transaction whose session seems to be gone; false where it may still be committed.
func (r *replica) abandon(owner object.TransactionID) bool {
	return r.locks.Abandon(owner, func() bool { // in the order in which a command gets there
		return r.admission.relies(owner) || slices.ContainsFunc(r.locks.relied(), func(q *locks.Request) bool { return q.Owner == owner })
	})
}

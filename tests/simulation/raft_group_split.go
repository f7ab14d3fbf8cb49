package main

import (
	"fmt"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// A split gives a partition to a new Raft group on the same nodes. The parent keeps running, with an empty log, because
// its other partitions are not simulated. Each replica passes its store to the child when it applies the split, with the
// real storage.Batch.CommitSplit. The child can therefore elect a leader and commit writes while the parent's leader
// still has the partition, with proposals and waiting commands.

// machinePart is the part of a replica's space that holds its state machine.
const machinePart = 1

// raftGroupSplit is a split that a leader has proposed.
type raftGroupSplit struct {
	term  uint64
	index uint64     // of the split's log entry; 0 until it is committed
	child *raftGroup // nil until the entry is committed
}

// addRaftGroupSplits adds splits to the faults. They use their own generator, so the rest of a seed's plan is unaffected.
func (p *plan) addRaftGroupSplits() {
	r := rand.New(rand.NewPCG(p.Seed, 0x5917))
	for range max(r.IntN(6)-2, 0) {
		p.Faults = append(p.Faults, fault{Kind: faultSplit, A: 1 + r.IntN(p.Partitions), At: r.Int64N(40_000), For: r.Int64N(30_000)})
	}
}

// proposeSplit makes the leader propose a split. It then applies no entry for lag, as on a busy node.
func (g *raftGroup) proposeSplit(lag micros) {
	r := g.leader
	if r == nil || !r.ready || g.isSplitting() {
		return
	}
	g.w.tracef("%s proposes a split", r)
	g.split = &raftGroupSplit{term: g.term}
	r.breakHolds()
	r.stalledUntil = g.w.now + lag
	g.queued = append(g.queued, &proposal{split: true, reply: func(any, error) {}})
	g.replicate()
}

// isSplitting reports whether a split is committed, or may still be committed.
func (g *raftGroup) isSplitting() bool {
	return g.split != nil && (g.split.index > 0 || g.split.term == g.term)
}

// isLeaving reports whether the replica must not serve reads because of a split.
func (r *replica) isLeaving() bool {
	return r.moved || r.g.split != nil && r.g.split.term == r.g.term && !planted.Is(planted.SplitRead)
}

// commitSplit appends the split to the log, and creates the child, whose replicas do not run yet.
func (g *raftGroup) commitSplit() {
	w := g.w
	g.log = append(g.log, logEntry{term: g.term})
	child := &raftGroup{
		w: w, id: g.id, rng: w.random(fmt.Sprintf("child %d", len(w.parents))), machine: g.machine,
		log: make([]logEntry, len(g.log)), term: g.split.term,
	}
	for _, r := range g.replicas {
		child.replicas = append(child.replicas, &replica{g: child, node: r.node, parent: r, down: true})
	}
	g.split.index, g.split.child = uint64(len(g.log)), child
	w.raftGroups[g.id], w.parents = child, append(w.parents, g)
	w.eventCounts["splits of Raft groups"]++
}

// atSplit reports whether the next entry that the replica applies is a split, or follows one.
func (r *replica) atSplit() bool {
	s := r.g.split
	return s != nil && s.index > 0 && r.applied+1 >= s.index
}

// applySplit applies the split, and rejects the proposals that follow it.
func (r *replica) applySplit() {
	g := r.g
	if !r.moved {
		r.leave(true)
	}
	r.applied = uint64(len(g.log))
	if r != g.leader {
		return
	}
	waiting := g.waiting
	g.waiting = nil
	for _, p := range waiting {
		if p.index > g.split.index {
			p.reply(nil, &notLeaderError{})
		} else {
			p.reply(nil, errInterrupted) // it is in the state machine's queue, which has moved
		}
	}
}

// leave starts the node's replica of the child. It gets the state machine's data if adopt is true, and is empty
// otherwise.
func (r *replica) leave(adopt bool) {
	w, child := r.g.w, r.node.replicaOf(r.g.split.child)
	w.tracef("%s leaves its Raft group, with its data: %v", r, adopt)
	child.createSpace()
	child.addedSpace = r.addedSpace
	from := r.whole.NewBatch()
	defer from.Close()
	var to *storage.Batch
	if adopt {
		to, child.applied = child.whole.NewBatch(), r.g.split.index
		defer to.Close()
	}
	if err := from.CommitSplit([]uint32{machinePart}, to); err != nil {
		w.fail("%s: %v", r, err)
	}
	r.moved, r.lastCheckpoint, child.parent = true, nil, nil
	r.wakeArrived()
	if adopt {
		child.restart()
	}
}

// skipSplit makes a follower receive the parent's state from after the split. It discards its copy of the partition, and
// fetches the child's state from the other node.
func (r *replica) skipSplit(from *replica) {
	source := from.node.replicaOf(r.g.split.child)
	if r.moved || source.moved {
		return
	}
	r.g.w.eventCounts["skipped splits"]++
	r.leave(false)
	r.applied = from.applied
	child := r.node.replicaOf(source.g)
	child.restoreCheckpoint(source.checkpoint())
	child.restart()
	r.schedule()
}

// createSpace gives a replica an empty space.
func (r *replica) createSpace() {
	r.whole = r.g.w.newSpace()
	r.space = r.whole.Part(machinePart)
}

func (w *world) newSpace() *storage.Space {
	space, err := w.store.Space(object.RaftGroupID(spaces.Add(1)))
	if err != nil {
		panic(err)
	}
	return space
}

// allRaftGroups returns the current Raft groups, followed by those that their partitions have left.
func (w *world) allRaftGroups() []*raftGroup {
	return append(w.raftGroups[:len(w.raftGroups):len(w.raftGroups)], w.parents...)
}

// serving returns the replica from which the node serves a partition or the oracle, or nil if it has none. That is a
// replica of a parent if the node has yet to apply a split.
func (n *node) serving(id object.RaftGroupID) *replica {
	r := n.replicaOf(n.w.raftGroups[id])
	for r != nil && r.parent != nil {
		r = r.parent
	}
	return r
}

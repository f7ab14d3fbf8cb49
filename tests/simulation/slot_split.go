package main

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions/state"
)

// During a slot split, each replica of the source keeps the new partition in a second store. The simulation has one
// partition in each Raft group, so the new partition gets its own Raft group as soon as it is complete.

// addSlotSplits makes the cluster add partitions while clients use and move hash-placed objects.
func (p *plan) addSlotSplits(r *rand.Rand) {
	p.SlotSplits, p.SlotSplitAt = 1+r.IntN(3), r.Int64N(20_000)
	if p.Related == 0 { // related keys must be the last ones
		for range 3 {
			p.Keys = append(p.Keys, keyPlan{Static: true, Permanent: r.IntN(3) > 0})
		}
	}
	later := *p // for operations on the new partitions and keys
	if later.Partitions += p.SlotSplits; p.Related > 0 {
		later.Keys = p.Keys[:p.Related]
	}
	for i := range p.Clients {
		c := &p.Clients[i]
		for range 4 {
			t := later.transaction(r, true)
			for n := range t.Ops {
				if t.Way != wayMove { // an assignment would wait for the partition
					t.Ops[n].To = 1 + r.IntN(p.Partitions)
				}
			}
			c.Transactions = slices.Insert(c.Transactions, r.IntN(len(c.Transactions)+1), t)
		}
	}
}

// oracleCatalog returns the catalog of an oracle replica.
func oracleCatalog(r *replica) *catalog.Snapshot { return r.machine.(*oraclestate.Machine).Snapshot() }

// learnCatalog updates the node's list of partitions and its slots, unless it has newer ones.
func (n *node) learnCatalog(snap *catalog.Snapshot) {
	if snap.Version > n.catalog.Version {
		n.catalog = snap
	}
}

// home returns the home of key k according to the node's catalog.
func (n *node) home(k int) object.PartitionID {
	return n.catalog.Home(n.w.table(k), n.w.id(k)).Partition
}

// allPartitions returns the IDs of the partitions in the node's catalog.
func (n *node) allPartitions() (ids []object.PartitionID) {
	for _, p := range n.catalog.Partitions {
		ids = append(ids, p.ID)
	}
	return ids
}

// refreshCatalog fetches the catalog after a partition has rejected the node's layout. Any lookup returns it.
func (n *node) refreshCatalog(t *task) {
	t.w.eventCounts["old layouts"]++
	t.sleep(between(t.rng, 100, 1500))
	_, _ = n.lookUpLocation(t, 0)
}

// needsSlotSplit reports whether the oracle has to begin or continue a slot split.
func needsSlotSplit(snap *catalog.Snapshot) bool {
	return snap.Cluster.SlotSplit != nil || len(snap.Partitions) < snap.Cluster.Settings.Partitions
}

// driveSlotSplit begins a slot split, or executes its current phase.
func driveSlotSplit(t *task, r *replica) error {
	m, snap := r.machine.(*oraclestate.Machine), oracleCatalog(r)
	s := snap.Cluster.SlotSplit
	switch {
	case !needsSlotSplit(snap):
		return nil
	case s == nil:
		return drivePropose(t, r, &oraclestate.BeginSlotSplit{Source: oraclestate.SplitSources(snap)[0], New: snap.Layout() + 1})
	}
	advance := &oraclestate.AdvanceSlotSplit{New: s.New, From: s.Phase}
	var reached command.SplitState
	step := func(step command.SplitStep, slots ...object.HashSlot) error {
		outcome, err := driveExecute(t, r, s.Source, &command.SplitSlots{Step: step, Version: s.Version, To: s.New, Slots: slots})
		if err == nil {
			reached = outcome.(*command.SplitResult).State
		}
		return err
	}
	movePinned := func(back bool) error {
		return m.PinnedCommands(context.Background(), s, back, func(c *oraclestate.MovePinned) error { return drivePropose(t, r, c) })
	}
	var err error
	switch s.Phase {
	case catalog.SplitDraining:
		if !m.SplitDrained() {
			return nil
		}
		advance.Slots = oraclestate.ChooseSlots(snap, new(catalog.SlotSet), s.Source) // including pinned slots
	case catalog.SplitCopying:
		for err = step(command.SplitBegin, s.Slots...); err == nil && reached < command.SplitHandedOver; {
			if reached == command.SplitCaughtUp && t.rng.IntN(3) > 0 {
				err = step(command.SplitSwitch)
			} else {
				err = step(command.SplitCopy)
			}
		}
	case catalog.SplitCleaningUp:
		for err = movePinned(false); err == nil && reached < command.SplitDone; {
			err = step(command.SplitPurge)
		}
		if err == nil {
			err = movePinned(true)
		}
	}
	if err != nil {
		return err
	}
	return drivePropose(t, r, advance)
}

// applyEntry applies a log entry. Copy steps of a slot split are also applied to the new partition.
func (r *replica) applyEntry(e replication.Entry, batch *storage.Batch) (results []any, err error) {
	m, isPartition := r.machine.(*state.Machine)
	if !isPartition || r.addedSpace == nil {
		return r.machine.Apply(e, batch)
	}
	m.BeginEntry(e, batch)
	defer m.FinishEntry()
	for _, encoded := range e.Commands {
		c, err := command.DecodeCommand(encoded)
		if err != nil {
			return nil, err
		}
		var result any
		if b, ok := c.Body.(*command.SplitSlots); ok && b.Step == command.SplitCopy {
			result, err = r.copySlots(m, b.To, e, encoded)
		} else {
			result, err = m.Execute(encoded)
		}
		if err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

// copySlots executes a copy step as a single-entry commit of the source and the new partition.
func (r *replica) copySlots(source *state.Machine, to object.PartitionID, e replication.Entry, encoded []byte) (any, error) {
	w, added := r.g.w, state.New(to, state.Limits{}, state.Events{})
	if err := added.Open(r.addedSpace); err != nil {
		return nil, err
	}
	batch := r.addedSpace.NewBatch()
	defer batch.Close()
	added.BeginEntry(e, batch)
	vote, sends, err1 := source.Consider(encoded, nil)
	_, receives, err2 := added.Consider(encoded, []any{vote})
	result, err3 := source.Decide(sends && receives, nil)
	_, err4 := added.Decide(sends && receives, []any{result})
	added.FinishEntry()
	if err := errors.Join(err1, err2, err3, err4); err != nil || !sends || !receives {
		return result, err
	}
	if err := batch.Commit(storage.NoSync); err != nil || result.(*command.SplitResult).State != command.SplitHandedOver {
		return result, err
	}
	complete := &checkpoint{index: e.Index, content: w.contentOf(r.addedSpace)}
	if len(w.raftGroups) == int(to) { // no other replica has applied this entry yet
		w.startAddedPartition(to, complete)
	}
	w.replaceContent(r.addedSpace, nil)
	return result, nil
}

// startAddedPartition starts the Raft group of a new partition, whose log continues that of its source.
func (w *world) startAddedPartition(id object.PartitionID, from *checkpoint) {
	w.tracef("partition %d is complete", id)
	w.eventCounts["slot splits"]++
	w.addRaftGroup(object.RaftGroupID(id))
	g := w.partition(id)
	g.log = make([]logEntry, from.index)
	g.elect(nil)
	for _, r := range g.replicas {
		r.restoreCheckpoint(from)
		r.open()
		r.down = r.node.down
	}
	g.campaign()
}

// checkHomes checks that each hash-placed object is where the oracle would send a request for it.
func (w *world) checkHomes(where []object.PartitionID) {
	m := w.oracleGroup().leader.machine.(*oraclestate.Machine)
	for k, p := range where {
		listed, _, err := m.Locate([]object.ID{w.directoryID(k)})
		if err != nil {
			w.fail("%v", err)
		} else if want := cmp.Or(listed[0].Partition, m.Home(w.directoryID(k))); p != 0 && w.keys[k].Static && p != want {
			w.fail("object %d is in partition %d, but belongs in partition %d", k, p, want)
		}
	}
}

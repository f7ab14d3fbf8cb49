package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// plan describes the clients, transactions and faults of a run. It is generated from a seed, or read from the file
// of a minimised failure. The same plan always produces the same run.
type plan struct {
	// Found describes the bug that the plan exposed, if the plan is kept as a regression test.
	Found      string       `json:"found,omitempty"`
	Seed       uint64       `json:"seed"`
	Partitions int          `json:"partitions"`
	Nodes      int          `json:"nodes"`
	Keys       []keyPlan    `json:"keys"`
	Clients    []clientPlan `json:"clients"`
	Faults     []fault      `json:"faults"`
	// Loss and Duplication are the probabilities that a message is lost or delivered twice. Slow is the probability
	// that a delay is much longer than usual.
	Loss        float64 `json:"loss"`
	Duplication float64 `json:"twice"`
	Slow        float64 `json:"slow"`
	// CoordinatorCrash is the probability that a coordinator's node crashes before each step.
	CoordinatorCrash float64 `json:"stumble"`
	// Locked is the probability that a move finds an object or a placement group locked.
	Locked float64 `json:"locked,omitempty"`
	// Checkpoints lets a crash lose recently applied entries, which are then applied again.
	Checkpoints bool `json:"checkpoints"`
	// Group is the number of rows of a placement group that a move transfers in one step. Each placement group has
	// up to four rows. If Group is 0, the tables do not use placement groups.
	Group int `json:"group,omitempty"`
	// Related is the first key of the objects that are related by constraints, or 0 if the plan has no such objects.
	Related int `json:"related,omitempty"`
	// Following is the first key of the rows that follow their parents, or 0 if the plan has no such rows.
	Following int `json:"followers,omitempty"`
	// SlotSplits is the number of partitions that the cluster adds, starting at SlotSplitAt microseconds.
	SlotSplits  int   `json:"slotSplits,omitempty"`
	SlotSplitAt int64 `json:"slotSplitAt,omitempty"`
	// Reference is true if the cluster has a reference table.
	Reference bool `json:"reference,omitempty"`
}

// keyPlan describes an object that the clients use.
type keyPlan struct {
	Static bool `json:"static,omitempty"`
	// Permanent objects exist from the start and are never deleted.
	Permanent bool `json:"lasting,omitempty"`
}

// clientPlan lists the transactions that one client runs, in order.
type clientPlan struct {
	Node         int               `json:"node"`
	Transactions []transactionPlan `json:"transactions"`
}

// transactionPlan describes one transaction or move.
type transactionPlan struct {
	Way transactionKind `json:"way"`
	Ops []opPlan        `json:"ops"`
	// Pause is the maximum time in microseconds that the client waits before the transaction and between its
	// statements.
	Pause int64 `json:"pause,omitempty"`
	// ByPolicy means that a placement policy requests the move. It then has a reason for each ID, and keeps pins.
	ByPolicy bool `json:"by_policy,omitempty"`
}

// transactionKind selects how a transaction is executed.
type transactionKind string

const (
	waySingle    transactionKind = "single"    // one Write or Read of one object
	wayWrites    transactionKind = "writes"    // one statement that writes several objects
	wayReads     transactionKind = "reads"     // one statement that reads several objects, from a snapshot
	wayScan      transactionKind = "scan"      // reads all objects of a table from a snapshot
	waySweep     transactionKind = "sweep"     // appends to all objects of a table
	waySession   transactionKind = "session"   // BEGIN, statements, COMMIT
	wayRollback  transactionKind = "rollback"  // BEGIN, statements, ROLLBACK
	wayScanWrite transactionKind = "scanwrite" // BEGIN, a scan, writes, COMMIT
	wayRelated   transactionKind = "related"   // changes an order or a line and enforces the constraints
	wayFollowing transactionKind = "follower"  // inserts, deletes, re-parents or reads following rows
	wayMove      transactionKind = "move"      // moves objects; not a transaction

	wayWriteCopies transactionKind = "writecopies" // writes rows of the reference table and all their copies
	wayReadCopy    transactionKind = "readcopy"    // reads rows from one copy of the reference table
)

// opPlan describes one operation.
type opPlan struct {
	Do  opKind `json:"do"`
	Key int    `json:"key"`
	// To is the destination partition of a created or moved object.
	To int `json:"to,omitempty"`
	// Strict makes the whole statement fail if the object to create already exists.
	Strict bool `json:"strict,omitempty"`
	// Label is the label that the operation gives to an order.
	Label int `json:"label,omitempty"`
}

type opKind string

const (
	doRead   opKind = "read"
	doAppend opKind = "append"
	doCreate opKind = "create"
	doDelete opKind = "delete"
	doMove   opKind = "move"
)

// fault is a failure that is injected at a given time.
type fault struct {
	Kind   faultKind `json:"kind"`
	At     int64     `json:"at"`            // microseconds
	For    int64     `json:"for,omitempty"` // microseconds
	A      int       `json:"a"`             // a node or a Raft group, depending on Kind
	B      int       `json:"b,omitempty"`   // a second node; -1 means all other nodes
	OneWay bool      `json:"oneWay,omitempty"`
}

type faultKind string

const (
	faultCrash    faultKind = "crash"    // node A crashes
	faultElection faultKind = "election" // Raft group A elects a leader
	faultNetsplit faultKind = "netsplit" // node A is cut off from node B
	faultInstall  faultKind = "install"  // a follower of Raft group A installs another replica's state
	faultPause    faultKind = "pause"    // node A is paused
	faultAll      faultKind = "all"      // all nodes crash
	faultSplit    faultKind = "split"    // partition A moves to a new Raft group, and the old leader lags
	faultNone     faultKind = "none"     // the fault was removed during minimisation
)

// delay returns a random delay between from and to. With probability Slow, the upper bound is 30 times as high.
func (p *plan) delay(r *rand.Rand, from, to micros) micros {
	if r.Float64() < p.Slow {
		to *= 30
	}
	return between(r, from, to)
}

// newPlan generates a plan from a seed.
func newPlan(seed uint64) *plan {
	r := rand.New(rand.NewPCG(seed, 0x5eed))
	p := &plan{
		Seed: seed, Partitions: 1 + r.IntN(3), Nodes: 3,
		Checkpoints: r.IntN(3) == 0,
	}
	if r.IntN(2) == 0 {
		p.Loss, p.Duplication = []float64{0, 0.01, 0.05}[r.IntN(3)], []float64{0, 0.02, 0.1}[r.IntN(3)]
	}
	p.CoordinatorCrash = []float64{0, 0.002, 0.02}[r.IntN(3)]
	p.Slow = []float64{0, 0.01, 0.05}[r.IntN(3)]
	for range 2 + r.IntN(4) {
		p.Keys = append(p.Keys, keyPlan{Static: r.IntN(2) == 0, Permanent: r.IntN(3) > 0})
	}
	moves := r.IntN(3) > 0
	for c := range 2 + r.IntN(4) {
		client := clientPlan{Node: c % p.Nodes}
		for range 2 + r.IntN(6) {
			client.Transactions = append(client.Transactions, p.transaction(r, moves))
		}
		p.Clients = append(p.Clients, client)
	}
	p.faults(r)
	if r.IntN(3) == 0 {
		p.Group = 1 + r.IntN(4)
		if r.IntN(2) == 0 {
			p.addPlacementGroupChanges(r)
		}
		if r.IntN(2) == 0 {
			p.addPlacementGroupMoves(r)
		}
	}
	if r.IntN(4) == 0 {
		p.addConstraintOps(r)
	}
	p.Locked = []float64{0, 0.2, 0.4}[r.IntN(3)]
	if r.IntN(4) == 0 {
		p.addSlotSplits(r)
	}
	p.addRaftGroupSplits()
	p.addBatchedGroupMoves()
	p.addFollowingOps()
	p.addReferenceTable()
	return p
}

// addPlacementGroupMoves makes clients repeatedly move a placement group of several objects while other clients use
// it.
func (p *plan) addPlacementGroupMoves(r *rand.Rand) {
	static := r.IntN(2) == 0
	for len(p.Keys) < placementGroupRows {
		p.Keys = append(p.Keys, keyPlan{Static: static, Permanent: true})
	}
	p.Group, p.Partitions = 1, max(2, p.Partitions)
	for i := range p.Clients {
		c := &p.Clients[i]
		for range 3 {
			t := transactionPlan{Way: wayMove, Pause: r.Int64N(8000), Ops: []opPlan{{Do: doMove, Key: r.IntN(len(p.Keys)), To: 1 + r.IntN(p.Partitions)}}}
			c.Transactions = slices.Insert(c.Transactions, r.IntN(len(c.Transactions)+1), t)
		}
	}
}

// addPlacementGroupChanges makes clients transfer objects between placement groups, like an UPDATE of the placement
// group's columns. One transaction deletes the old object and creates the new one.
func (p *plan) addPlacementGroupChanges(r *rand.Rand) {
	for len(p.Keys) < 2*placementGroupRows {
		p.Keys = append(p.Keys, keyPlan{Static: r.IntN(2) == 0})
	}
	for i := range p.Clients {
		from, to := r.IntN(placementGroupRows), placementGroupRows+r.IntN(placementGroupRows)
		if r.IntN(2) == 0 {
			from, to = to, from
		}
		if p.Keys[from].Permanent || p.Keys[to].Permanent {
			continue
		}
		c := &p.Clients[i]
		at := r.IntN(len(c.Transactions) + 1)
		c.Transactions = slices.Insert(c.Transactions, at, transactionPlan{Way: waySession, Ops: []opPlan{
			{Do: doDelete, Key: from}, {Do: doCreate, Key: to, To: 1 + r.IntN(p.Partitions)},
		}})
	}
}

func (p *plan) transaction(r *rand.Rand, moves bool) transactionPlan {
	ways := []transactionKind{
		waySingle, waySingle, waySingle, wayWrites, wayWrites, waySession, waySession, waySession,
		wayReads, wayScan, waySweep, wayRollback, waySession, wayScanWrite,
	}
	if moves {
		ways = append(ways, wayMove, wayMove, wayMove)
	}
	t := transactionPlan{Way: ways[r.IntN(len(ways))]}
	if r.IntN(3) == 0 {
		t.Pause = r.Int64N(8000)
	}
	n := 1
	switch t.Way {
	case wayWrites, wayReads, wayMove:
		n = 1 + r.IntN(3)
	case waySession, wayRollback:
		n = 1 + r.IntN(4)
	}
	for _, k := range r.Perm(len(p.Keys))[:min(n, len(p.Keys))] {
		t.Ops = append(t.Ops, p.op(r, t.Way, k))
		if t.Way == waySession && r.IntN(3) == 0 {
			t.Ops = append(t.Ops, p.op(r, t.Way, k)) // a second operation on the same key
		}
	}
	return t
}

func (p *plan) op(r *rand.Rand, how transactionKind, k int) opPlan {
	op := opPlan{Key: k, To: 1 + r.IntN(p.Partitions), Do: doAppend}
	switch how {
	case wayMove:
		op.Do = doMove
		return op
	case wayReads, wayScan:
		op.Do = doRead
		return op
	case waySweep, wayScanWrite:
		return op
	case wayWrites:
	default:
		if r.IntN(2) == 0 {
			op.Do = doRead
			return op
		}
	}
	if !p.Keys[k].Permanent && r.IntN(3) > 0 {
		op.Do = []opKind{doCreate, doDelete, doCreate}[r.IntN(3)]
		op.Strict = how == wayWrites && op.Do == doCreate && r.IntN(2) == 0
	}
	return op
}

func (p *plan) faults(r *rand.Rand) {
	if r.IntN(4) == 0 {
		return
	}
	kinds := []faultKind{faultCrash, faultCrash, faultElection, faultElection, faultElection, faultNetsplit, faultInstall, faultInstall, faultAll, faultPause, faultPause}
	for range 1 + r.IntN(6) {
		f := fault{Kind: kinds[r.IntN(len(kinds))], At: r.Int64N(60_000), For: 500 + r.Int64N(40_000)}
		switch f.Kind {
		case faultCrash:
			f.A = r.IntN(p.Nodes)
		case faultPause:
			f.A = r.IntN(p.Nodes)
			f.For *= 1 + r.Int64N(4)
		case faultNetsplit:
			f.A, f.B = r.IntN(p.Nodes), r.IntN(p.Nodes+1)-1
			f.OneWay = r.IntN(3) == 0
		case faultElection, faultInstall:
			f.A = r.IntN(p.Partitions + 1)
		}
		p.Faults = append(p.Faults, f)
	}
}

// String returns a multi-line description of the plan.
func (p *plan) String() string {
	s := fmt.Sprintf("seed %d: %d partitions, %d nodes, loss %v, duplication %v, slow %v, coordinator crash %v, checkpoints %v, group %d\n",
		p.Seed, p.Partitions, p.Nodes, p.Loss, p.Duplication, p.Slow, p.CoordinatorCrash, p.Checkpoints, p.Group)
	if p.SlotSplits > 0 {
		s += fmt.Sprintf("  %d slot splits from %.3f ms on\n", p.SlotSplits, float64(p.SlotSplitAt)/1000)
	}
	for k, key := range p.Keys {
		s += fmt.Sprintf("  object %d: static %v, permanent %v\n", k, key.Static, key.Permanent)
	}
	for c := range p.Clients {
		if len(p.Clients[c].Transactions) == 0 {
			continue
		}
		s += fmt.Sprintf("  client %d on node %d:\n", c, p.Clients[c].Node+1)
		for _, t := range p.Clients[c].Transactions {
			s += fmt.Sprintf("    %s", t.Way)
			for _, o := range t.Ops {
				s += fmt.Sprintf(" %s(%d", o.Do, o.Key)
				if o.Do == doMove || o.Do == doCreate {
					s += fmt.Sprintf(" -> p%d", o.To)
				}
				s += ")"
			}
			s += "\n"
		}
	}
	for _, f := range p.Faults {
		if f.Kind == faultNone {
			continue
		}
		s += fmt.Sprintf("  fault: %s %d/%d at %.3f ms for %.3f ms, one way %v\n", f.Kind, f.A, f.B, float64(f.At)/1000, float64(f.For)/1000, f.OneWay)
	}
	return s
}

package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// TestTransactModel runs coordinators, moves and single writes against three partitions. Their commands are
// delivered in any order, several per log entry, some twice and some never. Partitions restart, and coordinators
// vanish so that their transactions must be recovered. Some transactions use a single-entry commit, sometimes
// together with the oracle. The test checks that:
//
//   - no update is lost, and a transaction takes effect in all of its partitions or in none;
//   - there is exactly one copy of each object;
//   - no waiting command is overtaken, and the lock queue drains;
//   - a repeated command gets the same result and has no second effect;
//   - a single-entry commit holds no lock, leaves no transaction record and never waits;
//   - replicas that apply the same log store the same bytes, even with different batches and restarts, and with no
//     staged effects cached in memory.
func TestTransactModel(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	counts := make(map[string]int)
	for _, seed := range modelSeeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runTransactModel(t, seed, *modelSteps, counts) })
	}
	for _, what := range []string{
		"committed", "aborted", "conflict", "locked", "waited", "moved", "recovered", "direct",
		"joint", "joint of 3", "joint, locked", "joint, in conflict", "joint, then not",
		"joint, placed", "joint again", "joint again, restarted", "joints in one entry",
	} {
		if counts[what] == 0 {
			t.Errorf("nothing was %s", what)
		}
	}
	t.Logf("%v", counts)
}

// bank holds the partitions, the simulated network and the expected account values.
type bank struct {
	t       *testing.T
	rnd     *rand.Rand
	parts   map[object.PartitionID]*fixture
	outbox  map[object.PartitionID][]*sent
	history map[object.PartitionID][]*sent
	waiting map[object.PartitionID][]*sent
	next    uint64 // counter for transaction ids and location versions
	at      map[int]object.Location
	moving  map[int]bool
	values  map[int]int // account values after the applied changes
	want    map[int]int // account values after the decided changes
	open    []*attempted
	// committed lists the transactions that were decided as committed. Their results may arrive later.
	committed []*attempted
	changes   []change // made by the log entry being delivered
	// joints holds the single-entry commits in flight, and pastJoints the delivered ones. jointly is the set of
	// transactions that have only been attempted as single-entry commits.
	singleEntry        int // percentage of transactions that use a single-entry commit
	joints, pastJoints []*together
	jointly            map[object.TransactionID]bool
	counts             map[string]int
	trace              []string
}

// sent is a command that is in flight or has been delivered.
type sent struct {
	c           *command.Command
	to          object.PartitionID
	holds       bool // its transaction may already hold locks in the partition
	answer      func(any)
	first       []byte // the first result, encoded
	pending     *PendingCommand
	singleEntry *together // the single-entry commit that it belongs to, if any
}

// together is one attempt at a single-entry commit.
type together struct {
	a      *attempted
	bodies map[object.PartitionID]*command.Prepare
	sent   []*sent
	oracle *command.AssignResult // the oracle's result; nil if it takes no part
	// restarts is the number of partition restarts before the attempt was first delivered.
	restarts int
}

// change records an object's value before and after a write.
type change struct{ id, before, after int }

// attempted is a transaction in flight.
type attempted struct {
	id      object.TransactionID
	parts   map[object.PartitionID]*participantState
	votes   int
	no      bool
	decided bool
	commit  bool
}

type participantState struct {
	voted, yes, finalized bool
	changes               []change
}

const bankObjects = 9

func runTransactModel(t *testing.T, seed uint64, steps int, counts map[string]int) {
	b := &bank{
		t: t, rnd: rand.New(rand.NewPCG(seed, 1)), next: 100,
		parts: make(map[object.PartitionID]*fixture), outbox: make(map[object.PartitionID][]*sent),
		history: make(map[object.PartitionID][]*sent), waiting: make(map[object.PartitionID][]*sent),
		at: make(map[int]object.Location), moving: make(map[int]bool), values: make(map[int]int), want: make(map[int]int),
		singleEntry: 40 + 25*int(seed%3), counts: make(map[string]int), jointly: make(map[object.TransactionID]bool),
	}
	defer func() {
		if t.Failed() {
			for _, line := range b.trace[max(0, len(b.trace)-80):] {
				t.Log(line)
			}
			t.Logf("to reproduce: go test -run TestTransactModel ./partitions/state -model.seed=%d -model.steps=%d", seed, steps)
		}
	}()
	for p := object.PartitionID(1); p <= modelPartitions; p++ {
		b.parts[p] = newFixture(t, p)
		b.parts[p].unacknowledged = true
	}
	for p := 1; p <= modelPartitions; p++ {
		b.values[comer+p], b.want[comer+p] = absent, absent
	}
	for id := range bankObjects {
		p := object.PartitionID(id%modelPartitions) + 1
		b.at[id] = object.Location{Partition: p, Version: 10}
		b.values[id], b.want[id] = 100, 100
		b.parts[p].says("create", create(directoryTable, id, 100, 10), "1")
	}
	for range steps {
		b.step()
	}
	b.drain()
	b.finish()
	for what, n := range b.counts {
		counts[what] += n
	}
}

func (b *bank) note(format string, args ...any) {
	b.trace = append(b.trace, fmt.Sprintf(format, args...))
}

func (b *bank) step() {
	switch n := b.rnd.IntN(100); {
	case n < 8:
		b.write()
	case n < 22:
		b.transact()
	case n < 25:
		b.move()
	case n < 29:
		b.recover()
	case n < 32:
		p := b.anyPartition()
		b.note("restart p%d", p)
		b.counts["restarted"]++
		b.restart(p)
	case n < 43:
		b.deliverSingleEntry()
	default:
		b.deliver(b.anyPartition())
	}
}

func (b *bank) anyPartition() object.PartitionID {
	return object.PartitionID(b.rnd.IntN(modelPartitions)) + 1
}

func (b *bank) transactionID() object.TransactionID {
	b.next++
	return object.TransactionID{Node: "c", Incarnation: 1, Sequence: b.next}
}

// send queues a command for delivery.
func (b *bank) send(to object.PartitionID, body command.Body, holds bool, answer func(any)) *sent {
	s := &sent{c: b.parts[to].command(body), to: to, holds: holds, answer: answer}
	b.outbox[to] = append(b.outbox[to], s)
	return s
}

func (b *bank) target(id int) command.Target {
	l := b.at[id]
	return command.Target{ID: idOf(directoryTable, id), Version: l.Version, Arriving: true}
}

// add returns the command for UPDATE SET n = n + d RETURNING n, id.
func (b *bank) add(id, d int) *command.Write {
	return &command.Write{Kind: command.Update, Table: directoryTable, Schema: schemaVersion, Targets: []command.Target{b.target(id)},
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{
			Set:     []command.Assignment{{Column: 1, Value: must(expr.NewOperator("+", columnN, expr.NewConst(datum.NewInt(int64(d)), datum.Int4)))}},
			Project: []expr.Expr{columnN, expr.NewColumn(0, datum.Int4, "id")},
		})}
}

// added returns the changes that an update built by add has made.
func (b *bank) added(w *command.Write, r *command.Result) (list []change) {
	d := b.delta(w)
	for _, row := range r.Rows {
		v, err := datum.DecodeTuple(row, nil)
		if err != nil {
			b.t.Fatal(err)
		}
		n := int(v[0].Int())
		list = append(list, change{int(v[1].Int()), n - d, n})
	}
	return list
}

// In addition to the accounts, each partition has one object that is repeatedly created and deleted.
const (
	comer   = 100 // the object's id is comer plus its partition number
	present = 5
	absent  = -1
)

// come returns a Write that creates the partition's extra object, or deletes it if it exists.
func (b *bank) come(p object.PartitionID) *command.Write {
	id := comer + int(p)
	w := create(directoryTable, id, present, 10)
	if _, found, err := (objects.Store{Reader: b.parts[p].space}).Object(idOf(directoryTable, id)); err != nil {
		b.t.Fatal(err)
	} else if found {
		w = remove(directoryTable, id, 10)
	}
	w.Schema = schemaVersion
	return w
}

// did returns the changes that a transaction's Write has made.
func (b *bank) did(w *command.Write, r *command.Result) []change {
	switch {
	case w.Kind == command.Update:
		return b.added(w, r)
	case r.Affected == 0:
		return nil
	case w.Kind == command.Create:
		return []change{{keyOf(w.Targets[0].ID), absent, present}}
	}
	return []change{{keyOf(w.Targets[0].ID), present, absent}}
}

// write sends a single update outside any transaction.
func (b *bank) write() {
	id, d := b.rnd.IntN(bankObjects), 1+b.rnd.IntN(3)
	w := b.add(id, d)
	b.send(b.at[id].Partition, w, false, func(o any) {
		for _, c := range b.added(w, o.(*command.Result)) {
			b.want[c.id] += d
			b.changes = append(b.changes, c)
		}
	})
}

// transact begins a transfer between random objects. Either the partitions compute the new values, or the
// coordinator computes them from its reads, which may include a range.
func (b *bank) transact() {
	if len(b.open) > 12 {
		return
	}
	a := &attempted{id: b.transactionID(), parts: make(map[object.PartitionID]*participantState)}
	bodies := make(map[object.PartitionID]*command.Prepare)
	part := func(p object.PartitionID) (*command.Prepare, *participantState) {
		if bodies[p] == nil {
			bodies[p] = &command.Prepare{Transaction: a.id, Part: command.TransactionPart{Tables: bothTables[:1]}, Wait: b.rnd.IntN(3) == 0}
			a.parts[p] = &participantState{}
		}
		return bodies[p], a.parts[p]
	}
	ids := b.rnd.Perm(bankObjects)[:1+b.rnd.IntN(3)]
	computed := b.rnd.IntN(2) == 0
	left := 0
	for i, id := range ids {
		d := b.rnd.IntN(7) - 3
		if left -= d; i == len(ids)-1 {
			d += left
		}
		body, s := part(b.at[id].Partition)
		if computed || d == 0 {
			r, found := b.read(id)
			if !found {
				continue
			}
			e := command.Effect{Target: b.target(id), Kind: command.EffectNone, Revision: r.Revision}
			if n := numberOf(b.t, r.Row); d != 0 && n+d < 1000 {
				e.Kind, e.Row = command.EffectPut, rowOf(id, n+d, "s")
				s.changes = append(s.changes, change{id, n, n + d})
			}
			body.Part.Effects = append(body.Part.Effects, e)
			continue
		}
		body.Part.Writes = append(body.Part.Writes, b.add(id, d))
	}
	if len(bodies) == 0 {
		return
	}
	if b.rnd.IntN(5) == 0 {
		p := b.anyPartition()
		body, _ := part(p)
		body.Part.Ranges = append(body.Part.Ranges, b.readRange(p))
	}
	if b.rnd.IntN(5) == 0 {
		p := b.anyPartition()
		body, _ := part(p)
		body.Part.Writes = append(body.Part.Writes, b.come(p))
	}
	if b.rnd.IntN(8) == 0 {
		p := b.anyPartition()
		body, _ := part(p)
		w := b.add(0, 1+b.rnd.IntN(2))
		w.Targets, w.Spans = nil, []command.Span{spanOf(directoryTable, b.rnd.IntN(4), 4+b.rnd.IntN(8))}
		body.Part.Writes = append(body.Part.Writes, w)
	}
	participants := slices.Sorted(maps.Keys(bodies))
	for _, body := range bodies {
		body.Participants = participants
	}
	b.note("%v at %v wants %v", a.id, participants, ids)
	if len(participants) > 1 && b.rnd.IntN(100) < b.singleEntry {
		b.attemptSingleEntry(a, bodies)
		return
	}
	b.attempt(a, bodies)
}

// attempt sends each part of a transaction as a separate Prepare.
func (b *bank) attempt(a *attempted, bodies map[object.PartitionID]*command.Prepare) {
	b.open = append(b.open, a)
	for _, p := range slices.Sorted(maps.Keys(bodies)) {
		body := bodies[p]
		if n := len(body.Part.Writes); n > 1 && b.rnd.IntN(3) == 0 { // split the part into two commands
			first := *body
			first.Part.Writes, first.More = body.Part.Writes[:1], true
			body.Part = command.TransactionPart{Writes: body.Part.Writes[1:]}
			body.Continues = true
			b.send(p, &first, false, func(o any) {
				v := o.(*command.Vote)
				b.vote(a, p, &first, v)
				if v.Yes() {
					b.send(p, body, true, func(o any) { b.vote(a, p, body, o.(*command.Vote)) })
				}
			})
			continue
		}
		b.send(p, body, false, func(o any) { b.vote(a, p, body, o.(*command.Vote)) })
	}
}

// attemptSingleEntry queues a transaction as a single-entry commit.
func (b *bank) attemptSingleEntry(a *attempted, bodies map[object.PartitionID]*command.Prepare) {
	j := &together{a: a, bodies: bodies}
	if b.rnd.IntN(2) == 0 && slices.ContainsFunc(slices.Collect(maps.Values(bodies)), hasCreate) {
		j.oracle = new(command.AssignResult)
		if b.rnd.IntN(3) > 0 {
			b.next++
			j.oracle.Version = object.LocationVersion(b.next)
		}
	}
	for _, p := range slices.Sorted(maps.Keys(bodies)) {
		body := *bodies[p]
		body.Wait = false
		if j.oracle != nil {
			body.Placed, body.Part.Writes = true, unplaced(body.Part.Writes)
		}
		j.sent = append(j.sent, &sent{c: b.parts[p].command(&body), to: p, answer: func(any) {}, singleEntry: j})
	}
	b.jointly[a.id] = true
	b.joints = append(b.joints, j)
}

func hasCreate(b *command.Prepare) bool {
	return slices.ContainsFunc(b.Part.Writes, func(w *command.Write) bool { return w.Kind == command.Create })
}

// unplaced returns a copy of writes in which the creates have no location version.
func unplaced(writes []*command.Write) []*command.Write {
	writes = slices.Clone(writes)
	for i, w := range writes {
		if w.Kind == command.Create {
			one := *w
			one.Targets = slices.Clone(w.Targets)
			one.Targets[0].Version = 0
			writes[i] = &one
		}
	}
	return writes
}

// votes processes the results of a single-entry commit, and reports whether it was applied.
func (b *bank) votes(j *together, votes []any) (markApplied bool) {
	a, locked := j.a, false
	markApplied = true
	for i, o := range votes {
		v := o.(*command.Vote)
		b.note("%v at p%d, jointly: %s", a.id, j.sent[i].to, voteText(v))
		markApplied = markApplied && v.Yes()
		switch {
		case v.Rejection != nil && v.Rejection.Reason == command.Locked:
			locked = true
		case v.Conflict != nil:
			b.counts["joint, in conflict"]++
		}
	}
	switch {
	case markApplied:
		b.counts["joint"]++
		b.counts[fmt.Sprintf("joint of %d", len(votes))]++
		if j.oracle != nil {
			b.counts["joint, placed"]++
		}
	case locked && b.rnd.IntN(4) == 0:
		b.counts["joint, then not"]++
		delete(b.jointly, a.id)
		b.attempt(a, j.bodies)
		return false
	case locked:
		b.counts["joint, locked"]++
	}
	for i, s := range j.sent {
		if participantState := a.parts[s.to]; markApplied {
			for n, r := range votes[i].(*command.Vote).Results {
				participantState.changes = append(participantState.changes, b.did(j.bodies[s.to].Part.Writes[n], r)...)
			}
			b.markApplied(participantState)
		}
	}
	b.done(a, markApplied)
	return markApplied
}

// read looks up an object directly in its partition's store, ignoring locks.
func (b *bank) read(id int) (objects.Record, bool) {
	r, found, err := objects.Store{Reader: b.parts[b.at[id].Partition].space}.Object(idOf(directoryTable, id))
	if err != nil {
		b.t.Fatal(err)
	}
	return r, found
}

func (b *bank) readRange(p object.PartitionID) command.ReadRange {
	f := b.parts[p]
	span := spanOf(directoryTable, b.rnd.IntN(4), 4+b.rnd.IntN(8))
	var print conflicts.Fingerprint
	w, err := (&objects.LayeredView{Store: objects.Store{Reader: f.space}}).Walk(span, false)
	for err == nil {
		var ok bool
		if ok, err = w.Next(); !ok {
			break
		}
		print.Add(w.ID, w.Record.Revision)
	}
	if err != nil {
		b.t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		b.t.Fatal(err)
	}
	return command.ReadRange{Table: directoryTable, Spans: []command.Span{span}, Fingerprint: print.Summary(f.index)}
}

// vote processes a participant's vote.
func (b *bank) vote(a *attempted, p object.PartitionID, body *command.Prepare, v *command.Vote) {
	s := a.parts[p]
	b.note("%v at p%d: %s", a.id, p, voteText(v))
	switch {
	case v.Rejection != nil && v.Rejection.Reason == command.Locked:
		b.counts["locked"]++
	case v.Conflict != nil:
		b.counts["conflict"]++
	}
	if !v.Yes() {
		s.voted = true
		a.no = true
		b.decide(a)
		return
	}
	for i, r := range v.Results {
		s.changes = append(s.changes, b.did(body.Part.Writes[i], r)...)
	}
	if body.More {
		return
	}
	s.voted, s.yes = true, true
	a.votes++
	if len(a.parts) == 1 && !body.Continues {
		b.counts["direct"]++
		b.done(a, true)
		b.markApplied(s)
		return
	}
	b.decide(a)
}

// delta returns the amount by which an update built by add changes its object.
func (b *bank) delta(w *command.Write) int {
	p := must(command.DecodePushdownExpr(w.PushdownExpr))
	env := expr.Env{Row: []datum.Datum{datum.NewInt(0), datum.NewInt(0), datum.NewText("")}}
	v := must(p.Set[0].Value.Eval(&env))
	return int(v.Int())
}

// decide acts as the coordinator once all participants have voted yes or one has voted no. Sometimes the
// coordinator vanishes instead.
func (b *bank) decide(a *attempted) {
	if a.decided || a.votes < len(a.parts) && !a.no {
		return
	}
	if b.rnd.IntN(6) == 0 {
		b.note("the coordinator of %v vanishes", a.id)
		return // recover will finish the transaction
	}
	if a.no {
		for _, s := range a.parts {
			if !s.voted { // it may still be prepared; only Resolve rules that out
				return
			}
		}
	}
	b.finalize(a, !a.no)
}

func (b *bank) done(a *attempted, commit bool) {
	a.decided, a.commit = true, commit
	b.open = slices.DeleteFunc(b.open, func(o *attempted) bool { return o == a })
	if !commit {
		b.counts["aborted"]++
		return
	}
	b.counts["committed"]++
	b.committed = append(b.committed, a)
}

// finalize sends the commit or abort to all participants.
func (b *bank) finalize(a *attempted, commit bool) {
	if a.decided {
		return
	}
	b.done(a, commit)
	b.note("%v: commit %v", a.id, commit)
	left := len(a.parts)
	for _, p := range slices.Sorted(maps.Keys(a.parts)) {
		s := a.parts[p]
		body := &command.Finalize{Abort: []object.TransactionID{a.id}}
		if commit {
			body = &command.Finalize{Commit: []object.TransactionID{a.id}}
		}
		b.send(p, body, false, func(any) {
			if commit {
				b.markApplied(s)
			}
			if left--; left > 0 {
				return
			}
			for p := range modelPartitions {
				b.send(object.PartitionID(p)+1, &command.Finalize{Forget: []object.TransactionID{a.id}}, false, func(any) {})
			}
		})
	}
}

// markApplied records that a participant has applied its part.
func (b *bank) markApplied(s *participantState) {
	if !s.finalized {
		s.finalized = true
		b.changes = append(b.changes, s.changes...)
	}
}

// recover resolves a random open transaction by asking all of its participants.
func (b *bank) recover() {
	if len(b.open) == 0 {
		return
	}
	a := b.open[b.rnd.IntN(len(b.open))]
	b.note("recovery of %v", a.id)
	left, commit := len(a.parts), true
	for _, p := range slices.Sorted(maps.Keys(a.parts)) {
		b.send(p, &command.Resolve{Transaction: a.id}, false, func(o any) {
			state := o.(*command.ResolveResult).State
			b.note("%v at p%d is %v", a.id, p, state)
			commit = commit && (state == command.TransactionPrepared || state == command.TransactionCommitted)
			if left--; left == 0 && !a.decided {
				b.counts["recovered"]++
				if commit && len(a.parts) == 1 {
					for _, s := range a.parts {
						commit = s.yes
					}
				}
				b.finalize(a, commit)
			}
		})
	}
}

// move moves a random object to another partition.
func (b *bank) move() {
	id, to := b.rnd.IntN(bankObjects), b.anyPartition()
	from := b.at[id].Partition
	if b.moving[id] || from == to {
		return
	}
	b.moving[id] = true
	b.next++
	move := object.LocationVersion(b.next)
	b.send(from, departs(move, to, idOf(directoryTable, id)), false, func(o any) {
		d := o.(*command.DepartResult)
		if d.Rejection != nil || !d.Objects[0].Gone {
			b.t.Fatalf("object %d does not depart: %+v", id, d)
		}
		b.at[id] = object.Location{Partition: to, Version: move}
		b.send(to, arrives(move, d, idOf(directoryTable, id)), false, func(any) {
			b.moving[id] = false
			b.counts["moved"]++
			b.send(from, &command.CleanUpMove{Moves: []object.LocationVersion{move}}, false, func(any) {})
		})
	})
}

func (b *bank) restart(p object.PartitionID) {
	b.parts[p].reopen()
	if len(b.waiting[p]) == 0 {
		return
	}
	// The senders resend the queued commands and wait for them again.
	var again []*command.Command
	for _, s := range b.waiting[p] {
		b.parts[p].ended("waits at a restart", s.pending, "nothing")
		again = append(again, s.c)
	}
	for i, o := range b.parts[p].entry(again...) {
		b.waiting[p][i].pending = o.(*PendingCommand)
	}
}

// take removes some of a partition's in-flight commands and returns them, sometimes together with a command that
// was already delivered.
func (b *bank) take(p object.PartitionID, maximum int) (batch []*sent) {
	for range maximum {
		box := b.outbox[p]
		if len(box) == 0 {
			break
		}
		i := b.rnd.IntN(len(box))
		batch = append(batch, box[i])
		b.outbox[p] = slices.Delete(box, i, i+1)
	}
	if h := b.history[p]; len(h) > 0 && b.rnd.IntN(3) == 0 {
		batch = append(batch, h[max(0, len(h)-1-b.rnd.IntN(40))])
		if b.rnd.IntN(4) == 0 {
			batch = append(batch, batch[0])
		}
	}
	return batch
}

// deliver applies a log entry that holds some of a partition's in-flight commands and some repeated ones.
func (b *bank) deliver(p object.PartitionID) {
	batch := b.take(p, 1+b.rnd.IntN(4))
	if len(batch) == 0 {
		return
	}
	commands := make([]*command.Command, len(batch))
	for i, s := range batch {
		commands[i] = s.c
	}
	before := slices.Clone(b.waiting[p])
	var ran []*sent
	for i, o := range b.parts[p].entry(commands...) {
		if b.arrives(batch[i], o) {
			ran = append(ran, batch[i])
		}
	}
	b.afterEntry(p, append(ran, b.wake(p)...), before)
	b.chain(p)
}

// deliverSingleEntry applies a shared log entry that holds new and repeated single-entry commits, and other commands
// for their participants.
func (b *bank) deliverSingleEntry() {
	var attempts []*together
	for n := b.rnd.IntN(3); n > 0 && len(b.joints) > 0; n-- {
		i := b.rnd.IntN(len(b.joints))
		attempts = append(attempts, b.joints[i])
		b.joints = slices.Delete(b.joints, i, i+1)
	}
	if n := len(b.pastJoints); n > 0 && b.rnd.IntN(3) == 0 {
		attempts = append(attempts, b.pastJoints[max(0, n-1-b.rnd.IntN(10))])
	}
	if len(attempts) == 0 {
		return
	}
	if b.rnd.IntN(6) == 0 {
		attempts = append(attempts, attempts[0])
	}
	if len(attempts) > 1 {
		b.counts["joints in one entry"]++
	}
	var pieces [][]*sent
	participants := make(map[object.PartitionID]bool)
	for _, j := range attempts {
		pieces = append(pieces, j.sent)
		for _, s := range j.sent {
			participants[s.to] = true
		}
	}
	order := slices.Sorted(maps.Keys(participants))
	before := make(map[object.PartitionID][]*sent)
	for _, p := range order {
		before[p] = slices.Clone(b.waiting[p])
		for _, s := range b.take(p, b.rnd.IntN(3)) {
			pieces = slices.Insert(pieces, b.rnd.IntN(len(pieces)+1), []*sent{s})
		}
	}
	proposals := make([]proposal, len(pieces))
	for i, piece := range pieces {
		if j := piece[0].singleEntry; j != nil {
			proposals[i].oracle = b.assigned(j)
		}
		for _, s := range piece {
			proposals[i].to = append(proposals[i].to, b.parts[s.to])
			proposals[i].commands = append(proposals[i].commands, s.c)
		}
	}
	ran := make(map[object.PartitionID][]*sent)
	for i, outcome := range applyShared(b.t, proposals) {
		if s := pieces[i][0]; s.singleEntry == nil {
			if b.arrives(s, outcome.results[0]) {
				ran[s.to] = append(ran[s.to], s)
			}
			continue
		}
		if b.arriveTogether(pieces[i][0].singleEntry, outcome) {
			for _, s := range pieces[i] {
				ran[s.to] = append(ran[s.to], s)
			}
		}
	}
	for _, p := range order {
		b.afterEntry(p, append(ran[p], b.wake(p)...), before[p])
	}
	b.chain(order...)
}

// assigned returns the oracle's result for a single-entry commit. The oracle assigns no version if an object
// already exists.
func (b *bank) assigned(j *together) *command.AssignResult {
	for p, body := range j.bodies {
		for _, w := range body.Part.Writes {
			if j.oracle == nil || w.Kind != command.Create {
				continue
			}
			if _, found, err := (objects.Store{Reader: b.parts[p].space}).Object(w.Targets[0].ID); err != nil {
				b.t.Fatal(err)
			} else if found {
				return new(command.AssignResult)
			}
		}
	}
	return j.oracle
}

// arrives processes a command's outcome from a log entry, and reports whether that entry executed the command.
func (b *bank) arrives(s *sent, o any) bool {
	pending, ok := o.(*PendingCommand)
	if !ok {
		return b.answered(s, o)
	}
	if s.pending != nil && s.pending != pending {
		b.t.Fatalf("a different Pending for %v", s.c.ID)
	}
	if s.pending == nil {
		s.pending = pending
		b.waiting[s.to] = append(b.waiting[s.to], s)
		b.counts["waited"]++
	}
	return false
}

// arriveTogether processes a single-entry commit's outcome from a log entry, and reports whether that entry applied
// the commit.
func (b *bank) arriveTogether(j *together, o singleEntryOutcome) bool {
	again := j.sent[0].first != nil
	for i, s := range j.sent {
		vote, ok := o.results[i].(*command.Vote)
		considered := o.considered[len(o.considered)-len(j.sent)+i].(*command.Vote)
		if !ok || o.agreed[i] != (!again && considered.Yes()) {
			b.t.Fatalf("%v at p%d, single-entry commit: %s, then %s, and agreed %v", j.a.id, s.to, voteText(considered), answer(o.results[i]), o.agreed[i])
		}
		if want := voteText(considered); !o.agreed[i] && voteText(vote) != want || o.agreed[i] && vote.Yes() != o.markApplied {
			b.t.Fatalf("%v at p%d, single-entry commit: %s, then %s, applied %v", j.a.id, s.to, want, voteText(vote), o.markApplied)
		}
		b.answered(s, vote)
	}
	if again {
		b.counts["joint again"]++
		if b.counts["restarted"] > j.restarts {
			b.counts["joint again, restarted"]++
		}
		return false
	}
	b.pastJoints, j.restarts = append(b.pastJoints, j), b.counts["restarted"]
	if b.votes(j, o.results) != o.markApplied {
		b.t.Fatalf("%v: applied %v", j.a.id, o.markApplied)
	}
	return o.markApplied
}

// wake processes the results of queued commands that have completed, and returns the commands that were executed.
func (b *bank) wake(p object.PartitionID) (ran []*sent) {
	still := b.waiting[p][:0]
	for _, s := range b.waiting[p] {
		select {
		case <-s.pending.Done():
			o := s.pending.Outcome()
			s.pending = nil
			if b.answered(s, o) {
				ran = append(ran, s)
			}
		default:
			still = append(still, s)
		}
	}
	b.waiting[p] = still
	return ran
}

// afterEntry checks the invariants that must hold after each log entry.
func (b *bank) afterEntry(p object.PartitionID, ran, before []*sent) {
	for _, s := range ran {
		b.overtakes(s, before)
	}
	b.checkNoRunnableWaiter(p)
	b.checkSingleEntryHoldsNothing(p)
	b.compareHeld(p)
}

// checkSingleEntryHoldsNothing checks that single-entry commits leave no transaction record, lock or waiter.
func (b *bank) checkSingleEntryHoldsNothing(p object.PartitionID) {
	m := b.parts[p].m
	for _, t := range m.Transactions() {
		if b.jointly[t.ID] {
			b.t.Fatalf("p%d: %+v was attempted as a single-entry commit", p, t)
		}
	}
	for _, l := range m.Locks(1000) {
		if b.jointly[l.Transaction] {
			b.t.Fatalf("p%d: %+v belongs to a single-entry commit", p, l)
		}
	}
}

// checkNoRunnableWaiter checks that every command that remains in the lock queue is blocked by a lock or by another waiter.
func (b *bank) checkNoRunnableWaiter(p object.PartitionID) {
	if err := b.parts[p].m.locks.Check(); err != nil {
		b.t.Fatalf("p%d: %v", p, err)
	}
}

// answered processes a command's result, and checks that a repeated result equals the first. It returns true if
// this is the first result and the command was executed.
func (b *bank) answered(s *sent, o any) bool {
	encoded := command.AppendOutcome(nil, o)
	if s.first != nil {
		if string(encoded) != string(s.first) {
			b.t.Fatalf("%T %v: the outcome was %s, and is now %s", s.c.Body, s.c.ID, answer(must(command.DecodeOutcome(s.first))), answer(o))
		}
		return false
	}
	s.first = encoded
	if s.singleEntry == nil { // single-entry commits are only repeated as a whole
		b.history[s.to] = append(b.history[s.to], s)
	}
	s.answer(o)
	switch a := o.(type) {
	case *command.Result:
		return a.Rejection == nil
	case *command.Vote:
		return a.Yes()
	case *command.DepartResult:
		return a.Rejection == nil
	}
	return false
}

// overtakes checks that an executed command does not conflict with an earlier command that is still in the lock
// queue.
func (b *bank) overtakes(s *sent, before []*sent) {
	switch s.c.Body.(type) {
	case *command.Write, *command.Prepare:
	default:
		return
	}
	if s.holds {
		return
	}
	var mine, other locks.LockSet
	mine.SetFrom(s.c.Body)
	for _, w := range before {
		if w == s {
			return // the remaining commands were queued later
		}
		if w.pending == nil {
			continue
		}
		other.SetFrom(w.c.Body)
		for _, o := range mine.Objects {
			for _, p := range other.Objects {
				if o.ID == p.ID && (o.Mode != command.LockShared || p.Mode != command.LockShared) {
					b.t.Fatalf("%T %v has overtaken %T %v, which waits for %d", s.c.Body, s.c.ID, w.c.Body, w.c.ID, keyOf(o.ID))
				}
			}
			for _, p := range other.Ranges {
				if p.Has(o.ID) && (o.Mode != command.LockShared || p.Mode != command.LockShared) {
					b.t.Fatalf("%T %v has overtaken %T %v, which waits for a range", s.c.Body, s.c.ID, w.c.Body, w.c.ID)
				}
			}
		}
	}
}

// chain checks that the changes to each object in a log entry can be ordered so that each starts from the previous
// value.
func (b *bank) chain(in ...object.PartitionID) {
	of := make(map[int][]change)
	for _, c := range b.changes {
		of[c.id] = append(of[c.id], c)
	}
	b.changes = b.changes[:0]
	for id, list := range of {
		after, ok := chained(b.values[id], list)
		if !ok {
			b.t.Fatalf("partitions %v: %v are not based on the previous state: %v", in, list, b.values)
		}
		b.values[id] = after
	}
}

func chained(value int, list []change) (after int, ok bool) {
	if len(list) == 0 {
		return value, true
	}
	for i, c := range list {
		if c.before != value {
			continue
		}
		if after, ok := chained(c.after, slices.Delete(slices.Clone(list), i, i+1)); ok {
			return after, true
		}
	}
	return 0, false
}

// compareHeld compares the in-memory locks and transactions with those that Open rebuilds from the store.
func (b *bank) compareHeld(p object.PartitionID) {
	if b.rnd.IntN(8) > 0 {
		return
	}
	m := New(p, Limits{}, Events{})
	if err := m.Open(b.parts[p].space); err != nil {
		b.t.Fatal(err)
	}
	got, want := fmt.Sprintf("%+v", b.parts[p].m.Locks(1000)), fmt.Sprintf("%+v", m.Locks(1000))
	if !sameLocks(b.parts[p].m.Locks(1000), m.Locks(1000)) {
		b.t.Fatalf("p%d: locks are %s, stored %s", p, got, want)
	}
	if got, want := fmt.Sprintf("%+v", b.parts[p].m.Transactions()), fmt.Sprintf("%+v", m.Transactions()); got != want {
		b.t.Fatalf("p%d: transactions are %s, stored %s", p, got, want)
	}
	if got, want := b.parts[p].m.locks.DebugCounts(), m.locks.DebugCounts(); got != want {
		b.t.Fatalf("p%d: in memory %s; stored %s", p, got, want)
	}
}

func sameLocks(a, b []locks.Info) bool {
	count := make(map[locks.Info]int)
	for _, l := range a {
		count[l]++
	}
	for _, l := range b {
		count[l]--
	}
	for _, n := range count {
		if n != 0 {
			return false
		}
	}
	return true
}

// drain delivers all commands and finishes all transactions.
func (b *bank) drain() {
	for round := 0; ; round++ {
		if round > 200 {
			b.t.Fatalf("no progress: %d open, waiting %v", len(b.open), b.waiting)
		}
		quiet := true
		for p := object.PartitionID(1); p <= modelPartitions; p++ {
			for len(b.outbox[p]) > 0 {
				b.deliver(p)
				quiet = false
			}
		}
		for len(b.joints) > 0 {
			b.deliverSingleEntry()
			quiet = false
		}
		if !quiet {
			continue
		}
		for range b.open {
			b.recover()
			quiet = false
		}
		if quiet {
			return
		}
	}
}

func (b *bank) finish() {
	for _, a := range b.committed {
		for _, s := range a.parts {
			for _, c := range s.changes {
				b.want[c.id] += c.after - c.before
			}
		}
	}
	if !maps.Equal(b.values, b.want) {
		b.t.Errorf("applied %v, decided %v", b.values, b.want)
	}
	found := make(map[int]int)
	for p := object.PartitionID(1); p <= modelPartitions; p++ {
		f := b.parts[p]
		if !f.m.locks.Idle() || f.m.locks.DebugCounts() != locksLeft(0) || f.m.transactions.effectBytes != 0 {
			b.t.Errorf("p%d: leaked locks: %+v", p, f.m.Locks(10))
		}
		if open := f.m.Transactions(command.TransactionPrepared, command.TransactionPreparing); len(open) > 0 {
			b.t.Errorf("p%d: leaked transactions: %+v", p, open)
		}
		all := content(b.t, f.space)
		sizes := make(map[object.TableID]stored.Size)
		for key, value := range all {
			switch key[0] {
			case stored.PrefixMarkers:
				if m := must(stored.DecodeMarker([]byte(value))); m.Kind == stored.Vacant && all[string(objects.AppendKey(nil, object.ID(key[1:])))] != "" {
					b.t.Errorf("p%d: %d exists, but is marked as vacant", p, keyOf(object.ID(key[1:])))
				}
				sizes[object.ID(key[1:]).Table()] = sizes[object.ID(key[1:]).Table()].Plus(stored.Size{Markers: 1})
			case objects.Prefix:
				id := keyOf(object.ID(key[1:]))
				r := must(objects.Decode([]byte(value)))
				sizes[directoryTable] = sizes[directoryTable].Plus(stored.Size{Objects: 1, Bytes: r.Size(object.ID(key[1:]))})
				if _, twice := found[id]; twice {
					b.t.Errorf("two copies of %d", id)
				}
				found[id] = numberOf(b.t, r.Row)
			case stored.PrefixStaged, stored.PrefixLocks, stored.PrefixQueue, stored.PrefixOutgoing:
				b.t.Errorf("p%d: key %q was left behind", p, key)
			}
		}
		if !maps.Equal(sizes, f.m.Sizes()) {
			b.t.Errorf("p%d: sizes are %v, counted %v", p, f.m.Sizes(), sizes)
		}
		b.replay(f, all)
	}
	maps.DeleteFunc(b.want, func(_, n int) bool { return n == absent })
	if !maps.Equal(found, b.want) {
		b.t.Errorf("objects are %v, want %v", found, b.want)
	}
}

// replay applies a partition's log to another replica, with several entries per batch and with restarts, and
// compares the stored contents.
func (b *bank) replay(f *fixture, want map[string]string) {
	space, err := openStore(b.t).Space(f.space.Group())
	if err != nil {
		b.t.Fatal(err)
	}
	open := func() *Machine {
		m := New(object.PartitionID(space.Group()), Limits{ExprCache: compute.NewExprCache(1, nil), ObjectCacheBytes: 16 << 10, StagedBytes: -1}, Events{})
		if err := m.Open(space); err != nil {
			b.t.Fatal(err)
		}
		return m
	}
	m := open()
	for log := f.log; len(log) > 0; {
		n := min(len(log), 1+b.rnd.IntN(6))
		b.apply(m, space, f.singleEntry, log[:n])
		log = log[n:]
		if b.rnd.IntN(20) == 0 {
			m.Close()
			m = open()
		}
	}
	if got := content(b.t, space); !maps.Equal(got, want) {
		for k, v := range want {
			if got[k] != v {
				b.t.Errorf("p%d: key %q is %q, on the replica %q", space.Group(), k, v, got[k])
			}
		}
		b.t.Errorf("p%d: the replica's content differs", space.Group())
	}
}

func (b *bank) apply(m *Machine, space *storage.Space, singleEntry map[uint64]decisions, log []replication.Entry) {
	batch := space.NewBatch()
	defer batch.Close()
	for _, e := range log {
		if err := applyDecided(m, e, singleEntry[e.Index], batch); err != nil {
			b.t.Fatal(err)
		}
	}
	if err := batch.Commit(storage.NoSync); err != nil {
		b.t.Fatal(err)
	}
	m.Committed(log[len(log)-1].Index)
}

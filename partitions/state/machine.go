package state

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/planted"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/outcomes"
	"github.com/ssmr/ssmr/partitions/state/reads"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// Events tell what was applied; each may be nil. They are called by the goroutine
// that applies and must not block.
type Events struct {
	// Arrived is called when objects, tables or slots have come that parked commands
	// may wait for, once they can be read.
	Arrived func()
	// Lagging is called after each step of a copy that does not catch up with the writers of its group, whose rows are in spans.
	Lagging func(spans []command.Span)
	// Panicked is called when what a statement computes has panicked, which ends the statement.
	Panicked func(cause any, stack []byte)
}

// Machine is the state machine of one partition: a replication.StateMachine.
type Machine struct {
	partition object.PartitionID
	limits    Limits
	events    Events
	reads.Partition

	// Of the goroutine that applies:
	space    *storage.Space
	live     *schema.Schema // with what was applied since the last publication
	pending  bool           // live is newer than what is published
	arrivals bool           // to be told at the next publication
	// underwayChanged says that transactions or moves are not as they are published.
	underwayChanged bool
	// ownTables says that no reader has the maps of live.
	ownTables bool
	sizes     sizes
	outcomes  outcomes.Windows
	decoder   command.Decoder
	entry     entry
	joint     considered
	worker    compute.Worker
	locks     locks.Table
	headed    map[object.TableID]bool // tables that may have rows with heads
	// transactions are those that are known here.
	transactions transactions
	aborted      aborted
	finished     []finished // to be told at the next commit
	// transit are the moves out of here that are not known to have arrived. Apply owns it.
	transit map[object.LocationVersion]bool
	copies  stored.Copies  // of large groups that move
	hidden  objects.Hidden // by those, and by loads

	outgoing atomic.Int64
	applied  atomic.Uint64 // commands executed since start

	pendings pendings
	counters counters
}

var (
	_ replication.StateMachine = (*Machine)(nil)
	_ replication.Committer    = (*Machine)(nil)
	_ replication.Joint        = (*Machine)(nil)
)

// New makes the state machine of a partition.
func New(partition object.PartitionID, limits Limits, events Events) *Machine {
	limits = limits.withDefaults()
	m := &Machine{
		partition: partition, limits: limits, events: events,
	}
	m.Configure(reads.Config{
		ChunkBytes: limits.ChunkBytes, GroupBytes: limits.GroupBytes, RecentBytes: limits.RecentBytes, ColumnBytes: limits.ColumnBytes,
		Programs: limits.Programs, Memory: limits.Memory, Turns: limits.Turns, Panicked: events.Panicked,
	}, &m.locks.Intents)
	m.transactions.keptBytes = limits.StagedBytes
	m.entry = entry{
		objects: make(map[object.ID]*writes.Cell), markers: make(map[object.ID]*markerCell),
		sizeDelta: make(map[object.TableID]stored.Size),
	}
	return m
}

// Open reads what the machine keeps in memory.
func (m *Machine) Open(space *storage.Space) error {
	m.space = space
	m.Reset()
	m.pendings.finishAll(false)
	m.finished = nil
	m.sizes, m.outcomes = newSizes(), outcomes.New(stored.PrefixResults)
	if err := m.load(space); err != nil {
		return fmt.Errorf("partition %d: %w", m.partition, err)
	}
	m.ShowHidden(m.hidden)
	m.Start(space, m.live, m.sizes.newest(), m.sizes.of, m.underway())
	m.pending, m.arrivals, m.ownTables = false, false, false
	if m.events.Arrived != nil {
		m.events.Arrived()
	}
	return nil
}

// Apply executes the commands of an entry. An error is a failure of storage, or a
// command that this version does not know.
func (m *Machine) Apply(e replication.Entry, batch *storage.Batch) ([]any, error) {
	m.BeginEntry(e, batch)
	results := make([]any, len(e.Commands))
	for i, b := range e.Commands {
		var err error
		if results[i], err = m.Execute(b); err != nil {
			return nil, err
		}
	}
	m.FinishEntry()
	return results, nil
}

// BeginEntry begins to apply an entry command by command; see replication.Joint.
func (m *Machine) BeginEntry(e replication.Entry, batch *storage.Batch) {
	m.Changes.Open(e.Index - 1)
	m.entry.reset(m, batch, e)
}

// Execute executes the next command of the entry.
func (m *Machine) Execute(b []byte) (any, error) {
	c, err := m.decoder.Command(b)
	if err != nil {
		return nil, m.entry.failed(err)
	}
	result, err := m.entry.run(c, b)
	if err != nil {
		return nil, m.entry.failed(err)
	}
	m.applied.Add(1)
	return result, nil
}

// FinishEntry ends the entry. Committed shows it.
func (m *Machine) FinishEntry() {
	m.entry.finish()
	m.Hide()
}

// Committed shows readers what Apply has changed.
func (m *Machine) Committed(index uint64) {
	var changed *schema.Schema
	if m.pending {
		m.pending, m.ownTables = false, false
		changed = m.live
	}
	m.ShowHidden(m.hidden)
	var underway *reads.Underway
	if m.underwayChanged {
		underway = m.underway()
	}
	m.Show(index, changed, underway)
	if len(m.finished) > 0 {
		for i, f := range m.finished {
			m.pendings.finish(f.id, f.outcome)
			m.finished[i] = finished{}
		}
		m.finished = m.finished[:0]
	}
	if removed := m.locks.Intents.Committed(); m.arrivals || removed {
		m.arrivals = false
		if m.events.Arrived != nil {
			m.events.Arrived()
		}
	}
}

// run executes a command unless it was before. raw is the command as it is in the log.
// The answer to one that has to wait is a *Pending.
func (x *entry) run(c *command.Command, raw []byte) (any, error) {
	m := x.m
	if c.ID == (object.CommandID{}) { // the leader's own, which is not sent again
		return x.runUnnamed(c)
	}
	answer, err := x.admit(c)
	if answer != nil || err != nil {
		return answer, err
	}
	if m.locks.Waits(c.ID) {
		return m.pendings.of(c.ID, m.locks.Waiter(c.ID).Body), nil
	}
	x.begin()
	result, err := x.attempt(c, raw)
	if err != nil {
		return nil, err
	}
	if _, waits := result.(*Pending); !waits {
		x.remember(c.ID, repeatable(c.Body, result))
	}
	return result, x.sweepQueue()
}

func (x *entry) runUnnamed(c *command.Command) (any, error) {
	x.begin()
	result, err := x.execute(c.Body, c.ID)
	if err == nil {
		err = x.sweepQueue()
	}
	return result, err
}

// admit looks whether a command is to be executed. One that is not has an
// answer: it was before, or is too old to know, or there are too many senders.
func (x *entry) admit(c *command.Command) (answer any, err error) {
	switch verdict, outcome := x.m.outcomes.Admit(c.ID, c.Acknowledged); {
	case verdict == outcomes.Full:
		return refuse(c.Body, command.Busy), nil
	case verdict == outcomes.Expired:
		return refuse(c.Body, command.Expired), nil
	case verdict == outcomes.Repeat && !planted.Is(planted.NoDedup):
		return command.DecodeOutcome(outcome)
	}
	return nil, nil
}

// failed is the error of an entry that this replica cannot apply.
func (x *entry) failed(err error) error {
	return fmt.Errorf("partition %d, entry %d: %w", x.m.partition, x.index, err)
}

// repeatable is what is remembered of an outcome; nil: that there was one.
func repeatable(body command.Body, outcome any) any {
	if b, ok := body.(*command.Prepare); ok && b.Evaluated != nil && b.Evaluated.Large {
		return nil
	}
	if departed, ok := outcome.(*command.Departed); ok && (len(departed.Members) > 0 || slices.ContainsFunc(departed.Objects, hasLargeRow)) {
		return nil // the Depart is sent anew, and finds in outgoing markers what has left
	}
	return outcome
}

func hasLargeRow(d command.Departure) bool { return len(d.Row) >= storage.LargeValue }

// remember notes the outcome of a command that was admitted.
func (x *entry) remember(id object.CommandID, outcome any) {
	x.m.outcomes.Remember(id, x.encoded(outcome))
}

// encoded is an outcome as it is remembered.
func (x *entry) encoded(outcome any) []byte {
	if outcome == nil {
		return nil
	}
	x.value = command.AppendOutcome(x.value[:0], outcome)
	return append(make([]byte, 0, len(x.value)), x.value...)
}

// attempt executes a command, or has it wait for a lock.
func (x *entry) attempt(c *command.Command, raw []byte) (any, error) {
	if !x.m.locks.Idle() && x.waits(c.Body) {
		return x.enqueue(c, raw)
	}
	x.blocked = false
	result, err := x.execute(c.Body, c.ID)
	if err == nil && x.blocked {
		return x.enqueue(c, raw)
	}
	return result, err
}

// waits reports whether a command meets a lock, of those that always wait. Prepare and
// Lock look themselves.
func (x *entry) waits(body command.Body) bool {
	switch body.(type) {
	case *command.Write, *command.Depart, *command.Arrive, *command.InstallTable, *command.DropTable, *command.InstallSlots:
		x.print.Of(body)
		_, blocked := x.m.locks.Meets(&x.print, body)
		return blocked
	}
	return false
}

// execute does what a command says.
func (x *entry) execute(body command.Body, by object.CommandID) (any, error) {
	switch b := body.(type) {
	case *command.Write:
		return x.write(b)
	case *command.Prepare:
		vote, err := x.prepare(b)
		if err != nil {
			return nil, err
		}
		return voteOn(b, vote), nil
	case *command.Conclude:
		return x.conclude(b, by)
	case *command.Depart:
		return x.depart(b, false)
	case *command.Arrive:
		return x.arrive(b)
	case *command.Discard:
		return x.discard(b)
	case *command.Settle:
		return x.settleMoves(b)
	case *command.Resolve:
		return x.resolve(b), nil
	case *command.Withdraw:
		return x.withdraw(b, by), nil
	case *command.InstallTable:
		return x.installTable(b)
	case *command.DropTable:
		return x.dropTable(b)
	case *command.InstallSlots:
		return x.installSlots(b)
	case *command.RaiseFloor:
		return x.raiseFloor(b)
	case *command.BuildIndex:
		return x.buildIndex(b)
	}
	return nil, fmt.Errorf("unknown command %T", body)
}

// refuse is the answer to a command that is not executed. Those whose own answer has no
// place for a refusal (Conclude, Resolve) are given a Result.
func refuse(body command.Body, reason command.Reason) any {
	refusal := &command.Refusal{Reason: reason}
	switch b := body.(type) {
	case *command.Depart:
		return &command.Departed{Refusal: refusal}
	case *command.Prepare:
		return voteOn(b, &command.Vote{Refusal: refusal})
	}
	return &command.Result{Refusal: refusal}
}

// change returns a copy of the live schema that may be changed; it is published when
// the entry can be read.
func (m *Machine) change() *schema.Schema {
	if !m.pending {
		v := *m.live
		m.live, m.pending = &v, true
	}
	return m.live
}

// changeTables is change for who changes maps of the schema: they are copied once for all commands that are
// published together.
func (m *Machine) changeTables() *schema.Schema {
	v := m.change()
	if !m.ownTables {
		m.ownTables = true
		v.OwnMaps()
	}
	return v
}

func (m *Machine) publishSizes() {
	m.Resize(m.sizes.changed, m.sizes.of)
	for _, t := range m.sizes.changed {
		delete(m.sizes.isDirty, t)
	}
	m.sizes.changed = m.sizes.changed[:0]
}

// maxListed bounds the transactions that are listed for readers: that is done for each commit which changes one.
const maxListed = 256

// underway is what readers are to be shown of transactions and moves.
func (m *Machine) underway() *reads.Underway {
	m.underwayChanged = false
	u := &reads.Underway{Moves: m.outgoing.Load() > 0, Unlisted: len(m.transactions.byID) > maxListed}
	if !u.Unlisted {
		u.Transactions = make([]reads.Transaction, 0, len(m.transactions.byID))
		for _, t := range m.transactions.byID {
			u.Transactions = append(u.Transactions, reads.NewTransaction(&t.Transaction))
		}
	}
	return u
}

// addOutgoing counts moves that depart, or are settled.
func (m *Machine) addOutgoing(moves int64) {
	m.outgoing.Add(moves)
	m.underwayChanged = true
}

// Outgoing counts the moves that have departed and are not settled.
func (m *Machine) Outgoing() int64 { return m.outgoing.Load() }

// Applied counts the commands executed since the start.
func (m *Machine) Applied() uint64 { return m.applied.Load() }

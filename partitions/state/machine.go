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

// Events holds optional callbacks that report what the machine has applied. They run on the apply goroutine and
// must not block.
type Events struct {
	// Arrived is called once newly arrived objects, tables or slots can be read, or write intents were released.
	// Requests that were waiting for them can then be retried.
	Arrived func()
	// Lagging is called after each copy step if the copy of a placement group cannot catch up with the writes to
	// it. spans covers the placement group's rows.
	Lagging func(spans []command.Span)
	// Panicked is called when evaluating a statement's expressions panics. The statement fails.
	Panicked func(cause any, stack []byte)
}

// Machine is the state machine of one partition. It implements replication.StateMachine.
type Machine struct {
	partition object.PartitionID
	limits    Limits
	events    Events
	reads.Partition

	// The fields below are owned by the apply goroutine.
	space    *storage.Space
	live     *schema.Schema // includes applied changes that are not published yet
	pending  bool           // live is newer than the published schema
	arrivals bool           // call Events.Arrived after the next commit
	// inFlightChanged is true if transactions or moves have changed since they were last published to readers.
	underwayChanged bool
	// ownTables is true if the maps in live are not shared with readers.
	ownTables bool
	sizes     sizes
	outcomes  outcomes.Windows
	decoder   command.Decoder
	entry     entry
	joint     considered
	worker    compute.Worker
	locks     locks.Table
	headed    map[object.TableID]bool // tables that may have row summaries
	// transactions holds the transactions that this partition has a record of.
	transactions transactions
	aborted      aborted
	finished     []finished // results to deliver after the next commit
	// movesInTransit holds the outgoing moves that are not known to have arrived. It is owned by the apply
	// goroutine.
	transit map[object.LocationVersion]bool
	copies  stored.Copies  // large placement groups that are being moved
	hidden  objects.Hidden // spans hidden by copies and by bulk loads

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

// New returns the state machine for a partition.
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

// Open loads the machine's in-memory state from space.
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

// Apply executes the commands of a log entry. It returns an error only for a storage failure or for a command that
// this version does not know.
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

// BeginEntry starts applying a log entry one command at a time; see replication.Joint.
func (m *Machine) BeginEntry(e replication.Entry, batch *storage.Batch) {
	m.Changes.Open(e.Index - 1)
	m.entry.reset(m, batch, e)
}

// Execute executes the next command of the current log entry.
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

// FinishEntry completes the current log entry. Its changes become visible to readers in Committed.
func (m *Machine) FinishEntry() {
	m.entry.finish()
	m.Hide()
}

// Committed publishes the applied changes to readers after their batch has been committed.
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

// run executes a command unless it is a duplicate. raw is the command as encoded in the log. If the command must
// wait for a lock, the result is a *PendingCommand.
func (x *entry) run(c *command.Command, raw []byte) (any, error) {
	m := x.m
	if c.ID == (object.CommandID{}) { // issued by the leader itself, and never resent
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

// admit deduplicates a command. It returns nil if the command should be executed. Otherwise it returns the answer
// to send: the saved outcome of a duplicate, or a rejection if the command is too old or there are too many
// senders.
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

// wrapError adds the partition and the log index to an error that prevents this replica from applying the entry.
func (x *entry) failed(err error) error {
	return fmt.Errorf("partition %d, entry %d: %w", x.m.partition, x.index, err)
}

// outcomeToSave returns the outcome to save for deduplication. It returns nil for a large outcome, so that only the
// fact of execution is saved.
func repeatable(body command.Body, outcome any) any {
	if b, ok := body.(*command.Prepare); ok && b.Evaluated != nil && b.Evaluated.Large {
		return nil
	}
	if departed, ok := outcome.(*command.Departed); ok && (len(departed.Members) > 0 || slices.ContainsFunc(departed.Objects, hasLargeRow)) {
		return nil // a retried Depart finds the rows in the outgoing markers
	}
	return outcome
}

func hasLargeRow(d command.Departure) bool { return len(d.Row) >= storage.LargeValue }

// saveOutcome saves the outcome of an admitted command for deduplication.
func (x *entry) remember(id object.CommandID, outcome any) {
	x.m.outcomes.Remember(id, x.encoded(outcome))
}

// encodeOutcome returns a newly allocated encoding of an outcome.
func (x *entry) encoded(outcome any) []byte {
	if outcome == nil {
		return nil
	}
	x.value = command.AppendOutcome(x.value[:0], outcome)
	return append(make([]byte, 0, len(x.value)), x.value...)
}

// executeOrEnqueue executes a command, or queues it if it must wait for a lock.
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

// mustWait reports whether a command conflicts with a lock. It covers only the kinds of command that always wait on
// a conflict. A Prepare does its own check.
func (x *entry) waits(body command.Body) bool {
	switch body.(type) {
	case *command.Write, *command.Depart, *command.Arrive, *command.InstallTable, *command.DropTable, *command.InstallSlots:
		x.print.Of(body)
		_, blocked := x.m.locks.Meets(&x.print, body)
		return blocked
	}
	return false
}

// execute dispatches a command to its handler.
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

// rejectCommand builds the answer to a command that is not executed. Commands whose own answer type cannot hold a
// rejection (command.Conclude, command.Resolve) get a Result.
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

// mutableSchema returns a private copy of the live schema that the caller may modify. The copy is published when
// the log entry becomes visible to readers.
func (m *Machine) change() *schema.Schema {
	if !m.pending {
		v := *m.live
		m.live, m.pending = &v, true
	}
	return m.live
}

// mutableSchemaMaps is like mutableSchema, but the caller may also modify the schema's maps. The maps are copied
// once for all commands that are published together.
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

// maxPublishedTransactions limits the transaction list that is published to readers, because the list is rebuilt on
// every commit that changes a transaction.
const maxListed = 256

// collectInFlight returns the summary of open transactions and moves to publish to readers.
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

// addOutgoing adjusts the count of outgoing moves when one departs or is cleaned up.
func (m *Machine) addOutgoing(moves int64) {
	m.outgoing.Add(moves)
	m.underwayChanged = true
}

// Outgoing returns the number of moves that have departed and are not cleaned up yet.
func (m *Machine) Outgoing() int64 { return m.outgoing.Load() }

// Applied returns the number of commands executed since the machine was created.
func (m *Machine) Applied() uint64 { return m.applied.Load() }

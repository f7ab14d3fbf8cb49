package state

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/outcomes"
	"github.com/ssmr/ssmr/partitions/state/reads"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Events holds optional callbacks that report what the machine has applied. They run on the apply goroutine and
// must not block.
type Events struct {
	// Arrived is called after objects, tables or hash slots that are new to the partition become readable, and after
	// write intents are released. Requests that were waiting for either event can then be retried.
	Arrived func()
	// Lagging is called after each copy step if the copy of a placement group or of hash slots cannot catch up with
	// the writes to it. spans covers the rows.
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
	live          *schema.Schema // includes applied changes that are not published yet
	schemaChanged bool           // live is newer than the published schema
	arrivals      bool           // call Events.Arrived after the next commit
	// inFlightChanged is true if transactions or moves have changed since they were last published to readers.
	inFlightChanged bool
	// ownTables is true if the maps of the live schema are not shared with readers, so they can be modified in
	// place.
	ownTables       bool
	sizes           tableSizes
	groupSizes      groupSizes
	outcomes        outcomes.DedupTable
	decoder         command.Decoder
	applyCtx        applyContext
	singleEntry     singleEntryPart
	evaluator       compute.Evaluator
	locks           locks.Table
	hasRowSummaries map[object.TableID]bool // tables that may have row summaries
	indexLoads      map[command.BuildIndex]*indexLoad
	// transactions holds the transactions that this partition has a record of.
	transactions transactionTable
	aborted      abortedTransactions
	dequeued     []dequeuedResult // results to deliver after the next commit
	// movesInTransit holds the outgoing moves that are not known to have arrived. It is owned by the apply
	// goroutine.
	movesInTransit map[object.LocationVersion]bool
	copies         stored.PlacementGroupCopies // large placement groups that are being moved
	hidden         objects.HiddenSpans         // spans hidden by copies, bulk loads and the slot split
	split          *stored.SlotSplit           // the slot split whose source is this partition, or nil
	changeLog      stored.ChangeLog
	changeStreams  changeStreams

	capturing     atomic.Bool                      // a copy of changeLog.Capturing
	unfinished    atomic.Pointer[oldestUnfinished] // nil if there is none, or if the partition is not capturing
	outgoing      atomic.Int64
	groupsCounted atomic.Bool   // groupSizes.upto is stored.LastID
	applied       atomic.Uint64 // commands executed since start

	pendingCommands pendingCommandSet
	counters        atomicCounters
}

var (
	_ replication.StateMachine           = (*Machine)(nil)
	_ replication.CommitListener         = (*Machine)(nil)
	_ replication.SingleEntryParticipant = (*Machine)(nil)
)

// New returns the state machine for a partition.
func New(partition object.PartitionID, limits Limits, events Events) *Machine {
	limits = limits.withDefaults()
	m := &Machine{
		partition: partition, limits: limits, events: events,
	}
	m.Configure(reads.Config{
		ChunkBytes: limits.ChunkBytes, WorkMemBytes: limits.WorkMemBytes, ObjectCacheBytes: limits.ObjectCacheBytes, ColumnCacheBytes: limits.ColumnCacheBytes,
		ExprCache: limits.ExprCache, Memory: limits.Memory, TimeSlices: limits.TimeSlices, Panicked: events.Panicked,
	}, &m.locks.Intents)
	m.transactions.maxEffectBytes = limits.StagedBytes
	m.locks.HasStaged = m.applyCtx.hasStaged
	m.locks.Hides = m.transactions.hides
	m.applyCtx = applyContext{writeBuffer: newWriteBuffer(&m.sizes), changeBytes: make(map[object.OID]int64)}
	return m
}

// Open loads the machine's in-memory state from space.
func (m *Machine) Open(space *storage.Space) error {
	m.Reset()
	m.pendingCommands.finishAll(false)
	m.dequeued, m.indexLoads = nil, make(map[command.BuildIndex]*indexLoad)
	m.sizes, m.outcomes = newTableSizes(), outcomes.New(stored.PrefixResults)
	if err := m.load(space); err != nil {
		return fmt.Errorf("partition %d: %w", m.partition, err)
	}
	m.Start(space, m.live, m.sizes.newest(), m.sizes.byTable, m.collectInFlight())
	m.PublishHidden(m.hidden)
	m.schemaChanged, m.arrivals, m.ownTables = false, false, false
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

// BeginEntry starts applying a log entry one command at a time; see replication.SingleEntryParticipant.
func (m *Machine) BeginEntry(e replication.Entry, batch *storage.Batch) {
	m.Changes.Open(e.Index - 1)
	m.applyCtx.reset(m, batch, e)
}

// Execute executes the next command of the current log entry.
func (m *Machine) Execute(b []byte) (any, error) {
	c, err := m.decoder.Command(b)
	if err != nil {
		return nil, m.applyCtx.wrapError(err)
	}
	result, err := m.applyCtx.run(c, b)
	if err != nil {
		return nil, m.applyCtx.wrapError(err)
	}
	m.applied.Add(1)
	return result, nil
}

// FinishEntry completes the current log entry. Its changes become visible to readers in Committed.
func (m *Machine) FinishEntry() {
	m.applyCtx.finish()
	m.BeginPublish()
}

// Committed publishes the applied changes to readers after their batch has been committed.
func (m *Machine) Committed(index uint64) {
	var changed *schema.Schema
	if m.schemaChanged {
		m.schemaChanged, m.ownTables = false, false
		changed = m.live
	}
	var inFlight *reads.InFlightSet
	if m.inFlightChanged {
		inFlight = m.collectInFlight()
	}
	m.Publish(index, changed, inFlight)
	m.PublishHidden(m.hidden) // after the schema; see reads.Partition.schemaOf
	if len(m.dequeued) > 0 {
		for i, f := range m.dequeued {
			m.pendingCommands.finish(f.id, f.outcome)
			m.dequeued[i] = dequeuedResult{}
		}
		m.dequeued = m.dequeued[:0]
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
func (x *applyContext) run(c *command.Command, raw []byte) (any, error) {
	m := x.m
	if c.ID == (object.CommandID{}) { // issued by the leader itself, and never resent
		return x.runWithoutID(c)
	}
	answer, err := x.admit(c)
	if answer != nil || err != nil {
		return answer, err
	}
	if m.locks.IsQueued(c.ID) {
		return m.pendingCommands.getOrCreate(c.ID, m.locks.Waiter(c.ID).Body), nil
	}
	x.begin()
	result, err := x.executeOrEnqueue(c, raw)
	if err != nil {
		return nil, err
	}
	if _, waits := result.(*PendingCommand); !waits {
		x.saveOutcome(c.ID, outcomeToSave(c.Body, result))
	}
	return result, x.runUnblockedCommands()
}

func (x *applyContext) runWithoutID(c *command.Command) (any, error) {
	x.begin()
	result, err := x.execute(c.Body, c.ID)
	if err == nil {
		err = x.runUnblockedCommands()
	}
	return result, err
}

// admit deduplicates a command. It returns nil if the command should be executed. Otherwise it returns the answer
// to send: the saved outcome of a duplicate, or a rejection if the command is too old or there are too many
// senders.
func (x *applyContext) admit(c *command.Command) (answer any, err error) {
	switch verdict, outcome := x.m.outcomes.Admit(c.ID, c.Acknowledged); {
	case verdict == outcomes.Full:
		return rejectCommand(c.Body, command.Busy), nil
	case verdict == outcomes.Expired:
		return rejectCommand(c.Body, command.Expired), nil
	case verdict == outcomes.Repeat && !planted.Is(planted.NoDedup):
		return command.DecodeOutcome(outcome)
	}
	return nil, nil
}

// wrapError adds the partition and the log index to an error that prevents this replica from applying the entry.
func (x *applyContext) wrapError(err error) error {
	return fmt.Errorf("partition %d, entry %d: %w", x.m.partition, x.index, err)
}

// errInvariant stops the replica before it stores a state that the protocols rule out.
var errInvariant = errors.New("invariant violated")

// outcomeToSave returns the outcome to save for deduplication. It returns nil for a large outcome, so that only the
// fact of execution is saved.
func outcomeToSave(body command.Body, outcome any) any {
	if b, ok := body.(*command.Prepare); ok && b.Evaluated != nil && b.Evaluated.RowsOmitted {
		return nil
	}
	if departed, ok := outcome.(*command.DepartResult); ok && (len(departed.Members) > 0 || slices.ContainsFunc(departed.Objects, hasLargeRow)) {
		return nil // a retried Depart finds the rows in the outgoing markers
	}
	return outcome
}

func hasLargeRow(d command.DepartedObject) bool { return len(d.Row) >= storage.LargeValue }

// saveOutcome saves the outcome of an admitted command for deduplication.
func (x *applyContext) saveOutcome(id object.CommandID, outcome any) {
	x.m.outcomes.Remember(id, x.encodeOutcome(outcome))
}

// encodeOutcome returns a newly allocated encoding of an outcome.
func (x *applyContext) encodeOutcome(outcome any) []byte {
	if outcome == nil {
		return nil
	}
	x.value = command.AppendOutcome(x.value[:0], outcome)
	return append(make([]byte, 0, len(x.value)), x.value...)
}

// executeOrEnqueue executes a command, or queues it if it must wait for a lock.
func (x *applyContext) executeOrEnqueue(c *command.Command, raw []byte) (any, error) {
	if !x.m.locks.Idle() && x.mustWait(c.Body) {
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
func (x *applyContext) mustWait(body command.Body) bool {
	switch b := body.(type) {
	case *command.Write, *command.Depart, *command.Arrive, *command.InstallTable, *command.DropTable, *command.InstallSlots:
	case *command.SplitSlots:
		if !x.m.maySwitch(b) {
			return false
		}
	default:
		return false
	}
	x.lockSet.SetFrom(body)
	_, blocked := x.m.locks.FindBlocker(&x.lockSet, body)
	return blocked
}

// execute dispatches a command to its handler.
func (x *applyContext) execute(body command.Body, by object.CommandID) (any, error) {
	if err := x.installNeeded(body); err != nil {
		return nil, err
	}
	switch b := body.(type) {
	case *command.Write:
		return x.write(b)
	case *command.Prepare:
		vote, err := x.prepare(b)
		if err != nil {
			return nil, err
		}
		return voteToAnswer(b, vote), nil
	case *command.Finalize:
		return x.finalize(b, by)
	case *command.Depart:
		return x.depart(b, false)
	case *command.Arrive:
		return x.arrive(b)
	case *command.Discard:
		return x.discard(b)
	case *command.CleanUpMove:
		return x.cleanUpMoves(b)
	case *command.Resolve:
		return x.resolve(b), nil
	case *command.CancelCommand:
		return x.cancelCommand(b, by), nil
	case *command.InstallTable:
		return x.installTable(b)
	case *command.DropTable:
		return x.dropTable(b)
	case *command.TableBatch:
		return x.tableBatch(b, by)
	case *command.InstallSlots:
		return x.installSlots(b)
	case *command.SplitSlots:
		return x.splitSlots(b)
	case *command.RaiseVersionFloor:
		return x.raiseFloor(b)
	case *command.BuildIndex:
		return x.buildIndex(b)
	case *command.LoadIndex:
		return x.loadIndex(b)
	case *command.CountGroups:
		return x.countGroups()
	case *command.RetainChanges:
		return x.retainChanges(b)
	case *command.ForgetResults:
		x.m.outcomes.ForgetOutcomes()
		return &command.Result{}, nil
	}
	return nil, fmt.Errorf("unknown command %T", body)
}

// rejectCommand builds the answer to a command that is not executed. The usual answers to command.Finalize and
// command.Resolve cannot hold a rejection, so those commands get a command.Result instead.
func rejectCommand(body command.Body, reason command.RejectionReason) any {
	rejection := &command.Rejection{Reason: reason}
	switch b := body.(type) {
	case *command.Depart:
		return &command.DepartResult{Rejection: rejection}
	case *command.Prepare:
		return voteToAnswer(b, &command.Vote{Rejection: rejection})
	}
	return &command.Result{Rejection: rejection}
}

// mutableSchema returns a private copy of the live schema that the caller may modify. The copy is published when
// the log entry becomes visible to readers.
func (m *Machine) mutableSchema() *schema.Schema {
	if !m.schemaChanged {
		v := *m.live
		m.live, m.schemaChanged = &v, true
	}
	return m.live
}

// mutableSchemaMaps is like mutableSchema, but the caller may also modify the schema's maps. The maps are copied
// once for all commands that are published together.
func (m *Machine) mutableSchemaMaps() *schema.Schema {
	v := m.mutableSchema()
	if !m.ownTables {
		m.ownTables = true
		v.CloneMaps()
	}
	return v
}

func (m *Machine) publishSizes() {
	m.PublishSizes(m.sizes.changed, m.sizes.byTable)
	for _, t := range m.sizes.changed {
		delete(m.sizes.isDirty, t)
	}
	m.sizes.changed = m.sizes.changed[:0]
}

// maxPublishedTransactions limits the transaction list that is published to readers, because the list is rebuilt on
// every commit that changes a transaction.
const maxPublishedTransactions = 256

// collectInFlight returns the summary of open transactions and moves to publish to readers.
func (m *Machine) collectInFlight() *reads.InFlightSet {
	m.inFlightChanged = false
	m.publishUnfinished()
	u := &reads.InFlightSet{Moves: m.outgoing.Load() > 0, Unlisted: len(m.transactions.byID) > maxPublishedTransactions}
	if !u.Unlisted {
		u.Transactions = make([]reads.InFlightTransaction, 0, len(m.transactions.byID))
		for _, t := range m.transactions.byID {
			u.Transactions = append(u.Transactions, reads.NewInFlightTransaction(&t.Transaction))
		}
	}
	return u
}

// addOutgoing adjusts the count of outgoing moves when one departs or is cleaned up.
func (m *Machine) addOutgoing(moves int64) {
	m.outgoing.Add(moves)
	m.inFlightChanged = true
}

// Outgoing returns the number of moves that have departed and are not cleaned up yet.
func (m *Machine) Outgoing() int64 { return m.outgoing.Load() }

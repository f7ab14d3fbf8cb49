package state

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
)

// maxFinished is the number of finished batches whose per-object outcomes are kept for waiting requests.
const maxFinished = 256

// maxOldSnapshots is the number of earlier catalog snapshots that are kept, so that a node that has one of them can
// receive a delta. They share most of their memory.
const maxOldSnapshots = 256

// Machine is the oracle's state machine. It keeps the catalog in memory and the directory in its storage space. It
// implements replication.StateMachine, replication.CommitListener, replication.CostEstimator and
// replication.SingleEntryParticipant.
type Machine struct {
	space    atomic.Pointer[storage.Space]
	snapshot atomic.Pointer[catalog.Snapshot]
	clock    atomic.Uint64 // logical clock of the state that is readable from space
	// inDoubt is true while a transaction that changes the catalog is prepared but not finalized. The transaction's
	// rows may already be visible.
	inDoubt   atomic.Bool
	feed      *UpdateFeed
	changed   broadcast.Signal // signalled when jobs, batches or the version floor change
	committed broadcast.Signal // signalled when the applied entries become readable

	mu                   sync.RWMutex // guards the fields below; Apply takes the write lock
	st                   state
	updates              []LocationUpdate // produced by Apply, published by Committed
	finished             []*FinishedMove  // recently finished batches, oldest first
	next                 *catalog.Snapshot
	oldSnapshots         []*catalog.Snapshot // the most recent earlier catalogs, oldest first
	nextInDoubt          bool                // the value of inDoubt after the next Committed
	history, nextHistory historyView         // for readers, and after the next Committed
	wakePending          bool
	uncommitted          bool             // an applied entry awaits Committed
	applying             *applyContext    // context of the log entry being applied; nil between entries
	countersBefore       counters         // the counters before the current log entry
	pendingAssignment    *AssignLocations // assignment that awaits a single-entry commit decision, or nil
}

// FinishedMove holds the per-object outcomes of a finished move batch.
type FinishedMove struct {
	move     object.LocationVersion
	IDs      []object.ID
	Outcomes []MoveOutcome
	Next     object.LocationVersion // the follow-up batch, if any
}

// NewMachine creates a state machine.
func NewMachine() *Machine {
	m := &Machine{feed: newUpdateFeed(), st: newState()}
	m.snapshot.Store(m.st.snapshot())
	return m
}

// Open reads the catalog into memory.
func (m *Machine) Open(space *storage.Space) error {
	st, err := loadState(space)
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.space.Store(space)
	m.st = st
	m.updates, m.finished, m.next, m.oldSnapshots = nil, nil, nil, nil
	m.snapshot.Store(st.snapshot())
	m.clock.Store(st.Clock)
	m.history, m.nextHistory = st.historyView(), st.historyView()
	m.nextInDoubt = st.inDoubt()
	m.inDoubt.Store(m.nextInDoubt)
	m.mu.Unlock()
	m.feed.wake()
	m.changed.Wake()
	return nil
}

// Apply executes the commands of a log entry.
func (m *Machine) Apply(entry replication.Entry, b *storage.Batch) ([]any, error) {
	m.BeginEntry(entry, b)
	results := make([]any, len(entry.Commands))
	for i, encoded := range entry.Commands {
		var err error
		if results[i], err = m.Execute(encoded); err != nil {
			return nil, err
		}
	}
	m.FinishEntry()
	return results, nil
}

// BeginEntry starts applying a log entry one command at a time; see replication.SingleEntryParticipant.
func (m *Machine) BeginEntry(entry replication.Entry, b *storage.Batch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applying, m.countersBefore = newApplyContext(&m.st, b, entry.Index), m.st.counters
	m.applying.timestamps = entry.Clock
	m.uncommitted = true
}

// Execute executes the next command of the current log entry.
func (m *Machine) Execute(encoded []byte) (any, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.applying
	c, err := DecodeCommand(encoded)
	if err != nil {
		return nil, t.malformed(err)
	}
	result := t.execute(c)
	t.deriveGroups()
	t.updateGroupPins(c)
	t.recordHistory(c)
	t.directory.save()
	m.keepOutcomes()
	return result, t.store.err
}

// keepOutcomes saves the outcomes of the batches that the last command finished. The caller must hold mu, so that
// no reader sees a finished batch without its outcomes.
func (m *Machine) keepOutcomes() {
	m.finished = append(m.finished, m.applying.finished...)
	m.applying.finished = nil
	if n := len(m.finished) - maxFinished; n > 0 {
		m.finished = slices.Delete(m.finished, 0, n)
	}
}

func (t *applyContext) malformed(err error) error {
	return fmt.Errorf("oracle: entry %d: %w", t.index, err)
}

// FinishEntry completes the log entry that BeginEntry started.
func (m *Machine) FinishEntry() {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.applying
	m.applying = nil
	if t.catalogChanged {
		t.Catalog = t.tick()
		m.next = t.snapshot()
	}
	if m.st.counters != m.countersBefore {
		t.store.set([]byte{keyCounters}, m.st.counters.append(nil))
	}
	m.updates = append(m.updates, t.updates...)
	m.wakePending = m.wakePending || t.changed
	m.nextInDoubt, m.nextHistory = t.inDoubt(), t.historyView()
}

func (t *applyContext) execute(c Command) any {
	t.invalidated = 0
	switch c := c.(type) {
	case *InitialiseCluster:
		return t.initialise(c)
	case *AssignLocations:
		return t.assign(c)
	case *BeginMoves:
		return t.beginMoves(c)
	case *CancelMoves:
		for _, id := range c.IDs {
			if b := t.activeBatch(id); b != nil && b.To == c.To {
				t.cancel(id, b)
			}
		}
		return nil
	case *BeginReleases:
		return t.beginReleases(c)
	case *FinishBatch:
		t.finish(c)
	case *RemoveCleanedUpMoves:
		t.removeCleanedUpMoves(c)
	case *AllocateSequence:
		return t.allocate(c)
	case *ReturnSequenceValues:
		t.returnValues(c)
	case *CreateTable:
		return t.createTable(c)
	case *alterTable:
		return t.alterTable(c)
	case *dropTables:
		return t.dropTables(c)
	case *truncateTables:
		return t.truncate(c)
	case *changePolicy:
		return t.changePolicy(c)
	case *BeginSlotSplit:
		t.beginSlotSplit(c)
	case *AdvanceSlotSplit:
		t.advanceSlotSplit(c)
	case *MovePinned:
		return t.movePinned(c)
	case *changePartition:
		return t.changePartition(c)
	case *changePlacementGroup:
		return t.changePlacementGroup(c)
	case *restartSequence:
		return t.restartSequence(c)
	case *changeRoles:
		return t.changeRoles(c)
	case *changeEntries:
		return t.changeEntries(c)
	case *changeSchema:
		return t.changeSchema(c)
	case *changeDefinitions:
		return t.changeDefinitions(c)
	case *claimForCatalogTxn:
		return t.claimFor(c)
	case *prepareCatalogTxn:
		return t.prepare(c)
	case *FinalizeCatalogTxn:
		t.finalize(c)
		return t.invalidated
	case *AdvanceJob:
		t.advance(c)
	case *BackfillDirectory:
		if j := t.jobs[c.Job]; j != nil && j.Kind == JobPlacementGroup {
			return t.backfillGroups(j, c)
		}
		t.backfillDirectory(c)
	case *PurgeDirectory:
		return t.purgeDirectory(c)
	case *RaiseFloor:
		return t.raiseFloor()
	case *SwapCluster:
		return t.swapCluster(c)
	case *ChangeConsumer:
		return t.changeConsumer(&c.Request)
	case *AdvanceCapture:
		t.advanceCapture(c)
	case *SwapBackupStatus:
		return t.swapBackupStatus(c)
	}
	return nil
}

// Committed makes the changes from Apply visible to readers and subscribers.
func (m *Machine) Committed(uint64) {
	m.mu.Lock()
	updates, next, woken := m.updates, m.next, m.wakePending
	m.updates, m.next, m.wakePending = nil, nil, false
	m.uncommitted = false
	m.clock.Store(m.st.Clock)
	if next != nil {
		if m.oldSnapshots = append(m.oldSnapshots, m.snapshot.Swap(next)); len(m.oldSnapshots) > maxOldSnapshots {
			m.oldSnapshots = slices.Delete(m.oldSnapshots, 0, 1)
		}
	}
	m.inDoubt.Store(m.nextInDoubt)
	m.history = m.nextHistory
	m.mu.Unlock()
	if len(updates) > 0 || next != nil {
		m.feed.publish(updates)
	}
	m.committed.Wake()
	if woken {
		m.changed.Wake()
	}
}

// snapshot returns an immutable copy of the catalog.
func (s *state) snapshot() *catalog.Snapshot {
	return &catalog.Snapshot{
		Version: s.Catalog, Objects: s.Objects, Cluster: s.cluster,
		Partitions: s.partitions, Slots: s.slots, Policies: s.policies, Roles: s.roles,
		Settings: s.settings, Schemas: s.schemas, Groups: s.placementGroups, GroupedEntries: s.groupedEntries,
	}
}

// Describe returns a short description of an encoded command for log messages.
func (m *Machine) Describe(b []byte) string {
	c, err := DecodeCommand(b)
	if err != nil {
		return "malformed oracle command"
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", c), "*state.") + " command of the oracle"
}

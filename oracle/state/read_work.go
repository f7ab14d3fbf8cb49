package state

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// PendingWork is a snapshot of the work that the oracle's leader has to execute.
type PendingWork struct {
	Batches     []MoveBatch                                     // unfinished batches, oldest first
	Cleanups    map[object.PartitionID][]object.LocationVersion // finished moves that their source has not cleaned up
	Jobs        []SchemaJob                                     // oldest first
	Floor       object.LocationVersion
	Forgettable uint64 // number of ids that have left a partition since the floor was raised
}

// maxMovesPerCleanup limits the number of moves in one command.CleanUpMove.
const maxMovesPerCleanup = 256

// Work returns the work that is pending in this replica's state.
func (m *Machine) Work() *PendingWork {
	m.mu.RLock()
	defer m.mu.RUnlock()
	w := &PendingWork{Floor: m.st.Floor, Forgettable: m.st.Forgettable, Cleanups: make(map[object.PartitionID][]object.LocationVersion)}
	for _, b := range m.st.batches {
		if !b.done {
			w.Batches = append(w.Batches, *b)
		} else if list := w.Cleanups[b.From]; len(list) < maxMovesPerCleanup {
			w.Cleanups[b.From] = append(list, b.Move)
		}
	}
	slices.SortFunc(w.Batches, func(a, b MoveBatch) int { return cmp.Compare(a.Move, b.Move) })
	for _, id := range slices.Sorted(maps.Keys(m.st.jobs)) {
		w.Jobs = append(w.Jobs, *m.st.jobs[id])
	}
	return w
}

// Changed returns a channel that is closed when jobs, batches or the version floor next change. To avoid missing a
// change, call Changed before reading the state.
func (m *Machine) Changed() <-chan struct{} { return m.changed.Wait() }

// Uncommitted returns a channel that is closed when the entries that have been applied so far become readable, or nil if
// they are. Jobs, batches and requests reflect an entry as soon as it is applied, but the directory and the catalog only then.
func (m *Machine) Uncommitted() <-chan struct{} {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if !m.uncommitted {
		return nil
	}
	return m.committed.Wait()
}

// WakeWaiters closes the channel returned by Changed although nothing has changed, so that the waiters can notice a
// loss of leadership.
func (m *Machine) WakeWaiters() { m.changed.Wake() }

// BatchInFlight reports whether a batch has begun and is not finished.
func (m *Machine) BatchInFlight(move object.LocationVersion) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	b := m.st.batches[move]
	return b != nil && !b.done
}

// BatchOutcome returns the per-object outcomes of a finished batch. f is nil if the batch is still in flight, or if
// its outcomes are no longer kept.
func (m *Machine) BatchOutcome(move object.LocationVersion) (f *FinishedMove, inFlight bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if b := m.st.batches[move]; b != nil && !b.done {
		return nil, true
	}
	for _, f := range m.finished {
		if f.move == move {
			return f, false
		}
	}
	return nil, false
}

// BatchPartitions returns the sources and destinations of batches. It ignores batches that were removed.
func (m *Machine) BatchPartitions(moves iter.Seq[object.LocationVersion]) (list []object.PartitionID) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for move := range moves {
		if b := m.st.batches[move]; b != nil {
			list = append(list, b.From, b.To)
		}
	}
	return list
}

// HasMovesInFlight reports whether objects of a table are being moved or released.
func (m *Machine) HasMovesInFlight(table object.TableID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.hasMovesInFlight(table)
}

func (s *state) hasMovesInFlight(table object.TableID) bool {
	for _, b := range s.batches {
		if b.Table == table && !b.done {
			return true
		}
	}
	return false
}

// MovesOf returns the unfinished batches that move rows of t or its placement groups, and the number of ids in them. It
// omits releases and discards, which move no rows.
func (m *Machine) MovesOf(t *catalog.Table) (batches []object.LocationVersion, ids int) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	table := cmp.Or(t.Placement.Group.ID, t.ID)
	for _, b := range m.st.batches {
		if b.Table == table && !b.done && !b.Release && b.Step != DiscardStep {
			batches = append(batches, b.Move)
			ids += len(b.IDs)
		}
	}
	return batches, ids
}

// Moves returns the recently finished and the in-flight moves, oldest first.
func (m *Machine) Moves() []catalog.Move {
	m.mu.RLock()
	defer m.mu.RUnlock()
	moves := slices.Clone(m.st.history)
	for _, b := range m.st.batches {
		if !b.done && !b.Release {
			moves = append(moves, catalog.Move{
				Version: b.Move, Table: b.Table, From: b.From, To: b.To,
				State: b.Step.state(), Objects: len(b.IDs), Started: time.UnixMicro(b.started).UTC(),
			})
		}
	}
	slices.SortFunc(moves, func(a, b catalog.Move) int { return cmp.Compare(a.Version, b.Version) })
	return moves
}

// GroupSpans returns the key spans of the rows in the placement groups that a batch moves, or nil if the batch
// moves individual objects.
func (m *Machine) GroupSpans(b *MoveBatch) []command.Span {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.st.Tables.Get(b.Table) != nil {
		return nil
	}
	var spans []command.Span
	for _, t := range m.st.groupTables(b.Table) {
		for _, id := range b.IDs {
			spans = append(spans, command.GroupSpan(t.ID, id))
		}
	}
	return spans
}

// DepartedByHome returns the departed ids of a batch, keyed by their home partition. It omits ids that have no home
// and ids whose home is the batch's source partition.
func (m *Machine) DepartedByHome(b *MoveBatch, departed *command.DepartResult) map[object.PartitionID][]object.ID {
	m.mu.RLock()
	defer m.mu.RUnlock()
	homes := make(map[object.PartitionID][]object.ID)
	for i, id := range b.IDs {
		if home := m.st.home(id); departed.Objects[i].Gone && home != 0 && home != b.From {
			homes[home] = append(homes[home], id)
		}
	}
	return homes
}

// JobInPhase reports whether a job exists and is in the given phase.
func (m *Machine) JobInPhase(id uint64, phase JobPhase) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	j := m.st.jobs[id]
	return j != nil && j.Phase == phase
}

// SlotsInstalled reports whether the cluster is initialised and all partitions have received their hash slots.
func (m *Machine) SlotsInstalled() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, j := range m.st.jobs {
		if j.Kind == JobSlots {
			return false
		}
	}
	return m.st.Initialised
}

// InstallingJobs returns the jobs that are still sending already published descriptors to the partitions.
func (m *Machine) InstallingJobs() (jobs []uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for id, j := range m.st.jobs {
		if j.Phase == PhaseInstall && j.Kind != JobHold && (j.Table != nil || len(j.New) > 0) {
			jobs = append(jobs, id)
		}
	}
	return jobs
}

// Request returns the status of a schema change request. known is false if the request was never logged, or is too
// old.
func (m *Machine) Request(id RequestID) (r RequestRecord, known bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if found := m.st.requests[id]; found != nil {
		return *found, true
	}
	return RequestRecord{}, false
}

// CatalogTxns maps each open catalog transaction to the decision table that records whether it committed. The table
// is nil if the transaction is not prepared.
func (m *Machine) CatalogTxns() map[object.TransactionID]*catalog.Table {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if len(m.st.catalogTxns) == 0 {
		return nil
	}
	all := make(map[object.TransactionID]*catalog.Table, len(m.st.catalogTxns))
	for id, c := range m.st.catalogTxns {
		if all[id] = nil; c.Prepared != nil {
			all[id] = InSlot(catalog.DecisionTable(c.Prepared.Decision), c.Prepared.Slot)
		}
	}
	return all
}

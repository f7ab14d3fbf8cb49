package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

func (m *Machine) floor() object.LocationVersion {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.Floor
}

func (m *Machine) slotsInstalled() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, j := range m.st.jobs {
		if j.Kind == jobSlots {
			return false
		}
	}
	return m.st.Initialised
}

// installingJobs returns the jobs that are still sending already published descriptors to the partitions.
func (m *Machine) installingJobs() (jobs []uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for id, j := range m.st.jobs {
		if j.Phase == phaseInstall && j.Kind != jobHold && (j.Table != nil || len(j.New) > 0) {
			jobs = append(jobs, id)
		}
	}
	return jobs
}

func (m *Machine) requestOf(id RequestID) (r requestRecord, known bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if found := m.st.requests[id]; found != nil {
		return *found, true
	}
	return requestRecord{}, false
}

// moves returns the recently finished and the in-flight moves, oldest first.
func (m *Machine) moves() []catalog.Move {
	m.mu.RLock()
	defer m.mu.RUnlock()
	moves := slices.Clone(m.st.history)
	for _, b := range m.st.batches {
		if !b.done && !b.release {
			moves = append(moves, catalog.Move{
				Version: b.move, Table: b.table, From: b.from, To: b.to,
				State: b.step.state(), Objects: len(b.ids), Started: time.UnixMicro(b.started).UTC(),
			})
		}
	}
	slices.SortFunc(moves, func(a, b catalog.Move) int { return cmp.Compare(a.Version, b.Version) })
	return moves
}

func (m *Machine) hasPartition(p object.PartitionID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.partition(p) != nil
}

// history returns the placement history of an object, oldest first, or nil if the directory has no entry. For an
// entry without a history it returns only the current location.
func (m *Machine) history(id object.ID) ([]catalog.PlacementEvent, error) {
	space := m.space.Load()
	newest, past, err := currentPlacement(space, id)
	if err != nil || newest.To == 0 {
		return nil, err
	}
	var places []catalog.PlacementEvent
	if past {
		if v, found, err := space.Get(nil, append([]byte{keyPlacementHistory}, id...)); err != nil {
			return nil, err
		} else if found {
			if places, err = decodePlacements(v); err != nil {
				return nil, fmt.Errorf("oracle: could not decode placement history: %w", err)
			}
		}
	}
	return append(places, newest), nil
}

// currentPlacement returns the latest placement record of an object, which is zero if the directory has no entry.
// past reports whether earlier placements are stored.
func currentPlacement(space *storage.Space, id object.ID) (newest catalog.PlacementEvent, past bool, err error) {
	if space == nil {
		return catalog.PlacementEvent{}, false, nil
	}
	key, at := pageOf(nil, id)
	v, found, err := space.Get(nil, key)
	if err != nil || !found {
		return catalog.PlacementEvent{}, false, err
	}
	var p directoryPage
	if err := p.decode(v); err != nil {
		return catalog.PlacementEvent{}, false, fmt.Errorf("oracle: directory entry: %w", err)
	}
	r := &p.entries[at]
	if !r.hasPlacement { // an entry without a placement record has no earlier ones either
		return catalog.PlacementEvent{To: r.Partition}, false, nil
	}
	return r.newest, r.hasHistory, nil
}

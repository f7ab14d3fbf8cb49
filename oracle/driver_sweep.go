package oracle

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// sweepEntries is the number of directory entries that one sweep examines.
	sweepEntries = 8192
	// sweepTargets is the number of objects checked with one read from a partition.
	sweepTargets = 512
	// sweepGroups is the number of placement groups in one release. The partition releases only the empty ones.
	sweepGroups = 64
	// sweepRounds limits the attempts of a read that a partition rejects because it does not own some of the ids.
	sweepRounds = 3
)

// directorySweeper scans the directory incrementally and releases ids that have a location but no object. These
// arise if a create never arrived or a release was lost. It is not safe for concurrent use.
type directorySweeper struct {
	*driver
	next   object.ID              // the id at which the next sweep starts
	before object.LocationVersion // entries with this version or later are too recent to sweep
}

// directoryItem is an id and its location, as returned by a directory scan.
type directoryItem struct {
	id       object.ID
	location object.Location
}

func (s *directorySweeper) sweep() {
	old := s.before
	s.before = object.LocationVersion(s.machine.clock.Load() + 1)
	entries, next, err := s.machine.scanDirectory(s.next, sweepEntries)
	if err != nil {
		s.logger.Warn("could not scan the oracle's directory", "error", err)
		return
	}
	s.next = next
	groups := make(map[batchSource][]directoryItem)
	for _, e := range entries {
		if e.location.Version < old {
			key := batchSource{e.location.Partition, e.id.Table()}
			groups[key] = append(groups[key], e)
		}
	}
	for from, group := range groups {
		t := s.machine.table(from.table)
		if t == nil || t.Fenced {
			continue
		}
		targets, ask := sweepTargets, s.idsWithoutObjects
		if s.machine.isGroup(from.table) {
			targets, ask = sweepGroups, allGroupIDs
		}
		for part := range slices.Chunk(group, targets) {
			ids := ask(from.partition, t, part)
			if len(ids) == 0 {
				continue
			}
			if _, err := s.propose(s.ctx, &beginReleases{ids: ids}); err != nil {
				return
			}
		}
	}
}

// allGroupIDs returns the ids of all the given placement groups. The release itself checks whether a group is
// empty, which is no more expensive than checking beforehand.
func allGroupIDs(_ object.PartitionID, _ *catalog.Table, groups []directoryItem) []object.ID {
	ids := make([]object.ID, len(groups))
	for i := range groups {
		ids[i] = groups[i].id
	}
	return ids
}

// idsWithoutObjects asks a partition which of the given ids have no object. Errors are ignored, because a later
// sweep checks the ids again.
func (s *directorySweeper) idsWithoutObjects(p object.PartitionID, t *catalog.Table, entries []directoryItem) []object.ID {
	var absent []object.ID
	for range sweepRounds {
		read := &command.Read{Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{}), Limit: -1}
		for _, e := range entries {
			read.Targets = append(read.Targets, command.Target{ID: e.id, Version: e.location.Version})
		}
		chunk, err := s.partitions.Read(s.ctx, p, read)
		for err == nil && chunk.Rejection == nil && chunk.Err == nil {
			for _, i := range chunk.Absent {
				if i >= 0 && i < len(entries) {
					absent = append(absent, entries[i].id)
				}
			}
			if chunk.Cursor.IsZero() {
				return absent
			}
			chunk, err = s.partitions.Next(s.ctx, p, chunk.Cursor)
		}
		if err != nil || chunk.Rejection == nil || chunk.Rejection.Reason != command.WrongPartition {
			return absent
		}
		// If the partition does not own an id and knows no other location for it, the id has no object.
		strange := make(map[object.ID]bool, len(chunk.Rejection.Objects))
		for _, r := range chunk.Rejection.Objects {
			strange[r.ID] = true
			if r.Location.IsZero() {
				absent = append(absent, r.ID)
			}
		}
		entries = slices.DeleteFunc(slices.Clone(entries), func(e directoryItem) bool { return strange[e.id] })
		if len(entries) == 0 {
			return absent
		}
	}
	return absent
}

// scanDirectory reads directory entries starting at from. It may exceed limit by up to one page. next is the
// starting point for the following call, or "" at the end.
func (m *Machine) scanDirectory(from object.ID, limit int) (list []directoryItem, next object.ID, err error) {
	space := m.space.Load()
	if space == nil {
		return nil, "", nil
	}
	it, err := space.NewIterator(append([]byte{keyDirectory}, from...), []byte{keyDirectory + 1})
	if err != nil {
		return nil, "", err
	}
	defer it.Close()
	var p directoryPage
	for ok := it.First(); ok; ok = it.Next() {
		key := it.Key()[1:]
		if len(list) >= limit {
			return list, object.ID(key), nil
		}
		if err := p.decode(it.Value()); err != nil {
			return nil, "", err
		}
		for at := range p.entries {
			if !p.entries[at].IsZero() {
				list = append(list, directoryItem{idAt(key, at), p.entries[at].Location})
			}
		}
	}
	return list, "", it.Err()
}

package oracle

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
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

// directorySweeper scans the directory incrementally and releases ids that have a location but no object. Such an id
// is left behind if the command that creates the object never reached the partition, or if the release after a
// delete was lost. A directorySweeper is not safe for concurrent use.
type directorySweeper struct {
	*driver
	next   object.ID              // the id at which the next sweep starts
	before object.LocationVersion // entries with this version or later are too recent to sweep
}

// sweepSource identifies the ids that one read can check: those of one table in one partition.
type sweepSource struct {
	partition object.PartitionID
	table     object.TableID
}

func (s *directorySweeper) sweep() {
	old := s.before
	s.before = object.LocationVersion(s.machine.Clock() + 1)
	entries, next, err := s.machine.ScanDirectory(s.next, sweepEntries)
	if err != nil {
		s.logger.Warn("could not scan the oracle's directory", "error", err)
		return
	}
	s.next = next
	groups := make(map[sweepSource][]state.DirectoryItem)
	for _, e := range entries {
		if e.Location.Version < old {
			key := sweepSource{e.Location.Partition, e.ID.Table()}
			groups[key] = append(groups[key], e)
		}
	}
	for from, group := range groups {
		t := s.machine.Table(from.table)
		if t == nil || t.Fenced {
			continue
		}
		targets, ask := sweepTargets, s.idsWithoutObjects
		if s.machine.IsGroup(from.table) {
			targets, ask = sweepGroups, allGroupIDs
		}
		for part := range slices.Chunk(group, targets) {
			ids := ask(from.partition, t, part)
			if len(ids) == 0 {
				continue
			}
			if _, err := s.propose(s.ctx, &state.BeginReleases{IDs: ids}); err != nil {
				return
			}
		}
	}
}

// allGroupIDs returns the ids of the given placement groups, without checking which of them are empty. The release
// makes that check anyway, and a separate check beforehand would cost as much.
func allGroupIDs(_ object.PartitionID, _ *catalog.Table, groups []state.DirectoryItem) []object.ID {
	ids := make([]object.ID, len(groups))
	for i := range groups {
		ids[i] = groups[i].ID
	}
	return ids
}

// idsWithoutObjects asks a partition which of the given ids have no object. Errors are ignored, because a later
// sweep checks the ids again.
func (s *directorySweeper) idsWithoutObjects(p object.PartitionID, t *catalog.Table, entries []state.DirectoryItem) []object.ID {
	var absent []object.ID
	for range sweepRounds {
		read := &command.Read{Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{}), Limit: -1}
		for _, e := range entries {
			read.Targets = append(read.Targets, command.Target{ID: e.ID, Version: e.Location.Version})
		}
		chunk, err := s.partitions.Read(s.ctx, p, read)
		for err == nil && chunk.Rejection == nil && chunk.Err == nil {
			for _, i := range chunk.Absent {
				if i >= 0 && i < len(entries) {
					absent = append(absent, entries[i].ID)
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
		notOwned := make(map[object.ID]bool, len(chunk.Rejection.Objects))
		for _, r := range chunk.Rejection.Objects {
			notOwned[r.ID] = true
			if r.Location.IsZero() {
				absent = append(absent, r.ID)
			}
		}
		entries = slices.DeleteFunc(slices.Clone(entries), func(e state.DirectoryItem) bool { return notOwned[e.ID] })
		if len(entries) == 0 {
			return absent
		}
	}
	return absent
}

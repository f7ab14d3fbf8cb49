package oracle

import (
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/oracle/state"
)

// backfillGroups gives each placement group that stops being static a directory entry, and a marker in its partition.
func (d *driver) backfillGroups(j *state.SchemaJob) bool {
	return d.forAllPartitions("adopt", d.liveJob(j), func(p object.PartitionID) error {
		b := &groupBackfill{driver: d, job: j.ID, partition: p, pending: make(map[object.ID]bool)}
		for _, t := range j.New {
			if err := b.addGroupsOf(t); err != nil {
				return err
			}
		}
		return b.flush()
	})
}

// groupBackfill adopts the placement groups of one partition in batches. Adopting a group again is harmless.
type groupBackfill struct {
	*driver
	job       uint64
	partition object.PartitionID
	pending   map[object.ID]bool
}

// addGroupsOf adopts the placement groups in which t has rows.
func (b *groupBackfill) addGroupsOf(t *catalog.Table) error {
	program, types := &command.PushdownExpr{}, t.KeyTypes()[:t.Placement.Group.Columns]
	for i, c := range t.PrimaryKey[:len(types)] {
		program.Project = append(program.Project, expr.NewColumn(c, types[i], t.Columns[c].Name))
	}
	var last object.ID
	return b.scan(b.ctx, b.partition, 0, t, program, -1, func(rows [][]byte) (bool, error) {
		for _, row := range rows {
			id, err := idOfRow(t.Placement.Group.ID, row, types)
			if err != nil {
				return false, err
			}
			if id == last {
				continue
			}
			if last, b.pending[id] = id, true; len(b.pending) >= inject.Shrink(inject.BuildSteps, backfillBatchSize, 16) {
				if err := b.flush(); err != nil {
					return false, err
				}
			}
		}
		return true, nil
	})
}

// flush logs the directory entries of the pending placement groups. The groups then arrive in their own partition
// without any rows, which makes the partition record that it owns them.
func (b *groupBackfill) flush() error {
	if len(b.pending) == 0 {
		return nil
	}
	ids := slices.Sorted(maps.Keys(b.pending))
	clear(b.pending)
	// The directory entries come first, because their log entry chooses the version of the markers. After a crash before the
	// Arrive, the tables are still fenced, and the next leader scans them again.
	result, err := b.propose(b.ctx, &state.BackfillDirectory{Job: b.job, Partition: b.partition, IDs: ids})
	if err != nil {
		return err
	}
	version, _ := result.(object.LocationVersion)
	if version == 0 {
		return errors.New("oracle: the backfill has already ended")
	}
	arrive := &command.Arrive{Move: version, Objects: make([]command.ArrivingObject, len(ids))}
	for i, id := range ids {
		arrive.Objects[i].ID = id
	}
	_, err = b.execute(b.partition, ids[0].Table(), arrive)
	return err
}

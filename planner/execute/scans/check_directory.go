package scans

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// CheckDirectory calls report for each row that partition p has in the statement's snapshot, and that a lookup by key would
// not find. It stops at the first error. The statement must have no transaction.
func (sc *Scanner) CheckDirectory(ctx context.Context, t *catalog.Table, p object.PartitionID, report func(object.ID) error) error {
	read, width := sc.revisionsRead(t, []command.Span{command.TableSpan(t.ID)})
	rows := sc.ScanPartitions(t, read, width, nil, []object.PartitionID{p})
	defer rows.Close()
	snap := sc.svc.deps.Catalog.Catalog()
	for more := true; more; {
		revisions := make(map[object.ID]object.Revision)
		for len(revisions) < BatchRows {
			row, ok, err := rows.Next(ctx)
			if err != nil {
				return err
			}
			if more = ok; !ok {
				break
			}
			id, err := plan.KeyOf(t, row)
			if err != nil {
				return err
			}
			if atHome := t.Placement.Static && snap.Home(t, id).Partition == p; !atHome {
				revisions[id] = revisionOf(row)
			}
		}
		lost, err := sc.unreachable(ctx, t, p, revisions)
		if err != nil {
			return err
		}
		for _, id := range lost {
			if err := report(id); err != nil {
				return err
			}
		}
	}
	return nil
}

// unreachable returns those of the given rows of partition p to which the directory does not lead, in key order.
//
// The directory has no snapshots, so it may disagree because a row has since been moved or deleted. Such a row is therefore
// looked up by key, which follows moves. If that finds nothing, a scan must then find the row with its old revision, which
// proves that it existed during the lookup.
func (sc *Scanner) unreachable(ctx context.Context, t *catalog.Table, p object.PartitionID, revisions map[object.ID]object.Revision) ([]object.ID, error) {
	if len(revisions) == 0 {
		return nil, nil
	}
	ids := slices.Sorted(maps.Keys(revisions))
	entries, err := sc.svc.deps.Directory.Confirm(ctx, ids) // also corrects the cache, which the lookup uses
	if err != nil {
		return nil, sc.svc.router.OracleError(ctx, err)
	}
	var suspects []object.ID
	for i, entry := range entries {
		if entry.Partition != p {
			suspects = append(suspects, ids[i])
		}
	}
	if len(suspects) == 0 {
		return nil, nil
	}
	found, err := sc.svc.Existing(ctx, sc.Stats, nil, t, suspects)
	if suspects = slices.DeleteFunc(suspects, func(id object.ID) bool { return found[id] }); err != nil || len(suspects) == 0 {
		return nil, err
	}
	latest, err := sc.latestRevisions(ctx, t, suspects)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(suspects, func(id object.ID) bool { return latest[id] != revisions[id] }), nil
}

// latestRevisions seeks the given sorted ids in the latest state of all partitions, without using the directory.
func (sc *Scanner) latestRevisions(ctx context.Context, t *catalog.Table, ids []object.ID) (map[object.ID]object.Revision, error) {
	spans := make([]command.Span, len(ids))
	for i, id := range ids {
		spans[i] = command.ObjectSpan(id)
	}
	parts, layout, err := sc.svc.router.TablePartitions(t, sc.Stats)
	if err != nil {
		return nil, err
	}
	read, width := sc.revisionsRead(t, spans)
	read.Layout = layout
	scan := sc.scan(t, read, width, nil, parts)
	defer scan.Close()
	rows, err := collectByID(ctx, t, scan)
	revisions := make(map[object.ID]object.Revision, len(rows))
	for id, row := range rows {
		revisions[id] = revisionOf(row)
	}
	return revisions, err
}

// revisionsRead returns a read of the primary keys and revisions in key ranges, and the number of its columns.
func (sc *Scanner) revisionsRead(t *catalog.Table, spans []command.Span) (read command.Read, width int) {
	program := projection.KeyAndColumns(t, revisionColumn(t))
	read = command.Read{
		Table: t.ID, Schema: t.Version, Spans: spans, PushdownExpr: command.EncodePushdownExpr(&program), Limit: -1, ChunkBytes: sc.svc.cfg.ChunkBytes,
	}
	return read, len(program.Project)
}

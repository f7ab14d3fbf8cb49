package scans

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/projection"
)

// ReadExpected is like ReadInSnapshot, for many objects that should exist. ReadInSnapshot makes every partition look for
// every object. ReadExpected does so only for the objects that are not at their last known location. The statement must
// have a snapshot and no transaction.
func (sc *Scanner) ReadExpected(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	ids = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id object.ID) bool { return id == "" })
	snap, spans := sc.svc.deps.Catalog.Catalog(), make(map[object.PartitionID][]command.Span)
	for _, id := range ids {
		at, known := sc.svc.deps.Directory.Lookup(id)
		if !known {
			at.Location = snap.Home(t, id)
		}
		spans[at.Partition] = append(spans[at.Partition], command.ObjectSpan(id))
	}
	program := projection.KeyAndColumns(t, columns)
	read := command.Read{
		Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&program), Limit: -1, ChunkBytes: sc.svc.cfg.ChunkBytes,
	}
	scan := sc.scan(t, read, len(program.Project), nil, nil)
	defer scan.Close()
	for _, p := range sc.Snapshot.Partitions {
		if read.Spans = spans[p]; read.Spans != nil {
			scan.addStream(p, read)
		}
	}
	scan.useSnapshot(sc.Snapshot)
	found, err := collectByID(ctx, t, scan)
	if err != nil {
		return nil, err
	}
	elsewhere, err := sc.ReadInSnapshot(ctx, t, columns, slices.DeleteFunc(ids, func(id object.ID) bool { return found[id] != nil }))
	maps.Copy(found, elsewhere)
	return found, err
}

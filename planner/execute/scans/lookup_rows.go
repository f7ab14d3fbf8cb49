package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// LookUpRows reads the rows of t that have one of the given values in the columns of a unique key, and returns the
// listed columns in any order of rows. It takes no lock and no snapshot, so it may miss a row whose key is being
// changed. The caller must check privileges and row security.
//
// The error may be routing.ErrReplan or routing.ErrRestart.
func (svc *Service) LookUpRows(ctx context.Context, t *catalog.Table, key []int, values [][]datum.Datum, columns []int, settings *stmt.Settings) ([][]datum.Datum, error) {
	sc := svc.Open(ctx, stmt.Spec{Plan: &plan.Plan{Tables: []*catalog.Table{t}, ReadOnly: true}, Settings: settings})
	defer sc.Close()

	ids, err := sc.rowIDs(ctx, t, key, values)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	found, err := sc.ReadByIDs(ctx, t, columns, ids, 0)
	if err != nil {
		return nil, interrupt.Cause(ctx, err)
	}
	rows := make([][]datum.Datum, 0, len(found))
	for _, row := range found {
		rows = append(rows, row[len(t.PrimaryKey):])
	}
	return rows, nil
}

// rowIDs returns the IDs of the rows that may have the given values in the columns of a unique key. It resolves them
// like the values of a foreign key that references those columns.
func (sc *Scanner) rowIDs(ctx context.Context, t *catalog.Table, key []int, values [][]datum.Datum) ([]object.ID, error) {
	resolver, err := sc.NewParentKeyResolver(t, &catalog.ForeignKey{Columns: key, Parent: t.OID, ParentColumns: key})
	if err != nil {
		return nil, err
	}
	ids := make([]object.ID, 0, len(values))
	for _, v := range values {
		if id, err := resolver.ID(ForeignKeyValue{Values: v}); err != nil {
			return nil, err
		} else if id != "" {
			ids = append(ids, id)
		}
	}
	if resolver.Index == nil {
		return ids, nil
	}
	return sc.rowsOfEntries(ctx, resolver, ids)
}

// rowsOfEntries returns the IDs of the rows that have the given entries in the resolver's index. It overwrites ids.
func (sc *Scanner) rowsOfEntries(ctx context.Context, resolver *ParentKeyResolver, ids []object.ID) ([]object.ID, error) {
	entries, err := sc.ReadParents(ctx, resolver, ids, sc.reader(0))
	if err != nil {
		return nil, err
	}
	ids = ids[:0]
	for _, entry := range entries {
		id, err := resolver.rowOf(entry)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// Existing returns the subset of ids whose objects exist. tx may be nil.
func (svc *Service) Existing(ctx context.Context, stats *routing.Stats, tx *txn.Transaction, t *catalog.Table, ids []object.ID) (map[object.ID]bool, error) {
	p := command.PushdownExpr{Project: projection.WithKey(nil, t)}
	slices.Sort(ids)
	r := &pointReadRows{width: len(p.Project), read: command.Read{
		Table: t.ID, Schema: t.Version, PushdownExpr: command.EncodePushdownExpr(&p), Limit: -1, ChunkBytes: svc.cfg.ChunkBytes,
	}}
	if err := r.begin(ctx, svc, stats, tx, t, ids); err != nil {
		return nil, err
	}
	defer r.Close()
	exist := make(map[object.ID]bool, len(ids))
	for {
		key, ok, err := r.Next(ctx)
		if !ok {
			return exist, err
		}
		id, err := plan.KeyOf(t, key)
		if err != nil {
			return nil, err
		}
		exist[id] = true
	}
}

// EachMatch calls use for the objects in o that match a statement's filter, in any order. It reads the snapshot that the
// statement's subqueries use, or the latest state if the statement has no snapshot. The caller must evaluate the filter again
// once the objects are locked. The revisions are for ExpectRevisions.
func (sc *Scanner) EachMatch(ctx context.Context, m *plan.Modify, o plan.ResolvedKeys, use func(object.ID, object.Revision) error) (err error) {
	if o = sc.idsAsRanges(m.Table, o); len(o.Spans) == 0 {
		return nil
	}
	program, remembers := projection.KeyAndColumns(m.Table, nil), sc.searchesTxnSnapshot(m.Table)
	if remembers {
		program = projection.KeyAndColumns(m.Table, revisionColumn(m.Table))
	}
	if program.Filter, err = projection.WithoutVolatile(m.Program.Filter); err != nil {
		return err
	}
	evalContext, err := sc.EvalContext(&m.Program)
	if err != nil {
		return err
	}
	read := command.Read{
		Table: m.Table.ID, Schema: m.Table.Version, Spans: o.Spans, Lookup: sc.ResolveLookup(m.Access),
		PushdownExpr: command.EncodePushdownExpr(&program), Context: evalContext, Limit: -1, ChunkBytes: sc.svc.cfg.ChunkBytes,
	}
	read.Context.ColocatedKey = o.ColocatedKey
	scan, err := sc.scanHome(m.Table, read, len(program.Project), nil, &o)
	if err != nil {
		return err
	}
	defer scan.Close()
	scan.useSnapshot(sc.SnapshotOf(m.Table))
	for {
		row, ok, err := scan.Next(ctx)
		if !ok {
			return err
		}
		id, err := plan.KeyOf(m.Table, row)
		if err != nil {
			return err
		}
		var revision object.Revision
		if remembers {
			revision = revisionOf(row)
		}
		if err := use(id, revision); err != nil {
			return err
		}
	}
}

// ExpectRevisions must be called before a batch of the results of EachMatch is written. Under REPEATABLE READ, it fails if one of
// the rows has already changed.
func (sc *Scanner) ExpectRevisions(ctx context.Context, m *plan.Modify, ids []object.ID, revision func(i int) object.Revision) error {
	if !sc.searchesTxnSnapshot(m.Table) {
		return nil
	}
	sc.snapshotRevisions = make(map[object.ID]object.Revision, len(ids))
	for i, id := range ids {
		sc.snapshotRevisions[id] = revision(i)
	}
	return sc.failBeforeWaiting(ctx, m.Table, ids, m.Kind.WriteLock())
}

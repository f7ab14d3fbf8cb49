package execute

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/plan"
)

// globalIndex computes the entries of one global index. The entries are objects of a hidden table.
type globalIndex struct {
	table      *catalog.Table // the indexed table
	index      *catalog.Index
	entryTable *catalog.Table // the hidden table that stores the entries
	keys       []expr.Expr    // key expressions, in the order of catalog.Table.EntryKeys
	where      expr.Expr      // predicate of a partial index; nil if all rows are indexed
}

func newGlobalIndex(t *catalog.Table, x *catalog.Index) (*globalIndex, error) {
	n := &globalIndex{table: t, index: x, entryTable: t.EntryTable(x), keys: make([]expr.Expr, len(x.Keys))}
	for i, at := range t.EntryKeys(x) {
		k := &x.Keys[at]
		if k.Column >= 0 {
			n.keys[i] = expr.NewColumn(k.Column, k.Type, t.Columns[k.Column].Name)
			continue
		}
		var err error
		if n.keys[i], err = expr.Decode(k.Value.Expr); err != nil {
			return nil, err
		}
	}
	if x.Where == nil {
		return n, nil
	}
	var err error
	n.where, err = expr.Decode(x.Where.Expr)
	return n, err
}

// entry returns the id and values of a row's index entry. The id is empty if the row has no entry, because it is
// outside a partial index or because a key is NULL and NULLs are distinct.
func (n *globalIndex) entry(env *expr.Env, row []datum.Datum) (id object.ID, values []datum.Datum, err error) {
	if row == nil {
		return "", nil, nil
	}
	outer := env.Row
	defer func() { env.Row = outer }()
	env.Row = row
	if n.where != nil {
		if ok, _, err := expr.EvalBool(n.where, env); err != nil || !ok {
			return "", nil, err
		}
	}
	for _, k := range n.keys {
		v, err := k.Eval(env)
		if err != nil || v.IsNull() && !n.index.NullsNotDistinct {
			return "", nil, err
		}
		values = append(values, v)
	}
	for _, k := range n.table.PrimaryKey {
		values = append(values, row[k])
	}
	if id, err = plan.KeyOf(n.entryTable, values); err == nil {
		err = plan.CheckKeyLength(id, n.index.Name)
	}
	return id, values, err
}

// longEntryBytes is the length from which an entry's memory is charged separately from its row. An expression can
// compute a long key from a short row.
const longEntryBytes = 256

// chargedEntry is like entry, but charges long entries to the execution's memory. It is for callers that keep the
// entries of many rows.
func (n *globalIndex) chargedEntry(ctx context.Context, e *Execution, row []datum.Datum) (object.ID, []datum.Datum, error) {
	id, values, err := n.entry(&e.env, row)
	if err == nil && len(id) >= longEntryBytes {
		err = e.held.Add(ctx, 2*int64(len(id)))
	}
	return id, values, err
}

// duplicate returns the unique violation error for an entry.
func (n *globalIndex) duplicate(values []datum.Datum) *pgerror.Error {
	return command.DuplicateEntry(n.table, n.index.Name, n.key(values))
}

// key formats an entry's key for error messages.
func (n *globalIndex) key(values []datum.Datum) string {
	names, texts := make([]string, len(n.keys)), make([]string, len(n.keys))
	for i, at := range n.table.EntryKeys(n.index) {
		if names[at], texts[at] = expr.Format(n.keys[i]), "null"; !values[i].IsNull() {
			texts[at] = datum.TextOf(values[i], n.entryTable.Columns[i].Type, nil)
		}
		if expr.HasRoutine(n.keys[i]) { // the encoding has no function names
			names[at] = n.index.Keys[at].Value.Text
		}
	}
	return command.KeyText(names, texts)
}

// rowOf returns the id of the row that an entry points to.
func (n *globalIndex) rowOf(values []datum.Datum) (object.ID, error) {
	return plan.KeyOf(n.table, values[len(n.keys):])
}

// hasGlobalIndex reports whether a table has a global index.
func hasGlobalIndex(t *catalog.Table) bool {
	for i := range t.Indexes {
		if t.Indexes[i].Entries != 0 {
			return true
		}
	}
	return false
}

// maintainIndexEntries deletes and creates entries of a global index to match the changed rows.
func (ce *constraintEnforcer) maintainIndexEntries(ctx context.Context, t *catalog.Table, x *catalog.Index, changes []rowChange) error {
	n, err := newGlobalIndex(t, x)
	if err != nil {
		return err
	}
	var gone []removedIndexEntry
	made := make(map[object.ID][]datum.Datum)
	for i, c := range changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		old, before, err := n.chargedEntry(ctx, ce.e, c.old)
		if err != nil {
			return err
		}
		id, values, err := n.chargedEntry(ctx, ce.e, c.new)
		if err != nil {
			return err
		}
		if old == id && slices.EqualFunc(before, values, datum.Equal) {
			continue
		}
		if old != "" {
			gone = append(gone, removedIndexEntry{old, before})
		}
		if id == "" {
			continue
		}
		if made[id] != nil {
			return n.duplicate(values)
		}
		made[id] = values
		ce.e.x.hints.remember(n, id, values)
	}
	if err := ce.deleteEntries(ctx, n, gone); err != nil {
		return err
	}
	return ce.writeEntries(ctx, command.Create, n, slices.Collect(maps.Keys(made)), made)
}

// removedIndexEntry is the entry for the old version of a row. It may not exist if the index is still being built.
type removedIndexEntry struct {
	id     object.ID
	values []datum.Datum
}

// deleteEntries deletes index entries that their rows no longer need. While a unique index is being built, an entry
// may belong to another row with the same key. Such an entry is kept.
func (ce *constraintEnforcer) deleteEntries(ctx context.Context, n *globalIndex, gone []removedIndexEntry) error {
	ids := make([]object.ID, len(gone))
	for i := range gone {
		ids[i] = gone[i].id
	}
	if n.index.Building && n.index.Unique {
		existing, err := ce.readEntryOwners(ctx, n, ids)
		if err != nil {
			return err
		}
		ids = ids[:0]
		for _, g := range gone {
			if have := existing[g.id]; have == nil || n.sameRow(have, g.values) {
				ids = append(ids, g.id)
			}
		}
	}
	return ce.writeEntries(ctx, command.Delete, n, ids, nil)
}

// readEntryOwners reads unique index entries that may have to be deleted. While the index is being built, it also
// locks them, even absent ones, so that the build cannot create an entry for an outdated row.
func (ce *constraintEnforcer) readEntryOwners(ctx context.Context, n *globalIndex, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	var mode command.RowLockMode
	if n.index.Building {
		mode = command.ForUpdate
	}
	return ce.e.scanner.readByIDs(ctx, n.entryTable, n.rowColumns(), ids, mode)
}

// sameRow reports whether two entries point to the same row.
func (n *globalIndex) sameRow(a, b []datum.Datum) bool {
	return slices.EqualFunc(a[len(n.keys):], b[len(n.keys):], datum.Equal)
}

// writeEntries creates or deletes index entries. If an entry to be created exists, it waits for the transaction
// that created it, and then fails.
func (ce *constraintEnforcer) writeEntries(ctx context.Context, kind command.WriteKind, n *globalIndex, ids []object.ID, values map[object.ID][]datum.Datum) error {
	if len(ids) == 0 {
		return nil
	}
	slices.Sort(ids)
	ids = slices.Compact(ids) // rows that a unique index build has not reached may share keys
	w := &writeOperation{}
	if err := w.prepare(ctx, ce.e, n.entryTable, kind, &plan.PushdownExpr{}, ids); err != nil {
		return err
	}
	w.evaluation.blocksCreates = kind == command.Delete // the index build may be about to create the old row's entry
	for i, id := range ids {
		if kind == command.Create {
			w.Items[i].Row = datum.AppendRow(nil, values[id])
		}
	}
	if kind == command.Create && !n.entryTable.Placement.Static {
		w.placer = &indexEntryPlacer{w, n, values}
	}
	err := w.run(ctx)
	if !isUniqueViolation(err) {
		return err
	}
	existing, failure := ce.e.scanner.readByIDs(ctx, n.entryTable, nil, ids, 0)
	if failure != nil {
		return failure
	}
	for _, id := range ids {
		if existing[id] != nil {
			return n.duplicate(values[id])
		}
	}
	return err
}

// indexEntryPlacer assigns locations to new index entries that belong to placement groups. Usually the group got its
// location when the indexed row was placed. If the group has no committed rows, it may have lost that location
// since, and it is then assigned the row's location again.
type indexEntryPlacer struct {
	w      *writeOperation
	n      *globalIndex
	values map[object.ID][]datum.Datum
}

func (*indexEntryPlacer) tryAtomicCreate(context.Context) (bool, error) { return false, nil }

func (p *indexEntryPlacer) assignPlaces(ctx context.Context, count int, which func(*routing.Item) bool) error {
	w := p.w
	ids, at := w.Pick(count, which)
	_, rejected, err := w.Assign(ctx, w.tx.ownedTable(w.Table.ID), func(int) ([]catalog.LocationAssignment, []int, error) {
		assignments := make([]catalog.LocationAssignment, len(ids))
		for i, id := range ids {
			row, err := p.n.rowOf(p.values[id])
			if err == nil {
				assignments[i], err = routing.Reassignment(w.Catalog, w.Table, id, cmp.Or(w.tx.readWriteSet.Object(row), &rwset.TrackedObject{}))
			}
			if err != nil {
				return nil, nil, err
			}
		}
		return assignments, at, nil
	})
	w.Backoff.ShouldWait = w.Backoff.ShouldWait || rejected
	return err
}

// isUniqueViolation reports whether err is a duplicate key error.
func isUniqueViolation(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && failed.Code == pgerror.UniqueViolation
}

// rowColumns returns the entry columns that hold the row's primary key, or nil if they are part of the entry's own
// key.
func (n *globalIndex) rowColumns() []int {
	if !n.index.Unique {
		return nil
	}
	list := make([]int, len(n.table.PrimaryKey))
	for i := range list {
		list[i] = len(n.keys) + i
	}
	return list
}

// rowsWithoutEntries returns the rows that have no entry in an index yet. If the entry that a row needs belongs to
// another row, it returns no rows, and its second result is the unique violation.
func (ce *constraintEnforcer) rowsWithoutEntries(ctx context.Context, t *catalog.Table, x *catalog.Index, rows []rowChange) (missing []rowChange, taken *pgerror.Error, err error) {
	n, err := newGlobalIndex(t, x)
	if err != nil {
		return nil, nil, err
	}
	ids, values := make([]object.ID, len(rows)), make([][]datum.Datum, len(rows))
	var wanted []object.ID
	for i, c := range rows {
		if ids[i], values[i], err = n.chargedEntry(ctx, ce.e, c.new); err != nil {
			return nil, nil, err
		}
		if ids[i] != "" {
			wanted = append(wanted, ids[i])
		}
	}
	existing, err := ce.e.scanner.readByIDs(ctx, n.entryTable, n.rowColumns(), wanted, 0)
	if err != nil {
		return nil, nil, err
	}
	for i, c := range rows {
		switch have := existing[ids[i]]; {
		case ids[i] == "":
		case have == nil:
			existing[ids[i]] = values[i]
			missing = append(missing, c)
		case !n.sameRow(have, values[i]):
			return nil, n.duplicate(values[i]), nil
		}
	}
	return missing, nil, nil
}

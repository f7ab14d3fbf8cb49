package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/spilled"
	"github.com/ssmr/ssmr/planner/plan"
)

// An INSERT whose rows take more than loadBytes of memory, or a quarter of what a transaction may keep, writes them to disk. Where
// the session is short of memory it does so from leastLoadBytes on.
const (
	loadBytes      = 16 << 20
	leastLoadBytes = 1 << 20
)

// runOfEntries bounds the keys of the entries that are sorted together: they can be much longer than their rows.
const runOfEntries = 2 << 20

// loading is an INSERT whose rows go to disk when they become many, to be loads of its transaction.
type loading struct {
	in *insertion
	c  *constraints // nil: none
	// loads has that of the rows, and then one for each global index; nil: all rows are in memory so far.
	loads []*load
	rows  []spilled.Row // room for those that are written next
	held  memory.Hold   // for in.made
	disk  memory.Hold   // for loads
	alone bool          // it has begun the statement's transaction
}

// mayLoad lets the rows go to disk, unless the statement needs all of them in memory.
func (in *insertion) mayLoad(c *constraints) {
	e, n := in.e, in.n
	switch {
	case n.Source == nil || e.settings.Disk == nil || e.traces() || e.tx != nil && (e.tx.opts.ReadOnly || e.tx.readsOnly):
	case n.Returning || n.Conflict != command.ConflictFails || n.Updates != nil || e.plan.Changes():
		in.inMemory = "With ON CONFLICT, RETURNING or changes in WITH, all rows are kept in memory."
	case c != nil && slices.ContainsFunc(c.keys, func(k *catalog.ForeignKey) bool { return k.Parent == n.Table.OID }):
		in.inMemory = "All rows are kept in memory where the table has a foreign key to itself: add that afterwards."
	case c != nil && slices.ContainsFunc(c.indexes, func(x *catalog.Index) bool { return e.tx.defers(x.OID, x.Deferrable, x.Deferred) }):
		in.inMemory = "All rows are kept in memory while a unique constraint of the table is deferred."
	default:
		in.wide = in.wide || hasEntries(n.Table)
		in.loading = &loading{in: in, c: c, held: memory.Hold{Account: e.settings.Memory}, disk: memory.Hold{Account: e.settings.Memory}}
	}
}

// used reports whether the rows are to be a load: they are many, or the transaction has loads of the table that are to stay on disk.
func (l *loading) used() bool {
	return l != nil && (l.loads != nil || l.in.e.tx.staysLoaded(l.in.n.Table))
}

// findsRepeated reports whether rows may have the same key until check finds that out: they go to disk, and nothing else is done with them.
func (l *loading) findsRepeated() bool { return l != nil && l.loads != nil && !l.in.wide }

// made takes the memory of the row that was made last, or makes room.
func (l *loading) made(ctx context.Context, bytes int64) error {
	switch size := l.in.size; {
	case size >= min(loadBytes, l.in.e.x.cfg.TransactionBytes/4):
	case l.held.Offer(bytes):
		return nil
	case size < leastLoadBytes:
		return l.held.Add(ctx, bytes)
	}
	return l.spill(ctx)
}

// begin makes the loads, and a transaction for them where there is none.
func (l *loading) begin() error {
	e, t := l.in.e, l.in.n.Table
	if l.alone = e.tx == nil; l.alone {
		e.beginAlone()
	}
	l.loads = []*load{e.tx.loads.begin(e.settings.Disk, t, t)}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Entries != 0 {
			n, err := newEntries(t, x)
			if err != nil {
				return err
			}
			one := e.tx.loads.begin(e.settings.Disk, t, n.of)
			one.index, l.loads = n, append(l.loads, one)
		}
	}
	return nil
}

// spill writes the rows that were made to disk, with their entries. Their parents are looked for now.
func (l *loading) spill(ctx context.Context) error {
	in := l.in
	if l.loads == nil {
		if err := l.begin(); err != nil {
			return err
		}
	}
	if err := l.spillRows(ctx); err != nil {
		return err
	}
	for _, one := range l.loads[1:] {
		if err := l.spillEntries(ctx, one.index, one); err != nil {
			return err
		}
	}
	in.items = nil
	if err := l.findParents(ctx); err != nil {
		return err
	}
	in.affected += int64(len(in.made))
	clear(in.made)
	clear(l.rows[:cap(l.rows)])
	in.made, in.ascending, in.seen, in.size, in.chosen, in.together = in.made[:0], 0, nil, 0, nil, nil
	l.held.Release()
	bytes := int64(0)
	for _, one := range l.loads {
		bytes += one.rows.Memory()
	}
	return l.disk.Set(ctx, bytes)
}

func (l *loading) spillRows(ctx context.Context) error {
	in := l.in
	if err := in.prepareCreate(ctx); err != nil {
		return err
	}
	if err := in.place(ctx); err != nil {
		return err
	}
	l.rows = l.rows[:0]
	for i := range in.items {
		it := &in.items[i]
		l.rows = append(l.rows, spilled.Row{ID: it.ID, At: it.place().Location, Row: it.Row})
	}
	return l.loads[0].rows.Add(ctx, l.rows)
}

func (l *loading) spillEntries(ctx context.Context, n *entries, to *load) error {
	e := l.in.e
	snap := e.x.deps.Catalog.Catalog()
	l.rows = l.rows[:0]
	bytes := 0
	for i := range l.in.made {
		if err := look(ctx, i); err != nil {
			return err
		}
		id, values, err := n.entry(&e.env, l.in.made[i].Values)
		if err != nil {
			return err
		}
		if id != "" {
			at := l.in.items[i].place().Location
			if !n.index.InGroup {
				at = object.Location{Partition: snap.Home(n.of, id).Partition}
			}
			l.rows = append(l.rows, spilled.Row{ID: id, At: at, Row: datum.AppendRow(nil, values)})
		}
		if bytes += len(id); bytes >= runOfEntries {
			if err := to.rows.Add(ctx, l.rows); err != nil {
				return err
			}
			l.rows, bytes = l.rows[:0], 0
		}
	}
	return to.rows.Add(ctx, l.rows)
}

func (l *loading) findParents(ctx context.Context) error {
	if l.c == nil || len(l.c.keys) == 0 {
		return nil
	}
	sub := l.in.e.step(ctx, l.in.e.tx)
	defer sub.Close()
	changes := make([]rowChange, len(l.in.made))
	for i := range changes {
		changes[i].new = l.in.made[i].Values
	}
	sub.unchecked = []uncheckedRows{{l.c, changes}}
	err := sub.upholdKeys(ctx)
	if err == nil {
		err = sub.tx.keep(ctx)
	}
	return whyMemory(err, "The key of each row that a foreign key refers to is kept in memory: add the foreign key afterwards.")
}

// finish sees to it that no key is taken, and gives the loads to the transaction. It commits that if it has begun it.
func (l *loading) finish(ctx context.Context) error {
	if err := l.spill(ctx); err != nil {
		return err
	}
	l.in.made, l.rows = nil, nil
	if err := l.disk.Add(ctx, batchBytes); err != nil {
		return err
	}
	e := l.in.e
	err := e.tx.wholly(func() error {
		for i := range l.loads {
			if err := l.check(ctx, i); err != nil {
				return err
			}
		}
		l.disk.Release()
		loads := l.loads
		l.loads = nil
		return e.tx.addLoaded(ctx, loads)
	})
	if err == nil && l.alone {
		err = withoutLocks(e.tx.Commit(ctx))
	}
	e.affected = l.in.affected
	return err
}

// close gives up what the transaction has not got.
func (l *loading) close() {
	for _, one := range l.loads {
		one.rows.Release()
	}
	l.disk.Release()
	l.held.Release()
	if l.alone {
		l.in.e.endAlone()
	}
}

// check fails if an id is twice in load number i, or also in an earlier one, or if the object exists. Nothing counts as read by that:
// partitions look once more when they stage the load.
func (l *loading) check(ctx context.Context, i int) error {
	one, tx := l.loads[i], l.in.e.tx
	if one.rows.Count() == 0 {
		return nil
	}
	sets := []*spilled.Rows{one.rows}
	for _, earlier := range tx.loads.list {
		if earlier.of.ID == one.of.ID && earlier.rows.Span().Overlaps(one.rows.Span()) {
			sets = append(sets, earlier.rows)
		}
	}
	atCommit := tx.single && len(l.loads) == 1 // that is a part of the statement, and goes through the rows anyway
	if len(sets) > 1 || !one.rows.Ascending() && !atCommit {
		var last object.ID
		err := spilled.Each(ctx, sets, func(rows []spilled.Row) error {
			if r := repeatedRow(rows, &last); r != nil {
				return l.duplicate(i, r)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if i == 0 && l.in.n.NewKeys() {
		return nil
	}
	occupied, err := l.occupied(ctx, one)
	if err != nil || !occupied && !tx.print.Wrote(one.of.ID) {
		return err
	}
	return spilled.Each(ctx, sets[:1], func(rows []spilled.Row) error { return l.createTaken(ctx, i, rows, occupied) })
}

// duplicate is the error about a row of load number i whose key another one has.
func (l *loading) duplicate(i int, row *spilled.Row) error {
	return l.loads[i].duplicate(row.Row, l.in.e.env.Format)
}

// occupied reports whether there may be objects in the range of a load.
func (l *loading) occupied(ctx context.Context, one *load) (bool, error) {
	e := l.in.e
	parts, err := e.partitions()
	if err != nil {
		return false, err
	}
	for _, p := range parts {
		chunk, err := e.x.firstOf(ctx, p, one, e.facts)
		if err != nil {
			return false, err
		}
		if len(chunk.Rows) > 0 || !chunk.Cursor.IsZero() || chunk.Refusal != nil || chunk.Err != nil {
			return true, nil
		}
	}
	return false, nil
}

// createTaken creates, as a small INSERT would, those rows of load number i that exist or that the transaction has written. That fails unless they
// were deleted. Partitions are asked only where the range is occupied.
func (l *loading) createTaken(ctx context.Context, i int, rows []spilled.Row, occupied bool) error {
	e, t := l.in.e.step(ctx, l.in.e.tx), l.loads[i].of
	defer e.Close()
	var exist map[object.ID]bool
	if occupied {
		ids := make([]object.ID, len(rows))
		for n := range rows {
			ids[n] = rows[n].ID
		}
		outside := job{x: e.x, f: e.facts, table: t}
		var err error
		if exist, err = outside.existing(ctx, ids); err != nil {
			return err
		}
	}
	var ids []object.ID
	var taken []spilled.Row
	for n, row := range rows {
		o, own := e.tx.print.Own(row.ID)
		if own && o.Kind == command.EffectPut {
			return l.duplicate(i, &rows[n])
		}
		if own || exist[row.ID] {
			ids, taken = append(ids, row.ID), append(taken, row)
		}
	}
	if len(taken) == 0 {
		return nil
	}
	w := &writing{}
	if err := w.prepare(ctx, e, t, command.Create, &plan.Program{}, ids); err != nil {
		return err
	}
	for n, row := range taken {
		w.items[n].Row = row.Row
	}
	err := w.run(ctx)
	if first := slices.IndexFunc(taken, func(r spilled.Row) bool { _, own := e.tx.print.Own(r.ID); return !own }); duplicates(err) && first >= 0 {
		return l.duplicate(i, &taken[first])
	}
	return err
}

package execute

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// A constraint that a table gets later is enforced first, for all that is written from then on, and then
// the rows are looked at that were there before: some hundred at a time, each time in a transaction.
// Nobody waits for that. Where one breaks the constraint that is taken back. A transaction that has changed
// the table has it for itself, and does all that as a part of it.

// buildPause is how long a change of the table by others is waited for.
const buildPause = 100 * time.Millisecond

// build completes what a schema change has added to a table, which is t now, and validates what it is to. Where others
// change the table meanwhile it begins again.
func (e *Execution) build(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	own := make(map[object.OID]bool)
	if !a.None {
		own = added(a.Spec.Table, t)
	}
	for _, id := range a.Validate {
		own[id] = true
	}
	if len(own) == 0 {
		return nil
	}
	told := e.builds(ctx, t, slices.Min(slices.Collect(maps.Keys(own))))
	defer told.end()
	for tries := 1; ; tries++ {
		err := e.buildOnce(ctx, &a.Spec, t, own, told)
		if !errors.Is(err, ErrReplan) {
			return err
		}
		if e.tx != nil || tries >= e.x.cfg.MaxRounds {
			return errSchemaChanged()
		}
		if err := sleep(ctx, buildPause); err != nil {
			return err
		}
		if err := e.x.deps.Catalog.Refresh(ctx); err != nil {
			return e.x.unasked(ctx, err)
		}
		if t = e.catalog().TableByOID(t.OID); t == nil {
			return errSchemaChanged()
		}
		left, gone := unfinished(t, own)
		if gone {
			return errSchemaChanged()
		}
		if len(left) == 0 { // another session has gone on with it
			return nil
		}
	}
}

// unfinished are those of own that are still to be built. gone says that the table has lost one.
func unfinished(t *catalog.Table, own map[object.OID]bool) (left []object.OID, gone bool) {
	found := 0
	for i := range t.Indexes {
		if x := &t.Indexes[i]; own[x.OID] {
			if found++; x.Building {
				left = append(left, x.OID)
			}
		}
	}
	for i := range t.ForeignKeys {
		if k := &t.ForeignKeys[i]; own[k.OID] {
			if found++; !k.Valid() {
				left = append(left, k.OID)
			}
		}
	}
	return left, found < len(own)
}

// added are the numbers of the indexes that had no entries in the wanted descriptor, and of its new foreign
// keys.
func added(wanted, t *catalog.Table) map[object.OID]bool {
	own := make(map[object.OID]bool)
	for _, x := range t.Indexes {
		if x.Building && slices.ContainsFunc(wanted.Indexes, func(w catalog.Index) bool { return w.Entries == 0 && w.Name == x.Name }) {
			own[x.OID] = true
		}
	}
	for _, k := range t.ForeignKeys {
		if k.Building && slices.ContainsFunc(wanted.ForeignKeys, func(w catalog.ForeignKey) bool { return w.OID == 0 && w.Name == k.Name }) {
			own[k.OID] = true
		}
	}
	return own
}

// builds reports whether a wanted descriptor has an index or a foreign key that is new.
func builds(wanted *catalog.Table) bool {
	return slices.ContainsFunc(wanted.Indexes, func(x catalog.Index) bool { return x.OID == 0 }) ||
		slices.ContainsFunc(wanted.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == 0 })
}

func (e *Execution) buildOnce(ctx context.Context, wanted *catalog.Change, t *catalog.Table, own map[object.OID]bool, told *progress) error {
	c := &constraints{table: t}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; own[x.OID] && !e.tx.loaded(x.Entries) { // or refill has made the entries
			c.indexes = append(c.indexes, x)
		}
	}
	for i := range t.ForeignKeys {
		if own[t.ForeignKeys[i].OID] {
			c.keys = append(c.keys, &t.ForeignKeys[i])
		}
	}
	if e.tx != nil {
		if err := e.tx.install(ctx, []*catalog.Table{t}); err != nil {
			return err
		}
	}
	failure := e.buildRows(ctx, c, told)
	if failure != nil && (e.tx != nil || errors.Is(failure, ErrReplan)) {
		return failure
	}
	release, err := e.exclusive(ctx, []*catalog.Table{t}) // also to take it back, as far as it may wait
	if failure = cmp.Or(failure, err); err == nil {
		defer release()
	}
	change := catalog.Change{Base: catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}, Table: built(t, own, failure == nil)}
	if failure != nil { // nor is a column NOT NULL that was not before
		change.Table.Columns = slices.Clone(t.Columns)
		for _, i := range wanted.NotNull {
			change.Table.Columns[i].NotNull = false
		}
	}
	_, err = e.schema().AlterTable(context.WithoutCancel(ctx), change)
	if err = e.changed(ctx, err); failure == nil || errors.Is(err, ErrReplan) {
		return err
	}
	return failure
}

// built is a table whose new constraints are valid, or are gone. Those that were to be validated stay.
func built(t *catalog.Table, own map[object.OID]bool, valid bool) *catalog.Table {
	next := *t
	next.Indexes, next.ForeignKeys = slices.Clone(t.Indexes), slices.Clone(t.ForeignKeys)
	if !valid {
		next.Indexes = slices.DeleteFunc(next.Indexes, func(x catalog.Index) bool { return own[x.OID] })
		next.ForeignKeys = slices.DeleteFunc(next.ForeignKeys, func(k catalog.ForeignKey) bool { return own[k.OID] && !k.NotValid })
	}
	for i := range next.Indexes {
		next.Indexes[i].Building = next.Indexes[i].Building && !own[next.Indexes[i].OID]
	}
	for i := range next.ForeignKeys {
		if k := &next.ForeignKeys[i]; valid && own[k.OID] {
			k.Building, k.NotValid = false, false
		}
	}
	return &next
}

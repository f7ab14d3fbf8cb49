package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// constraints are those that a write of a table may break and that are about more than one row. A
// statement with some is a transaction: behind what it writes come the entries of unique indexes, and
// what foreign keys ask for, which is how PostgreSQL's triggers do it.
type constraints struct {
	table     *catalog.Table
	indexes   []*catalog.Index
	keys      []*catalog.ForeignKey
	referrers []catalog.Referrer
	// columns are those that partitions tell of each row, before and after; ascending.
	columns []int
}

// rowChange is a row before a statement and after it; nil where there is none. It may end with the last column
// that the constraints are about.
type rowChange struct{ old, new []datum.Datum }

// keeps reports whether the row has had before the values that it has in some columns now.
func (c rowChange) keeps(columns []int, values []datum.Datum) bool {
	before, had := valuesOf(c.old, columns)
	return had && slices.EqualFunc(before, values, datum.Equal)
}

// constrained reports whether a plan writes a table in a way that concerns such constraints.
func (e *Execution) constrained() bool {
	return e.constraintsOfRoot(e.plan.Executed().Root) != nil
}

// constraintsOfRoot is constraintsOf of a statement.
func (e *Execution) constraintsOfRoot(root plan.Root) *constraints {
	switch r := root.(type) {
	case *plan.Insert:
		return e.constraintsOf(r.Table, command.Create, r.Program.Set)
	case *plan.Modify:
		return e.constraintsOf(r.Table, r.Kind, r.Program.Set)
	case *plan.ModifyRows:
		return e.constraintsOf(r.Table, r.Kind, r.Program.Set)
	}
	return nil
}

// constraintsOf are those that a write concerns; nil if there are none. Of an update that depends on what
// it sets.
func (e *Execution) constraintsOf(t *catalog.Table, kind command.WriteKind, set []command.Assignment) *constraints {
	if len(t.ForeignKeys)+len(t.Referrers) == 0 && !hasEntries(t) || e.refills {
		return nil
	}
	// Entries name rows by their keys.
	rekeys := slices.ContainsFunc(set, func(s command.Assignment) bool { return slices.Contains(t.PrimaryKey, s.Column) })
	used := make(map[int]bool)
	touches := func(columns []int, always bool) bool {
		hit := always || kind != command.Update || slices.ContainsFunc(set, func(s command.Assignment) bool { return slices.Contains(columns, s.Column) })
		for _, c := range columns {
			used[c] = used[c] || hit
		}
		return hit
	}
	c := &constraints{table: t}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Entries != 0 && touches(x.Reads, rekeys) {
			c.indexes = append(c.indexes, x)
		}
	}
	triggers := !t.TriggersDisabled && !e.settings.NoTriggers
	for i := range t.ForeignKeys {
		// A row that mixes NULLs with values cannot be updated at all, as in PostgreSQL.
		if k := &t.ForeignKeys[i]; triggers && kind != command.Delete && touches(k.Columns, k.MatchFull && !k.Valid()) {
			c.keys = append(c.keys, k)
		}
	}
	if triggers && len(t.Referrers) > 0 && (kind != command.Create || len(set) > 0) {
		for _, r := range e.catalog().Referrers(t) {
			if touches(r.Key.To, false) {
				c.referrers = append(c.referrers, r)
			}
		}
	}
	if len(c.indexes)+len(c.keys)+len(c.referrers) == 0 {
		return nil
	}
	for _, k := range t.PrimaryKey {
		used[k] = true
	}
	for i := range t.Columns {
		if used[i] {
			c.columns = append(c.columns, i)
		}
	}
	return c
}

// tell has partitions tell what the constraints are about, behind what the program returns.
func (c *constraints) tell(w *writing, p command.Program) {
	p.Project = slices.Clone(p.Project)
	behind := len(c.table.Columns) + len(catalog.SystemColumns)
	for _, first := range []int{0, behind} {
		for _, i := range c.columns {
			if first == 0 || w.cmd.Kind != command.Delete {
				w.output.told++
				p.Project = append(p.Project, expr.NewColumn(first+i, c.table.Columns[i].Type, c.table.Columns[i].Name))
			}
		}
	}
	w.cmd.Program = command.EncodeProgram(&p)
}

// changes reads what partitions have told.
func (c *constraints) changes(ctx context.Context, w *writing) ([]rowChange, error) {
	list := make([]rowChange, len(w.output.rows))
	row := func(told []datum.Datum) []datum.Datum {
		out := make([]datum.Datum, c.columns[len(c.columns)-1]+1)
		for n, i := range c.columns {
			out[i] = told[n]
		}
		if out[c.table.PrimaryKey[0]].IsNull() { // there was none
			return nil
		}
		return out
	}
	for i := range w.output.rows {
		if err := look(ctx, i); err != nil {
			return nil, err
		}
		values, err := datum.DecodeTupleLong(ctx, w.output.rows[i].row, nil)
		if err != nil || len(values) < w.output.told {
			return nil, interrupted(ctx, internalError("a partition's row: %v", err))
		}
		values = values[len(values)-w.output.told:]
		if w.cmd.Kind == command.Delete {
			list[i].old = row(values)
		} else {
			list[i] = rowChange{new: row(values), old: row(values[len(c.columns):])}
		}
		if err := w.output.held.Add(ctx, int64(len(list[i].old)+len(list[i].new))*datum.SlotBytes); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// uphold does, behind writes, what the constraints want, or fails as they are broken. What is judged is
// what the statement has made of the rows in the end. Foreign keys are left to upholdKeys: another write of the
// statement may bring the parent, or take the children away.
func (e *Execution) uphold(ctx context.Context, c *constraints, changes []rowChange) error {
	if len(changes) == 0 {
		return nil
	}
	for _, x := range c.indexes {
		keep := e.keepEntries
		if e.tx.defers(x.OID, x.Deferrable, x.Deferred) || x.Deferrable && e.plan.Changes() {
			keep = e.deferEntries
		}
		if err := keep(ctx, c.table, x, changes); err != nil {
			return err
		}
	}
	if len(c.keys)+len(c.referrers) > 0 {
		e.unchecked = append(e.unchecked, uncheckedRows{c, changes})
	}
	return nil
}

// uncheckedRows are changes whose foreign keys are still to be upheld.
type uncheckedRows struct {
	of      *constraints
	changes []rowChange
}

// upholdKeys is uphold of foreign keys: those of the tables, and those that refer to them. It goes breadth first, as
// PostgreSQL's queue of triggers does. Of each level the changes come first, then the refusals: rows that go as well are in
// nobody's way.
func (e *Execution) upholdKeys(ctx context.Context) error {
	changed, followed := false, false
	for len(e.unchecked) > 0 {
		level := e.unchecked
		e.unchecked = nil
		for _, refuses := range []bool{false, true} {
			for _, rows := range level {
				if err := e.followParents(ctx, rows, refuses); err != nil {
					return err
				}
			}
		}
		changed = changed || len(e.unchecked) > 0
		for _, rows := range level {
			for _, k := range rows.of.keys {
				if err := e.upholdKey(ctx, rows, k, changed || followed); err != nil {
					return err
				}
			}
			followed = followed || len(rows.of.referrers) > 0 // rows of later writes may have gone with their parents
		}
	}
	if changed && e.tx.single {
		return e.tx.checkDeferred(ctx, false)
	}
	return nil
}

// defersKey reports whether a foreign key is checked later. A statement that is a transaction by itself defers one only
// while its cascades go on.
func (e *Execution) defersKey(k *catalog.ForeignKey) bool {
	return e.tx.defers(k.OID, k.Deferrable, k.Deferred) || e.tx.single && k.Deferred && len(e.unchecked) > 0
}

// upholdKey sees to it that rows have their parents, now or when the foreign key is due. changed says that foreign keys may
// have changed the rows since.
func (e *Execution) upholdKey(ctx context.Context, rows uncheckedRows, k *catalog.ForeignKey, changed bool) error {
	t, defers := rows.of.table, e.defersKey(k)
	if !defers {
		if err := e.findParents(ctx, t, k, rows.changes); !changed || !withoutParent(err) {
			return err
		}
	}
	for i, change := range rows.changes {
		if err := look(ctx, i); err != nil {
			return err
		}
		var err error
		switch key := referenceOf(change, k); {
		case key.values == nil:
		case defers:
			err = e.deferKey(ctx, t, k, key)
		default:
			err = e.refuseOrphans(ctx, t, k, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

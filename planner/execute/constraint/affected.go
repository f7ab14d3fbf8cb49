package constraint

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// Set lists the global indexes, exclusion constraints and foreign keys that a write to a table affects. Such a write runs
// in a transaction. Index entries are maintained and foreign keys enforced after the rows are written, like
// PostgreSQL's triggers.
type Set struct {
	Table     *catalog.Table
	Indexes   []*catalog.Index
	Keys      []*catalog.ForeignKey
	Referrers []catalog.ReferencingKey
	watched   []watchedKey
	// Unchecked means that triggers are disabled. Keys and Referrers then have only followed keys, whose rows are merely regrouped.
	Unchecked bool
	adopted   []catalog.ReferencingKey // the followed keys whose committed orphans may gain a parent
	// Columns are the columns whose old and new values partitions return for each row, in ascending order.
	Columns []int
	// Published means that the changes belong in the transaction's change list. Columns then has all columns.
	Published bool
}

// Waives reports whether rows may lack the parents that k names. They are then only regrouped.
func (c *Set) Waives(k *catalog.ForeignKey) bool { return c.Unchecked || k.Dropped() }

// RowChange holds a row before and after a statement. Old is nil for an insert and New is nil for a delete. The
// slices may end after the last column that the constraints need.
type RowChange struct{ Old, New []datum.Datum }

// hadValues reports whether the old row already had the given values in the given columns.
func (c RowChange) hadValues(columns []int, values []datum.Datum) bool {
	before, had := valuesOf(c.Old, columns)
	return had && slices.EqualFunc(before, values, datum.Equal)
}

// AffectedByRoot calls AffectedBy for the table that a statement writes.
func (ce *Enforcer) AffectedByRoot(root plan.Root) *Set {
	switch r := root.(type) {
	case *plan.Insert:
		return ce.AffectedBy(r.Table, command.Create, r.Program.Set)
	case *plan.Modify:
		return ce.AffectedBy(r.Table, r.Kind, r.Program.Set)
	case *plan.ModifyRows:
		return ce.AffectedBy(r.Table, r.Kind, r.Program.Set)
	}
	return nil
}

// AffectedBy returns the multi-row constraints that a write affects, or nil if there are none. For an update,
// the result depends on the assigned columns.
func (ce *Enforcer) AffectedBy(t *catalog.Table, kind command.WriteKind, set []command.Assignment) *Set {
	hasKeys := len(t.ForeignKeys)+len(t.Referrers) > 0 || t.HasBound() // a key may reference an ancestor of a subtable
	if !hasKeys && !globalindex.Any(t) && !t.HasExclusion() || ce.Purpose == stmt.TableRewrite {
		return nil
	}
	// Index entries contain the row's primary key, so changing it affects every index.
	rekeys := slices.ContainsFunc(set, func(s command.Assignment) bool { return slices.Contains(t.PrimaryKey, s.Column) })
	used := make(map[int]bool)
	touches := func(columns []int, always bool) bool {
		hit := always || kind != command.Update || slices.ContainsFunc(set, func(s command.Assignment) bool { return slices.Contains(columns, s.Column) })
		for _, c := range columns {
			used[c] = used[c] || hit
		}
		return hit
	}
	c := &Set{Table: t}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; (x.DeletesEntries() || x.IsExclusion() && kind != command.Delete) && touches(x.Reads, rekeys) {
			c.Indexes = append(c.Indexes, x)
		}
	}
	triggers := !t.TriggersDisabled && !ce.Settings.NoTriggers
	c.Unchecked = !triggers && t.AllowsOrphans()
	watch := func(r catalog.ReferencingKey, fromParent bool) {
		w := watchedKey{r, fromParent, !triggers}
		if r.Key.Colocated && t.Grouped() && (rekeys || w.unchecked) && touches(w.columns(), rekeys) {
			c.watched = append(c.watched, w)
		}
	}
	for i := range t.ForeignKeys {
		if kind != command.Delete {
			watch(catalog.ReferencingKey{Table: t, Key: &t.ForeignKeys[i]}, false)
		}
		// An update normally checks a foreign key only if it assigns one of the key's columns. A MATCH FULL key that
		// has not been validated is always checked, because existing rows may mix NULLs and values. As in
		// PostgreSQL, any update that leaves such a mix fails.
		if k := &t.ForeignKeys[i]; (triggers || k.OID == t.Placement.Follow) && kind != command.Delete && touches(k.Columns, k.MatchFull && !k.Valid()) {
			c.Keys = append(c.Keys, k)
		}
	}
	onlyInserts := kind == command.Create && len(set) == 0
	if (len(t.Referrers) > 0 || t.HasBound()) && (t.Grouped() || triggers && !onlyInserts) {
		for _, r := range subtable.ReferencingKeys(ce.Catalog(), t) {
			if r.Key.Orphans && r.Followed() && kind != command.Delete && touches(r.Key.ParentColumns, false) {
				c.adopted = append(c.adopted, r)
			}
			if onlyInserts {
				continue
			}
			watch(r, true)
			if !triggers && r.Followed() { // the key has no action
				k := *r.Key
				k.OnDelete, k.OnUpdate, r.Key = catalog.NoAction, catalog.NoAction, &k
			}
			if (triggers || r.Followed()) && touches(r.Key.ParentColumns, rekeys && r.Followed()) {
				c.Referrers = append(c.Referrers, r)
			}
		}
	}
	if len(c.Indexes)+len(c.Keys)+len(c.Referrers)+len(c.watched)+len(c.adopted) == 0 {
		return nil
	}
	for _, k := range t.PrimaryKey {
		used[k] = true
	}
	for i := range t.Columns {
		if used[i] {
			c.Columns = append(c.Columns, i)
		}
	}
	return c
}

// Reads returns the columns that the constraints depend on, in ascending order.
func (c *Set) Reads() (columns []int) {
	columns = slices.Clone(c.Table.PrimaryKey)
	for _, x := range c.Indexes {
		columns = append(columns, x.Reads...)
	}
	for _, k := range c.Keys {
		columns = append(columns, k.Columns...)
	}
	slices.Sort(columns)
	return slices.Compact(columns)
}

// WithAllColumns extends the constraints of a write to t, so that partitions return whole rows. c may be nil.
func (c *Set) WithAllColumns(t *catalog.Table) *Set {
	c = cmp.Or(c, &Set{Table: t})
	c.Columns = projection.LiveColumns(t)
	return c
}

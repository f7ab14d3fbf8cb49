package state

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// checkViewDependencies rejects a view that reads a table or column that was dropped after the view was planned. It
// reports busy if a table that the view reads is being changed.
func (t *applyContext) checkViewDependencies(d *catalog.Table) (err *pgerror.Error, busy bool) {
	if d.View == nil || len(d.View.Names) == 0 {
		return nil, false
	}
	for _, n := range d.View.Names[1:] {
		table := t.TableByOID(n.Table)
		switch {
		case table != nil && table.Fenced && table.ID != d.ID:
			return nil, true
		case table == nil, slices.ContainsFunc(n.Used, func(c int) bool { return c >= len(table.Columns) || table.Columns[c].Dropped }):
			return pgerror.New(pgerror.SerializationFailure, "a table or column used by view \"%s\" was dropped by another statement", d.Name), false
		}
	}
	return nil, false
}

// checkDependencies rejects a table if a column default or row security policy newly depends on something that has
// been dropped. It reports busy if a job may be dropping the dependency. It then calls checkViewDependencies. base
// is the previous descriptor, or nil for a new table.
func (t *applyContext) checkDependencies(d, base *catalog.Table) (err *pgerror.Error, busy bool) {
	base = cmp.Or(base, &catalog.Table{})
	had := base.Dependencies()
	for _, id := range d.Dependencies() {
		if slices.Contains(had, id) {
			continue
		}
		if x := t.Definitions.Get(id); x != nil {
			if x.Sequence == nil || x.Sequence.Owner.Table == 0 {
				continue
			}
			id = x.Sequence.Owner.Table
		}
		switch table := t.TableByOID(id); {
		case table == nil:
			return ErrDefinitionChanged(), false
		case table.Fenced && table.Holder.IsZero(): // a job may be dropping it; a catalog transaction that drops it would fail
			return nil, true
		}
	}
	for i := range d.Security.Policies {
		for _, n := range d.Security.Policies[i].Names() {
			table := t.TableByOID(n.Table)
			if table != nil && table.OID != d.OID && slices.ContainsFunc(n.Used, func(c int) bool {
				return (c >= len(table.Columns) || table.Columns[c].Dropped) && base.Security.DependentPolicy(n.Table, c) == nil
			}) {
				return ErrDefinitionChanged(), false
			}
		}
	}
	return t.checkViewDependencies(d)
}

// checkNoDependentViews rejects dropping tables that a remaining view reads.
func (t *applyContext) checkNoDependentViews(drop []catalog.TableRef) *pgerror.Error {
	dropped := tableSet(drop)
	for _, ref := range drop {
		d := t.Tables.Get(ref.ID)
		if d == nil {
			continue
		}
		for _, v := range t.TablesUsing(d.OID) {
			if v.View != nil && !dropped[v.ID] && slices.ContainsFunc(v.View.Names[1:], func(n catalog.ReferencedTable) bool { return n.Table == d.OID }) {
				return errConcurrentDependent(d)
			}
		}
	}
	return nil
}

func tableSet(refs []catalog.TableRef) map[object.TableID]bool {
	set := make(map[object.TableID]bool, len(refs))
	for _, ref := range refs {
		set[ref.ID] = true
	}
	return set
}

// checkColumnDependents rejects dropping a column or changing its type if the column is read by a view or by another
// table's row security policy. It also rejects changing a primary key that a view depends on.
func (t *applyContext) checkColumnDependents(base, next *catalog.Table) *pgerror.Error {
	var changed []int
	for i := range base.Columns {
		was, c := &base.Columns[i], &next.Columns[i]
		if retyped := was.Type != c.Type || domainOf(was) != domainOf(c); !was.Dropped && (c.Dropped || retyped && base.View == nil) {
			changed = append(changed, i)
		}
	}
	rekeyed := !slices.Equal(base.PrimaryKey, next.PrimaryKey) && !slices.Equal(base.DeclaredKey(), keyAfterRewrite(next))
	if len(changed) == 0 && !rekeyed {
		return nil
	}
	for _, v := range t.TablesUsing(base.OID) {
		reads := func(c int) bool {
			return v.View.Reads(base.OID, c) || v.OID != base.OID && v.Security.DependentPolicy(base.OID, c) != nil
		}
		if slices.ContainsFunc(changed, reads) || rekeyed && v.View.NeedsKey(base.OID) {
			return errConcurrentDependent(base)
		}
	}
	for _, d := range t.DefinitionsUsing(base.OID) {
		reads := func(c int) bool { return d.Routine.Body.Reads(base.OID, c) }
		if d.Routine != nil && (slices.ContainsFunc(changed, reads) || rekeyed && d.Routine.Body.NeedsKey(base.OID)) {
			return ErrDefinitionChanged()
		}
	}
	return nil
}

// keyAfterRewrite is like DeclaredKey for a table whose storage key changes. The same transaction rebuilds the index of
// its primary key.
func keyAfterRewrite(t *catalog.Table) []int {
	if x := t.PrimaryKeyIndex(); x != nil {
		return x.Columns()
	}
	return t.DeclaredKey()
}

func errConcurrentDependent(d *catalog.Table) *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "a view or policy that reads table \"%s\" was created by another statement", d.Name)
}

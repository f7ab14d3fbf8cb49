package scans

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ForeignKeyValue is one value of a foreign key, in the order of the key's columns.
type ForeignKeyValue struct {
	Values     []datum.Datum // nil if there is nothing to check; a NULL element matches no parent
	FromParent bool          // the values come from a parent row and have the parent's column types
	// Group holds the placement group columns of the rows that may have this value, if the key is colocated. The check of the
	// value compares them with those of the parent.
	Group []datum.Datum
}

// ParentKeyResolver maps the values of a foreign key to the id of the parent row or of its unique index entry. If
// PlacedByParent is true, the ids are bare, and must not be read from LookupTable. ReadParents and LockParentObjects accept them.
type ParentKeyResolver struct {
	Key         *catalog.ForeignKey
	Table       *catalog.Table
	Index       *catalog.Index // the parent's unique index; nil if the key is its storage key
	LookupTable *catalog.Table // the parent table, or the entry table of its unique index
	columns     []int          // parent columns that form the key of LookupTable
	casts       []expr.Expr    // one per foreign key column; nil if plan.ConvertExact is sufficient
	env         *expr.Env
}

// NewParentKeyResolver returns the resolver for foreign key k of table t, or nil if the parent table was dropped
// after the statement obtained t.
func (sc *Scanner) NewParentKeyResolver(t *catalog.Table, k *catalog.ForeignKey) (*ParentKeyResolver, error) {
	parent := t
	if k.Parent != t.OID {
		if parent = sc.Catalog().TableByOID(k.Parent); parent == nil {
			return nil, nil
		}
	}
	return ResolverOfKey(t, k, parent, &sc.Env)
}

// ResolverOfKey is like Scanner.NewParentKeyResolver, for descriptors that need not be in the catalog.
func ResolverOfKey(t *catalog.Table, k *catalog.ForeignKey, parent *catalog.Table, env *expr.Env) (*ParentKeyResolver, error) {
	x, ok := parent.UniqueKey(k.ParentColumns)
	if !ok {
		return nil, fmt.Errorf("scans: foreign key %q references columns that are not unique", k.Name)
	}
	p := &ParentKeyResolver{Key: k, Table: parent, Index: x, LookupTable: parent, columns: parent.PrimaryKey, casts: make([]expr.Expr, len(k.Columns)), env: env}
	if x != nil {
		p.LookupTable, p.columns = parent.EntryTable(parent.BareIndex(x)), parent.EntryKeys(x)
		for i, at := range p.columns {
			p.columns[i] = x.Keys[at].Column
		}
	}
	for i, c := range k.Columns {
		if from, to := &t.Columns[c], parent.Columns[k.ParentColumns[i]].Type; !plan.Comparable(to, from.Type) {
			var err error
			if p.casts[i], err = plan.ReferredKey(expr.NewColumn(i, from.Type, from.Name), to); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// ID returns the id of the object whose existence proves that key has a parent row. It is empty if no parent row
// can have this key.
func (p *ParentKeyResolver) ID(key ForeignKeyValue) (object.ID, error) {
	values, err := p.convert(key)
	if values == nil {
		return "", err
	}
	return plan.KeyOf(p.LookupTable, values)
}

// Row returns a row of the parent table that has only the values of key. It is nil if no parent row can have this key.
func (p *ParentKeyResolver) Row(key ForeignKeyValue) ([]datum.Datum, error) {
	values, err := p.convert(key)
	if values == nil {
		return nil, err
	}
	row := make([]datum.Datum, len(p.Table.Columns))
	for i, column := range p.columns {
		row[column] = values[i]
	}
	return row, nil
}

// convert returns the values of p.columns, or nil if no parent row can have the key.
func (p *ParentKeyResolver) convert(key ForeignKeyValue) ([]datum.Datum, error) {
	defer func(outer []datum.Datum) { p.env.Row = outer }(p.env.Row)
	p.env.Row = key.Values
	ordered := make([]datum.Datum, len(p.columns))
	for n, column := range p.columns {
		at := slices.Index(p.Key.ParentColumns, column)
		v := key.Values[at]
		if p.casts[at] != nil && !key.FromParent {
			var err error
			if v, err = p.casts[at].Eval(p.env); outOfRange(err) {
				return nil, nil
			} else if err != nil {
				return nil, err
			}
		}
		var exact bool
		if ordered[n], exact = plan.ConvertExact(v, p.Table.Columns[column].Type); !exact {
			return nil, nil
		}
	}
	return ordered, nil
}

func outOfRange(err error) bool {
	failed := pgerror.As(err)
	return failed != nil && (failed.Code == pgerror.NumericValueOutOfRange || failed.Code == pgerror.DatetimeFieldOverflow)
}

// StorageKeyColumns returns the columns of p.LookupTable that hold the parent's storage key. It returns nil if they
// are that table's own key.
func (p *ParentKeyResolver) StorageKeyColumns() (columns []int) {
	if p.LookupTable != p.Table {
		for i := range p.Table.PrimaryKey {
			columns = append(columns, len(p.LookupTable.PrimaryKey)+i)
		}
	}
	return columns
}

// GroupOf returns the placement group columns of a parent, given values that end with its storage key.
func (p *ParentKeyResolver) GroupOf(values []datum.Datum) []datum.Datum {
	return values[len(values)-len(p.Table.PrimaryKey):][:p.Table.Placement.Group.Columns]
}

// keyContainsGroup reports whether the referenced key includes the parent's placement group columns.
func (p *ParentKeyResolver) keyContainsGroup() bool {
	return p.Index == nil || p.Index.InGroup && !p.PlacedByParent()
}

// LockParentObjects locks the objects of p.LookupTable with the given ids, and returns those that exist. If the parent
// table has placement groups, the values of each object end with the storage key of the parent row.
func (sc *Scanner) LockParentObjects(ctx context.Context, p *ParentKeyResolver, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	if err := sc.Tx.Locks.Escalate(ctx); err != nil {
		return nil, err
	}
	defer sc.releaseReads(sc.Held.Bytes())
	if p.PlacedByParent() {
		return sc.lockBareParents(ctx, p, ids)
	}
	return sc.lockStoredParents(ctx, p, ids)
}

func (sc *Scanner) lockStoredParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	if sc.ChecksConcurrentUpdates(p.Table) {
		return sc.lockVisibleParents(ctx, p, ids)
	}
	reads := sc.Tx.ReadWriteSet()
	mark := reads.Mark()
	parents, err := sc.lockLatestParents(ctx, p, ids)
	// The locks protect the keys. Reads cannot spill, and a commit blocks all updates of the rows that it validates.
	if err == nil && sc.Tx.ValidatesReads() && (!sc.Tx.OfClient() || reads.Bytes() > sc.svc.deps.Txns.BatchBytes()) {
		reads.ForgetObjects(mark, func(id object.ID) bool { return !reads.Existed(id) })
	}
	return parents, err
}

func (sc *Scanner) lockLatestParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	if plan.UsesGroupHints(p.Table, p.Index) {
		return idLookup{sc, p.Table, p.Index}.lockParents(ctx, ids)
	}
	if p.Table.HasClaims(p.Index) {
		return sc.lockClaimedParents(ctx, p, ids)
	}
	if len(ids) > 0 && p.Index != nil {
		if err := sc.lockIndexedParents(ctx, p, ids); err != nil {
			return nil, err
		}
	}
	if len(ids) > 0 && sc.hasCurrentCopies(p.LookupTable) {
		return sc.lockParentCopies(ctx, p.LookupTable, ids)
	}
	var rowColumns []int
	if p.Table.Grouped() {
		rowColumns = p.StorageKeyColumns()
	}
	return sc.shareKeys(ctx, p.LookupTable, rowColumns, ids)
}

// lockIndexedParents locks the rows of unique index entries FOR KEY SHARE. The locks on the entries protect the foreign key.
// Those on the rows make the check conflict with FOR UPDATE, and keep a DELETE from holding a row while it waits for the entry.
func (sc *Scanner) lockIndexedParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID) error {
	local := func(t *catalog.Table, ids []object.ID) (*catalog.Table, []object.ID) {
		if sc.hasCurrentCopies(t) {
			return t.CopyTable(), locking.CopiesIn(sc.Tx.Locks.CheckedIn(sc.localPartition), ids)
		}
		return t, ids
	}
	read := sc.Tx.ReadWriteSet().Mark()
	t, wanted := local(p.LookupTable, ids)
	entries, err := sc.ReadByIDs(ctx, t, p.StorageKeyColumns(), wanted, 0)
	if err != nil {
		return err
	}
	sc.Tx.ReadWriteSet().ForgetObjects(read, func(object.ID) bool { return false }) // they are read again under their locks
	var rows []object.ID
	for i, id := range ids {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if _, own := sc.Tx.ReadWriteSet().OwnWrite(id); !own && entries[id] != nil {
			row, err := plan.KeyOf(p.Table, entries[id][len(p.LookupTable.PrimaryKey):])
			if err != nil {
				return err
			}
			rows, entries[id] = append(rows, row), nil
		}
	}
	t, rows = local(p.Table, rows)
	return sc.Tx.Locks.LockInOrder(ctx, sc.Stats, t, rows, nil, command.ForKeyShare)
}

// shareKeys is ReadByIDs with FOR KEY SHARE. If it must wait, it locks the objects in the given order.
func (sc *Scanner) shareKeys(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	if slices.ContainsFunc(ids, func(id object.ID) bool { return id != ids[0] }) {
		locks := &sc.Tx.Locks
		locked, read := locks.Count(), sc.Tx.ReadWriteSet().Mark()
		if existing, err := sc.LockAndRead(ctx, t, columns, ids, command.ForKeyShare, command.LockFails); !locking.WouldWait(err) {
			return existing, err
		}
		sc.Tx.ReadWriteSet().Forget(read)
		if err := locks.UnlockOthers(ctx, locked, nil); err != nil {
			return nil, err
		}
		if err := locks.LockInOrder(ctx, sc.Stats, t, ids, nil, command.ForKeyShare); err != nil {
			return nil, err
		}
	}
	return sc.ReadByIDs(ctx, t, columns, ids, command.ForKeyShare)
}

// ReadHeldParents is like LockParentObjects, but keeps neither locks nor reads. The result remains true only if the
// transaction already holds the parents or their table.
func (sc *Scanner) ReadHeldParents(ctx context.Context, p *ParentKeyResolver, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	tx := sc.Tx
	if err := tx.Schema.InstallDescriptors(ctx, []*catalog.Table{p.Table}); err != nil {
		return nil, err
	}
	defer tx.ReadWriteSet().ForgetObjects(tx.ReadWriteSet().Mark(), func(object.ID) bool { return false })
	return sc.ReadParents(ctx, p, ids, sc.reader(0))
}

package tables

import (
	"context"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// chooseIndexStorage decides whether a local index is inverted, and which of its expressions are stored in value
// columns. If it changes a value column of an existing table, it marks the index as still to be built.
func (d *Builder) chooseIndexStorage(x *catalog.Index) error {
	if x.Global() || x.TooCostly {
		return nil
	}
	x.Inverted, x.Keys = index.ShouldInvert(x), slices.Clone(x.Keys)
	defer d.Table.DropUnusedIndexStorage()
	where, keys, err := d.indexValueExprs(x)
	if err != nil {
		return err
	}
	if !index.MayHaveEntries(x) || slices.ContainsFunc(append(keys, where), cannotBeStored) {
		releaseValueColumns(x)
		return nil
	}
	costly := indexCost(d.Table, d.Table.Indexes) > index.MaxNodes // value columns cost the partitions nothing
	if where != nil && (costly || x.WhereColumn != 0 || index.PredicateNeedsColumn(x.Where) || mayDivideByZero(where)) {
		if err := d.setValueColumn(x, &x.WhereColumn, where, datum.Bool); err != nil {
			return err
		}
	}
	for i, value := range keys {
		k := &x.Keys[i]
		if value == nil || expr.IsFrozenKey(value) { // a value column could get keys for characters that are not frozen
			continue
		}
		if stored := costly || x.Inverted || k.ValueColumn != 0 || index.KeyNeedsColumn(k.Value) || mayDivideByZero(value); !stored {
			continue
		}
		if where != nil { // the key may fail for rows that are not in the index
			if value, err = expr.NewCase(nil, []expr.When{{Cond: where, Then: value}}, expr.NewConst(datum.Null, k.Type)); err != nil {
				return err
			}
		}
		if err := d.setValueColumn(x, &k.ValueColumn, value, k.Type); err != nil {
			return err
		}
	}
	return nil
}

// mayDivideByZero reports whether x has a divisor that depends on the row. Partitions could compute x, but only the statement
// that computes a value column can reject the row.
func mayDivideByZero(x expr.Expr) (found bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		call, ok := x.(*expr.Call)
		found = found || ok && (call.Op == "/" || call.Op == "%") && len(call.Args) == 2 && expr.HasColumns(call.Args[1])
		return !found
	})
	return found
}

// foldedKeys returns the keys of x, with FoldsUnicode set as it would be in a new index.
func foldedKeys(t *catalog.Table, x *catalog.Index) []catalog.IndexKey {
	allowed := !x.Inverted && localEntries(t, *x) != nil
	keys := slices.Clone(x.Keys)
	for i := range keys {
		keys[i].FoldsUnicode = allowed && index.MayFoldUnicode(&keys[i])
	}
	return keys
}

// chooseCaseFolding sets FoldsUnicode in the new indexes, and in those with the given OIDs. Other indexes keep it, because a change
// makes the partitions rebuild their entries.
func (d *Builder) chooseCaseFolding(changed []object.OID) {
	for i := range d.Table.Indexes {
		if x := &d.Table.Indexes[i]; x.OID == 0 || slices.Contains(changed, x.OID) {
			x.Keys = foldedKeys(d.Table, x)
		}
	}
}

// indexCost returns the expression nodes that partitions would evaluate for the entries of one row.
func indexCost(t *catalog.Table, indexes []catalog.Index) (nodes int) {
	for _, x := range indexes {
		if n := localEntries(t, x); n != nil {
			nodes += n.Nodes
		}
	}
	return nodes
}

// cannotBeStored reports whether an index expression has a type that no column can have, or depends on settings. A cast
// from a float to text is allowed in an index although it does.
func cannotBeStored(e expr.Expr) bool {
	return e != nil && (e.Type().IsPseudo() || expr.VolatilityOf(e) != expr.Immutable)
}

// releaseValueColumns is for an index that gets no entries. The caller must drop the unused columns.
func releaseValueColumns(x *catalog.Index) {
	x.Keys, x.WhereColumn = slices.Clone(x.Keys), 0
	x.Building = x.Building && x.IsExclusion() // the rows must still be validated
	for i := range x.Keys {
		x.Keys[i].ValueColumn = 0
	}
}

// indexValueExprs returns the predicate and the keys of an index. A key is nil if it is a column. Generated columns are
// replaced by their expressions, because one generated column cannot read another.
func (d *Builder) indexValueExprs(x *catalog.Index) (where expr.Expr, keys []expr.Expr, err error) {
	expand := func(stored *catalog.StoredExpr) (expr.Expr, error) {
		if stored == nil {
			return nil, nil
		}
		value, err := expr.Decode(stored.Expr)
		if err != nil {
			return nil, err
		}
		return expr.Rewrite(value, func(e expr.Expr) (expr.Expr, error) {
			if c, ok := e.(*expr.Column); ok && c.Index < len(d.Table.Columns) && d.Table.Columns[c.Index].Generated != nil {
				return expr.Decode(d.Table.Columns[c.Index].Generated.Expr)
			}
			return e, nil
		})
	}
	keys = make([]expr.Expr, len(x.Keys))
	for i := range keys {
		if keys[i], err = expand(x.Keys[i].Value); err != nil {
			return nil, nil, err
		}
	}
	where, err = expand(x.Where)
	return where, keys, err
}

// setValueColumn makes *column a value column of x that holds the given expression.
func (d *Builder) setValueColumn(x *catalog.Index, column *int, value expr.Expr, typ datum.Type) error {
	t := d.Table
	encoded, err := bind.EncodeStoredExpr(value)
	if err != nil {
		return err
	}
	if *column == 0 || t.Columns[*column].Type != typ {
		// A dropped column can be reused if the type is the same. Rows hold its old values until the build replaces them.
		*column = slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.IndexValue && c.Dropped && c.Type == typ })
	} else if slices.Equal(t.Columns[*column].Generated.Expr, encoded) {
		return nil
	}
	if *column < 0 {
		if len(t.Columns) >= MaxColumns {
			return pgerror.New(pgerror.TooManyColumns, "tables can have at most %d columns", MaxColumns).
				WithDetail("Index %q needs a hidden column for each of its expressions.", x.Name)
		}
		*column, t.Columns = len(t.Columns), append(t.Columns, catalog.Column{})
	}
	t.Columns[*column] = catalog.Column{Name: "_index_value_" + strconv.Itoa(*column+1), Type: typ, Hidden: true, IndexValue: true,
		Generated: &catalog.DefaultExpr{Expr: encoded}}
	x.Entries, x.Building = 0, t.ID != 0 // a statement builds only the indexes that have no entry table yet
	return nil
}

// refreshIndexStorage adapts the inverted indexes and value columns that read a column, after its type or its generation
// expression has changed.
func (a *Alterer) refreshIndexStorage(column int) error {
	for i := range a.Table.Indexes {
		if x := &a.Table.Indexes[i]; slices.Contains(x.Reads, column) && (x.Inverted || x.ValueColumns() != nil || slices.ContainsFunc(x.Keys, needsColumn)) {
			if err := a.chooseIndexStorage(x); err != nil {
				return err
			}
		}
	}
	return nil
}

// MayBeOutdated reports whether REINDEX has work to do for an index of t. Index entries are written together with their
// rows, so only a replaced function or another collation version can outdate them. An old index may also lack its companion, its
// value columns or the entries for non-ASCII keys.
func MayBeOutdated(snap *catalog.Snapshot, t *catalog.Table, x *catalog.Index) bool {
	return hasUnfrozenExprs(x) || lacksValueColumn(t, x) || !slices.Equal(x.Keys, foldedKeys(t, x)) ||
		needsCompanion(snap, t, x) && !hasCurrentCompanion(snap, t, x)
}

// lacksValueColumn reports whether partitions compute a key of x that a new index would store in a value column.
func lacksValueColumn(t *catalog.Table, x *catalog.Index) bool {
	return !x.Global() && slices.ContainsFunc(x.Keys, needsColumn) && index.New(t, x) != nil
}

// needsColumn reports whether a key has no value column, although partitions cannot compute it for every row.
func needsColumn(k catalog.IndexKey) bool {
	return k.Value != nil && k.ValueColumn == 0 && index.KeyNeedsColumn(k.Value)
}

// hasUnfrozenExprs reports whether the expressions of x call a user-defined function or compare collated strings.
func hasUnfrozenExprs(x *catalog.Index) bool {
	return slices.ContainsFunc(x.Expressions(), func(e *catalog.StoredExpr) bool { return expr.StoredRoutines(e.Expr) != nil }) ||
		core.AnyExprNode(core.IndexExprs(x), expr.IsSortKey)
}

// RebuildIndexes binds a substatement of REINDEX, which has already checked the privileges.
func RebuildIndexes(ctx context.Context, b *core.Binder, s *ast.RebuildIndexes) (*plan.Plan, error) {
	base, err := b.Names.LookupAlterable(s.Table)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	a := NewAlterer(b, base)
	a.resetCompanions(func(x *catalog.Index) bool {
		return slices.Contains(s.Indexes, x.Name) && needsCompanion(b.Config.Catalog, base, x) && MayBeOutdated(b.Config.Catalog, base, x)
	})
	for i := range a.Table.Indexes {
		x := &a.Table.Indexes[i]
		if !slices.Contains(s.Indexes, x.Name) {
			continue
		}
		if !slices.Equal(x.Keys, foldedKeys(a.Table, x)) {
			a.refolded, a.Changed = append(a.refolded, x.OID), true
		}
		if lacksValueColumn(a.Table, x) {
			if err := a.chooseIndexStorage(x); err != nil {
				return nil, err
			}
			a.Changed = true
		}
		if hasUnfrozenExprs(x) && (x.Global() || x.ValueColumns() != nil) {
			x.Entries, x.Building, a.Changed = 0, true, true
		}
	}
	return &plan.Plan{Tag: "REINDEX", Root: a.Plan}, a.Finish(ctx)
}

// localEntries is like index.New, but anticipates that the index is built.
func localEntries(t *catalog.Table, x catalog.Index) *index.Index {
	x.Building = false
	return index.New(t, &x)
}

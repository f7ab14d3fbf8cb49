package constraint

import (
	"context"
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

const (
	// maxBatchKeys and maxBatchBytes limit a keyBatch.
	maxBatchKeys  = 1000
	maxBatchBytes = 512 << 10
	// maxUpdatedKeys limits a batch of updated keys, because a cascade finds each child's new key by a linear search.
	maxUpdatedKeys = 128
	// maxSeparateGroups is the number of placement groups up to which each gets its own batches. A search in one placement
	// group goes to one partition, whereas a search in several goes to all partitions.
	maxSeparateGroups = 4
)

// removedParentKey is a referenced key that a parent row lost through a delete or an update.
type removedParentKey struct {
	old, new     []datum.Datum // new is nil if the row was deleted
	deleted      []datum.Datum // the deleted row, with at least its storage key; nil for an update
	group        []datum.Datum // as in scans.ForeignKeyValue
	neverExisted bool          // no parent is known to have had the key; old has the child's column types
}

func (k *removedParentKey) value() scans.ForeignKeyValue {
	return scans.ForeignKeyValue{Values: k.old, FromParent: !k.neverExisted, Group: k.group}
}

// sameKind reports whether one search and one action can serve both keys.
func (k *removedParentKey) sameKind(other *removedParentKey) bool {
	return (k.new == nil) == (other.new == nil) && k.neverExisted == other.neverExisted && !hasNull(k.old) && !hasNull(other.old)
}

// keyBatch holds removed keys of the same kind, whose child rows are found by one search.
type keyBatch struct {
	catalog.ReferencingKey
	parent *catalog.Table
	keys   []removedParentKey
}

// keyBatches divides keys into batches, and keeps their order.
func (ce *Enforcer) keyBatches(parent *catalog.Table, r catalog.ReferencingKey, keys []removedParentKey) iter.Seq[keyBatch] {
	return func(yield func(keyBatch) bool) {
		all, groups := keyBatch{r, parent, keys}, 1
		for i := 1; i < len(keys) && groups <= maxSeparateGroups; i++ {
			if all.startsGroup(i) {
				groups++
			}
		}
		byGroup := groups <= maxSeparateGroups || ce.Catalog().RegionTable(r.Table).Rules.RequiresRegion() // stay in the region
		start, bytes := 0, int64(0)
		for i := range keys {
			limit, next := maxBatchKeys, i+1
			if keys[i].new != nil {
				limit = maxUpdatedKeys
			}
			bytes += operator.RowBytes(keys[i].old) + operator.RowBytes(keys[i].new)
			full := next-start >= inject.Shrink(inject.RequestTargets, limit, 4) || bytes >= maxBatchBytes
			if full || next == len(keys) || !keys[i].sameKind(&keys[next]) || byGroup && all.startsGroup(next) {
				if !yield(all.with(keys[start:next])) {
					return
				}
				start, bytes = next, 0
			}
		}
	}
}

func (b keyBatch) with(keys []removedParentKey) keyBatch {
	b.keys = keys
	return b
}

// startsGroup reports whether the children of key i are known to be in another placement group than those of key i-1.
func (b keyBatch) startsGroup(i int) bool {
	x, y := &b.keys[i-1], &b.keys[i]
	if !x.sameKind(y) {
		return false
	}
	if b.Followed() {
		return x.deleted != nil && !SameGroup(GroupValues(b.parent, x.deleted), GroupValues(b.parent, y.deleted))
	}
	differs := false
	for _, column := range b.Table.PrimaryKey[:b.Table.Placement.Group.Columns] {
		n := slices.Index(b.Key.Columns, column)
		if n < 0 {
			return false
		}
		differs = differs || !datum.Equal(x.old[n], y.old[n])
	}
	return differs
}

// params returns the parameters of the batch's expressions. A single key is passed in parameters, so that partitions can
// reuse the decoded expression. Several keys are constants, so that a list of them is sorted only once.
func (b keyBatch) params() []datum.Datum {
	if len(b.keys) > 1 {
		return nil
	}
	return slices.Concat(b.keys[0].old, b.keys[0].new)
}

// parentType returns the type of the key's column n in the parent table.
func (b keyBatch) parentType(n int) datum.Type { return b.parent.Columns[b.Key.ParentColumns[n]].Type }

// columnRefersTo returns the condition that the key's column n in a child row references one of keys.
func (b keyBatch) columnRefersTo(ctx context.Context, n int, keys []removedParentKey) (expr.Expr, error) {
	c := b.Key.Columns[n]
	column := expr.NewColumn(c, b.Table.Columns[c].Type, b.Table.Columns[c].Name)
	valueType := column.Type()
	if !keys[0].neverExisted {
		valueType = b.parentType(n)
	}
	switch {
	case keys[0].old[n].IsNull():
		return expr.NewIsNull(column, false)
	case len(b.keys) == 1:
		return plan.RefersTo(column, expr.NewParam(n, valueType))
	}
	values := make([]expr.Expr, len(keys))
	for i := range keys {
		values[i] = expr.NewConst(keys[i].old[n], valueType.WithMod(-1))
	}
	return refersToAny(ctx, column, values)
}

// rowRefersTo returns the condition that a child row references one of keys, which may differ only in their last column.
func (b keyBatch) rowRefersTo(ctx context.Context, keys []removedParentKey) (_ expr.Expr, err error) {
	terms := make([]expr.Expr, len(b.Key.Columns))
	for n := range terms {
		distinct := keys[:1]
		if n == len(terms)-1 {
			distinct = keys
		}
		if terms[n], err = b.columnRefersTo(ctx, n, distinct); err != nil {
			return nil, err
		}
	}
	return expr.NewAnd(terms...)
}

// condition returns the condition that a child row references one of the batch's keys. If inParentGroups is true, the
// condition also restricts the child rows to the placement groups of their deleted parents.
func (b keyBatch) condition(ctx context.Context, inParentGroups bool) (expr.Expr, error) {
	var alternatives []expr.Expr
	start, last := 0, len(b.Key.Columns)-1
	for next := 1; next <= len(b.keys); next++ {
		if next < len(b.keys) && slices.EqualFunc(b.keys[start].old[:last], b.keys[next].old[:last], identical) && !(inParentGroups && b.startsGroup(next)) {
			continue
		}
		where, err := b.rowRefersTo(ctx, b.keys[start:next])
		if err == nil && inParentGroups {
			where, err = inGroupOf(where, b.Table, GroupValues(b.parent, b.keys[start].deleted))
		}
		if err != nil {
			return nil, err
		}
		alternatives, start = append(alternatives, where), next
	}
	return expr.NewOr(alternatives...)
}

// newValue returns the expression that maps a child row to column n of its parent's new key.
func (b keyBatch) newValue(ctx context.Context, n int) (expr.Expr, error) {
	if len(b.keys) == 1 {
		return expr.NewParam(len(b.Key.Columns)+n, b.parentType(n)), nil
	}
	whens := make([]expr.When, len(b.keys))
	for i := range b.keys {
		refers, err := b.rowRefersTo(ctx, b.keys[i:i+1])
		if err != nil {
			return nil, err
		}
		whens[i] = expr.When{Cond: refers, Then: expr.NewConst(b.keys[i].new[n], b.parentType(n))}
	}
	last := len(whens) - 1
	return expr.NewCase(nil, whens[:last], whens[last].Then)
}

// refersToAny returns the condition that a foreign key column references one of the keys, which must have one type.
func refersToAny(ctx context.Context, column expr.Expr, keys []expr.Expr) (_ expr.Expr, err error) {
	if from, to := column.Type(), keys[0].Type(); len(keys) > 1 && (from.Is(to) || from.IsInteger() && to.IsInteger()) {
		return expr.NewIn(ctx, column, keys, false)
	}
	terms := make([]expr.Expr, len(keys))
	for i, key := range keys {
		if terms[i], err = plan.RefersTo(column, key); err != nil {
			return nil, err
		}
	}
	return expr.NewOr(terms...)
}

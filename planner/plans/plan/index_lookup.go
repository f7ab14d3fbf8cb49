package plan

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// IndexLookup selects the local index entries through which partitions can find the objects of an Access. The
// filter checks the same conditions, so a lookup affects only performance and never the result.
type IndexLookup struct {
	// Index is nil if this lookup is an element of Or and Keys selects objects by their primary keys.
	Index *catalog.Index
	// Keys selects the index entries. Keys.Table describes the table as if its primary key were the index columns
	// followed by the real primary key.
	Keys *Access
	// Terms, if not nil, selects the entries of an inverted index. Keys then selects all entries.
	Terms []TermCondition
	// Preconditions are conditions on the parameters. If one is not true, the index is not used, because it is partial
	// and may lack matching rows, or because its key is not the expression that the query searches.
	Preconditions []expr.Expr
	// Presorted is the number of leading columns of the key of Keys.Table that are fixed or provide the scan's order. It is
	// 0 if the index does not provide the order.
	Presorted int
	// Order and Reverse are as in command.IndexLookup.
	Order   int
	Reverse bool
	// NullsReversed means that the query sorts NULLs at the opposite end from the index, in the first index column
	// that is not fixed to one value. Fixed is the number of index columns before that column.
	NullsReversed bool
	Fixed         int
	// Or, if not nil, lists lookups in several indexes. Each matching object is found by at least one of them. All
	// other fields are then zero.
	Or []*IndexLookup
	// Rivals lists lookups in other indexes, ordered by their OIDs, each of which finds all matching objects too.
	Rivals []*IndexLookup
}

// EstimateRows estimates how many of a table's rows the lookup finds.
func (l *IndexLookup) EstimateRows(rows float64) float64 {
	if l.Terms != nil {
		return l.estimateTermRows(rows)
	}
	if l.Or == nil {
		return l.Keys.EstimateRows(rows)
	}
	found := 0.0
	for _, one := range l.Or {
		found += one.EstimateRows(rows)
	}
	return min(rows, found)
}

// Resolve computes the index ranges for the parameters in env. It returns nil if l is nil or the index cannot be
// used. It also returns nil if an expression fails. The error can be ignored because the filter contains the same
// expression, and raises the error again if there is any row to filter.
func (l *IndexLookup) Resolve(env *expr.Env) *command.IndexLookup {
	if l == nil {
		return nil
	}
	if l.Or != nil {
		return l.resolveAll(env)
	}
	for _, x := range l.Preconditions {
		if ok, _, err := expr.EvalBool(x, env); err != nil || !ok {
			return nil
		}
	}
	if l.Terms != nil {
		return l.resolveTerms(env)
	}
	o, err := l.Keys.Resolve(env)
	if err != nil {
		return nil
	}
	o.Spans = o.AsSpans()
	found := &command.IndexLookup{Index: object.OID(l.Keys.Table.ID), Spans: o.Spans, Order: l.Order, Reverse: l.Reverse}
	if l.NullsReversed && len(o.Spans) == 1 {
		if found.Nulls, err = l.nulls(o.Spans[0].Start); err != nil {
			found.Order = 0
		}
	}
	return found
}

// ResolveRivals computes command.IndexLookup.Rivals for the parameters in env.
func (l *IndexLookup) ResolveRivals(env *expr.Env) (spans []command.Span) {
	for _, rival := range l.Rivals {
		if found := rival.Resolve(env); found != nil {
			spans = append(spans, found.Spans...)
		}
	}
	return spans
}

// nulls returns the index key at which the entries with a NULL begin. The key consists of the first l.Fixed columns
// of the start argument, followed by NULL in the next column.
func (l *IndexLookup) nulls(start object.ID) (object.ID, error) {
	fixed := start.Key()
	rest := []byte(fixed)
	for _, k := range l.Index.Keys[:l.Fixed] {
		var err error
		if _, rest, err = datum.DecodeKeyPart(rest, k.Type); err != nil {
			return "", err
		}
	}
	key, err := datum.AppendKey([]byte(fixed[:len(fixed)-len(rest)]), datum.Null, l.Index.Keys[l.Fixed].Type)
	return object.NewID(start.Table(), key), err
}

// resolveAll implements Resolve for Or.
func (l *IndexLookup) resolveAll(env *expr.Env) *command.IndexLookup {
	all := new(command.IndexLookup)
	for _, one := range l.Or {
		found := one.Resolve(env)
		if found == nil {
			return nil
		}
		all.Index, all.Spans, all.Terms = found.Index, append(all.Spans, found.Spans...), append(all.Terms, found.Terms...)
	}
	slices.SortFunc(all.Spans, func(a, b command.Span) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End)) })
	spans := all.Spans[:0]
	for _, s := range all.Spans {
		if last := len(spans) - 1; last >= 0 && s.Start < spans[last].End { // overlapping lookups in the same index
			spans[last].End = max(spans[last].End, s.End)
			continue
		}
		spans = append(spans, s)
	}
	all.Spans = spans
	return all
}

package plan

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
)

// Lookup says by which entries of a local index partitions find the objects that an access means. The filter
// says all of it, too: a look-up changes how long a statement takes, and nothing else.
type Lookup struct {
	// It is nil where Keys names single objects, as one of Or.
	Index *catalog.Index
	// Keys are the keys of the entries. Its Table is the table as if these were its primary key: those of the
	// index, and then its own.
	Keys *Access
	// Given are conditions over parameters: where one does not hold, a partial index may lack some rows.
	Given []expr.Expr
	// Order and Reverse are as in command.Lookup.
	Order   int
	Reverse bool
	// NullsApart says that NULLs of the first key that has no single value are at the other end of the order than they
	// are in the index. Fixed is how many keys are before it.
	NullsApart bool
	Fixed      int
	// Or, where it is not nil, are look-ups by several indexes: an object that is meant is found by one of them. All else is zero.
	Or []*Lookup
}

// FoundRows is about how many of a table's rows the look-up finds.
func (l *Lookup) FoundRows(rows float64) float64 {
	if l.Or == nil {
		return l.Keys.FoundRows(rows)
	}
	found := 0.0
	for _, one := range l.Or {
		found += one.FoundRows(rows)
	}
	return min(rows, found)
}

// Resolve computes which entries are meant with the parameters of env; nil where there is no look-up, or it does not
// help. What fails here fails again where rows are filtered, or does not matter because there are none.
func (l *Lookup) Resolve(env *expr.Env) *command.Lookup {
	if l == nil {
		return nil
	}
	if l.Or != nil {
		return l.resolveAll(env)
	}
	for _, x := range l.Given {
		if ok, _, err := expr.EvalBool(x, env); err != nil || !ok {
			return nil
		}
	}
	o, err := l.Keys.Resolve(env)
	if err != nil {
		return nil
	}
	o.Spans = o.asSpans()
	found := &command.Lookup{Index: object.OID(l.Keys.Table.ID), Spans: o.Spans, Order: l.Order, Reverse: l.Reverse}
	if l.NullsApart && len(o.Spans) == 1 {
		if found.Nulls, err = l.nulls(o.Spans[0].Start); err != nil {
			found.Order = 0
		}
	}
	return found
}

// nulls is where the NULLs begin that are apart, of the entries that have the same Fixed keys as one.
func (l *Lookup) nulls(start object.ID) (object.ID, error) {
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

// resolveAll is Resolve by several indexes.
func (l *Lookup) resolveAll(env *expr.Env) *command.Lookup {
	all := new(command.Lookup)
	for _, one := range l.Or {
		found := one.Resolve(env)
		if found == nil {
			return nil
		}
		all.Index, all.Spans = found.Index, append(all.Spans, found.Spans...)
	}
	slices.SortFunc(all.Spans, func(a, b command.Span) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End)) })
	spans := all.Spans[:0]
	for _, s := range all.Spans {
		if last := len(spans) - 1; last >= 0 && s.Start < spans[last].End { // two look-ups by one index
			spans[last].End = max(spans[last].End, s.End)
			continue
		}
		spans = append(spans, s)
	}
	all.Spans = spans
	return all
}

package optimize

import (
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// findLookup finds the local index by which the fewest objects have to be looked at, for an access whose terms all
// hold; nil where none is better than the keys.
func (p *Planner) findLookup(a *plan.Access, terms []expr.Expr) (best *plan.Lookup) {
	if a.Entries != nil || a.Keys() || len(terms) == 0 {
		return nil
	}
	rows := p.tableRows(a.Table)
	least := a.FoundRows(rows)
	if best = p.indexLookup(a.Table, terms, rows, least); best != nil {
		least = best.FoundRows(rows)
	}
	for or, beside := range firstOrs(terms) {
		if l := p.orLookup(a.Table, or, beside, rows, least); l != nil {
			best, least = l, l.FoundRows(rows)
		}
	}
	return best
}

// indexLookup is findLookup by one index, if it finds fewer than least rows.
func (p *Planner) indexLookup(t *catalog.Table, terms []expr.Expr, rows, least float64) (best *plan.Lookup) {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if p.alive() != nil || index.New(t, x) == nil {
			continue
		}
		given, ok := impliedBy(t, x, terms)
		if !ok {
			continue
		}
		by, over := keyedBy(p.Folder.Interrupt, t, x, terms)
		keys, _ := p.findKeys(by, over, true)
		if found := keys.FoundRows(rows); !keys.All && found < least {
			best, least = &plan.Lookup{Index: x, Keys: keys, Given: given}, found
		}
	}
	return best
}

// maxOr bounds the look-ups that stand for one OR, and the ORs of a condition that are tried: each beside all other terms.
const maxOr = 16

// firstOrs are the ORs among some terms whose alternatives are worth a look, each with the other terms.
func firstOrs(terms []expr.Expr) iter.Seq2[*expr.Or, []expr.Expr] {
	return func(yield func(*expr.Or, []expr.Expr) bool) {
		tried := 0
		for i, term := range terms {
			or, ok := term.(*expr.Or)
			if !ok || len(or.Args) > maxOr {
				continue
			}
			if tried++; tried > maxOr || !yield(or, slices.Delete(slices.Clone(terms), i, i+1)) {
				return
			}
		}
	}
}

// orLookup is a look-up for each alternative of an OR, beside which some terms hold, by an index or by the primary key; nil where one
// has none, or all together do not find fewer than least rows.
func (p *Planner) orLookup(t *catalog.Table, or *expr.Or, beside []expr.Expr, rows, least float64) *plan.Lookup {
	all := &plan.Lookup{}
	for _, x := range or.Args {
		if p.alive() != nil {
			return nil
		}
		terms := slices.Concat(conjuncts(x), beside)
		one := &plan.Lookup{}
		if one.Keys, _ = p.findKeys(t, terms, false); !one.Keys.Keys() {
			one = p.indexLookup(t, terms, rows, least)
		}
		if one == nil {
			return nil
		}
		all.Or = append(all.Or, one)
		if least -= one.FoundRows(rows); least <= 0 {
			return nil
		}
	}
	return all
}

// orderLookup has partitions find the first rows of an order by an index that has it: the one by which they look
// for objects anyway, or any. wanted is about how many rows that are.
func (p *Planner) orderLookup(s *plan.Scan, order []command.Order, wanted float64) {
	a := s.Access
	if !a.All {
		return
	}
	keys := make([]expr.Expr, len(order))
	for i, o := range order {
		keys[i] = s.Program.Project[o.Column]
	}
	if l := a.Lookup; l != nil {
		if l.Or == nil {
			indexOrder(l, a.Table, keys, order)
		}
		if l.Order > 0 || !p.fewInOrder(s, wanted) {
			return
		}
	}
	for i := range a.Table.Indexes {
		x := &a.Table.Indexes[i]
		if x.Where != nil || index.New(a.Table, x) == nil {
			continue
		}
		by, _ := keyedBy(nil, a.Table, x, nil)
		l := &plan.Lookup{Index: x, Keys: &plan.Access{Table: by, All: true}}
		if indexOrder(l, a.Table, keys, order); l.Order > 0 {
			a.Lookup = l
			return
		}
	}
}

// fewInOrder reports whether the first rows that a filter accepts are surely found sooner in their order than by looking at
// all that it accepts. In each partition as many are looked for.
func (p *Planner) fewInOrder(s *plan.Scan, wanted float64) bool {
	known := p.statistics(s.Table)
	if known == nil {
		return false
	}
	const partitions, sure = 4, 4
	share := p.share(&logical.Table{Table: s.Table}, known, []condition{{Expr: s.Program.Filter}})
	return sure*partitions*wanted/share < p.tableRows(s.Table)*share
}

// indexOrder says how many keys of a look-up's index have an order, from either end: those that have one value, and at least
// one more. NULLs of that one may be at the other end.
func indexOrder(l *plan.Lookup, t *catalog.Table, keys []expr.Expr, order []command.Order) {
	by, keys := keyedBy(nil, t, l.Index, keys)
	fixed := min(l.Keys.FixedColumns(), len(l.Index.Keys))
	n, reverse, apart := fixed, false, false
	for i, o := range order {
		at, ok := keyColumn(by, keys[i])
		if ok && at < fixed {
			continue
		}
		if !ok || at != n || n == len(l.Index.Keys) || n > fixed && reverse != o.Descending {
			break
		}
		if o.NullsFirst != o.Descending && !by.Columns[by.PrimaryKey[at]].NotNull {
			if n > fixed {
				break
			}
			apart = true
		}
		n, reverse = n+1, o.Descending
	}
	if n > fixed {
		l.Order, l.Reverse, l.NullsApart, l.Fixed = n, reverse, apart, fixed
	}
}

// keyedBy is a table as if the keys of an index, and then its own, were its primary key. Keys that are expressions are
// columns behind all others, and stand for these in the terms.
func keyedBy(stop expr.Interrupter, t *catalog.Table, x *catalog.Index, terms []expr.Expr) (*catalog.Table, []expr.Expr) {
	by := *t
	by.ID, by.PrimaryKey, by.Placement = object.TableID(x.OID), nil, catalog.Placement{}
	by.Columns = append(slices.Clip(t.Columns), catalog.SystemColumns[:]...)
	for _, k := range x.Keys {
		if k.Column >= 0 {
			by.PrimaryKey = append(by.PrimaryKey, k.Column)
			continue
		}
		column := len(by.Columns)
		by.PrimaryKey = append(by.PrimaryKey, column)
		by.Columns = append(by.Columns, catalog.Column{Name: k.Value.Text, Type: k.Type})
		value, err := expr.Decode(k.Value.Expr)
		if err != nil {
			continue
		}
		value, terms = unnamed(nil, value), slices.Clone(terms)
		for i, term := range terms {
			if terms[i], err = expr.RewriteWithin(stop, unnamed(stop, term), func(e expr.Expr) (expr.Expr, error) {
				if expr.Equal(e, value) {
					return expr.NewColumn(column, k.Type, ""), nil
				}
				return e, nil
			}); err != nil {
				terms[i] = term
			}
		}
	}
	by.PrimaryKey = append(by.PrimaryKey, t.PrimaryKey...)
	return &by, terms
}

// alike reports whether two expressions over a table are the same, whatever its columns are called.
func alike(a, b expr.Expr) bool {
	if a.Type().OID != b.Type().OID || expr.Size(a) != expr.Size(b) {
		return false
	}
	return expr.Equal(unnamed(nil, a), unnamed(nil, b))
}

func unnamed(stop expr.Interrupter, e expr.Expr) expr.Expr {
	out, err := expr.RewriteWithin(stop, e, func(e expr.Expr) (expr.Expr, error) {
		if c, ok := e.(*expr.Column); ok {
			return expr.NewColumn(c.Index, c.Typ, ""), nil
		}
		return e, nil
	})
	if err != nil {
		return e
	}
	return out
}

// impliedBy reports whether a partial index has all rows for which some terms hold. given are conditions over
// parameters that have to hold for that.
func impliedBy(t *catalog.Table, x *catalog.Index, terms []expr.Expr) (given []expr.Expr, ok bool) {
	if x.Where == nil {
		return nil, true
	}
	where, err := expr.Decode(x.Where.Expr)
	if err != nil {
		return nil, false
	}
	for _, c := range conjuncts(where) {
		implied := slices.ContainsFunc(terms, func(term expr.Expr) bool {
			more, ok := implies(term, c)
			if ok {
				given = append(given, more...)
			}
			return ok
		})
		if !implied {
			return nil, false
		}
	}
	return given, true
}

// implies reports whether a condition follows from a term, if what is given holds. It knows those that are the same
// but for a value, flags, and that what is compared is not NULL.
func implies(term, c expr.Expr) (given []expr.Expr, ok bool) {
	if alike(term, c) {
		return nil, true
	}
	switch c := c.(type) {
	case *expr.IsNull:
		column, isColumn := c.Arg.(*expr.Column)
		return nil, c.Not && isColumn && rejects(term, func(i int) bool { return i == column.Index })
	case *expr.Column:
		value := comparedWith(term, c)
		return []expr.Expr{value}, value != nil
	case *expr.Not:
		value := comparedWith(term, c.Arg)
		if value == nil {
			return nil, false
		}
		not, err := expr.NewNot(value)
		return []expr.Expr{not}, err == nil
	case *expr.Call:
		call, same := term.(*expr.Call)
		if !same || c.Op == "" || len(c.Args) != 2 || call.Fn.ID != c.Fn.ID || !alike(call.Args[0], c.Args[0]) ||
			!constant(call.Args[1]) || !constant(c.Args[1]) {
			return nil, false
		}
		equal, err := expr.NewIsDistinct(call.Args[1], c.Args[1], true)
		return []expr.Expr{equal}, err == nil
	}
	return nil, false
}

// comparedWith is the value that a term says an expression has; nil where it says none.
func comparedWith(term, e expr.Expr) expr.Expr {
	call, ok := term.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 || !alike(call.Args[0], e) || !constant(call.Args[1]) {
		return nil
	}
	return call.Args[1]
}

// Arbitrates reports whether a unique index is what ON CONFLICT names by some columns and other expressions: these are its
// keys, in any order, and it has all rows for which a condition holds (nil: all rows).
func Arbitrates(t *catalog.Table, x *catalog.Index, columns []int, values []expr.Expr, where expr.Expr) bool {
	found := make([]bool, len(values))
	for i := range x.Keys {
		k := &x.Keys[i]
		if k.Column >= 0 {
			if !slices.Contains(columns, k.Column) {
				return false
			}
			continue
		}
		value, err := expr.Decode(k.Value.Expr)
		if err != nil {
			return false
		}
		there := false
		for j, v := range values {
			if alike(v, value) {
				found[j], there = true, true
			}
		}
		if !there {
			return false
		}
	}
	isKey := func(column int) bool {
		return slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == column })
	}
	if slices.Contains(found, false) || slices.ContainsFunc(columns, func(c int) bool { return !isKey(c) }) {
		return false
	}
	var terms []expr.Expr
	if where != nil {
		terms = conjuncts(where)
	}
	given, ok := impliedBy(t, x, terms)
	return ok && !slices.ContainsFunc(given, func(e expr.Expr) bool {
		e, err := expr.Fold(e)
		c, isConst := e.(*expr.Const)
		return err != nil || !isConst || c.Value.IsNull() || !c.Value.Bool()
	})
}

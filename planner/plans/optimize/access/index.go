package access

import (
	"cmp"
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// FindLookup returns the local index lookup that examines the fewest rows for the conjunction of terms. It returns
// nil if no index is better than the given primary key access path.
func FindLookup(p *core.Planner, a *plan.Access, terms []expr.Expr) *plan.IndexLookup {
	best, dependencies := chooseIndex(p, a, terms)
	dependOn(p, dependencies)
	return best
}

func dependOn(p *core.Planner, d core.ChoiceDependencies) {
	p.UsesStatistics = p.UsesStatistics || d.UsesStatistics
	p.SuitsOnlyPeekedValues = p.SuitsOnlyPeekedValues || d.SuitsOnlyPeekedValues
}

// chooseIndex implements FindLookup.
func chooseIndex(p *core.Planner, a *plan.Access, terms []expr.Expr) (best *plan.IndexLookup, d core.ChoiceDependencies) {
	if a.Entries != nil || a.IsPointLookup() || len(terms) == 0 {
		return nil, d
	}
	guess := &Estimator{planner: p, table: a.Table, Rows: estimate.TableRows(p, a.Table)}
	first := bestLookup(p, guess, a, terms)
	if first == nil && guess.candidates > 0 { // by the default selectivity, a long list of keys seems to match every row
		guess.FirstKeyOnly = true
		first, _ = indexLookup(p, guess, terms, guess.keys(a, nil))
	}
	onlyChoice := guess.candidates == 1 && a.All && !ReadsWholeIndex(first)
	if guess.candidates == 0 || onlyChoice || first != nil && first.Index != nil && first.Index.Unique && guess.Lookup(first) <= 1 {
		return first, d
	}
	e := NewEstimator(p, a.Table)
	d.UsesStatistics = true
	if e.Stats == nil {
		return first, d
	}
	if best = e.reviseLookup(first, a, terms); e.peeked {
		e.generic = true
		d.SuitsOnlyPeekedValues = !sameIndexes(best, e.reviseLookup(first, a, terms))
	}
	return best, d
}

// bestLookup is FindLookup for the estimates of e.
func bestLookup(p *core.Planner, e *Estimator, a *plan.Access, terms []expr.Expr) (best *plan.IndexLookup) {
	best, bestRows := indexLookup(p, e, terms, e.keys(a, nil))
	for or, otherTerms := range CandidateOrs(terms) {
		if l := orLookup(p, e, or, otherTerms, bestRows); l != nil {
			best, bestRows = l, e.Lookup(l)
		}
	}
	return best
}

// indexLookup returns the best lookup through a single index and the rows that it finds. If none finds fewer than
// bestRows rows, it returns nil and bestRows.
//
// An index key or predicate may match only for certain parameter values, and the whole table is scanned for others. If the
// current values are unknown, such an index is therefore the last resort.
func indexLookup(p *core.Planner, e *Estimator, terms []expr.Expr, bestRows float64) (best *plan.IndexLookup, _ float64) {
	t := e.table
	var lastResort *plan.IndexLookup
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if p.CheckCancelled() != nil || !servesLookups(t, x, terms) {
			continue
		}
		l := LookupIn(p, t, x, terms)
		assumed := l != nil && len(l.Preconditions) > 0
		if l == nil || ReadsWholeIndex(l) {
			if byKey := lookupForParams(p, t, x, terms); byKey != nil && !ReadsWholeIndex(byKey) {
				l, assumed = byKey, assumed || p.Peek == nil
			}
		}
		if l == nil {
			continue
		}
		switch rows := e.Lookup(l); {
		case rows >= bestRows:
		case assumed:
			lastResort = cmp.Or(lastResort, l)
		default:
			best, bestRows = l, rows
		}
	}
	if best == nil && lastResort != nil {
		return lastResort, e.Lookup(lastResort)
	}
	return best, bestRows
}

// LookupIn returns the lookup in the local index x, or nil if x serves none of the terms. A partial index serves the terms
// that imply its predicate, even if they do not restrict its keys.
func LookupIn(p *core.Planner, t *catalog.Table, x *catalog.Index, terms []expr.Expr) *plan.IndexLookup {
	given, ok := normalize.IndexCovers(p, x, terms)
	if !ok || !p.Rules.Enabled(rule.LocalIndex) {
		return nil
	}
	l := &plan.IndexLookup{Index: x, Preconditions: given}
	if x.Inverted {
		if l.Terms = termConditions(p, x, terms); l.Terms == nil || !p.Rules.Apply(rule.InvertedIndex) {
			return nil
		}
		by, _ := indexAsTable(nil, t, x, nil)
		l.Keys = &plan.Access{Table: by, All: true}
		return l
	}
	by, over := indexAsTable(p.Folder.Interrupt, t, x, terms)
	if l.Keys, _ = findKeys(p, by, over, true); l.Keys.All && x.Where == nil {
		return nil
	}
	rule.LocalIndex.Record()
	return l
}

// ReadsWholeIndex reports whether l, which may be nil, reads all entries of an index.
func ReadsWholeIndex(l *plan.IndexLookup) bool {
	return l != nil && (l.Or == nil && l.Terms == nil && l.Keys.All || slices.ContainsFunc(l.Or, ReadsWholeIndex))
}

// CandidateOrs yields the ORs in terms whose branches are worth analyzing, each with the remaining terms.
func CandidateOrs(terms []expr.Expr) iter.Seq2[*expr.Or, []expr.Expr] {
	return func(yield func(*expr.Or, []expr.Expr) bool) {
		tried := 0
		for i, term := range terms {
			or, ok := term.(*expr.Or)
			if !ok || len(or.Args) > normalize.MaxOrBranches {
				continue
			}
			if tried++; tried > normalize.MaxOrBranches || !yield(or, slices.Delete(slices.Clone(terms), i, i+1)) {
				return
			}
		}
	}
}

// orLookup returns a union of index or primary key lookups, one for each branch of an OR. Each branch is analyzed
// together with otherTerms, which are ANDed with the OR. It returns nil if a branch has no lookup, or if the lookups
// together find at least bestRows rows.
func orLookup(p *core.Planner, e *Estimator, or *expr.Or, otherTerms []expr.Expr, bestRows float64) *plan.IndexLookup {
	if !p.Rules.Enabled(rule.IndexUnion) {
		return nil
	}
	all := &plan.IndexLookup{}
	for _, x := range or.Args {
		if p.CheckCancelled() != nil {
			return nil
		}
		terms := slices.Concat(normalize.Conjuncts(x), otherTerms)
		one := &plan.IndexLookup{}
		if one.Keys, _ = findKeys(p, e.table, terms, false); !one.Keys.IsPointLookup() {
			one, _ = indexLookup(p, e, terms, bestRows)
		}
		if one == nil {
			return nil
		}
		all.Or = append(all.Or, one)
		if bestRows -= e.Lookup(one); bestRows <= 0 {
			return nil
		}
	}
	rule.IndexUnion.Record()
	return all
}

// indexAsTable describes index x as a table, so that the primary key analysis can be applied to it. It returns a
// copy of t whose primary key consists of the index keys followed by t's own key. Each index key that is an
// expression becomes an extra column. The second result is terms, with those expressions replaced by the extra
// columns.
func indexAsTable(stop expr.Interrupter, t *catalog.Table, x *catalog.Index, terms []expr.Expr) (*catalog.Table, []expr.Expr) {
	by := *t
	by.ID, by.PrimaryKey, by.Placement = object.TableID(x.OID), nil, catalog.Placement{}
	by.Columns = append(slices.Clip(t.Columns), catalog.SystemColumns[:]...)
	for n, k := range x.Keys {
		if k.Column >= 0 {
			by.PrimaryKey = append(by.PrimaryKey, k.Column)
			continue
		}
		column := len(by.Columns)
		by.PrimaryKey = append(by.PrimaryKey, column)
		by.Columns = append(by.Columns, catalog.Column{Name: k.Value.Text, Type: k.Type})
		if text, ok := k.CollatedText(); ok {
			by.Columns[column].Name = declaredKeyName(t, x, n)
			terms = collatedKey{text, expr.NewColumn(column, k.Type, ""), x.CollationVersion}.translateAll(stop, terms)
			continue
		}
		value, err := normalize.DecodeIndexExpr(k.Value)
		if err != nil {
			continue
		}
		value, terms = normalize.Canonical(nil, value), slices.Clone(terms)
		for i, term := range terms {
			if terms[i], err = expr.RewriteInterruptible(stop, normalize.Canonical(stop, term), func(e expr.Expr) (expr.Expr, error) {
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

// isArbiterIndex reports whether the unique index x matches an ON CONFLICT target. columns and values must be
// exactly its keys, in any order, and where must imply its predicate. where is nil if the target has no WHERE
// clause.
func isArbiterIndex(x *catalog.Index, columns []int, values []expr.Expr, where expr.Expr) bool {
	found := make([]bool, len(values))
	for i := range x.Keys {
		k := &x.Keys[i]
		if k.Column >= 0 {
			if !slices.Contains(columns, k.Column) {
				return false
			}
			continue
		}
		value, err := normalize.DecodeIndexExpr(k.Value)
		if err != nil {
			return false
		}
		exists := false
		for j, v := range values {
			if normalize.Equivalent(v, value) {
				found[j], exists = true, true
			}
		}
		if !exists {
			return false
		}
	}
	isKey := func(column int) bool {
		return slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == column })
	}
	if slices.Contains(found, false) || slices.ContainsFunc(columns, func(c int) bool { return !isKey(c) }) {
		return false
	}
	p := &core.Planner{Folder: &expr.ConstantFolder{}}
	var terms []expr.Expr
	if where != nil {
		plain, err := normalize.FoldAndNormalize(p, where)
		if err != nil {
			return false
		}
		terms = normalize.Conjuncts(plain)
	}
	implied := normalize.PredicateImplied(p, x, terms)
	return implied.Holds && !slices.ContainsFunc(implied.Given, func(e expr.Expr) bool {
		e, err := expr.Fold(e)
		c, isConst := e.(*expr.Const)
		return err != nil || !isConst || c.Value.IsNull() || !c.Value.Bool()
	})
}

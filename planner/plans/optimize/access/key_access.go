package access

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// Limits on the analysis of a condition.
const (
	maxAlternatives       = 20_000  // alternatives per access
	maxCombinations       = 200_000 // total pairs of alternatives combined
	maxCrossProduct       = 64      // result size of a combination that increases the alternatives
	maxKeysPerAlternative = 4_096   // keys that one alternative of constants may expand to
	maxValuesWithArray    = 16      // values combined with an array of unknown length
)

// Choose derives the key or index access path for a statement's conditions on t. The secure argument is the
// row security condition, and where is the statement's own condition. Either may be nil. The conditions that the
// access path does not enforce are stored in to.Filter.
func Choose(p *core.Planner, to *plan.PushdownExpr, t *catalog.Table, secure, where expr.Expr) (*plan.Access, error) {
	guards, err := normalize.FoldedConjuncts(p, secure)
	if err != nil {
		return nil, err
	}
	terms, err := normalize.FoldedConjuncts(p, where)
	if err != nil {
		return nil, err
	}
	all := slices.Concat(guards, terms)
	a, left := findKeys(p, t, all, false)
	if !a.All && !p.Rules.Apply(rule.KeyAccess) {
		a, left = &plan.Access{Table: t, All: true}, all
	}
	if a.All {
		findGlobalIndex(p, a, terms)
		for or, otherTerms := range CandidateOrs(terms) {
			if a.Entries == nil {
				findGlobalIndexesForOr(p, a, or, otherTerms)
			}
		}
		if a.Entries == nil {
			a.ParentKeys, a.ColocatedKey = findParentKeys(p, t, all)
			rule.ParentKeys.RecordIf(a.ParentKeys != nil)
			a.KeysInGroup = FindKeysInGroup(p, a, all)
		}
	}
	a.Lookup, a.Conditions = rememberedLookup(p, a, all), all
	if p.SearchesByKey && a.Lookup == nil && listsOnlyGroups(a) {
		rest := slices.DeleteFunc(slices.Clone(left), func(x expr.Expr) bool { return x == nil })
		a.Lookup = FindLookup(p, &plan.Access{Table: t, All: true}, rest)
	}
	if a.All && a.Entries == nil && p.Rules.Enabled(rule.DetectContradiction) {
		readsAllRows := a.Lookup == nil || ReadsWholeIndex(a.Lookup)
		if normalize.RejectsNullTest(terms, terms) || readsAllRows && normalize.RejectsFixedValue(p, terms) {
			return Choose(p, to, t, secure, expr.NewBool(false))
		}
	}
	if optional := len(a.Optional); p.Rules.Enabled(rule.CopyOneTimeFilter) {
		normalize.AddOneTimeFilters(a, all)
		rule.CopyOneTimeFilter.RecordIf(len(a.Optional) > optional)
	}
	guard, filter := make([]expr.Expr, 0, len(guards)), make([]expr.Expr, 0, len(terms))
	for i, x := range left {
		switch {
		case x == nil:
		case i < len(guards):
			guard = append(guard, x)
		default:
			filter = append(filter, x)
		}
	}
	to.LeaderOnly = to.LeaderOnly || len(guard) > 0
	to.Filter, err = SecuredFilter(p, guard, normalize.OrderTermsByCost(p, filter))
	return a, err
}

// SecuredFilter returns the conjunction of the row security conditions (the guard argument) and the statement's own
// terms (the filter argument). The row security conditions are evaluated first, and evaluation stops unless they are
// true, so the client's expressions never run on a hidden row.
func SecuredFilter(p *core.Planner, guard, filter []expr.Expr) (expr.Expr, error) {
	if len(guard) > 0 {
		x, err := expr.NewAnd(guard...)
		if err != nil {
			return nil, err
		}
		if x, err = expr.NewBoolTest(x, expr.IsTrue, false); err != nil {
			return nil, err
		}
		filter = append([]expr.Expr{x}, filter...)
	}
	if len(filter) == 0 {
		return nil, nil
	}
	return expr.NewAndInterruptible(p.Folder.Interrupt, filter)
}

// findGlobalIndex looks for a global index whose keys are all fixed by terms, and stores it in the access path. It
// prefers a unique index. The terms stay in the filter.
//
// It skips an index whose entries are in placement groups. With such an index, all matching rows are in one
// placement group, so that group's partition can find them in one step through the index's local entries.
func findGlobalIndex(p *core.Planner, a *plan.Access, terms []expr.Expr) {
	if !p.Rules.Enabled(rule.GlobalIndex) {
		return
	}
	for i := range a.Table.Indexes {
		x := &a.Table.Indexes[i]
		if !x.Global() || x.InGroup && (x.Ordered || !a.Table.InSchemaGroup()) || x.Building || a.Entries != nil && !x.Unique || p.CheckCancelled() != nil {
			continue
		}
		if given, ok := normalize.IndexCovers(p, x, terms); !ok || len(given) > 0 || a.Table.RepeatsPrimaryKey(x) {
			continue
		}
		by, over := indexAsTable(p.Folder.Interrupt, a.Table, x, terms)
		by.ID, by.Placement = x.Entries, a.Table.EntryTable(x).Placement
		if x.Unique {
			by.PrimaryKey = by.PrimaryKey[:len(x.Keys)]
		}
		entries, _ := findKeys(p, by, over, false)
		if entries.All || slices.ContainsFunc(entries.Alternatives, func(alt plan.KeyCondition) bool { return len(alt.Prefix) < len(x.Keys) }) {
			continue
		}
		rule.GlobalIndex.Record()
		if a.Entries, a.Index = entries, x; x.Unique {
			return
		}
	}
}

// findGlobalIndexesForOr looks for a unique global index or a primary key access for every branch of an OR. Each
// branch is analyzed together with the other terms of the condition.
func findGlobalIndexesForOr(p *core.Planner, a *plan.Access, or *expr.Or, otherTerms []expr.Expr) {
	var all []*plan.Access
	first := -1
	for _, x := range or.Args {
		terms := slices.Concat(normalize.Conjuncts(x), otherTerms)
		one, _ := findKeys(p, a.Table, terms, false)
		if !one.IsPointLookup() {
			one = &plan.Access{Table: a.Table, All: true}
			if findGlobalIndex(p, one, terms); one.Entries == nil || !one.Index.Unique {
				return
			}
			first = len(all)
		}
		all = append(all, one)
	}
	if first >= 0 && p.Rules.Apply(rule.IndexUnion) {
		a.Entries, a.Index = all[first].Entries, all[first].Index
		a.Or = slices.Delete(all, first, first+1)
	}
}

// findKeys derives a key access path from the conjunction of terms. The second result is a copy of terms with nil in
// place of each term that the access path fully enforces; the rest still need a filter. Set nulls if key columns can
// be NULL, as in an index.
func findKeys(p *core.Planner, t *catalog.Table, terms []expr.Expr, nulls bool) (a *plan.Access, left []expr.Expr) {
	if a, left = UnconditionalKeys(p, t, terms, nulls); a.IsPointLookup() {
		return a, left
	}
	for i, term := range terms {
		if byRowKey := normalize.RowKeyAccess(t, term); byRowKey != nil {
			left = slices.Clone(terms)
			left[i] = nil
			return byRowKey, left
		}
	}
	for or, otherTerms := range CandidateOrs(terms) {
		unless := slices.DeleteFunc(slices.Clone(or.Args), func(x expr.Expr) bool { return !normalize.IsRuntimeConstant(x) })
		if len(unless) == 0 || len(unless) == len(or.Args) {
			continue
		}
		given, err1 := expr.NewOr(unless...)
		rest, err2 := expr.NewOr(slices.DeleteFunc(slices.Clone(or.Args), normalize.IsRuntimeConstant)...)
		if err1 != nil || err2 != nil {
			continue
		}
		if keys, _ := UnconditionalKeys(p, t, append(otherTerms, rest), nulls); !keys.All {
			a.Optional = append(a.Optional, plan.OptionalCondition{Unless: given, Keys: keys})
		}
	}
	return a, left
}

// UnconditionalKeys is like findKeys, but does not derive the conditions that restrict the key only for some
// parameter values (see plan.OptionalCondition).
func UnconditionalKeys(p *core.Planner, t *catalog.Table, terms []expr.Expr, nulls bool) (a *plan.Access, left []expr.Expr) {
	a = &plan.Access{Table: t}
	k := keyFinder{planner: p, table: t, lossy: make([]bool, len(terms)), nullsIndexed: nulls}
	k.nullable = slices.ContainsFunc(t.PrimaryKey, func(c int) bool { return !t.Columns[c].NotNull })
	found := make([]bool, len(terms))
	alternatives := []keyConjunction{make(keyConjunction, len(t.PrimaryKey))}
	any := false
	for i, term := range terms {
		if p.CheckCancelled() != nil { // the remaining terms stay in the filter
			break
		}
		alts, ok := k.find(term, i)
		if !ok {
			continue
		}
		if !k.mayCombine(alternatives, alts) {
			continue
		}
		found[i], any = true, true
		alternatives = k.intersect(alternatives, alts)
	}
	if !any || !k.finish(a, alternatives) {
		a.All, a.Alternatives = true, nil
		return a, terms
	}
	left = make([]expr.Expr, len(terms))
	for i, term := range terms {
		if len(a.Alternatives) > 0 && (!found[i] || k.lossy[i]) {
			left[i] = term
		}
	}
	return a, left
}

// keyConjunction is a conjunction with one condition per key column.
type keyConjunction []columnCond

// columnCond is a conjunction of a value list and bounds on one key column. Each part records the index of the term
// that it came from.
type columnCond struct {
	values       *plan.KeyValues
	valuesFrom   int
	lower, upper []termBound
}

type termBound struct {
	plan.Bound
	from int
}

// keyFinder extracts key conditions from the terms of a condition. lossy marks the terms that the key conditions do
// not fully enforce.
type keyFinder struct {
	planner      *core.Planner
	table        *catalog.Table
	lossy        []bool
	combined     int  // pairs of alternatives combined so far
	nullable     bool // a key column may be NULL
	nullsIndexed bool // rows with NULL key columns have keys too
}

// find converts e into a disjunction of key conditions. An empty result means that e is never true. ok is false if
// e does not constrain the key.
func (k *keyFinder) find(e expr.Expr, term int) (alts []keyConjunction, ok bool) {
	if c, ok := normalize.AsComparison(e); ok {
		return k.restrict(c, term)
	}
	switch e := e.(type) {
	case *expr.Const:
		if e.Value.IsNull() || !e.Value.Bool() {
			return nil, true
		}
	case *expr.Call:
		if p := PatternOf(e); p != plan.NoPattern {
			return k.prefixMatch(p, e.Args[0], e.Args[1], term)
		}
	case *expr.IsDistinct:
		if e.Not && !k.nullable {
			return k.comparison("=", e.Left, e.Right, term)
		}
	case *expr.RowCompare:
		return k.rowComparison(e, term)
	case *expr.And:
		return k.and(e.Args, term)
	case *expr.Or:
		return k.or(e.Args, term)
	}
	return nil, false
}

// mayCombine reports whether the cross product of a and b is allowed. The result must not be much larger than the
// inputs, and the total work must stay within maxCombinations.
func (k *keyFinder) mayCombine(a, b []keyConjunction) bool {
	n := len(a) * len(b)
	k.combined += n
	return n <= max(len(a)+len(b), maxCrossProduct) && k.combined <= maxCombinations
}

func (k *keyFinder) and(args []expr.Expr, term int) (alts []keyConjunction, ok bool) {
	for _, a := range args {
		more, found := k.find(a, term)
		switch {
		case !found:
			k.lossy[term] = true
		case !ok:
			alts, ok = more, true
		case !k.mayCombine(alts, more):
			k.lossy[term] = true
		default:
			alts = k.intersect(alts, more)
		}
	}
	return alts, ok
}

func (k *keyFinder) or(args []expr.Expr, term int) (alts []keyConjunction, ok bool) {
	for _, a := range args {
		more, found := k.find(a, term)
		if !found || len(alts)+len(more) > maxAlternatives || k.planner.CheckCancelled() != nil {
			return nil, false
		}
		alts = append(alts, more...)
	}
	return alts, true
}

// comparison handles "column op value" and "value op column".
func (k *keyFinder) comparison(op string, l, r expr.Expr, term int) ([]keyConjunction, bool) {
	if i, ok := k.column(l); ok {
		return k.compareOrNear(i, op, r, term)
	}
	if i, ok := k.column(r); ok {
		return k.compareOrNear(i, normalize.CommuteOperator(op), l, term)
	}
	return nil, false
}

// restrict converts a comparison into key conditions.
func (k *keyFinder) restrict(c normalize.Comparison, term int) ([]keyConjunction, bool) {
	column, ok := k.column(c.Operand)
	switch {
	case c.Volatile || c.Op == "<>":
		return nil, false
	case !ok:
		return k.restrictUncast(c, term)
	case c.Op == normalize.IsNull || c.Op == normalize.IsNotNull:
		if !k.nullsIndexed {
			return nil, false
		}
		return k.nullTest(column, c.Op == normalize.IsNotNull, term), true
	case c.Op == "=" && k.isLookUpType(c.ValueType(), column):
		alt := make(keyConjunction, len(k.table.PrimaryKey))
		alt[column] = columnCond{values: &plan.KeyValues{Exprs: c.Values, Array: c.Array, Type: c.ValueType()}, valuesFrom: term}
		return []keyConjunction{alt}, true
	case c.Array != nil || len(c.Values) > maxAlternatives:
		return nil, false
	}
	var alts []keyConjunction
	for _, v := range c.Values {
		more, ok := k.compareOrNear(column, c.Op, v, term)
		if !ok || k.planner.CheckCancelled() != nil {
			return nil, false
		}
		alts = append(alts, more...)
	}
	return alts, true
}

// restrictUncast is restrict for an operand that is no key column, but may be a cast of one.
func (k *keyFinder) restrictUncast(c normalize.Comparison, term int) (alts []keyConjunction, ok bool) {
	if column := c.Column(); column == nil || !slices.Contains(k.table.PrimaryKey, column.Index) {
		return nil, false
	}
	if weaker, exists := c.Uncast(); exists {
		alts, ok = k.restrict(weaker, term)
	}
	k.lossy[term] = k.lossy[term] || ok
	return alts, ok
}

// compareOrNear is like keyFinder.compare, but also accepts a date or time value whose type differs from the
// column's. The range is then approximate, and the filter rechecks the condition.
func (k *keyFinder) compareOrNear(column int, op string, value expr.Expr, term int) ([]keyConjunction, bool) {
	switch {
	case k.isLookUpValue(value, column):
		return k.compare(column, op, value, term)
	case !plan.MixedTimeTypes(k.table.Columns[k.table.PrimaryKey[column]].Type, value.Type()) || !normalize.IsRuntimeConstant(value):
		return nil, false
	}
	k.lossy[term] = true
	switch op {
	case "<", ">":
		op += "="
	case "=":
		from, _ := k.compare(column, ">=", value, term)
		to, _ := k.compare(column, "<=", value, term)
		return k.intersect(from, to), true
	}
	return k.compare(column, op, value, term)
}

// compare handles "column op value" for a value that can be looked up.
func (k *keyFinder) compare(column int, op string, value expr.Expr, term int) ([]keyConjunction, bool) {
	alt := make(keyConjunction, len(k.table.PrimaryKey))
	c := &alt[column]
	switch op {
	case "=":
		c.values, c.valuesFrom = &plan.KeyValues{Exprs: []expr.Expr{value}, Type: value.Type()}, term
	case "<", "<=":
		c.upper = []termBound{{plan.Bound{Expr: value, Type: value.Type(), Inclusive: op == "<="}, term}}
	case ">", ">=":
		c.lower = []termBound{{plan.Bound{Expr: value, Type: value.Type(), Inclusive: op == ">="}, term}}
		if k.nullsIndexed || k.table.Columns[k.table.PrimaryKey[column]].GroupCopy {
			c.upper = notNullBound(term)
		}
	default:
		return nil, false
	}
	return []keyConjunction{alt}, true
}

// notNullBound returns an upper bound that excludes NULL, which sorts after all values.
func notNullBound(term int) []termBound { return []termBound{{plan.Bound{NotNull: true}, term}} }

// nullTest handles "column IS NULL" and "column IS NOT NULL".
func (k *keyFinder) nullTest(column int, not bool, term int) []keyConjunction {
	alt := make(keyConjunction, len(k.table.PrimaryKey))
	if not {
		alt[column].upper = notNullBound(term)
		return []keyConjunction{alt}
	}
	t := k.table.Columns[k.table.PrimaryKey[column]].Type
	alt[column] = columnCond{values: &plan.KeyValues{Exprs: []expr.Expr{expr.NewConst(datum.Null, t)}, Type: t, Null: true}, valuesFrom: term}
	return []keyConjunction{alt}
}

// PatternOf returns the kind of pattern if c is a LIKE, a regular expression match or a prefix test. These patterns
// can fix a prefix of the text. For any other call, it returns plan.NoPattern.
func PatternOf(c *expr.Call) plan.PatternKind {
	switch {
	case len(c.Args) != 2, c.Fn.Extension != "": // extensions give these operators other meanings
	case c.Op == "~~":
		return plan.LikePattern
	case c.Op == "~":
		return plan.RegexPattern
	case c.Op == "^@", c.Op == "" && c.Fn.Name == "starts_with":
		return plan.TextPattern
	}
	return plan.NoPattern
}

// prefixMatch handles LIKE and similar operators by scanning the range of texts with the pattern's fixed prefix.
// The filter rechecks the pattern.
func (k *keyFinder) prefixMatch(p plan.PatternKind, text, pattern expr.Expr, term int) ([]keyConjunction, bool) {
	column, ok := k.column(text)
	if kind := text.Type().Kind(); !ok || !k.isLookUpValue(pattern, column) || kind != datum.KindText && kind != datum.KindBytes {
		return nil, false
	}
	if c, ok := pattern.(*expr.Const); ok && !c.Value.IsNull() && !p.HasLiteralPrefix(c.Value) {
		return nil, false
	}
	if p == plan.LikePattern && pattern.Type().Is(datum.Text) && normalize.DecideOperator(k.planner, pattern, "~~", expr.NewConst(datum.NewText(`\%%`), datum.Text)) == plan.IsTrue {
		return nil, false // the pattern starts with %
	}
	k.lossy[term] = true
	b := []termBound{{plan.Bound{Expr: pattern, Type: pattern.Type(), Pattern: p}, term}}
	alt := make(keyConjunction, len(k.table.PrimaryKey))
	alt[column].lower, alt[column].upper = b, b
	return []keyConjunction{alt}, true
}

// rowComparison handles row comparisons. For example, (a, b) < (x, y) becomes a < x OR a = x AND b < y.
func (k *keyFinder) rowComparison(e *expr.RowCompare, term int) ([]keyConjunction, bool) {
	op, left, right := e.Op, e.Left, e.Right
	if _, ok := k.column(left[0]); !ok {
		op, left, right = normalize.CommuteOperator(op), right, left
	}
	var alts []keyConjunction
	equal := []keyConjunction{make(keyConjunction, len(k.table.PrimaryKey))}
	for i := range left {
		column, ok := k.column(left[i])
		if !ok || !k.isLookUpValue(right[i], column) || equal[0][column].values != nil {
			// This column cannot be looked up exactly. The key ranges therefore include rows that are equal in the
			// preceding columns but may fail the comparison, so the filter must recheck it.
			k.lossy[term] = true
			if near, ok := k.comparison(op[:1]+"=", left[i], right[i], term); ok {
				equal = k.intersect(equal, near)
			} else if i == 0 {
				return nil, false
			}
			return append(alts, equal...), true
		}
		strict := op
		if i < len(left)-1 {
			strict = op[:1]
		}
		differs, _ := k.compare(column, strict, right[i], term)
		alts = append(alts, k.intersect(equal, differs)...)
		same, _ := k.compare(column, "=", right[i], term)
		equal = k.intersect(equal, same)
	}
	return alts, true
}

func (k *keyFinder) column(e expr.Expr) (int, bool) { return normalize.KeyColumn(k.table, e) }

// isLookUpValue reports whether e can be looked up in a key column. It must be comparable with the
// column, independent of the row and not volatile.
func (k *keyFinder) isLookUpValue(e expr.Expr, column int) bool {
	return k.isLookUpType(e.Type(), column) && normalize.IsRuntimeConstant(e)
}

func (k *keyFinder) isLookUpType(t datum.Type, column int) bool {
	key := k.table.Columns[k.table.PrimaryKey[column]].Type
	return plan.Comparable(key, t) || key.IsFloat() && t.IsFloat()
}

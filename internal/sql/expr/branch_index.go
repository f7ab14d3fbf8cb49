package expr

import (
	"cmp"
	"slices"
	"sort"
	"unsafe"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Most branches of a long OR begin by restricting a column to a value or a range, as in a = $1 AND b = $2 OR a = $3 AND b = $4,
// which is also the form of a list of rows. A branch is false for a row outside its range, so it need not be evaluated.

const (
	// minIndexedBranches is the number of branches from which an index pays off.
	minIndexedBranches = 16
	// maxIndexedColumns limits the columns that are searched for each row.
	maxIndexedColumns = 8
	// maxCandidates limits the ranges that a search examines. If it would examine more, all branches are evaluated.
	maxCandidates = 256
)

// branchIndex finds the branches of an OR that may be true or NULL for a row.
type branchIndex struct {
	columns []columnRanges
	others  []int // the branches that have no range
}

// columnRanges holds the ranges to which branches restrict one column.
type columnRanges struct {
	column   Expr
	ranges   []branchRange // ordered by low
	distinct int           // number of different values of low
}

// branchRange is a closed range outside which a branch is false.
type branchRange struct {
	low, high datum.Datum // NULL if the branch has no such bound
	reach     datum.Datum // the maximum of high in this range and all earlier ones
	branch    int
}

// evalIndexed is Eval by means of an index of the branches. done is false if all branches must be evaluated instead.
func (e *Or) evalIndexed(env *Env) (result datum.Datum, done bool, err error) {
	s, err := env.searchOf(e)
	if s == nil || s.branches == nil || err != nil {
		return datum.Null, false, err
	}
	var buffer [16]int
	candidates, ok := s.branches.candidates(env, buffer[:0])
	if !ok {
		return datum.Null, false, nil
	}
	result = datum.NewBool(false)
	for _, i := range candidates {
		if err := env.Spend(int64(e.Args[i].extent().nodes)); err != nil {
			return datum.Null, true, err
		}
		v, err := e.Args[i].Eval(env)
		if err != nil || v.Bool() {
			return v, true, err
		}
		if v.IsNull() {
			result = v
		}
	}
	return result, true, nil
}

// candidates appends the branches that the current row does not rule out, in ascending order. ok is false if there are many.
func (x *branchIndex) candidates(env *Env, found []int) (_ []int, ok bool) {
	found = append(found, x.others...)
	examined := 0
	for i := range x.columns {
		ranges := x.columns[i].ranges
		v, err := x.columns[i].column.Eval(env)
		if err != nil || v.IsNull() {
			return nil, false
		}
		above := sort.Search(len(ranges), func(i int) bool { return datum.Compare(ranges[i].low, v) > 0 })
		for at := above - 1; at >= 0 && datum.Compare(ranges[at].reach, v) >= 0; at-- {
			if examined++; examined > maxCandidates {
				return nil, false
			}
			if datum.Compare(ranges[at].high, v) >= 0 {
				found = append(found, ranges[at].branch)
			}
		}
	}
	slices.Sort(found)
	return found, true
}

func (e *Or) prepareSearch(env *Env, s *listSearch) (err error) {
	x := new(branchIndex)
	for i, branch := range e.Args {
		if err := cmp.Or(env.InterruptedAt(i), x.add(env, s, i, branch)); err != nil {
			return err
		}
	}
	for i := range x.columns {
		if err := x.columns[i].sort(env); err != nil {
			return err
		}
	}
	// A branch that restricts several columns is indexed by the one that distinguishes the most branches.
	slices.SortStableFunc(x.columns, func(a, b columnRanges) int { return cmp.Compare(b.distinct, a.distinct) })
	indexed := make([]bool, len(e.Args))
	for i := range x.columns {
		x.columns[i].claim(indexed)
	}
	x.columns = slices.DeleteFunc(x.columns, func(c columnRanges) bool { return len(c.ranges) == 0 })
	for i := range indexed {
		if !indexed[i] {
			x.others = append(x.others, i)
		}
	}
	if len(x.others) <= min(len(e.Args)/2, maxCandidates) {
		s.branches = x
	}
	return nil
}

// add records the bounds in the leading terms of a branch. Later terms do not count, because skipping the branch would then
// hide an error of the terms before them.
func (x *branchIndex) add(env *Env, s *listSearch, number int, branch Expr) error {
	terms := []Expr{branch}
	if and, ok := branch.(*And); ok {
		terms = and.Args[:min(len(and.Args), 2*maxIndexedColumns)]
	}
	for _, term := range terms {
		column, op, bound := columnBound(term)
		if column == nil {
			return nil
		}
		v, ok, err := env.searchValue(s, bound)
		if !ok {
			return err
		}
		at := slices.IndexFunc(x.columns, func(c columnRanges) bool { return sameColumn(c.column, column) })
		if at < 0 && len(x.columns) < maxIndexedColumns {
			at, x.columns = len(x.columns), append(x.columns, columnRanges{column: column})
		}
		if at < 0 || v.IsNull() {
			continue
		}
		r, err := x.columns[at].rangeOf(env, s, number)
		if err != nil {
			return err
		}
		if op != '<' {
			r.low = v
		}
		if op != '>' {
			r.high = v
		}
	}
	return nil
}

// rangeOf returns the range of the branch that is being added.
func (c *columnRanges) rangeOf(env *Env, s *listSearch, branch int) (*branchRange, error) {
	if n := len(c.ranges); n > 0 && c.ranges[n-1].branch == branch {
		return &c.ranges[n-1], nil
	}
	if len(c.ranges) == cap(c.ranges) {
		more := max(len(c.ranges), minIndexedBranches)
		if err := env.chargeSearch(s, int64(more)*int64(unsafe.Sizeof(branchRange{}))); err != nil {
			return nil, err
		}
		c.ranges = slices.Grow(c.ranges, more)
	}
	c.ranges = append(c.ranges, branchRange{branch: branch})
	return &c.ranges[len(c.ranges)-1], nil
}

// sort drops the ranges that lack a bound, and orders the others.
func (c *columnRanges) sort(env *Env) (err error) {
	c.ranges = slices.DeleteFunc(c.ranges, func(r branchRange) bool { return r.low.IsNull() || r.high.IsNull() })
	if c.ranges, err = sqlfn.Sort(&env.Env, c.ranges, func(a, b branchRange) int { return datum.Compare(a.low, b.low) }); err != nil {
		return err
	}
	for i := range c.ranges {
		if i == 0 || !datum.Equal(c.ranges[i-1].low, c.ranges[i].low) {
			c.distinct++
		}
	}
	return nil
}

// claim keeps the ranges of the branches that are not indexed yet, and marks those branches.
func (c *columnRanges) claim(indexed []bool) {
	c.ranges = slices.DeleteFunc(c.ranges, func(r branchRange) bool { return indexed[r.branch] })
	for i := range c.ranges {
		r := &c.ranges[i]
		indexed[r.branch] = true
		r.reach = r.high
		if i > 0 && datum.Compare(c.ranges[i-1].reach, r.high) > 0 {
			r.reach = c.ranges[i-1].reach
		}
	}
}

// columnBound returns the parts of a term that compares a column with a fixed value in the order of datum.Compare. op is '=',
// '<' or '>', as if the column were on the left. The column is nil if the term is anything else.
func columnBound(term Expr) (column Expr, op byte, bound Expr) {
	call, ok := term.(*Call)
	if !ok || len(call.Args) != 2 || !slices.Contains([]string{"=", "<", "<=", ">", ">="}, call.Op) {
		return nil, 0, nil
	}
	column, op, bound = call.Args[0], call.Op[0], call.Args[1]
	if HasColumns(bound) {
		column, bound = bound, column
		switch op {
		case '<':
			op = '>'
		case '>':
			op = '<'
		}
	}
	t := column.Type()
	if plainColumn(column) == nil || !isFixed(bound) || !sameEquality(t, bound.Type()) || t.Kind() == datum.KindRecord || t.IsArray() {
		return nil, 0, nil
	}
	return column, op, bound
}

// plainColumn returns the column that x is, apart from a cast that only widens or relabels it. Otherwise it returns nil.
func plainColumn(x Expr) *Column {
	if c, ok := x.(*Cast); ok && (c.relabel || c.Context == Implicit) {
		x = c.Arg
	}
	column, _ := x.(*Column)
	return column
}

// sameColumn reports whether two results of columnBound are the same column with the same type.
func sameColumn(a, b Expr) bool {
	return a.Type() == b.Type() && plainColumn(a).Index == plainColumn(b).Index
}

package transform

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// Node is a node of the join tree, which represents FROM and WHERE during join planning. It is a *Leaf,
// an *InnerJoin or an *OuterJoin.
type Node interface{ Relations() normalize.RelationSet }

// Leaf is one relation, with the conditions that refer only to it.
type Leaf struct {
	Number int
	Rel    logical.Relation
	Conds  []normalize.Condition
	Self   normalize.RelationSet
	// LateralParams are the parameters through which the relation refers to rows of other relations (LATERAL).
	LateralParams []LateralParam
	// Rows caches the estimate of package search. It is valid if RowsStamp is len(Conds)+1.
	Rows      float64
	RowsStamp int
	// Access caches a trial access path in the same way.
	Access      *plan.Access
	AccessStamp int
	TopN        *TopNLimit // nil if all rows are needed
}

// InnerJoin is an n-way inner join, whose items can be joined in any order, filtered by Conds.
type InnerJoin struct {
	Items []Node
	Conds []normalize.Condition
	All   normalize.RelationSet
}

// OuterJoin is a join whose sides cannot be swapped: an outer join, a semi-join or an anti-join.
type OuterJoin struct {
	Kind        plan.JoinKind
	Left, Right Node
	On          []normalize.Condition
	All         normalize.RelationSet
	restricted  []expr.Expr // the conditions that restrictFullJoin has applied
}

// Relations implements Node.
func (l *Leaf) Relations() normalize.RelationSet { return l.Self }

// Relations implements Node.
func (g *InnerJoin) Relations() normalize.RelationSet { return g.All }

// Relations implements Node.
func (j *OuterJoin) Relations() normalize.RelationSet { return j.All }

// Add adds an item, or the items and conditions of another inner join.
func (g *InnerJoin) Add(n Node) {
	if inner, ok := n.(*InnerJoin); ok {
		g.Items, g.Conds = append(g.Items, inner.Items...), append(g.Conds, inner.Conds...)
	} else {
		g.Items = append(g.Items, n)
	}
	g.All.AddAll(n.Relations())
}

// Joins builds and rewrites the join tree of one query.
type Joins struct {
	Planner *core.Planner
	ColumnOwners
	Leaves []*Leaf
	// columns and params map the columns and parameters of pulled-up subqueries to their replacement expressions.
	columns map[logical.ColumnID]expr.Expr
	params  map[*expr.Param]expr.Expr
	// query is the query whose FROM clause is being planned. uses counts its references to subquery columns, and is
	// computed on first use.
	query          *logical.Select
	uses           map[logical.ColumnID]columnUseCount
	conditionCount int // source of normalize.Condition.Rank
}

// NewJoins returns the state for q, which has no relations yet.
func NewJoins(p *core.Planner, q *logical.Select) Joins {
	return Joins{Planner: p, query: q, columns: map[logical.ColumnID]expr.Expr{}, params: map[*expr.Param]expr.Expr{}}
}

// BuildTree builds the join tree of a relation. The below argument is true if the relation is on the nullable side
// of an outer join.
func (j *Joins) BuildTree(r logical.Relation, below bool) (Node, error) {
	switch r := r.(type) {
	case *logical.Join:
		return j.buildJoinNode(r, below)
	case *logical.CTEReference:
		if r.With.Query != nil && !r.Working && normalize.ShouldInlineCTE(j.Planner, r.With) {
			from := &logical.Subquery{Base: r.Base, Query: r.With.Query}
			if r.With.References > 1 {
				return j.addLeaf(from, r.Base)
			}
			return j.addSubquery(from, below)
		}
		return j.addLeaf(r, r.Base)
	case *logical.Subquery:
		if below && r.Locks != nil {
			return nil, errLockOnNullableSide(r.Locks.Lock)
		}
		return j.addSubquery(r, below)
	case *logical.Table:
		if below && r.Lock != nil {
			return nil, errLockOnNullableSide(r.Lock)
		}
		if FiltersOnCoordinator(r.RowSecurityFilter) {
			return j.addSecuredTable(r)
		}
		return j.addLeaf(r, r.Base)
	case *logical.ComputedRows:
		return j.addLeaf(r, r.Base)
	case *logical.SetOperation:
		if below && r.Locks != nil {
			return nil, errLockOnNullableSide(r.Locks.Lock)
		}
		return j.addLeaf(r, r.Base)
	case *logical.WithScope:
		return j.addLeaf(r, r.Base)
	case *logical.Windows:
		return j.addLeaf(r, r.Base)
	}
	return nil, core.ErrRelation(r)
}

func (j *Joins) addLeaf(r logical.Relation, base logical.ColumnID) (Node, error) {
	l := &Leaf{Number: len(j.Leaves), Rel: r}
	l.Self.Add(l.Number)
	j.Leaves = append(j.Leaves, l)
	j.ColumnOwners.Add(base, l)
	outer := outerOf(r)
	for i, p := range outer.Params {
		x, err := j.Resolve(outer.Args[i])
		if err != nil {
			return nil, err
		}
		l.LateralParams = append(l.LateralParams, LateralParam{Param: p, Value: j.Condition(x)})
	}
	return l, nil
}

func outerOf(r logical.Relation) logical.Outer {
	switch r := r.(type) {
	case *logical.ComputedRows:
		return r.Outer
	case *logical.Subquery:
		return r.Outer
	}
	return logical.Outer{}
}

func (j *Joins) buildJoinNode(r *logical.Join, below bool) (Node, error) {
	left, err := j.BuildTree(r.Left, below || r.Kind == plan.FullJoin)
	if err != nil {
		return nil, err
	}
	if !below {
		if together, err := j.decorrelateLateral(r, left); together != nil || err != nil {
			return together, err
		}
	}
	right, err := j.BuildTree(r.Right, below || r.Kind != plan.InnerJoin)
	if err != nil {
		return nil, err
	}
	if err := j.Planner.CountNodes(expr.Size(r.On)); err != nil {
		return nil, err
	}
	on, err := j.SplitConditions(r.On)
	if err != nil {
		return nil, err
	}
	if r.Kind == plan.InnerJoin {
		g, ok := left.(*InnerJoin) // extended in place, to avoid a copy for each of thousands of tables
		if !ok {
			g = &InnerJoin{}
			g.Add(left)
		}
		g.Add(right)
		g.Conds = append(g.Conds, on...)
		return g, nil
	}
	out := &OuterJoin{Kind: r.Kind, Left: left, Right: right, On: on}
	out.All.AddAll(left.Relations())
	out.All.AddAll(right.Relations())
	return out, nil
}

// addSubquery builds the join tree of a subquery in FROM.
func (j *Joins) addSubquery(r *logical.Subquery, below bool) (Node, error) {
	if !j.Planner.Rules.Enabled(rule.PullUpSubquery) {
		return j.addLeaf(r, r.Base)
	}
	n, err := j.pullUpSubquery(r, below)
	l, isLeaf := n.(*Leaf)
	rule.PullUpSubquery.RecordIf(!isLeaf || l.Rel != logical.Relation(r))
	return n, err
}

// pullUpSubquery merges the relations of a subquery in FROM into the enclosing query if that preserves the result.
// Otherwise the subquery becomes a leaf and is planned separately.
func (j *Joins) pullUpSubquery(r *logical.Subquery, below bool) (Node, error) {
	shownOnce := func(i int) bool {
		return j.onlyInSelectListOnce(r.Base+i) && normalize.NoVolatileSubquery(j.Planner, r.Query.Output[i].Expr)
	}
	if !canPullUp(r.Query, below, shownOnce) || len(r.Params) > 0 && !correlatedOnlyInInnerJoins(j.Planner, r.Query.From) {
		return j.addLeaf(r, r.Base)
	}
	for i, p := range r.Params {
		x, err := j.Resolve(r.Args[i])
		if err != nil {
			return nil, err
		}
		j.params[p] = x
	}
	if err := j.Planner.CountStep(); err != nil {
		return nil, err
	}
	if err := j.Planner.CountNodes(r.Query.Size()); err != nil {
		return nil, err
	}
	before := len(j.Leaves)
	from, err := j.BuildTree(r.Query.From, below)
	if err != nil {
		return nil, err
	}
	output := make([]expr.Expr, len(r.Query.Output))
	for i, c := range r.Query.Output {
		x, err := j.Resolve(c.Expr)
		if err != nil {
			return nil, err
		}
		if _, plain := c.Expr.(*expr.Column); !plain && !normalize.IsSmallExpr(x) && !shownOnce(i) { // the expression could double at each nesting level
			j.truncateLeaves(before)
			return j.addLeaf(r, r.Base)
		}
		output[i] = x
	}
	for i, x := range output {
		j.columns[r.Base+i] = x
	}
	where, err := j.SplitConditions(r.Query.Where)
	if err != nil || len(where) == 0 {
		return from, err
	}
	g := &InnerJoin{}
	g.Add(from)
	g.Conds = append(g.Conds, where...)
	return g, nil
}

// onlyFiltersAndProjects reports whether q returns one row for each row of its FROM and WHERE, and is not a
// security barrier.
func onlyFiltersAndProjects(q *logical.Select) bool {
	if q.Grouped || q.Distinct || len(q.Order) > 0 || q.Limit != nil || q.SecurityBarrier {
		return false
	}
	if rows, ok := q.From.(*logical.ComputedRows); ok { // SELECT without FROM, VALUES
		_, values := rows.Stage.(*plan.Values)
		return !values
	}
	return true
}

// canPullUp reports whether a subquery in FROM can be merged into the enclosing query. The subquery must only filter
// and project. Its computed output columns must be small and not volatile, and are not allowed at all if it is on
// the nullable side of an outer join (the below argument).
//
// An output column that contains a subquery is allowed if the enclosing query references it only once, in the select
// list, as shownOnce reports. That column is then computed after the join, only for the rows that survive it.
func canPullUp(q *logical.Select, below bool, shownOnce func(column int) bool) bool {
	if !onlyFiltersAndProjects(q) {
		return false
	}
	for i, c := range q.Output {
		if _, plain := c.Expr.(*expr.Column); plain {
			continue
		}
		if below || !normalize.IsSmallExpr(c.Expr) && !(expr.HasSubquery(c.Expr) && shownOnce(i)) || expr.VolatilityOf(c.Expr) == expr.Volatile {
			return false
		}
	}
	return true
}

// truncateLeaves removes all relations whose number is at least the given one.
func (j *Joins) truncateLeaves(from int) {
	j.Leaves = j.Leaves[:from]
	var kept ColumnOwners
	for i, l := range j.ColumnOwners.leaf {
		if l.Number < from {
			kept.bases, kept.leaf = append(kept.bases, j.bases[i]), append(kept.leaf, l)
		}
	}
	j.ColumnOwners = kept
}

// Resolve replaces the columns and parameters of pulled-up subqueries in x with their expressions.
func (j *Joins) Resolve(x expr.Expr) (expr.Expr, error) {
	if len(j.columns) == 0 && len(j.params) == 0 {
		return x, nil
	}
	return expr.RewriteInterruptible(j.Planner.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
		var meant expr.Expr
		switch e := e.(type) {
		case *expr.Column:
			meant = j.columns[e.Index]
		case *expr.Param:
			meant = j.params[e]
		}
		if meant == nil {
			return e, nil
		}
		return meant, j.Planner.CountNodes(expr.Size(meant) - 1)
	})
}

// SplitConditions resolves and folds x, and splits it into its AND terms.
func (j *Joins) SplitConditions(x expr.Expr) ([]normalize.Condition, error) {
	if x == nil {
		return nil, nil
	}
	x, err := j.Resolve(x)
	if err != nil {
		return nil, err
	}
	if x, err = normalize.SimplifyCondition(j.Planner, x); err != nil {
		return nil, err
	}
	var out []normalize.Condition
	for _, c := range normalize.Conjuncts(x) {
		if err := j.Planner.CheckCancelled(); err != nil {
			return nil, err
		}
		parts, err := normalize.FactorOr(j.Planner, c)
		if err != nil {
			return nil, err
		}
		for _, c := range parts {
			if !normalize.AlwaysTrue(c) {
				out = append(out, j.Condition(normalize.FalseIfNeverTrue(c)))
			}
		}
	}
	return out, nil
}

func errLockOnNullableSide(lock *plan.Lock) error {
	return pgerror.New(pgerror.FeatureNotSupported, "%s cannot be applied to the nullable side of an outer join", lock.Mode)
}

// LateralParam is a parameter and the expression over other relations that supplies its value.
type LateralParam struct {
	Param *expr.Param
	Value normalize.Condition
}

// TopNLimit makes a relation provide its first rows in a given order.
type TopNLimit struct {
	Order []logical.SortKey // plain columns of the relation; the first may be the key of an index on an expression
	// Either limit or goal is set. With a limit, the relation returns no further rows.
	Limit *plan.Limit
	Goal  *plan.RowGoal
	Rows  float64 // estimated number of rows
	// Presorted means that a key or an index provides the order, so that the other rows are not even examined.
	Presorted bool
}

// TableOf returns the table that n reads, or nil if n is not a single table.
func TableOf(n Node) *logical.Table {
	if l, ok := n.(*Leaf); ok {
		t, _ := l.Rel.(*logical.Table)
		return t
	}
	return nil
}

// IsSingleRelation reports whether tree has exactly one relation.
func IsSingleRelation(tree Node) bool { return len(slices.Collect(tree.Relations().Each)) == 1 }

// MaxReorderedRelations is the maximum number of relations that are reordered by size. Larger joins keep the order
// of the query text.
const MaxReorderedRelations = 64

// MaxExhaustiveRelations is the maximum number of relations for which all join orders are searched. Larger joins
// are ordered greedily.
const MaxExhaustiveRelations = 10

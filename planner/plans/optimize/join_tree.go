package optimize

import (
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// joinNode is a node of the join tree, which represents FROM and WHERE during join planning. It is a *relationLeaf,
// an *innerJoin or an *outerJoin.
type joinNode interface{ relations() relationSet }

// relationLeaf is one relation, with the conditions that refer only to it.
type relationLeaf struct {
	number int
	rel    logical.Relation
	conds  []condition
	self   relationSet
	// lateralParams are the parameters through which the relation refers to rows of other relations (LATERAL).
	lateralParams []lateralParam
	// rows caches the result of joinPlanner.estimateRows. It is valid if rowsStamp is len(conds)+1.
	rows      float64
	rowsStamp int
	// access caches the result of joinPlanner.trialAccess in the same way.
	access      *plan.Access
	accessStamp int
	topN        *topNLimit // nil if all rows are needed
}

// innerJoin is an n-way inner join, whose items can be joined in any order, filtered by conds.
type innerJoin struct {
	items []joinNode
	conds []condition
	all   relationSet
}

// outerJoin is a join whose sides cannot be swapped: an outer join, a semi-join or an anti-join.
type outerJoin struct {
	kind        plan.JoinKind
	left, right joinNode
	on          []condition
	all         relationSet
	restricted  []expr.Expr // the conditions that restrictFullJoin has applied
}

func (l *relationLeaf) relations() relationSet { return l.self }
func (g *innerJoin) relations() relationSet    { return g.all }
func (j *outerJoin) relations() relationSet    { return j.all }

func (g *innerJoin) add(n joinNode) {
	if inner, ok := n.(*innerJoin); ok {
		g.items, g.conds = append(g.items, inner.items...), append(g.conds, inner.conds...)
	} else {
		g.items = append(g.items, n)
	}
	g.all.addAll(n.relations())
}

// joinPlanner holds the state for planning the joins of one query.
type joinPlanner struct {
	planner *Planner
	columnOwners
	needed map[logical.ColumnID]*expr.Column // columns that are used above the scans
	leaves []*relationLeaf
	scans  map[*logical.Table][]*plan.Scan // scans created since build began
	// joinedGroups holds the placement groups that tables inherit; see inheritGroups.
	joinedGroups map[*logical.Table]*plan.JoinedGroup
	// driver is the relation whose first rows are read (see chooseDriver), or nil.
	driver *relationLeaf
	// singleRow is a table whose only row supplies parameters to the driver (see bindSingleRow), or nil.
	singleRow *relationLeaf
	// mayStopEarly is true if the query may finish after the first rows of the join.
	mayStopEarly bool
	optimistic   bool // see assumeSelectiveKeys
	// columns and params map the columns and parameters of pulled-up subqueries to their replacement expressions.
	columns map[logical.ColumnID]expr.Expr
	params  map[*expr.Param]expr.Expr
	// query is the query whose FROM clause is being planned. uses counts its references to subquery columns, and is
	// computed on first use.
	query          *logical.Select
	uses           map[logical.ColumnID]columnUseCount
	conditionCount int                             // source of condition.rank
	paths          map[pathKey][]parameterizedPath // results of parameterizedPaths
	reversing      *outerJoin                      // the semi-join whose reversal is on trial, or nil
}

// buildTree builds the join tree of a relation. The below argument is true if the relation is on the nullable side
// of an outer join.
func (j *joinPlanner) buildTree(r logical.Relation, below bool) (joinNode, error) {
	switch r := r.(type) {
	case *logical.Join:
		return j.buildJoinNode(r, below)
	case *logical.CTEReference:
		if r.With.Query != nil && !r.Working && j.planner.shouldInlineCTE(r.With) {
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
	return nil, errRelation(r)
}

func (j *joinPlanner) addLeaf(r logical.Relation, base logical.ColumnID) (joinNode, error) {
	l := &relationLeaf{number: len(j.leaves), rel: r}
	l.self.add(l.number)
	j.leaves = append(j.leaves, l)
	j.columnOwners.add(base, l)
	outer := outerOf(r)
	for i, p := range outer.Params {
		x, err := j.resolve(outer.Args[i])
		if err != nil {
			return nil, err
		}
		l.lateralParams = append(l.lateralParams, lateralParam{param: p, value: j.condition(x)})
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

func (j *joinPlanner) buildJoinNode(r *logical.Join, below bool) (joinNode, error) {
	left, err := j.buildTree(r.Left, below || r.Kind == plan.FullJoin)
	if err != nil {
		return nil, err
	}
	if !below {
		if together, err := j.decorrelateLateral(r, left); together != nil || err != nil {
			return together, err
		}
	}
	right, err := j.buildTree(r.Right, below || r.Kind != plan.InnerJoin)
	if err != nil {
		return nil, err
	}
	if err := j.planner.countNodes(expr.Size(r.On)); err != nil {
		return nil, err
	}
	on, err := j.splitConditions(r.On)
	if err != nil {
		return nil, err
	}
	if r.Kind == plan.InnerJoin {
		g, ok := left.(*innerJoin) // extended in place, to avoid a copy for each of thousands of tables
		if !ok {
			g = &innerJoin{}
			g.add(left)
		}
		g.add(right)
		g.conds = append(g.conds, on...)
		return g, nil
	}
	out := &outerJoin{kind: r.Kind, left: left, right: right, on: on}
	out.all.addAll(left.relations())
	out.all.addAll(right.relations())
	return out, nil
}

// addSubquery builds the join tree of a subquery in FROM.
func (j *joinPlanner) addSubquery(r *logical.Subquery, below bool) (joinNode, error) {
	if !j.planner.Rules.Enabled(rule.PullUpSubquery) {
		return j.addLeaf(r, r.Base)
	}
	n, err := j.pullUpSubquery(r, below)
	l, isLeaf := n.(*relationLeaf)
	rule.PullUpSubquery.RecordIf(!isLeaf || l.rel != logical.Relation(r))
	return n, err
}

// pullUpSubquery merges the relations of a subquery in FROM into the enclosing query if that preserves the result.
// Otherwise the subquery becomes a leaf and is planned separately.
func (j *joinPlanner) pullUpSubquery(r *logical.Subquery, below bool) (joinNode, error) {
	shownOnce := func(i int) bool {
		return j.onlyInSelectListOnce(r.Base+i) && j.planner.noVolatileSubquery(r.Query.Output[i].Expr)
	}
	if !canPullUp(r.Query, below, shownOnce) || len(r.Params) > 0 && !j.planner.correlatedOnlyInInnerJoins(r.Query.From) {
		return j.addLeaf(r, r.Base)
	}
	for i, p := range r.Params {
		x, err := j.resolve(r.Args[i])
		if err != nil {
			return nil, err
		}
		j.params[p] = x
	}
	if err := j.planner.countStep(); err != nil {
		return nil, err
	}
	if err := j.planner.countNodes(r.Query.Size()); err != nil {
		return nil, err
	}
	before := len(j.leaves)
	from, err := j.buildTree(r.Query.From, below)
	if err != nil {
		return nil, err
	}
	output := make([]expr.Expr, len(r.Query.Output))
	for i, c := range r.Query.Output {
		x, err := j.resolve(c.Expr)
		if err != nil {
			return nil, err
		}
		if _, plain := c.Expr.(*expr.Column); !plain && !isSmallExpr(x) && !shownOnce(i) { // the expression could double at each nesting level
			j.truncateLeaves(before)
			return j.addLeaf(r, r.Base)
		}
		output[i] = x
	}
	for i, x := range output {
		j.columns[r.Base+i] = x
	}
	where, err := j.splitConditions(r.Query.Where)
	if err != nil || len(where) == 0 {
		return from, err
	}
	g := &innerJoin{}
	g.add(from)
	g.conds = append(g.conds, where...)
	return g, nil
}

// maxPulledUpSize is the maximum number of nodes in an output column of a pulled-up subquery. The expression may be
// copied many times into the enclosing query.
const maxPulledUpSize = 24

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
		if below || !isSmallExpr(c.Expr) && !(expr.HasSubquery(c.Expr) && shownOnce(i)) || expr.VolatilityOf(c.Expr) == expr.Volatile {
			return false
		}
	}
	return true
}

// isSmallExpr reports whether x is small enough to be copied many times.
func isSmallExpr(x expr.Expr) bool { return fitsNodeLimit(x, maxPulledUpSize) }

// fitsNodeLimit reports whether x has no subquery and no more than limit nodes.
func fitsNodeLimit(x expr.Expr, limit int) bool {
	size := 0
	expr.Walk(x, func(e expr.Expr) bool {
		size++
		if _, ok := e.(*expr.Subquery); ok {
			size += limit
		}
		return size <= limit
	})
	return size <= limit
}

// truncateLeaves removes all relations whose number is at least the given one.
func (j *joinPlanner) truncateLeaves(from int) {
	j.leaves = j.leaves[:from]
	var kept columnOwners
	for i, l := range j.columnOwners.leaf {
		if l.number < from {
			kept.bases, kept.leaf = append(kept.bases, j.bases[i]), append(kept.leaf, l)
		}
	}
	j.columnOwners = kept
}

// resolve replaces the columns and parameters of pulled-up subqueries in x with their expressions.
func (j *joinPlanner) resolve(x expr.Expr) (expr.Expr, error) {
	if len(j.columns) == 0 && len(j.params) == 0 {
		return x, nil
	}
	return expr.RewriteInterruptible(j.planner.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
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
		return meant, j.planner.countNodes(expr.Size(meant) - 1)
	})
}

// splitConditions resolves and folds x, and splits it into its AND terms.
func (j *joinPlanner) splitConditions(x expr.Expr) ([]condition, error) {
	if x == nil {
		return nil, nil
	}
	x, err := j.resolve(x)
	if err != nil {
		return nil, err
	}
	if x, err = j.planner.simplifyCondition(x); err != nil {
		return nil, err
	}
	var out []condition
	for _, c := range conjuncts(x) {
		if err := j.planner.checkCancelled(); err != nil {
			return nil, err
		}
		parts, err := j.planner.factorOr(c)
		if err != nil {
			return nil, err
		}
		for _, c := range parts {
			if !alwaysTrue(c) {
				out = append(out, j.condition(falseIfNeverTrue(c)))
			}
		}
	}
	return out, nil
}

func errLockOnNullableSide(lock *plan.Lock) error {
	return pgerror.New(pgerror.FeatureNotSupported, "%s cannot be applied to the nullable side of an outer join", lock.Mode)
}

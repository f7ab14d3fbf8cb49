package optimize

import (
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// node is a part of FROM and WHERE while it is decided how they are joined: *leaf, *group
// or *outerJoin.
type node interface{ relations() leaves }

// leaf is one relation, and the conditions on it alone.
type leaf struct {
	number int
	rel    logical.Relation
	conds  []condition
	self   leaves
	// waiting are the parameters that it knows rows of other relations by (LATERAL).
	waiting []waiting
	// rows is about how many there are, as joining.size has found with sized-1 conditions.
	rows  float64
	sized int
	first *firstRows // nil: all rows are wanted
}

// group is relations that are joined in any order, where all conditions hold.
type group struct {
	items []node
	conds []condition
	all   leaves
}

// outerJoin is a join whose sides are not interchangeable.
type outerJoin struct {
	kind        plan.JoinKind
	left, right node
	on          []condition
	all         leaves
}

func (l *leaf) relations() leaves      { return l.self }
func (g *group) relations() leaves     { return g.all }
func (j *outerJoin) relations() leaves { return j.all }

func (g *group) add(n node) {
	if inner, ok := n.(*group); ok {
		g.items, g.conds = append(g.items, inner.items...), append(g.conds, inner.conds...)
	} else {
		g.items = append(g.items, n)
	}
	g.all.addAll(n.relations())
}

// joining is one query while it is decided how its relations are joined.
type joining struct {
	planner *Planner
	numbered
	needed map[logical.ColumnID]*expr.Column // what is read behind the relations themselves
	all    []*leaf
	scans  map[*logical.Table][]*plan.Scan // that were made since build has begun
	// wantsFirst says that the query may end with the first rows of the join.
	wantsFirst bool
	// columns and params are what stands for those of queries that have become part of this one.
	columns map[logical.ColumnID]expr.Expr
	params  map[*expr.Param]expr.Expr
	// query is the one whose FROM is joined, and uses are how it reads the columns of that; nil until somebody asks.
	query       *logical.Select
	uses        map[logical.ColumnID]use
	conditioned int // counts the conditions
}

// tree makes the tree of a relation. below says that the relation's rows may be missing, with
// NULLs in their place.
func (j *joining) tree(r logical.Relation, below bool) (node, error) {
	switch r := r.(type) {
	case *logical.Join:
		return j.join(r, below)
	case *logical.Reference:
		if r.With.Query != nil && !r.Working && j.planner.inlined(r.With) {
			from := &logical.Subquery{Base: r.Base, Query: r.With.Query}
			if r.With.References > 1 {
				return j.leaf(from, r.Base)
			}
			return j.subquery(from, below)
		}
		return j.leaf(r, r.Base)
	case *logical.Subquery:
		return j.subquery(r, below)
	case *logical.Table:
		if below && r.Lock != nil {
			return nil, pgerror.New(pgerror.FeatureNotSupported, "%s cannot be applied to the nullable side of an outer join", r.Lock.Mode)
		}
		return j.leaf(r, r.Base)
	case *logical.Rows:
		return j.leaf(r, r.Base)
	case *logical.SetOperation:
		return j.leaf(r, r.Base)
	case *logical.Windows:
		return j.leaf(r, r.Base)
	}
	return nil, errRelation(r)
}

func (j *joining) leaf(r logical.Relation, base logical.ColumnID) (node, error) {
	l := &leaf{number: len(j.all), rel: r}
	l.self.add(l.number)
	j.all = append(j.all, l)
	j.numbered.add(base, l)
	outer := outerOf(r)
	for i, p := range outer.Params {
		x, err := j.resolve(outer.Args[i])
		if err != nil {
			return nil, err
		}
		l.waiting = append(l.waiting, waiting{param: p, value: j.condition(x)})
	}
	return l, nil
}

func outerOf(r logical.Relation) logical.Outer {
	switch r := r.(type) {
	case *logical.Rows:
		return r.Outer
	case *logical.Subquery:
		return r.Outer
	}
	return logical.Outer{}
}

func (j *joining) join(r *logical.Join, below bool) (node, error) {
	left, err := j.tree(r.Left, below || r.Kind == plan.FullJoin)
	if err != nil {
		return nil, err
	}
	if !below {
		if together, err := j.lateral(r, left); together != nil || err != nil {
			return together, err
		}
	}
	right, err := j.tree(r.Right, below || r.Kind != plan.InnerJoin)
	if err != nil {
		return nil, err
	}
	if err := j.planner.grow(expr.Size(r.On)); err != nil {
		return nil, err
	}
	on, err := j.conditions(r.On)
	if err != nil {
		return nil, err
	}
	if r.Kind == plan.InnerJoin {
		g, ok := left.(*group) // it is not copied for each of thousands of tables
		if !ok {
			g = &group{}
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

// subquery makes the relations of a query in FROM some of the query around it, where that changes
// nothing; others are planned by themselves.
func (j *joining) subquery(r *logical.Subquery, below bool) (node, error) {
	shownOnce := func(i int) bool { return j.shownOnce(r.Base+i) && j.planner.asksTheSame(r.Query.Output[i].Expr) }
	if !canMerge(r.Query, below, shownOnce) || len(r.Params) > 0 && !innerOnly(r.Query.From) {
		return j.leaf(r, r.Base)
	}
	for i, p := range r.Params {
		x, err := j.resolve(r.Args[i])
		if err != nil {
			return nil, err
		}
		j.params[p] = x
	}
	if err := j.planner.step(); err != nil {
		return nil, err
	}
	if err := j.planner.grow(r.Query.Size()); err != nil {
		return nil, err
	}
	before := len(j.all)
	from, err := j.tree(r.Query.From, below)
	if err != nil {
		return nil, err
	}
	output := make([]expr.Expr, len(r.Query.Output))
	for i, c := range r.Query.Output {
		x, err := j.resolve(c.Expr)
		if err != nil {
			return nil, err
		}
		if _, plain := c.Expr.(*expr.Column); !plain && !small(x) && !shownOnce(i) { // it would double from query to query
			j.forget(before)
			return j.leaf(r, r.Base)
		}
		output[i] = x
	}
	for i, x := range output {
		j.columns[r.Base+i] = x
	}
	where, err := j.conditions(r.Query.Where)
	if err != nil || len(where) == 0 {
		return from, err
	}
	g := &group{}
	g.add(from)
	g.conds = append(g.conds, where...)
	return g, nil
}

// maxMerged bounds the size of an output column of a query that becomes part of another: it may
// be written many times there.
const maxMerged = 24

// rowByRow reports whether a query has a row for each that FROM and WHERE have, and hides none.
func rowByRow(q *logical.Select) bool {
	if q.Grouped || q.Distinct || len(q.Order) > 0 || q.Limit != nil || q.Barrier {
		return false
	}
	if rows, ok := q.From.(*logical.Rows); ok { // SELECT without FROM, VALUES
		_, values := rows.Stage.(*plan.Values)
		return !values
	}
	return true
}

// canMerge reports whether a query in FROM does nothing that has to be done before the rest. Columns with queries in them
// it may have where they are shown once: these are computed behind the join then, for the rows that it leaves.
func canMerge(q *logical.Select, below bool, shownOnce func(column int) bool) bool {
	if !rowByRow(q) {
		return false
	}
	for i, c := range q.Output {
		if _, plain := c.Expr.(*expr.Column); plain {
			continue
		}
		if below || !small(c.Expr) && !(expr.HasSubquery(c.Expr) && shownOnce(i)) || expr.VolatilityOf(c.Expr) == expr.Volatile {
			return false
		}
	}
	return true
}

// small reports whether an expression may be written many times.
func small(x expr.Expr) bool { return ofSize(x, maxMerged) }

// ofSize reports whether an expression has no more than so many nodes, and no query that would count for many.
func ofSize(x expr.Expr, most int) bool {
	size := 0
	expr.Walk(x, func(e expr.Expr) bool {
		size++
		if _, ok := e.(*expr.Subquery); ok {
			size += most
		}
		return size <= most
	})
	return size <= most
}

// forget takes back the relations that were added from a number on.
func (j *joining) forget(from int) {
	j.all = j.all[:from]
	var kept numbered
	for i, l := range j.numbered.leaf {
		if l.number < from {
			kept.bases, kept.leaf = append(kept.bases, j.bases[i]), append(kept.leaf, l)
		}
	}
	j.numbered = kept
}

// resolve puts what they stand for in the place of the columns and parameters of merged queries.
func (j *joining) resolve(x expr.Expr) (expr.Expr, error) {
	if len(j.columns) == 0 && len(j.params) == 0 {
		return x, nil
	}
	return expr.RewriteWithin(j.planner.Folder.Interrupt, x, func(e expr.Expr) (expr.Expr, error) {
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
		return meant, j.planner.grow(expr.Size(meant) - 1)
	})
}

// conditions takes a condition apart.
func (j *joining) conditions(x expr.Expr) ([]condition, error) {
	if x == nil {
		return nil, nil
	}
	x, err := j.resolve(x)
	if err != nil {
		return nil, err
	}
	if x, err = j.planner.Folder.Fold(x); err != nil {
		return nil, err
	}
	var out []condition
	for _, c := range conjuncts(x) {
		if err := j.planner.alive(); err != nil {
			return nil, err
		}
		parts, err := factored(c)
		if err != nil {
			return nil, err
		}
		for _, c := range parts {
			if !alwaysTrue(c) {
				out = append(out, j.condition(c))
			}
		}
	}
	return out, nil
}

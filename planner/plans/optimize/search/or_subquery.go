package search

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A subquery in a branch of an OR cannot become a join, so "owner = 7 OR id IN (SELECT ...)" would read the whole table. As
// "owner = 7 OR id = ANY (ARRAY(SELECT ...))", it is a union of lookups.

// maxListedKeys is the estimated number of rows up to which a subquery may become a list.
const maxListedKeys = 10_000

// ListSubqueriesInOrs rewrites the WHERE clauses of the given queries, and of those in their FROM clauses. It changes the queries and
// p.Subqueries in place, so it must precede all trials.
func ListSubqueriesInOrs(p *core.Planner, queries []*logical.Select) error {
	if !p.Rules.Enabled(rule.ListSubqueryInOr) {
		return nil
	}
	for seen := map[*logical.Select]bool{}; len(queries) > 0; queries = queries[1:] {
		q := queries[0]
		if seen[q] {
			continue
		}
		seen[q] = true
		var tables []*logical.Table
		eachRelation(q.From, func(r logical.Relation) {
			switch r := r.(type) {
			case *logical.Table:
				tables = append(tables, r)
			case *logical.Subquery:
				queries = append(queries, r.Query)
			case *logical.SetOperation:
				queries = append(queries, r.Left, r.Right)
			case *logical.Windows:
				queries = append(queries, r.Query)
			}
		})
		if q.Where == nil || !expr.HasSubquery(q.Where) {
			continue
		}
		for _, t := range tables {
			if err := listSubqueriesOf(p, q, t); err != nil {
				return err
			}
		}
	}
	return nil
}

// eachRelation visits the inputs of a tree of joins.
func eachRelation(r logical.Relation, visit func(logical.Relation)) {
	if join, ok := r.(*logical.Join); ok {
		eachRelation(join.Left, visit)
		eachRelation(join.Right, visit)
		return
	}
	visit(r)
}

// listSubqueriesOf rewrites the first OR on the columns of t for which that spares the scan of t most of its rows.
func listSubqueriesOf(p *core.Planner, q *logical.Select, t *logical.Table) error {
	margin := rule.Threshold(p.Rules, 4.0, 0)
	terms := normalize.Conjuncts(q.Where)
	for or, others := range access.CandidateOrs(terms) {
		if !expr.HasSubquery(or) || !readsOnly(or, t) {
			continue
		}
		listed, lists, cost := withLists(p, or)
		if listed == nil {
			continue
		}
		others = slices.DeleteFunc(others, func(x expr.Expr) bool { return !readsOnly(x, t) || !normalize.CanPushDown(x) })
		before, err := expr.NewAnd(append(slices.Clip(others), expr.NewBool(true))...)
		if err != nil {
			return err
		}
		after, err := expr.NewAnd(append(others, listed)...)
		if err != nil {
			return err
		}
		rows := examinedRows(p, t, before)
		if margin*examinedRows(p, t, after) >= rows || margin*cost >= rows*estimate.IndexLookUpCost {
			continue
		}
		rule.ListSubqueryInOr.Record()
		for number, keys := range lists {
			p.Subqueries[number] = &logical.SubqueryExpr{Kind: plan.ArraySubquery, Query: keys}
		}
		terms = slices.Clone(terms)
		terms[slices.Index(terms, expr.Expr(or))] = listed
		q.Where, err = expr.NewAnd(terms...)
		return err
	}
	return nil
}

// withLists returns or with each subquery as a list, the query of each list by the number of its subquery, and the estimated cost of
// the lists in scanned rows. The result may be false if or is NULL, or the reverse. It is nil if a subquery has no short list.
func withLists(p *core.Planner, or *expr.Or) (_ expr.Expr, lists map[int]*logical.Select, cost float64) {
	branches := slices.Clone(or.Args)
	lists = map[int]*logical.Select{}
	for i, branch := range branches {
		if !expr.HasSubquery(branch) {
			continue
		}
		x, ok := branch.(*expr.Subquery)
		if !ok {
			return nil, nil, 0
		}
		outer, keys := transform.SubqueryKeys(p, x)
		if keys == nil {
			return nil, nil, 0
		}
		rows := (&joinPlanner{Joins: transform.NewJoins(p, keys)}).plannedRows(keys)
		cost += rows * estimate.IndexLookUpCost
		if t, ok := keys.From.(*logical.Table); ok && keys.Where != nil && p.Subqueries[x.Number].Kind == plan.ExistsSubquery {
			cost += examinedRows(p, t, keys.Where) // an uncorrelated subquery would run in any case
		}
		arrayType, ok := keys.Output[0].Expr.Type().WithMod(-1).Array()
		if !ok || rows > maxListedKeys {
			return nil, nil, 0
		}
		list, err := expr.NewSubquery(x.Number, arrayType)
		if err == nil {
			list.Harmless, lists[x.Number] = true, keys
			branches[i], err = expr.NewAnyAll(outer, "=", list, false)
		}
		if err != nil {
			return nil, nil, 0
		}
	}
	listed, err := expr.NewOr(branches...)
	if err != nil || !normalize.CanPushDown(listed) {
		return nil, nil, 0
	}
	return listed, lists, cost
}

// readsOnly reports whether all columns in x belong to t.
func readsOnly(x expr.Expr, t *logical.Table) bool {
	used := map[int]bool{}
	expr.Columns(x, used)
	for c := range used {
		if c < t.Base || c >= t.Base+len(t.Table.Columns) {
			return false
		}
	}
	return true
}

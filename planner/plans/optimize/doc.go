// Package optimize is the query optimizer. It turns a logical tree into the stages of a plan.
//
// The binder has one Builder for each statement. While binding, it allocates column ids and outer parameters from the Builder's
// core.Planner, and calls AddSubquery and Builder.AddQuery. Once all types are known, Builder.Build plans the queries and
// subqueries, finishes the plan, folds its constants and encodes its pushed-down expressions.
//
// # Layers
//
// Each package imports only those above it in this list, which tests/imports enforces.
//
//	core       the state that all layers share
//	normalize  the normal form of conditions, and the properties of expressions
//	estimate   row counts and selectivities of tables
//	access     the choice of keys and indexes for one table
//	transform  the join tree, and the rewrites that need no costs
//	search     join order, join methods and row order; it builds the stages
//	finish     changes to the finished plan
//
// The layers are not a pipeline. Package search plans each nested query by calling the others again, and builds stages on trial to
// learn their cost. A trial can be discarded because nothing else refers to its stages: lists such as the pushed-down expressions are derived from the
// finished plan, and the other decisions are in a core.Draft.
//
// # Adding a rule
//
// Name the rule in package rule, and write it in the first package of the list that has the facts which it needs. Guard it with
// Rules.Apply, after its other conditions. It returns a new query or expression and leaves its argument unchanged, because a query may
// be planned again. Its comment says when it is valid. Call a rewrite of a whole query from search.Query.
//
// Add a golden plan to testdata, which "go test -rewrite" fills in; "plan disable=(Name)" shows it without the rule. Add a statement
// that makes the rule fire to tests/sql/pgcompare/testdata/rules/shapes.sql.
package optimize

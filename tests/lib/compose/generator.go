package compose

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// maxDepth is the deepest nesting of subqueries.
const maxDepth = 3

// generator builds one statement.
type generator struct {
	random
	subqueries int // how many more the statement may have
	appetite   int // the percentage of expressions that are subqueries
	names      int // the number of aliases so far
	mayBeLarge bool
	neverRuns  bool     // the carrier is EXPLAIN, so any expression may write or fail
	used       []table  // the relations that the statement names
	written    []string // the families of tables that it writes
	errors     []string // the SQLSTATEs that it may raise
	callsWrite bool     // it has a call of a writing function, reachable or not
}

// relation is an item of FROM, or a WITH query.
type relation struct {
	name    string
	unique  bool // no two rows have the same id, and no id is NULL
	grouped bool // only the column tenant may be used
	stored  bool // a table, as opposed to a view or a query
	large   bool
}

// scope holds the relations that an expression may refer to.
type scope struct {
	local, outer []relation
	with         []relation
	depth        int // of subqueries
	operators    int // the nesting of operators within the current expression
}

// nested returns the scope of a subquery, before its FROM clause.
func (s scope) nested(correlated bool) scope {
	inner := scope{with: s.with, depth: s.depth + 1}
	if correlated {
		inner.outer = s.visible()
	}
	if slices.ContainsFunc(inner.outer, func(r relation) bool { return r.large }) {
		inner.depth = maxDepth // more levels for each of so many rows would take too long
	}
	return inner
}

func (s scope) visible() []relation { return slices.Concat(s.outer, s.local) }

// and returns the scope with more local relations.
func (s scope) and(relations ...relation) scope {
	s.local = slices.Concat(s.local, relations)
	return s
}

// andWith returns the scope with another WITH query.
func (s scope) andWith(r relation) scope {
	s.with = append(slices.Clip(s.with), r)
	return s
}

func (s scope) operand() scope {
	s.operators++
	return s
}

// Statement returns the schema's statement with the given number, which may be any that is not negative.
func (s *Schema) Statement(number int) *Statement {
	r := random{rand.New(rand.NewPCG(s.seed, uint64(number)+1))}
	st := (&generator{random: r}).statement()
	if st.Carrier == Explain { // the text decides which carriers are possible, but this one allows more kinds of text
		return (&generator{random: r, neverRuns: true}).statement()
	}
	return st
}

func (g *generator) statement() *Statement {
	g.subqueries = 1 + g.IntN(6)
	g.appetite = pick(g.random, 15, 30, 50)
	g.mayBeLarge = g.chance(6)

	with, top := g.withClause()
	st := &Statement{returnsRows: true}
	isQuery := g.chance(45)
	var body *node
	if isQuery {
		body = g.query(top)
	} else {
		body, st.returnsRows = g.outermostWrite(top)
	}
	st.tree = sql("??", with, body)
	st.writes = len(g.written) > 0 || g.callsWrite
	if !g.neverRuns {
		st.errors = g.errors
	}
	g.chooseCarrier(st, isQuery && len(g.written) == 0)
	return st
}

func (g *generator) chooseCarrier(st *Statement, isQuery bool) {
	carriers := []Carrier{Simple, Simple, Simple, Simple, Prepared, Prepared, Prepared, SQLFunction, PLpgSQLFunction, Explain, ExplainAnalyze}
	if st.returnsRows {
		carriers = append(carriers, PLpgSQLLoop)
	}
	if isQuery {
		carriers = append(carriers, Cursor, Cursor)
	}
	if g.neverRuns {
		carriers = []Carrier{Explain}
	}
	st.Carrier = pick(g.random, carriers...)
	st.Transaction = pick(g.random, Autocommit, Autocommit, Autocommit, RolledBack, RolledBack, Committed, Savepoint, Savepoint)
	if st.Carrier == Cursor && st.Transaction == Autocommit {
		st.Transaction = RolledBack
	}
	st.isolation = pick(g.random, "", "", "", " ISOLATION LEVEL REPEATABLE READ", " ISOLATION LEVEL SERIALIZABLE")
	st.securityDefiner = g.chance(15)
	st.executions = []execution{g.execution()}
	if st.Carrier.keepsPlan() {
		st.executions = append(st.executions, g.execution())
	}
	switch { // these carriers store the statement in its bound form
	case st.Carrier == SQLFunction && g.chance(50):
		st.Carrier = AtomicFunction
	case st.Carrier == Simple && isQuery && g.chance(25):
		st.Carrier = View
	}
}

func (g *generator) execution() execution {
	return execution{
		role:         pick(g.random, owner, kim, kim, lee),
		tenant:       pick(g.random, 1, 1, 2, 3),
		user:         pick(g.random, kim, lee),
		number:       g.IntN(7),
		text:         pick(g.random, owner, kim, lee),
		earlierWrite: g.earlierWrite(),
	}
}

// earlierWrite returns a write of a table that the statement uses, if there is one. The ids stay unique, and the table
// keeps several rows.
func (g *generator) earlierWrite() string {
	names := []string{"member"}
	for _, t := range g.used {
		if t.key != "" && t.view == "" && t.name != "parent" {
			names = append(names, t.name, t.name)
		}
	}
	return fmt.Sprintf(pick(g.random,
		"UPDATE %s SET a = 9 - a, b = a WHERE id %% 2 = 0",
		"DELETE FROM %s WHERE id %% 3 = 0",
		"INSERT INTO %s SELECT id + 20, tenant, a, b, s, at FROM %[1]s WHERE id < 4",
	), pick(g.random, names...))
}

func (g *generator) alias(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

// takeSubquery reports whether the statement may have another subquery in the scope, and counts it.
func (g *generator) takeSubquery(s scope) bool {
	if g.subqueries == 0 || s.depth >= maxDepth {
		return false
	}
	g.subqueries--
	return true
}

// mayRaise records an error that some row might cause.
func (g *generator) mayRaise(code string) {
	if code != "" && !slices.Contains(g.errors, code) {
		g.errors = append(g.errors, code)
	}
}

// sometimes returns the result of clause with the given probability, and otherwise an absent clause.
func (g *generator) sometimes(percent int, clause func() *node) *node {
	if g.chance(percent) {
		return clause()
	}
	return nothing()
}

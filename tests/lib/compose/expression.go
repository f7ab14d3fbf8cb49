package compose

// The expressions of this file cannot fail and have no effect, unless the statement is only explained. Integers stay
// small, because nothing multiplies them.

// maxOperators limits the nesting of operators within an expression.
const maxOperators = 2

// The parameters. A carrier without parameters replaces them with literals.
const (
	numberParameter = "$1::int"
	textParameter   = "$2::text"
)

// anyRelation returns a visible relation, usually a local one.
func (g *generator) anyRelation(s scope) (r relation, found bool) {
	candidates := s.local
	if len(candidates) == 0 || g.chance(15) {
		candidates = s.visible()
	}
	if len(candidates) == 0 {
		return relation{}, false
	}
	return pick(g.random, candidates...), true
}

// column returns an integer column of r.
func (g *generator) column(r relation) *node {
	if r.grouped {
		return sql("?.tenant", r.name)
	}
	return sql("?.?", r.name, pick(g.random, "id", "id", "tenant", "tenant", "a", "a", "b"))
}

func (g *generator) integer(s scope) *node {
	if g.neverRuns && g.chance(30) {
		hazard, _ := g.hazard(s, g.chance(30))
		return hazard.or("1")
	}
	if g.chance(g.appetite) && g.takeSubquery(s) {
		return g.scalarSubquery(s, g.integer, true).or("1", "2")
	}
	if s.operators >= maxOperators || g.chance(70) {
		return g.integerLeaf(s).or("1")
	}
	o := s.operand()
	var n *node
	switch g.IntN(9) {
	case 0, 1:
		n = sql("(? ? ?)", g.integer(o), pick(g.random, "+", "-"), g.integer(o)).orChild(0, 2)
	case 2:
		n = sql("(? % ?)", g.integer(o), 2+g.IntN(4)).orChild(0)
	case 3:
		n = sql("?(?, ?)", pick(g.random, "coalesce", "coalesce", "nullif", "greatest"), g.integer(o), g.integer(o)).orChild(1, 2)
	case 4, 5:
		n = sql("CASE WHEN ? THEN ? ELSE ? END", g.condition(o), g.integer(o), g.integer(o)).orChild(1, 2)
	case 6:
		n = sql("?(?)", pick(g.random, "lookup", "lookup", "visible", "same"), g.integer(o)).orChild(1)
	default:
		n = g.untakenBranch(o)
	}
	return n.or("1", "2")
}

func (g *generator) integerLeaf(s scope) *node {
	if r, found := g.anyRelation(s); found && g.chance(65) {
		return g.column(r)
	}
	if g.chance(8) { // the statement must not see the rows that its functions and triggers add
		return sql(pick(g.random, "(SELECT count(*)::int FROM journal)", "journal_size()"))
	}
	return g.integerValue()
}

// integerValue returns an integer that is the same throughout the statement.
func (g *generator) integerValue() *node {
	if g.chance(50) {
		return sql("?", g.IntN(7))
	}
	return sql(pick(g.random, numberParameter, numberParameter, "current_setting('app.tenant')::int", "session_tenant()", "length(current_user)"))
}

func (g *generator) text(s scope) *node {
	if g.chance(g.appetite/2) && g.takeSubquery(s) {
		return g.scalarSubquery(s, g.text, false).or("'kim'::text")
	}
	if s.operators < maxOperators && g.chance(10) {
		return sql("coalesce(?, ?)", g.text(s.operand()), g.text(s.operand())).orChild(0, 1)
	}
	if r, found := g.anyRelation(s); found && !r.grouped && g.chance(50) {
		return sql("?.s", r.name)
	}
	return sql(pick(g.random, "current_user::text", "current_user::text", "current_setting('app.user')", textParameter, "'lee'::text")).or("'kim'::text")
}

func (g *generator) comparison() string { return pick(g.random, "=", "=", "<>", "<", "<=", ">", ">=") }

func (g *generator) condition(s scope) *node {
	if g.chance(g.appetite) && g.takeSubquery(s) {
		return g.subqueryCondition(s).or("true", "false")
	}
	if s.operators < maxOperators && g.chance(25) {
		o := s.operand()
		if g.chance(15) {
			return sql(pick(g.random, "(NOT ?)", "(? IS NOT TRUE)"), g.condition(o)).orChild(0).or("true", "false")
		}
		return sql("(? ? ?)", g.condition(o), pick(g.random, "AND", "OR"), g.condition(o)).orChild(0, 2).or("true", "false")
	}
	return g.predicate(s.operand()).or("true", "false")
}

func (g *generator) predicate(s scope) *node {
	r, found := g.anyRelation(s)
	if !found || r.grouped {
		return sql("(? ? ?)", g.integer(s), g.comparison(), g.integer(s))
	}
	switch g.IntN(14) {
	case 0, 1, 2:
		now := pick(g.random, "now()", "now()", "now() - interval '30 days'", "current_date", "(SELECT now())", "statement_timestamp() + interval '1 day'")
		return sql("(?.at ? ?)", r.name, pick(g.random, "<", ">"), now)
	case 3:
		return sql("(?.s ? current_user)", r.name, pick(g.random, "=", "<>"))
	case 4:
		return sql("(?.s ? ?)", r.name, pick(g.random, "=", "<>", "IS DISTINCT FROM"), g.text(s))
	case 5:
		return sql("(? IS ?NULL)", g.integer(s), pick(g.random, "", "NOT ", "NOT "))
	case 6:
		return sql("(? ?IN (?, ?, ?))", g.column(r), pick(g.random, "", "", "NOT "), g.integer(s), g.integerValue(), g.IntN(7))
	case 7:
		return sql("(? BETWEEN ? AND ?)", g.column(r), g.integer(s), 3+g.IntN(7))
	case 8:
		return sql("(? ? ? AND random() < 2)", g.integer(s), g.comparison(), g.integer(s))
	}
	return sql("(? ? ?)", g.column(r), g.comparison(), g.integer(s))
}

// anyAsText returns an expression of any type, cast to text.
func (g *generator) anyAsText(s scope) *node {
	var n *node
	switch {
	case g.chance(g.appetite/2) && g.takeSubquery(s):
		n = sql("?::text", g.array(s))
	case g.chance(40):
		n = sql("?::text", g.condition(s))
	default:
		n = g.text(s)
	}
	return n.or("''::text")
}

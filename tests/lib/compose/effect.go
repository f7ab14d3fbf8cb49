package compose

// The expressions of this file write or fail. They are nested only in CASE and COALESCE, because PostgreSQL may skip
// the operand of any other operator.

// untakenBranch returns an integer that is safe in any clause, although it has a branch that writes or fails.
func (g *generator) untakenBranch(s scope) *node {
	hazard, _ := g.hazard(s, g.chance(50))
	if g.chance(35) {
		return sql("coalesce(?, ?, ?)", g.integer(s), g.integerValue(), hazard).orChild(0)
	}
	never := sql(pick(g.random, "now() < '2001-01-01'", "current_user = 'nobody'", "(SELECT count(*) FROM plain) < 0", numberParameter+" < 0"))
	if r, found := g.anyRelation(s); found && g.chance(60) {
		never = sql("?.tenant < 0", r.name)
	}
	return sql("CASE WHEN ? THEN ? ELSE ? END", never, hazard, g.integer(s)).orChild(2)
}

// hazard returns an integer whose evaluation writes one row of the journal, or fails with the returned SQLSTATE. If it
// is an uncorrelated subquery, only its first evaluation writes.
func (g *generator) hazard(s scope, fails bool) (n *node, code string) {
	switch {
	case fails && g.chance(50):
		n, code = sql("(SELECT id FROM ?)", pick(g.random, "plain", "hashed", "placed")), cardinalityViolation
	case fails && g.chance(25):
		return sql("fail()"), raiseException
	case fails && g.chance(30):
		n, code = sql("(SELECT current_setting('app.missing')::int)"), undefinedObject
	case fails:
		n, code = sql("(SELECT fail())"), raiseException
	default:
		g.callsWrite = true
		function := pick(g.random, "note", "record_user")
		r, found := g.anyRelation(s)
		switch {
		case g.chance(30):
			return sql("?(?)", function, g.integerLeaf(s)), ""
		case found && !r.grouped && g.chance(20):
			return sql("(SELECT ?(?.id))", function, r.name), ""
		}
		n = sql("(SELECT ?(?))", function, g.integerValue())
	}
	// These tables are never empty, so each enclosing subquery needs the value of the inner one.
	for depth := s.depth + 1; depth < maxDepth && g.chance(35); depth++ {
		t := pick(g.random, "plain", "hashed", "placed")
		n = sql("(SELECT max(a) FROM ? WHERE ? = ?)", t, pick(g.random, "id", "tenant", "b"), n).orChild(2)
	}
	return n, code
}

// oncePerRow returns an integer for a clause that is evaluated exactly once for each row. Whether it writes or fails
// depends only on the rows that reach the clause.
func (g *generator) oncePerRow(s scope) *node {
	if !g.chance(18) {
		return g.integer(s)
	}
	hazard, code := g.hazard(s, g.chance(20))
	g.mayRaise(code)
	switch g.IntN(3) {
	case 0:
		hazard = sql("CASE WHEN ? THEN ? ELSE ? END", g.condition(s), hazard, g.integer(s)).orChild(1, 2)
	case 1:
		hazard = sql("coalesce(?, ?)", g.integer(s), hazard).orChild(0, 1)
	}
	return hazard.or("1")
}

// guardedDivision returns two conjuncts for WHERE, of which the first keeps the second from dividing by zero.
// PostgreSQL tests the cheaper condition first. The relation must be a table, so that its column is not a constant.
// The guard is no equality, because PostgreSQL may replace that by a costlier one if another condition equates the column.
func (g *generator) guardedDivision(r relation) *node {
	positive := pick(g.random, "(SELECT min(a) FROM plain)", "(SELECT session_tenant())", "(SELECT a FROM hashed WHERE id = 1)")
	return sql("?.b >= ? AND 12 / ?.b > 2", r.name, positive, r.name).or("true")
}

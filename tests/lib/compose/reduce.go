package compose

import (
	"iter"
	"slices"
)

// Reduce returns a simpler statement for which fails still returns true. Each candidate has a defined outcome if it is
// valid, but it may refer to a relation that was removed. The function fails must return false for such a candidate;
// [Statement.Unexpected] recognizes it in the outcome of a correct server.
func Reduce(st *Statement, fails func(*Statement) bool) *Statement {
	tried := map[string]bool{}
	for progress := true; progress; {
		progress = false
		// After a success, the earlier candidates are likely to be rejected again, so they wait for the next pass.
		for skip, found := 0, true; found; {
			found = false
			position := 0
			for candidate := range st.simplifications() {
				position++
				if position <= skip {
					continue
				}
				script := candidate.String()
				if tried[script] {
					continue
				}
				tried[script] = true
				if fails(candidate) {
					st, skip = candidate, position-1
					found, progress = true, true
					break
				}
			}
		}
	}
	return st
}

// simplifications yields the statements that have simpler circumstances, and then those that have a shorter text.
func (st *Statement) simplifications() iter.Seq[*Statement] {
	return func(yield func(*Statement) bool) {
		var candidates []*Statement
		add := func(applies bool, change func(*Statement)) {
			if applies {
				c := *st
				c.executions = slices.Clone(st.executions)
				change(&c)
				candidates = append(candidates, &c)
			}
		}
		for i, e := range st.executions {
			add(len(st.executions) > 1, func(c *Statement) { c.executions = []execution{e} })
			add(e.role != owner, func(c *Statement) { c.executions[i].role = owner })
		}
		add(st.Carrier != Simple && st.Carrier != Explain, func(c *Statement) { c.Carrier = Simple })
		add(st.Transaction != Autocommit && st.Carrier != Cursor, func(c *Statement) { c.Transaction = Autocommit })
		add(st.Transaction == Savepoint || st.Transaction == Committed, func(c *Statement) { c.Transaction = RolledBack })
		add(st.isolation != "", func(c *Statement) { c.isolation = "" })
		for _, c := range candidates {
			if !yield(c) {
				return
			}
		}
		length := len(st.SQL())
		for tree := range st.tree.simplifications() {
			c := *st
			c.tree = tree
			if len(c.SQL()) < length && !yield(&c) {
				return
			}
		}
	}
}

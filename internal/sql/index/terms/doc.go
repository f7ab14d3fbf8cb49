// Package terms splits values into the terms of inverted indexes, and translates conditions into clauses over those
// terms.
//
//	class := terms.ClassOf(method, key.Operators, key.Type)
//
//	var set terms.Set // in a partition
//	known := set.Add(0, class, value)
//
//	clauses := terms.Clauses(0, class, terms.Contains, operand, 0) // on the node that runs the query
//
// A row that satisfies a condition also satisfies its clauses, unless Add returned false. The reverse does not hold, so
// the caller must recheck the condition.
//
// Replicas run ClassOf and Set.Add while they apply log entries. Their cost is bounded, and their results, including
// their limits, must never change. They therefore use no Unicode tables. Clauses may change between versions.
package terms

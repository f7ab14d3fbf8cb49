// Package normalize brings conditions into one normal form, and derives the properties of expressions and queries.
//
// Key spans, selectivities and the proof that a partial index has all matching rows (implication.go) use only the normal form
// (normalize.go, comparison.go). The properties say whether a rewrite is valid: whether an expression can fail (error_safety.go), has
// an effect (volatile.go), may change its value (repeatable.go) or can run in a partition (pushable.go).
//
// If the best plan depends on parameter values, as with "$1 IS NULL OR code = $1", the deciding conditions are recorded in
// core.Planner.Assumptions. The caller then plans the statement again with core.Planner.Values (assumption.go).
package normalize

// Package planning finds or builds the plan of a statement, with the session's role, search path and settings. It drives
// the parser, the binder and the plan cache.
//
//	err := planner.Analyze(ctx, st)                    // once; describes the parameters and columns
//	p, err := planner.PlanFor(ctx, st)                 // before each execution; replans if necessary
//	p, err = planner.VariantFor(ctx, st, params, true) // if p has assumptions
//
// These calls can block. They refresh the catalog if binding fails, and wait for a schema change that has fenced a table.
//
// Each session has its own Planner. The contents of Node are shared, and are safe for concurrent use.
package planning

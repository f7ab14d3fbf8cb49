// Package calls runs user-defined functions, procedures, triggers and DO blocks in a session. planner/DESIGN.md has the
// invariants.
//
// A session has one Stack, which it passes to the executor as a routine.Caller. For each call, the stack applies the
// routine's role and settings, and gives its language a routine.Host. The host plans and caches the routine's statements,
// and executes them through a Runner, which the session implements.
//
// Before the session executes a plan, it calls Stack.CheckStatement. If Stack.ConfinesCode is true, it also installs the
// plan's Confinement. It calls Stack.ClearCache when it ends. A Stack is re-entrant, but not safe for concurrent use.
package calls

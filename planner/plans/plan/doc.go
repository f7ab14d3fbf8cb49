// Package plan defines the physical plans that planner/semantics/bind produces and planner/execute runs.
//
// A Plan is immutable. It may be executed any number of times, concurrently and with different parameters. It is
// valid only for the descriptor versions in Plan.Tables, and it does not depend on where objects live. Everything
// that is independent of the parameters is computed during planning: the encoded pushed-down expressions
// (command.PushdownExpr), the key expressions and the result columns.
//
// To execute a plan:
//
//  1. Take the client's parameters, whose types are in Plan.Params, and make room for Plan.OuterParams. The result is
//     expr.Env.Params. A command whose PushdownExpr.UsesParams is set carries them, followed by the values of its
//     PushdownExpr.LazyParams.
//  2. Switch on the type of Plan.Root. A *Query is a tree of stages through which rows flow from the leaves to the
//     root. *Insert, *Modify and *Move change objects. *Explain wraps another plan. DDL roots are requests for the
//     oracle. A *Utility is handled by the session.
//  3. Call Access.Resolve to turn key conditions into object ids or key ranges.
//
// Stages exchange rows of type []datum.Datum, and a stage's expressions refer to its input columns by index. A
// point read is a Query whose only stage is a Scan; its rows go straight to the client.
package plan

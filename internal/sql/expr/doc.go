// Package expr builds, encodes, prints and evaluates typed SQL expressions with PostgreSQL's semantics.
//
// # Building
//
// The binder calls a constructor for each node, children first (NewOperator, NewFunction, NewCast, NewCase, NewIn,
// NewLike, ...). A constructor resolves overloads by PostgreSQL's rules and coerces its arguments. It fails with
// the same errors as PostgreSQL. The errors have no position in the statement text; the binder adds it with
// pgerror.Error.At.
//
// Quoted literals (NewString), NULL (NewNull) and parameters without a declared type (ParamTypes) start with the
// type datum.Unknown. The context in which they are used determines their type. If an expression still has an
// unknown type after binding, for example in a select list, pass it to ResolveUnknown.
//
//	e, err := expr.NewOperator("+", expr.NewColumn(2, datum.Int4, "n"), expr.NewConst(datum.NewInt(1), datum.Int4))
//	e, err = expr.Coerce(e, column.Type, expr.Assignment)
//
// Aggregate calls are not expressions. The binder creates them with NewAggregate and puts a Column that refers to
// the result in their place.
//
// # Where an expression may run
//
// All replicas must compute the same result, so an expression that is pushed down to a partition must not read
// session state or a clock. ParameterizeSession replaces the subexpressions that do with parameters. The session
// evaluates those subexpressions before it sends the rest, with Env.Session set. The remaining expression depends only on
// the row and on Env.Params, Env.Format (the time zone) and Env.Rand, which are sent with the command. Fold
// performs constant folding.
//
// # Encoding
//
// Append and Decode convert expressions to and from the binary format that is used on the network, in Raft logs and
// in the catalog. The format may be extended, but existing encodings must never change. Functions are identified by
// their PostgreSQL 15 OIDs. Decode never panics, and it limits the depth and size of an expression. An expression
// that Decode accepts cannot panic in Eval either.
//
// # Functions
//
// The built-in functions are implemented in one subpackage per family, such as textfn, mathfn and timefn. Package
// sqlfn is the API that they are written against. This package imports all families and resolves calls to them.
//
// # Cost
//
// Every expression that a client can write must be cancellable and must stay within the memory budget. Set
// Env.Interrupt and Env.Reserve to enforce this. If an evaluation cannot be cancelled, as when a log entry is
// applied, call Env.LimitWork instead. Package sqlfn describes how work and memory are charged.
//
// # Limits
//
// MaxDepth limits nesting (SQLSTATE 54001), and MaxArgs limits the number of arguments (54023).
// sqlfn.MaxValueBytes limits the size of a computed value, including all elements of an array (54000). VARIADIC
// calls and PostgreSQL functions that ssmr does not implement are rejected with 0A000.
//
// The differences from PostgreSQL are:
//
//   - Text is ordered bytewise, but upper, lower, initcap and ILIKE use Unicode case mapping.
//   - nextval also accepts text, so a literal sequence name is looked up at evaluation time.
//   - Floating-point functions may differ in the last digit.
//   - In a pushed-down expression, clock_timestamp() is read only once per statement. See EvaluateByRow.
package expr

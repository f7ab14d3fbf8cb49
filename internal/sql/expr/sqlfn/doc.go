// Package sqlfn is the API for writing a built-in SQL function. It knows nothing about expression trees.
//
// # Defining a function
//
// Functions are grouped in families, one package each (textfn, mathfn, timefn, ...). A family returns its definitions
// from a function named Functions:
//
//	sqlfn.Define(3062, "reverse", "text", "text", "", reverse)
//
// Package expr imports every family and lists it in functionTables. Nothing registers itself at run time, so every
// program that can decode an expression has the same functions. A family may use the exported helpers of another
// family, but it cannot import expr.
//
// An implementation has one of the signatures in Implementation. Its arguments have the declared types.
//
// # Cost
//
// Every function must be cancellable. Functions report their work as they do it by calling Env.Spend, which is called
// "charging" the work. They process large values in pieces (Env.Pieces, TextBuilder), so Env.Interrupt is polled at
// intervals of less than a millisecond. If an evaluation cannot be cancelled, as when a log entry is applied,
// Env.LimitWork limits the total work instead.
//
// A function whose cost is not proportional to the size of its arguments and result must be a metered function (see
// MeteredFn1). It must call Spend in its loops. After Spend has failed, the function may return any value, because the
// caller discards the value and returns the error.
//
// Call Env.ReserveValue before allocating a large value. TextBuilder and Env.AllocElements do so themselves. The size of
// an array includes every element, even if several elements share memory.
package sqlfn

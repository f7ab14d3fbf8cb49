// Package validate checks that a finished plan is consistent. The binder calls it for every plan of a test build (see
// rule.TestBuild), so that a mistake of the optimizer fails even if the test's rows would not reveal it.
//
// A plan is valid if:
//
//   - Each column that an expression or a sort key reads is part of its input row, and has the type that the reader expects.
//   - Each parameter exists and has the expected type. An enclosing operator has set each outer parameter that is read.
//   - A result that the executor computes once, or caches by its arguments, depends on no other outer parameter.
//   - The inputs of a set operation, the keys of a join, and a stage and its fallback agree in their types.
package validate

// Package sqlroutine runs functions and procedures that are written in SQL.
//
//	program, err := sqlroutine.Parse(ctx, definition.Routine)
//	result, err := program.Call(ctx, host, call)
//
// The statements of the body run in order, through a routine.Host. They refer to the arguments by number or by name,
// and a column hides an argument with the same name. The rows of the last statement are the result. Their columns are
// converted to the declared types with assignment casts, and any other mismatch fails with 42P13.
package sqlroutine

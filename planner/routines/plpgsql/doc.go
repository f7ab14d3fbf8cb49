// Package plpgsql parses and interprets PL/pgSQL, as described in chapter 43 of the PostgreSQL 15 manual.
//
//	program, err := plpgsql.Parse(ctx, definition.Routine, "add(integer,integer)")
//	result, err := program.Call(ctx, host, call)
//
// The parser recognizes only the procedural statements. It keeps each SQL statement and expression as text, together
// with the names that are visible at that point. The interpreter walks the tree and passes that text to a
// routine.Host. The host plans it on first use, and asks the interpreter for the variables, which become parameters of
// the plan. Values are never pasted into SQL.
//
// A Program does not depend on the catalog: declared types are resolved during each call. A frame holds the variables
// of one call. Cursors belong to the session, and a cursor variable holds only a name.
//
// # Errors
//
// An error gains one CONTEXT line for each routine that it leaves, and one for the SQL statement that failed. The
// original error stays in the chain, so errors.Is still recognizes conflicts and restarts. Host.Protect decides which
// errors a handler may catch.
//
// # Limits
//
// Every statement and every iteration of a loop calls Host.Step. Variables are charged through Host.Reserve. The
// nesting of statements is limited in a body, and also across all active calls, because a Go stack overflow would end
// the process.
//
// # Differences from PostgreSQL
//
// A query runs to completion before its first row is used, even the query of a cursor.
package plpgsql

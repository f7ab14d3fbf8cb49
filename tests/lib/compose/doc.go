// Package compose generates SQL statements that combine features, runs them, and reduces the ones that fail.
//
// A statement crosses a kind of table, a kind of statement, subqueries nested three deep, session values and functions
// with a [Carrier], a [Transaction] and a role. PostgreSQL defines its outcome: no row, effect or error depends on the
// plan or on the order of rows. Any difference between two servers, or two settings of one server, is therefore a bug.
//
//	schema := compose.NewSchema(seed)
//	err := schema.Create(ctx, conn, compose.SSMR)
//	session, err := compose.Open(ctx, conn, schema)
//	statement := schema.Statement(n)
//	got, err := session.Run(ctx, statement)
//	if difference := statement.Diff(got, want); difference != "" {
//		statement = compose.Reduce(statement, stillDiffers)
//	}
//
// Every statement starts from the schema's initial rows, because [Session.Run] undoes its writes. The seed and the
// statement's number are thus enough to repeat it. Sessions may share a schema if only one of them runs at a time.
//
// # Defined outcomes
//
//   - Ordinary expressions cannot fail and have no effect.
//   - An expression that writes or fails is either in a branch that is never taken, or in a clause that is evaluated
//     exactly once for each row: the outermost select list, VALUES, SET or RETURNING.
//     Under EXPLAIN without ANALYZE, it may be anywhere.
//   - LIMIT, DISTINCT ON and ARRAY have an order in which only indistinguishable rows tie.
//   - A statement writes each row at most once. Its functions and triggers append to a journal, which it reads only
//     from its own snapshot.
//   - If different rows could raise different errors, [Statement.Diff] accepts any of them.
package compose

// Package checker checks whether a history of database transactions is strictly serializable, or satisfies a weaker
// Level.
//
// The caller records a History. For each transaction it holds the client, the invocation and completion times on a
// common clock, the outcome, and the operations in order. Keys that hold a list use Append and List. Keys that hold
// a single value use Write and Read. A key must be used with only one of these pairs, and it initially has no
// value. Every value appended or written to a key must be unique for that key, even across failed attempts, because
// the checker identifies the writer by the value.
//
//	rec := checker.NewRecorder(now)
//	t := rec.Begin(client)        // before the first statement is sent
//	t.Append("x", 17)
//	t.List("x", []int64{3, 17})   // after the result has arrived
//	t.Committed()                 // or t.Failed(), t.Unknown()
//	report := checker.Check(rec.History(), checker.Options{})
//	if !report.OK() { fmt.Println(report) }
//
// A transaction has one of three outcomes:
//
//   - Committed: the database acknowledged the commit.
//   - Failed: the database reported that nothing took effect. Reading any of the transaction's writes is an anomaly
//     (G1a).
//   - Unknown: the transaction may take effect at any time after its invocation, including in the future. It counts
//     as committed if another transaction read one of its values.
//
// Do not record a read whose result never arrived. The checker ignores the reads of a failed transaction. To check
// that they are consistent, record them as a committed read-only transaction.
//
// # Anomalies
//
// Transactions are the nodes of a dependency graph. An edge from U to T means that U precedes T in every serial
// order that explains the history. There are four kinds of edges:
//
//   - ww: T overwrote a value that U wrote.
//   - wr: T read a value that U wrote.
//   - rw: T overwrote a value that U read.
//   - time: T was invoked after U completed.
//
// A list reveals the order of its appends directly. For single values, the version order is inferred from
// transactions that read one value and wrote the next, and from real time: value a precedes value b if a reader or
// writer of a completed before a reader or writer of b began.
//
// A cycle in the graph is an anomaly. It is classified by its edges as G0, G1c, G-single or G2 (A. Adya, Weak
// Consistency, MIT 1999; K. Kingsbury and P. Alvaro, Elle, VLDB 2020). The suffix "by time" marks a cycle that
// depends on real-time order. Other anomalies are found without the graph: G1a, G1b, lost updates, incompatible
// list orders, internally inconsistent transactions, duplicate values, and values that were never written.
//
// For lists, the check is complete for all appends that are read. A history that reads every list at the end passes
// if and only if it is strictly serializable. For single values, the check is sound but not complete: every
// reported anomaly is real, but some invalid histories may pass.
//
// Apart from sorting, time and memory are linear in the size of the history. Options.Limit bounds the number of
// reported anomalies. It does not affect whether a history passes.
package checker

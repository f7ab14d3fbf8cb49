// Package deadlock detects wait cycles that span nodes. The leader of a Raft group finds the cycles within its own lock
// table earlier (see package rowlocks).
//
// No node keeps the whole wait-for graph. Each [Source] knows a part: a partition's leader knows the waits for its rows, and
// the oracle's leader knows those for tables, schema changes and advisory locks. A transaction that has waited for a while
// calls [Check], or lets [StartWatch] do so. It only ever aborts itself.
//
//	Wait for                            Known to                Check started by
//	a row lock                          the partition's leader  Client.watchDeadlock in partitions/client
//	a table lock or a fenced table      the oracle's leader     Service.RecordSchemaWait in server/node/locks
//	a name or table of uncommitted DDL  the oracle's leader     Service.watchClaim in oracle
//	an advisory lock                    the oracle's leader     Holder.Lock in package advisory
//
// # The victim
//
// The victim of a cycle is the youngest transaction that waits for something other than a row lock. If all wait for row locks,
// it is the youngest of them. Every member computes the same answer, so exactly one aborts. Nodes of different releases
// must agree on this rule.
//
// A transaction that waits for a row lock is thus never the victim of a mixed cycle, and needs only the partitions as sources.
// The most frequent waits therefore do not load the oracle.
//
// # Cost
//
// The waiters of a node share its [Readings] of the row locks. A reading sends one request to each node, which answers with the waits
// in all Raft groups that it leads. The pause between two readings grows with their duration, so overload makes them rarer.
//
// # Phantom cycles
//
// The sources answer at different instants, so their waits can form a cycle that never existed. A deadlock lasts until a
// member gives up. Check therefore reads the cycle's sources again, and requires the same waits.
package deadlock

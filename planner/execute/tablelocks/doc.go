// Package tablelocks implements table locks with PostgreSQL's eight modes, across nodes.
//
// Each node records in memory the locks that its own transactions hold. The weak modes, which queries and DML take, do
// not conflict with each other, so Locks.Use grants them without a message. Locks.Acquire grants any other mode. It
// records the lock, and then sends a Claim to all nodes. Each node answers with its conflicting holders, and blocks new
// ones. Of two conflicting requests, at least one therefore finds the other. A Retained keeps the nodes informed until
// the transaction ends.
//
// A node that does not respond is ignored once its Lease has lapsed, and a claim expires unless it is renewed. The transactions of
// such a node fail at commit with SQLSTATE 40001. Partitions also check range locks and descriptor versions.
//
// Sequences and schemas are locked like tables (see OnObject).
package tablelocks

// Package jobs lists, resumes and cancels the long-running work of a cluster. It provides ssmr.jobs and CANCEL JOB.
//
// A job has a record and an owner:
//
//   - The record is the durable state that the work needs anyway, such as an index that is marked as being built. The registry
//     stores nothing, so a job cannot disagree with the catalog, and it does not matter which release has begun the job.
//   - The owner is the session that does the work, on any node. Nodes report their sessions as for pg_stat_activity.
//
// Every node has a [Registry]. If no node reports an owner for a record, the registry runs the job in an internal session. A
// statement that reports progress but has no record, such as RESTORE, is a job too. It ends with its session.
//
//	Kind                                   Record                                   Without an owner
//	build                                  an index or foreign key marked Building  The oracle's leader runs it again.
//	online rewrite                         its consumer of the change log           The oracle's leader runs it again.
//	scheduled backup                       the oracle's BackupStatus                A node with the schedule runs it again.
//	periodic maintenance                   a condition in the catalog               The oracle's leader starts it.
//	renewal of statistics                  the nodes' counts of changed rows        The oracle's leader starts it.
//	BACKUP, RESTORE, DDL in a transaction  none                                     The oracle aborts its catalog transaction.
//	move to a node, partition split        the cluster record                       It needs none.
//
// # Adding a kind of job
//
// Write a function that lists the records as values of [Job], and add a [Kind] to builtinKinds in kinds.go. A component outside
// the planner passes its Kind to [New] instead. The view, the console, CANCEL JOB and the metrics need no change.
// orphan_marks.go is a small example of periodic work, and rewrites.go of a statement that outlives its node.
//
// # A lost owner may be alive
//
// A node that does not answer may still be running its jobs. The registry therefore decides only when a job starts again. Each
// kind must make two simultaneous runs harmless, usually by finishing with a conditional change of its record.
package jobs

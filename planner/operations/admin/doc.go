// Package admin implements the statements and functions that administer and monitor the cluster. It checks their
// privileges.
//
// Statements executes ALTER CLUSTER, ALTER NODE, MOVE DATABASE, CANCEL JOB, BACKUP, RESTORE, ANALYZE, VACUUM, CLUSTER and the
// statements for placement advice. It also copies template databases, and selects the indexes of REINDEX.
// It changes the cluster through a ClusterControl, which the server implements.
// The caller audits the outcome.
//
// A Monitor lists the sessions, locks, sizes and counters of all nodes for the system views, and signals other sessions. It
// caches results for one statement, so each session needs its own.
package admin

// Package tablelocks makes schema changes wait for the transactions that have used the affected tables.
//
// A transaction that has used a table keeps seeing the same definition. DDL on the table waits until that
// transaction ends, just as ACCESS EXCLUSIVE waits for ACCESS SHARE in PostgreSQL. Each node records in memory
// which tables its own transactions use, so using a table costs no message. The DDL transaction instead sends a
// Claim to all nodes. If a node does not respond or has lost its records, the affected transactions fail later with
// SQLSTATE 40001.
//
// Sequences are locked like tables (see SequenceID and Retained).
package tablelocks

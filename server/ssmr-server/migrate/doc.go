// Package migrate moves a running PostgreSQL database to ssmr, and back. It implements "ssmr-server migrate", and is
// only an SQL client of the two databases, which it calls the source and the target.
//
// A migration passes through these phases. The schema ssmr_migration of the target records how far it is, so every
// method of [Migration] can be interrupted and called again.
//
//	phase      entered by  work
//	creating   Run         create the tables, their primary keys and the privileges from pg_dump's output
//	copying    Run         copy each table from a snapshot, and apply changes until all tables are at one LSN
//	building   Run         create the other indexes, the constraints and the triggers
//	following  Run         apply the source's changes
//	moved      Cutover     the source is closed, and may subscribe to the target
//	returned   FailBack    the target is closed, and the source is open
//
// FailBackAlone reopens the source while the target is down, so the recorded phase stays moved until Salvage runs.
//
// FailBack first proves that the source has the target's schema, and its changes of roles since the cutover. See failback_schema.go.
//
// # Exactly once
//
// Each schema object and each batch of changes commits together with a compare-and-set of the recorded position. After
// any failure, including an unknown outcome (40003), the position says what has happened. The replication slot is
// confirmed only up to that position. A batch contains whole source transactions.
//
// A snapshot does not survive a failure, so tables may be copied from different ones. Each table records the LSN of
// its snapshot, and ignores the transactions that committed before it.
//
// # Partitions and inheritance
//
// Each partition and each child of INHERITS is published, copied and compared as an ordinary table, and a partitioned
// table is only a schema object. A parent of INHERITS has rows of its own, so statements must name tables with ONLY.
//
// In the phases copying and following, Run replaces the partitions that have changed in the source, and drops the tables that are gone.
// A table that ssmr_migration.copies lacks ignores the stream until it is copied from a new snapshot. A cutover needs all copies.
//
// # Untrusted owners
//
// The source's ordinary roles must not gain the privileges of either session. Read the source's tables only with
// readRows or readFurthest, and change the source only with write. In the target, ssmr.confine_code runs a table's code as its owner.
//
// The state contains statements that both sessions execute. Triggers let only superusers write it, and loadState rejects a schema that
// another role controls. A new table of the state must be listed in stateTables.
package migrate

// Package move decides which objects change partition, and asks the oracle to move them. It executes MOVE
// (Service.Move), and relocates updated rows in the background (Service.Relocate). The caller supplies the rows
// through a Source, so this package knows nothing about scans or transactions.
//
// # MOVE
//
// MOVE finds its objects in one snapshot, which its subqueries share. It sends the oracle up to MaxBatch
// objects with the same destination per request, and the oracle logs them in as few log entries as their size
// allows. A logged move completes despite any later failure. An object is never lost, duplicated or modified by a
// move, so a MOVE in progress is visible only through _partition. If a MOVE is canceled, the batches already
// requested are still moved.
//
// The command tag counts the objects that changed partition. A MOVE that pins or unpins also sends the oracle the
// objects that are already at the destination, but does not count them. A notice reports objects that stayed
// because they are pinned. If the destination may not receive an object, the error is 55000. EXPLAIN ignores pins,
// because only the oracle stores them.
//
// # Relocating updated rows
//
// A placement policy may name columns (Policies.RelocateColumns) whose update can change where an object
// belongs. Right after the statement or the COMMIT, a background worker reads the updated objects, asks the policy
// about up to MaxBatch of them at a time, and moves those that belong elsewhere, unless they are pinned. A move
// that exceeds the table's move budget is retried when the budget should allow it. A move that fails is attempted
// up to 16 times. The backoff grows from 0.1 s to 30 s, or to a quarter of the table's cool-down if that is longer.
//
// The queue is in memory and bounded (Config.RelocateQueue). If it overflows or the node stops, the affected
// objects stay in place until their next such update or MOVE ... TO POLICY. Statements that fail with 40003 trigger
// no relocation. Service.Counters reports these events. Reads, deletes and other updates never call a policy.
package move

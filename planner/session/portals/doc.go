// Package portals manages the portals and cursors of a session: their names, quotas, positions and lifetimes. It implements
// FETCH, MOVE, CLOSE and WHERE CURRENT OF. It does not execute queries, but pulls their rows from a Run, which the session
// implements.
//
// Set.Create registers an empty portal, and the caller gives it a retained statement. Set.Drop releases both. The caller
// also reports these events to the Set:
//
//	before a write        CheckNoCursor, BufferBeforeWrite
//	before a commit       PrepareCommit
//	after a commit        DetachHeld
//	on an error           Stop
//	on a rollback         CloseTransactional, or RollBackTo for a savepoint
//	after RELEASE         Promote
//	before a restart      Undo
//
// A Set is not safe for concurrent use.
package portals

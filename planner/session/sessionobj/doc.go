// Package sessionobj manages the objects that a session holds from one statement to the next: AdvisoryLocks, notification
// Channels, the current values of Sequences, and Temporary tables. Their methods implement the corresponding SQL functions
// and statements.
//
// The caller sets all exported fields, and reports these events:
//
//	before binding a statement    Temporary.Prepare
//	after executing it            Temporary.NoteStatement
//	before a commit               Temporary.RunOnCommitActions, AdvisoryLocks.Lost
//	after a commit                Channels.Apply
//	after a commit or a rollback  AdvisoryLocks.UnlockTransaction
//	after RELEASE                 AdvisoryLocks.Promote
//	at the end of the session     Close
//
// The types are not safe for concurrent use.
package sessionobj

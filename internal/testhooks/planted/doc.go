// Package planted injects deliberate bugs, to verify that the checkers in tests/fault detect them.
//
// Each injection point calls Is. In a normal build Is always returns false, so the compiler removes the faulty
// code. With the build tag planted, Is returns true for the one bug that the environment variable FAULT_PLANT
// names.
//
//	if planted.Is(planted.NoDedup) {
//		verdict = fresh
//	}
package planted

// Bug is the name of a bug that can be injected.
type Bug string

// The bugs that can be injected.
const (
	// StaleRead makes a follower answer a read without confirming with the leader that it is up to date.
	StaleRead Bug = "stale-read"
	// LostRelease leaks a transaction's locks when the transaction ends.
	LostRelease Bug = "lost-release"
	// DoubleMove leaves a copy of a moved object in its source partition.
	DoubleMove Bug = "double-move"
	// LeftEntry leaves the local index entries of a moved object in its source partition.
	LeftEntry Bug = "left-entry"
	// LeftChild leaves a following table's rows in the old placement group of a parent that has joined another one.
	LeftChild Bug = "left-child"
	// SilentCascade does not fire the triggers of the rows that a referential action changes.
	SilentCascade Bug = "silent-cascade"
	// Duplicate lets a transaction create an object even though a concurrent transaction has created it first. This
	// can violate a unique index.
	Duplicate Bug = "duplicate"
	// StolenClaim treats a claim as dead while its row is still being inserted.
	StolenClaim Bug = "stolen-claim"
	// RestartedCommit restarts the statement COMMIT if a deferred check was interrupted. The transaction has been rolled
	// back by then, so the second attempt succeeds.
	RestartedCommit Bug = "restarted-commit"
	// MissingPrepare commits a transaction that one participant has not prepared.
	MissingPrepare Bug = "missing-prepare"
	// DeadlyEntry crashes the process when it applies a log entry that contains the text "deadly-entry".
	DeadlyEntry Bug = "deadly-entry"
	// NoDedup executes a retried command a second time.
	NoDedup Bug = "no-dedup"
	// LostRewrite makes a slot split miss the writes to rows that it has already copied.
	LostRewrite Bug = "lost-rewrite"
	// StaleLayout lets the source of a slot split answer a request for key ranges that was not sent to the new partition.
	StaleLayout Bug = "stale-layout"
	// StaleCopy lets the source of a slot split accept a write to a reference table that omits the new partition's copy.
	StaleCopy Bug = "stale-copy"
	// UnlockedCopy deletes rows of a reference table without locking their copies, on which foreign key checks rely.
	UnlockedCopy Bug = "unlocked-copy"
	// SplitRead lets the leader of a Raft group serve reads of the partitions that it is splitting off, until it has
	// applied the split itself.
	SplitRead Bug = "split-read"
	// SplitRetry repeats a single-entry commit whose reply was lost with two-phase commit, if a split has separated its
	// participants.
	SplitRetry Bug = "split-retry"
	// UnnoticedLockLoss verifies a transaction's row locks only in the partitions that granted them, although a split has
	// copied them to another Raft group.
	UnnoticedLockLoss Bug = "unnoticed-lock-loss"
	// LostWriteLock lets a transaction commit although the locks of its writes vanished with their leader.
	LostWriteLock Bug = "lost-write-lock"
	// PhantomReplica makes a leader record that replicas were added to its Raft group, although it is the only voter.
	PhantomReplica Bug = "phantom-replica"
	// BlockedStart makes a starting node wait for committing schema changes before it serves its partitions, which hold
	// their commit decisions.
	BlockedStart Bug = "blocked-start"
	// IgnoredStall lets a node whose disk has stalled stay ready and keep its leaderships.
	IgnoredStall Bug = "ignored-stall"
)

// The races that TestInterleavings of package replication must find.
const (
	// SalvagedSuffix keeps the entries of a salvaged log although the state has applied those of a later leader.
	SalvagedSuffix Bug = "salvaged-suffix"
	// LateProposal appends a command in a later term than that of its proposer's checks.
	LateProposal Bug = "late-proposal"
	// KeptLog reports a compaction as done, and keeps the log, if the replica has applied nothing since its start.
	KeptLog Bug = "kept-log"
	// RepeatedTransfer repeats a leadership transfer to a follower that accepts no entries, which blocks Raft.
	RepeatedTransfer Bug = "repeated-transfer"
	// TornVote stores the term and the candidate of a vote in two writes.
	TornVote Bug = "torn-vote"
	// UnsyncedGap treats a gap in the unsynced part of a log store as damage.
	UnsyncedGap Bug = "unsynced-gap"
)

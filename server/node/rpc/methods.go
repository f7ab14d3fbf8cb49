package rpc

// Method numbers are part of the wire format, so never change them.
const (
	MethodIntroduce      uint16 = 0x0301 // exchanges introductions
	MethodChecksums      uint16 = 0x0302 // asks the leader of a state machine to compare its replicas
	MethodPolicies       uint16 = 0x0303 // requests the status of a node's placement policies
	MethodCounters       uint16 = 0x0304 // requests a node's counters
	MethodAlive          uint16 = 0x0305 // a ping, which a node answers with its epoch once it serves clients
	MethodProblems       uint16 = 0x0306 // requests the replica problems that a node knows of
	MethodMembers        uint16 = 0x0307 // requests the members of the Raft groups that a node leads
	MethodReplace        uint16 = 0x0308 // starts replacing a lost node, or reports the progress
	MethodActivity       uint16 = 0x0309 // requests the activity of a node's sessions
	MethodSignal         uint16 = 0x030a // cancels a session's statement or terminates the session
	MethodGroupTraffic   uint16 = 0x030b // requests the placement groups that a node's clients use most
	MethodClaimTables    uint16 = 0x030c // announces that a transaction is about to run DDL on some tables
	MethodTableLocks     uint16 = 0x030d // requests a node's table locks
	MethodHistory        uint16 = 0x030e // exchanges positions in the histories of two data directories
	MethodWorkload       uint16 = 0x0320 // requests the totals of a node's statements
	MethodJoin           uint16 = 0x0330 // asks a member to add the caller to the cluster
	MethodLedGroups      uint16 = 0x0340 // the allocator's probe, which a node answers with an allocator.Report
	MethodAllocatorSteps uint16 = 0x0341 // asks the oracle's leader for the rows of ssmr.allocator
	MethodLeadership     uint16 = 0x034c // requests the Raft groups that a node leads
)

// MethodUsage requests the size and load of a node's replicas.
const MethodUsage uint16 = 0x0342

// MethodBusiestGroups is like MethodGroupTraffic, but requests only as many placement groups as the console shows.
const MethodBusiestGroups uint16 = 0x0328

// MethodCPUUse requests the CPU time that a node uses and may use.
const MethodCPUUse uint16 = 0x0327

// MethodWallClock requests the time of a node's wall clock.
const MethodWallClock uint16 = 0x0343

// MethodFreeSpace requests the free bytes on a node's disk, as a list that is empty if they are unknown.
const MethodFreeSpace uint16 = 0x0348

// MethodDiskLevel announces that the caller's disk is full, or is so no longer.
const MethodDiskLevel uint16 = 0x0349

// MethodStatistics reads or resets a node's cumulative statistics.
const MethodStatistics uint16 = 0x0321

// MethodTableStatistics exchanges the statistics of tables, and the counts of their changed rows.
const MethodTableStatistics uint16 = 0x0322

// MethodLendSnapshot begins or renews the use of a snapshot that a node has exported.
const MethodLendSnapshot uint16 = 0x0370

// These methods serve the samples of the workload, and rebalancing.
const (
	MethodSampleSize   uint16 = 0x0360 // requests the size of a node's samples of the workload
	MethodSamplePage   uint16 = 0x0361 // requests a page of those samples
	MethodResetSamples uint16 = 0x0362 // discards them
	MethodRebalancing  uint16 = 0x0364 // requests the rows of ssmr.rebalancing
)

// MethodGroupWork requests the cumulative work that a node has done for each placement group.
const MethodGroupWork uint16 = 0x0323

// MethodLimitedWork reports the work that the caller has done for placement groups with a rate limit.
const MethodLimitedWork uint16 = 0x0324

// MethodLockLease renews the lease of a node's table locks, or asks whether it has lapsed.
const MethodLockLease uint16 = 0x0325

// MethodKeyChangeAge requests the time since a node has last committed a change of a table's primary keys.
const MethodKeyChangeAge uint16 = 0x0326

package crashpoint

import (
	"slices"
	"strings"
)

// Protocol names an operation that consists of several durable steps.
type Protocol string

// The protocols. Each comment gives the approximate number of points that one run passes on the busiest node, with four
// partitions and a few hundred rows. Other nodes pass fewer points, or none.
const (
	Commit         Protocol = "commit"           // 4 in one log entry, 10 to 30 in two phases
	SchemaCommit   Protocol = "schema-commit"    // 30 to 60; the commit of a transaction with DDL
	BulkLoad       Protocol = "bulk-load"        // 50 to 80
	Move           Protocol = "move"             // 20 per batch
	SchemaChange   Protocol = "schema-change"    // 30
	IndexBuild     Protocol = "index-build"      // 20
	SlotSplit      Protocol = "slot-split"       // 40
	RaftGroupSplit Protocol = "raft-group-split" // 5 to 10
	ReplicaChange  Protocol = "replica-change"   // 5 to 10 per replica; includes state transfers
	Membership     Protocol = "membership"       // 10; a join or a decommission
	Backup         Protocol = "backup"           // 20; 2 per file
	Restore        Protocol = "restore"          // 30 to 60 per table
	Upgrade        Protocol = "upgrade"          // 5; the finalization
	ChangeLog      Protocol = "change-log"       // 16 to start or stop it, and 2 per second and consumer
)

// Protocols returns all protocols.
func Protocols() []Protocol {
	return []Protocol{
		Commit, SchemaCommit, BulkLoad, Move, SchemaChange, IndexBuild, SlotSplit, RaftGroupSplit, ReplicaChange,
		Membership, Backup, Restore, Upgrade, ChangeLog,
	}
}

// Proposal is the step in which a partition's leader replicates and applies a command.
type Proposal struct{ Command any }

// commandProtocol returns the protocol of a partition's or the oracle's command, or "" if the type is unknown.
func commandProtocol(typeName string) Protocol {
	switch typeName {
	case "Write", "Prepare", "Finalize", "Resolve", "CancelCommand", "AssignLocations", "AllocateSequence", "ReturnSequenceValues":
		return Commit
	case "claimForCatalogTxn", "prepareCatalogTxn", "FinalizeCatalogTxn":
		return SchemaCommit
	case "BeginMoves", "BeginReleases", "CancelMoves", "Depart", "Arrive", "FinishBatch", "CleanUpMove", "Discard",
		"RemoveCleanedUpMoves", "RaiseFloor", "RaiseVersionFloor":
		return Move
	case "CreateTable", "alterTable", "dropTables", "truncateTables", "changePolicy", "changeRoles", "changeSchema",
		"changeEntries", "changeDefinitions", "changePartition", "changePlacementGroup", "restartSequence",
		"InstallTable", "DropTable", "TableBatch", "ForgetResults", "AdvanceJob", "BackfillDirectory", "PurgeDirectory":
		return SchemaChange
	case "BuildIndex", "LoadIndex", "CountGroups":
		return IndexBuild
	case "BeginSlotSplit", "AdvanceSlotSplit", "SplitSlots", "InstallSlots", "MovePinned":
		return SlotSplit
	case "InitialiseCluster", "SwapCluster":
		return Membership
	case "SwapBackupStatus":
		return Backup
	case "ChangeConsumer", "AdvanceCapture", "RetainChanges":
		return ChangeLog
	}
	return ""
}

// otherSteps lists the steps that are not commands.
var otherSteps = []string{
	"ChangeMembers", "CloseFile", "CreateLog", "DeleteOrigin", "EraseReplica", "ListChild", "ListReplica", "PlaceRows",
	"ProposeSplit", "PublishCatalog", "PutFile", "RecordSnapshot", "RecordVersion", "ReplaceIdentity", "ReplaceState",
	"RequireVersion", "SplitState",
}

func isStep(name string) bool {
	return commandProtocol(strings.TrimPrefix(name, "Propose")) != "" || slices.Contains(otherSteps, name)
}

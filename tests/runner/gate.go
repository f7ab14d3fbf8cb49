package main

// gateTests lists, by directory, the tests with the tag integration or cluster that .ci/run includes. "make full" runs the
// others. A listed test must not assert a real duration, and may use only the programs of ".ci/install gate".
var gateTests = map[string][]string{
	// The SQL corpus.
	"tests/sql/pgcompare": {
		"TestMatchesPostgres", "TestSerializableMatchesPostgres", "TestPsqlCommands", "TestPLpgSQL", "TestTriggers",
		"TestPrivileges", "TestRowSecurity", "TestTinyConfigurationSpills", "TestLargeWritesWithCachedLocationsOfAbsentRows",
		"TestDomainsAreCheckedOnce", "TestStatementsAreClassified", "TestPlacesForCodeAreClassified",
		"TestRulesChangeNoResult", "TestDisabledRulesReachRoutinesAndDelegates", "TestReleaseCannotDisableRules", "TestMinimalChoice",
		"TestExpandShape",
	},
	"tests/sql/compositions": {"TestOneNode", "TestSixNodes"},
	"tests/sql/definitions":  {"TestDefinitionsKeepTheirMeaning"},
	"tests/sql/drivers": {
		"TestPgxModes", "TestPgxValues", "TestPgxTransactions", "TestPqStatements", "TestPqValues", "TestPqTransactions",
		"TestPsycopg2", "TestJDBC",
	},
	"tests/docexamples": {"TestTour", "TestSQL", "TestDocuments"},
	"tests/cluster/operations": {
		"TestAcknowledgedWritesSurviveKill", "TestClusterOfThree", "TestMajorityLostUnderTransactions", "TestDamagedNodeDoesNotVote",
		"TestTornFinalRecords", "TestLogins", "TestKeysDoNotLeakThroughSideChannels", "TestPrivilegesOfPlacementStatements",
		"TestJobSurvivesItsOwner", "TestJobPrivileges",
	},
	"tests/cluster/policies": {"TestPluginCleanup"},
	"tests/cluster/consistency": {
		"TestRestartedTypeChangeAppliesUsingOnce", "TestOvertakenSchemaChange", "TestCopyDuringSchemaChange", "TestSchemaChangeWaitCycle",
		"TestHotParent", "TestMigrationsAreAtomic", "TestSchemaLocks", "TestGroupsMoveUnderLoad", "TestLargeGroupMoves",
		"TestMovesWaitForLocks", "TestPlacementChangesUnderLoad", "TestReadOnlyWithConcurrentWriters", "TestSchemaChangesUnderLoad",
		"TestCrashAtCommitSteps", "TestLocksSurviveTheirLeader", "TestInterruptedLockIsNotReclaimed", "TestOpenTransactionsSurviveFailover",
		"TestSilentNodeDelaysNothing", "TestSnapshotDoesNotMove", "TestFullDisks", "TestOnlineChangesAmongOpenTransactions",
		"TestConcurrentBuildFencesUnreachableWriter", "TestInterruptedConcurrentDrop", "TestStarvedReplicaRejectsNoWrite",
		"TestDeadlocksOfAllKinds", "TestLockOfDeletedRowKeepsItsLocation", "TestUndoneWritesKeepNoOldDescriptor",
	},
	"tests/cluster/neighbours": {
		"TestUnrelatedSchemaChangesStarveNoMigration", "TestSchemaChangesConflictOnlyOverSharedObjects", "TestFullChangeLogSparesOtherDatabases",
		"TestSlotQuota", "TestTempFileLimit", "TestTemporaryFileQuota", "TestConnectionQuota", "TestCursorQuota", "TestWaitingJobStallsNoOtherDatabase",
	},
	"tests/cluster/placement": {
		"TestAlterPlacementGroup", "TestReferenceApplicationStaysInOnePartition", "TestColocate", "TestConcurrentReparenting",
		"TestFollowScript", "TestOnlineRewriteOutlivesItsNode", "TestOneRoundTripPerStatement",
	},
	"tests/cluster/restore": {
		"TestRestorePlugin", "TestRestoreCluster", "TestCraftedCatalog", "TestFailedCopyLeavesNothing", "TestBackupIgnoresUncommittedSchemaChanges",
	},
	"tests/cluster/scaleout": {
		"TestRollingUpgrade", "TestGrowFromOneNodeToFive", "TestDeadNodeIsRepaired", "TestSixNodesSurviveTheLossOfAZone", "TestMoveDatabase",
		"TestRestartAfterCrashDuringSchemaCommit", "TestStalledDisk", "TestJoinInterrupted", "TestOracleMovesAway",
		"TestOpenTransactionSurvivesPlannedChanges", "TestLockLossAfterRowsHaveLeftRaftGroup", "TestOldCopyFromBeforeGrowth",
	},
}

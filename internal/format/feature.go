package format

// Feature names something that a format version added. It is a struct so that a gate cannot be given a bare number. The
// zero Feature belongs to the baseline. See catalog.Cluster.Has and catalog.Cluster.Require.
type Feature struct{ version int }

// The features of version 8.
var (
	Rebalancing         = Feature{8} // the policy colocate, samples of the workload, and their views and statements
	AlterPlacementGroup = Feature{8}
	FollowingTables     = Feature{8}
	ReferenceTables     = Feature{8}
	GroupLocalSequences = Feature{8}
)

// The features of version 9.
var (
	Routines          = Feature{9} // functions, procedures, aggregates and operators, and the built-ins that they need
	Triggers          = Feature{9}
	CompositeTypes    = Feature{9} // including the row types of tables
	Collations        = Feature{9}
	TextSearch        = Feature{9} // including pg_trgm's word similarity
	ContribExtensions = Feature{9} // unaccent and moddatetime
	InvertedIndexes   = Feature{9} // gin indexes, and hidden columns for indexed expressions
)

// The features of version 10.
var (
	OrderedSequences = Feature{10}
	SequenceReturns  = Feature{10} // returning unused values, and reservations without a holder
	IndexLoads       = Feature{10} // command.LoadIndex, and bulk loads that defer their indexes
	QuickDDL         = Feature{10} // schema changes that skip the steps that have nothing to do
	TrimmedReads     = Feature{10} // command.ReadTrim
	PartialOverlays  = Feature{10} // reads that carry only some of their transaction's writes
	RowKeyParts      = Feature{10} // the functions row_key_part and row_key_parts
)

// The features of version 11.
var (
	WaitingSessions = Feature{11} // lock requests that name their session, and pg_isolation_test_session_is_blocked
	PreciseRowLocks = Feature{11} // writes that lock only what PostgreSQL locks
	TableLockModes  = Feature{11} // PostgreSQL's eight modes
	CursorRenewals  = Feature{11} // the call that keeps the cursors of a slow reader open
)

// The features of version 12.
var (
	BulkWrites         = Feature{12} // bulk loads that update and delete, and that block only the writers of their own objects
	LockEscalation     = Feature{12} // range locks that replace many row locks
	AutoPlacement      = Feature{12} // the policy auto
	CombinedCalls      = Feature{12} // one message for the requests of a round to a node
	OneCallSnapshots   = Feature{12} // pins without a release, holds of a chosen length, and the tables of in-flight changes
	ReplicaReads       = Feature{12} // reads that a follower serves for a node without a replica
	InstallationStatus = Feature{12} // the call that asks whether a large commit is being installed
	DatabaseAllocation = Feature{12} // MOVE DATABASE, raft_groups, and splits and balance by size and load
	LeaderFunction     = Feature{12} // ssmr.leader
	ActivityCounters   = Feature{12} // pg_stat_reset, and the calls that collect the counters of all nodes
	OptionalParents    = Feature{12} // followed keys that are nullable, deferrable or disabled
	EntriesWithParents = Feature{12} // unique index entries in the placement groups of following tables
	ColocatedKeys      = Feature{12} // catalog.ForeignKey.Colocated, and the requests that rely on it
	RootPolicyColumn   = Feature{12} // tables that share placement groups without having the column of the policy list or range
	Delegation         = Feature{12} // statements that run on the node that has their rows, and command.Prepare.Receipt
	CollatedIndexes    = Feature{12} // companions of indexes, and collation versions in pushed-down expressions
	Normalization      = Feature{12} // NORMALIZE and IS NORMALIZED
	FuzzyStrMatch      = Feature{12} // the extension fuzzystrmatch
	DatabaseTemplates  = Feature{12} // IS_TEMPLATE and ALLOW_CONNECTIONS
	SchemaGroups       = Feature{12} // a schema as one placement group
	ChangeLog          = Feature{12} // timestamps, the change log and its consumers
)

// AllOf returns the Feature that stands for everything in a version that is known only at run time, such as a backup's.
func AllOf(version int) Feature { return Feature{version} }

// Version returns the format version that added f, or 0 if the baseline has it.
func (f Feature) Version() int { return f.version }

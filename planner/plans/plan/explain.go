package plan

import (
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// ExecStats holds the run-time information that EXPLAIN shows in addition to the plan. Plain EXPLAIN resolves and
// locates the keys, and fills in the fields that are declared above the Analyzed field. EXPLAIN ANALYZE executes the
// statement and also fills in the measurements.
type ExecStats struct {
	// Objects lists up to MaxExplainedObjects of the objects that the statement selects by key. Keys is their total
	// number, and Ranges is the number of key ranges.
	Objects []ExplainedObject
	Keys    int
	Ranges  int
	// KeysUnknown means that only an execution could compute the keys, because they depend on a subquery or a routine.
	KeysUnknown bool
	// Cached, Asked and Home count the objects whose location came from the cache, from the oracle, and from static
	// placement.
	Cached, Asked, Home int
	// Partitions lists the participating partitions in ascending order.
	Partitions []object.PartitionID
	// IndexPartitions lists the Partitions that hold the global index entries used to find the objects.
	IndexPartitions []object.PartitionID
	// HintedKeys and UnhintedKeys count the primary key values whose placement group was guessed, and those that were
	// looked up in the global index.
	HintedKeys, UnhintedKeys int
	// LocalConstraints and CrossPartitionConstraints name the foreign keys and global indexes that a write affects.
	// The former are enforced in each row's own partition. The latter may involve any other partition.
	LocalConstraints, CrossPartitionConstraints []string
	// ConcurrentPartitions is the number of partitions contacted in parallel in the last round of requests. It can
	// be less than len(Partitions) if the statement needed several rounds to find its objects.
	ConcurrentPartitions int
	// TablesTogether means that one partition holds all tables of the plan.
	TablesTogether bool
	// Prefix means that a key prefix determines the home partition of all objects, so only that partition is
	// contacted.
	Prefix bool
	// Rounds is the number of sequential rounds of requests to partitions, on any node.
	Rounds int

	// Sizes is the number of objects in each table.
	Sizes map[object.TableID]int64

	Analyzed     bool
	Redirects    int   // objects that turned out to live elsewhere
	Retries      int   // commands resent for other reasons
	Rows         int64 // rows returned or changed
	RowsReceived int64 // rows received from partitions
	Scanned      int64 // objects that partitions examined
	Planning     time.Duration
	Locating     time.Duration
	Executing    time.Duration
	Stages       map[Stage]StageStats
	// countsOmitted is set by OmitRowCounts.
	countsOmitted bool
	// Node is the node that executed the statement, or "" if the cluster has no other. NetworkRounds is the number of
	// sequential round trips between nodes.
	Node          object.NodeID
	NetworkRounds int

	// Moves is the result of a dry run of MOVE, by source and destination.
	Moves []PlannedMove
	// Trial is the result of a dry run of ALTER PLACEMENT POLICY.
	Trial *PolicyTrial
}

// OmitLocations removes the objects' keys and everything that reveals their locations.
func (f *ExecStats) OmitLocations() {
	f.Objects, f.Keys, f.Partitions, f.IndexPartitions = nil, 0, nil, nil
}

// OmitRowCounts removes the measurements of the stages, and the number of rows that partitions have sent.
func (f *ExecStats) OmitRowCounts() { f.Stages, f.countsOmitted = nil, true }

// MaxExplainedObjects limits the length of ExecStats.Objects.
const MaxExplainedObjects = 16

// ExplainedObject is an object and its location, as EXPLAIN shows them.
type ExplainedObject struct {
	ID object.ID
	// Key is the key formatted for display, such as "1, abc". If it is empty, EXPLAIN shows the id.
	Key      string
	Location object.Location // zero if the object has no location
	From     LocationSource
}

// LocationSource records how a location was found.
type LocationSource uint8

// The sources of a location.
const (
	FromHome   LocationSource = iota // computed by static placement
	FromCache                        // the node's location cache
	FromOracle                       // the oracle was asked
)

// String returns the word that EXPLAIN shows for the source.
func (p LocationSource) String() string {
	switch p {
	case FromHome:
		return "computed"
	case FromCache:
		return "cached"
	case FromOracle:
		return "from the oracle"
	}
	return "unknown"
}

// StageStats holds the measurements of one stage. Time includes the time of the stage's inputs.
type StageStats struct {
	Rows  int64
	First time.Duration // time until the first row
	Time  time.Duration
	Use   StageUsage
}

// StageUsage is a stage's memory and disk usage. It is zero for stages that buffer nothing.
type StageUsage struct {
	Method  string // sort method, as PostgreSQL names it
	Batches int    // number of hash batches; 0 if the stage does not hash
	Buckets int    // buckets in a join's hash table
	Memory  int64  // peak bytes
	Disk    int64  // bytes written
	// SwitchedAfter is the number of left rows after which a lookup join switched to reading its whole right side.
	// It is 0 if the join did not switch.
	SwitchedAfter int64
}

// PlannedMove is the amount of data that MOVE would move from one partition to another.
type PlannedMove struct {
	From, To object.PartitionID
	Objects  int64
	Bytes    int64
}

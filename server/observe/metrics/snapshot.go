package metrics

import (
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// Snapshot is the state of a node at one scrape. The metrics of a nil or empty part are omitted, which is the case
// before its components have started and after they have closed.
type Snapshot struct {
	Process    Process
	Disk       *Disk
	Stores     map[string]storage.Stats // by the store's name
	RaftGroups []RaftGroup
	Relayed    []object.NodeID // the peers that are reached only through another node
	Serving    *Serving
	Cluster    *Cluster
	Clock      *Clock
	ChangeLog  *changelog.Status // only on the oracle's leader
	Backups    *Backups
	Allocator  *Allocator
}

// Process holds the values that are known from the start.
type Process struct {
	Version                      string
	Node                         object.NodeID
	Ready, DiskStalled           bool
	Connections, MaxConnections  int
	MemoryLimit                  int64 // all three in bytes
	MemoryBudget, MemoryReserved int64
	// CertificateExpiry maps "node" and "ca" to the end of a certificate's validity. It is empty if TLS is off.
	CertificateExpiry map[string]time.Time
}

// Disk describes the file system of the data directory, in bytes.
type Disk struct {
	Size, Available, Reserve int64
	Full                     bool
}

// Clock holds the results of clocksync.Synchronizer's methods.
type Clock struct{ Offset, Lead time.Duration }

// RaftGroup describes this node's replica of a Raft group.
type RaftGroup struct {
	ID                 object.RaftGroupID
	HasLeader, Leading bool
	Term               uint64
	ApplyLag           uint64 // committed entries that are not applied yet
	LogBytes           int64
	Problems           int // stopped or diverged replicas that this node knows of
	// Only the leader knows the remaining fields.
	Members, LiveVoters int
	FollowerLag         map[object.NodeID]uint64 // in log entries
}

// Serving holds the values of the components that serve clients.
type Serving struct {
	Workload usage.WorkloadTotals
	Counters map[string]int64 // this node's rows of ssmr.counters
	Cache    catalog.CacheStats
	Moves    oracle.MoveStats
	Catalog  *oracle.CatalogUsage // nil if the node has no replica of the oracle
	Plugins  map[string]int       // number of plugins by state
}

// Allocator describes this node's allocator, which has steps only while the node leads the oracle.
type Allocator struct {
	Steps   map[string]int   // pending steps by state
	Started map[string]int64 // by action
	// LongestRunning is the age of the oldest running step, or 0 if there is none.
	LongestRunning time.Duration
}

// Backups describes the backups that this node knows of.
type Backups struct {
	LastSuccess time.Time     // zero if there is none
	Interval    time.Duration // of the schedule; 0 if there is none
	Archive     Archive
}

// Archive describes the archiving of changes. It is zero if no node archives.
type Archive struct {
	On          bool
	From, Until time.Time // the restorable window; not after the Unix epoch if there is none
	Lag         time.Duration
	Failures    uint32
}

package commit

import (
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/client"
)

// Coordinator commits the transactions of one node, and recovers those that other nodes have left. It is safe for concurrent use.
type Coordinator struct {
	Counters Counters

	client        *client.Client
	cfg           *client.Config
	bulkLoadSlot  chan struct{} // semaphore of size one, held while a bulk load batch is staged
	recoverySlots chan struct{} // semaphore, held while a transaction is recovered

	mu         sync.RWMutex
	finalizers map[object.PartitionID]*finalizer // guarded by mu
}

// Counters count the events of a Coordinator since its creation.
type Counters struct {
	OnePartition      atomic.Int64 // writes and transactions on a single partition
	SeveralPartitions atomic.Int64 // transactions that span partitions
	OneEntry          atomic.Int64 // transactions that used a single-entry commit
	Conflicts         atomic.Int64 // transactions that failed validation because their read set had changed
	Locked            atomic.Int64 // no-wait attempts that hit another transaction's lock
	Retries           atomic.Int64 // attempts that were retried without the SQL client noticing
	Ordered           atomic.Int64 // attempts that prepared the partitions one at a time and waited for locks
	Unknown           atomic.Int64 // transactions whose outcome was reported as unknown
	Recovered         atomic.Int64 // transactions that this node decided in place of their coordinator
}

// NewCoordinator creates a coordinator that sends its commands with c, and works until c is closed.
func NewCoordinator(c *client.Client) *Coordinator {
	return &Coordinator{
		client:        c,
		cfg:           c.Config(),
		bulkLoadSlot:  make(chan struct{}, 1),
		recoverySlots: make(chan struct{}, maxConcurrentRecoveries),
		finalizers:    make(map[object.PartitionID]*finalizer),
	}
}

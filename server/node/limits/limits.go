// Package limits divides the memory and the file descriptors of the process among the parts of a node.
package limits

import (
	"log/slog"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// ReservedConnections is the number of connection slots reserved for superusers, so that they can terminate other
// sessions when the server is full.
const ReservedConnections = 3

// Resources holds the allowances that the parts of a node share.
type Resources struct {
	Budget        *memory.Budget       // memory for work done on behalf of clients
	TimeSlices    *timeslice.Scheduler // shares CPU time among long computations
	Throttle      *throttle.Throttle   // paces background work
	MaxStoreFiles int                  // open file limit of each store
}

// Apply returns the resources of a node. It lowers the storage caches and limits.connections in cfg if they do not fit.
// With sharedHeap, the budget ignores the size of the heap.
func Apply(cfg *configs.Config, sharedHeap bool, log *slog.Logger) Resources {
	budget := newBudget(cfg, sharedHeap, log)
	return Resources{Budget: budget, TimeSlices: timeslice.New(budget.CheckHeap), Throttle: throttle.New(), MaxStoreFiles: applyFileLimit(cfg, log)}
}

package oracle

import (
	"fmt"
	"sync"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// unavailablePartitions is the set of partitions that the driver has found without a leader. Logged work for these
// partitions waits until they have a leader, but clients receive an error instead of waiting.
type unavailablePartitions struct{ partitions sync.Map }

// recordResult updates the set from the result of a command sent to partition p.
func (a *unavailablePartitions) recordResult(p object.PartitionID, err error) {
	e := pgerror.As(err)
	switch {
	case err == nil:
		a.partitions.Delete(p)
	case e != nil && (e.Code == pgerror.CannotConnectNow || e.Code == pgerror.StatementCompletionUnknown):
		a.partitions.Store(p, nil)
	}
}

func (a *unavailablePartitions) has(p object.PartitionID) bool {
	_, found := a.partitions.Load(p)
	return found
}

// blockedError returns an error if a partition in list is unavailable, and nil otherwise. logged means that the
// blocked operation is already in the log and will resume by itself.
func (a *unavailablePartitions) blockedError(what string, logged bool, list []object.PartitionID) error {
	for _, p := range list {
		if !a.has(p) {
			continue
		}
		if !logged {
			return pgerror.Unavailable(fmt.Sprintf("partition %d", p))
		}
		return pgerror.New(pgerror.StatementCompletionUnknown, "the %s is not complete: partition %d is not available", what, p).
			WithDetail("The operation is logged and will resume when the partition has a leader again.").
			WithHint("Use SELECT * FROM ssmr.nodes to see which nodes are reachable from this node.")
	}
	return nil
}

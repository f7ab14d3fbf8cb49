package partitions

import (
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// indexCheckInterval is how often partition leaders check for unfinished index builds and resume them. Normally the
// session that creates an index drives the build and waits for it. A build is left unfinished if that session ends,
// or if it could not wait because the index was created inside a transaction.
const indexCheckInterval = time.Second

// indexLoop builds the unfinished indexes of the partitions that this node leads. It runs until Close.
func (c *Client) indexLoop() {
	ticker := time.NewTicker(indexCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-c.closing:
			return
		}
		for p, list := range c.service.unbuiltIndexes() {
			if c.cfg.CheckSpace.admit(p, true) != nil {
				continue
			}
			for i := range list {
				if r, err := c.service.replica(p); err != nil || c.service.startIndexLoad(r, list[i]) == nil && !c.buildIndex(p, &list[i]) {
					break
				}
			}
		}
	}
}

// unbuiltIndexes returns the unfinished indexes of the partitions that this node leads.
func (s *Service) unbuiltIndexes() map[object.PartitionID][]command.BuildIndex {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var all map[object.PartitionID][]command.BuildIndex
	for p, r := range s.replicas {
		if list := r.machine.PendingIndexBuilds(); list != nil && r.group.IsLeader() {
			if all == nil {
				all = make(map[object.PartitionID][]command.BuildIndex)
			}
			all[p] = list
		}
	}
	return all
}

// buildIndex builds an index in one partition, one batch per log entry. It reports whether the partition
// answered.
func (c *Client) buildIndex(p object.PartitionID, b *command.BuildIndex) bool {
	for {
		began := time.Now()
		outcome, err := c.Execute(c.closingContext, p, b)
		result, ok := outcome.(*command.Result)
		if err != nil || !ok {
			return false
		}
		if len(result.Rest) == 0 {
			return true
		}
		select {
		case <-time.After(c.service.cfg.Throttle.Pause(command.BuildPause * time.Since(began))):
		case <-c.closing:
			return false
		}
	}
}

package partitions

import (
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Whoever creates an index has its partitions build it, and waits for that. Where he has gone, or could not
// wait because the index was part of a transaction, the partitions' leaders go on: every indexEvery they look
// whether something is left to do.
const indexEvery = time.Second

// indexLoop builds indexes of partitions that this node leads. It runs until Close.
func (c *Client) indexLoop() {
	ticker := time.NewTicker(indexEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-c.closing:
			return
		}
		for p, list := range c.service.unbuilt() {
			for i := range list {
				if !c.buildIndex(p, &list[i]) {
					break
				}
			}
		}
	}
}

// unbuilt are the indexes that are to be built in the partitions that this node leads.
func (s *Service) unbuilt() map[object.PartitionID][]command.BuildIndex {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var all map[object.PartitionID][]command.BuildIndex
	for p, r := range s.replicas {
		if list := r.machine.Unbuilt(); list != nil && r.group.IsLeader() {
			if all == nil {
				all = make(map[object.PartitionID][]command.BuildIndex)
			}
			all[p] = list
		}
	}
	return all
}

// buildIndex builds an index in one partition, a part in each entry of the log. It reports false where it did not come to the end.
func (c *Client) buildIndex(p object.PartitionID, b *command.BuildIndex) bool {
	for {
		began := time.Now()
		outcome, err := c.Execute(c.closingContext, p, b)
		result, ok := outcome.(*command.Result)
		if err != nil || !ok || result.Refusal != nil {
			return false
		}
		if len(result.Rest) == 0 {
			return true
		}
		select {
		case <-time.After(command.BuildPause * time.Since(began)):
		case <-c.closing:
			return false
		}
	}
}

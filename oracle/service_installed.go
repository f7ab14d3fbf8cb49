package oracle

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/broadcast"
)

// droppingJobs is the set of jobs that have installed their descriptors and are now dropping tables. Readers need not wait for
// them. A drop can take long, because it waits for the installation of a large transaction that has written the table. That
// includes the decision table of a catalog transaction.
type droppingJobs struct {
	jobs  sync.Map
	added broadcast.Signal
}

func (d *droppingJobs) add(job uint64) (remove func()) {
	d.jobs.Store(job, nil)
	d.added.Wake()
	return func() { d.jobs.Delete(job) }
}

func (d *droppingJobs) has(job uint64) bool {
	_, found := d.jobs.Load(job)
	return found
}

// handleInstalled is awaitDescriptors, for up to longPollTimeout.
func (s *Service) handleInstalled(ctx context.Context, _ []byte) ([]byte, error) {
	deadline := time.NewTimer(longPollTimeout)
	defer deadline.Stop()
	return nil, s.awaitDescriptors(ctx, deadline.C)
}

// awaitDescriptors waits until the available partitions have the descriptors that were published at the time of the call.
func (s *Service) awaitDescriptors(ctx context.Context, deadline <-chan time.Time) error {
	var jobs []uint64
	err := s.group.Read(ctx, func() error {
		jobs = slices.DeleteFunc(s.machine.InstallingJobs(), func(id uint64) bool {
			return slices.ContainsFunc(s.machine.JobPartitions(id), s.unavailable.has)
		})
		return nil
	})
	for done := false; err == nil && !done; {
		changed, dropping := s.machine.Changed(), s.dropping.added.Wait()
		now := s.machine.InstallingJobs()
		if jobs = slices.DeleteFunc(jobs, func(id uint64) bool { return !slices.Contains(now, id) || s.dropping.has(id) }); len(jobs) == 0 {
			break
		}
		done, err = s.awaitEither(ctx, changed, dropping, deadline)
	}
	return err
}

package memcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// Settle waits for the work that continues after a statement has returned: the second phase of a commit, the installation of
// descriptors, the build of local indexes, and the cleanup of a move's source. Reads see its effects afterwards. No move may
// be paused.
func (w *Cluster) Settle() {
	w.await(func() error { return cmp.Or(w.pendingCommit(), w.pendingJob()) })
}

// SettleCommits is like Settle, but waits only for the second phases of commits.
func (w *Cluster) SettleCommits() { w.await(w.pendingCommit) }

// await waits until pending returns nil, and until the state that it has observed is readable.
func (w *Cluster) await(pending func() error) {
	w.check(poll.Retry(poll.Timeout, pending))
	// A state machine updates its locks and its other memory while it applies a batch of log entries. The rows become
	// readable only when the batch ends.
	w.check(w.log.ReadBetweenBatches(context.Background(), func() error { return nil }))
}

func (w *Cluster) pendingCommit() error {
	if _, committing := w.locks(); committing {
		return errors.New("a two-phase commit has not ended")
	}
	return nil
}

func (w *Cluster) pendingJob() error {
	if jobs, moves := len(w.oracle.InstallingJobs()), len(w.oracle.Moves()); jobs+moves > 0 {
		return fmt.Errorf("%d schema changes and %d moves have not ended", jobs, moves)
	}
	for _, p := range w.service.Status() {
		if len(p.UnbuiltIndexes) > 0 || p.Outgoing > 0 {
			return fmt.Errorf("partition %d has %d unbuilt indexes and %d outgoing moves", p.Partition, len(p.UnbuiltIndexes), p.Outgoing)
		}
	}
	return nil
}

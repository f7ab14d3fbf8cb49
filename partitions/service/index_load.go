package service

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/indexes"
)

const (
	// indexSortBytes limits the sort buffer of one index load.
	indexSortBytes = 32 << 20
	// A log entry carries up to indexBatchEntries index entries, or about indexBatchBytes.
	indexBatchEntries = 8192
	indexBatchBytes   = 512 << 10
	// indexPaceUnits is the work between two checks for cancellation and foreground work. An object or an entry counts
	// as one unit, plus one for each indexUnitBytes.
	indexPaceUnits = 4096
	indexUnitBytes = 256
	// indexProgressInterval is how long a BuildIndex waits for a load before it reports the progress.
	indexProgressInterval = 50 * time.Millisecond
	// indexRetryDelay is the pause after a failed load.
	indexRetryDelay = time.Second
)

// indexLoadID identifies the load of an index on one replica.
type indexLoadID struct {
	r *replica
	command.BuildIndex
}

// indexLoader builds a local index on a partition's leader. It sorts the entries of a snapshot, and proposes them in key
// order; see command.LoadIndex. If it fails, the next BuildIndex starts another loader, on whichever node then leads.
type indexLoader struct {
	indexLoadID
	done    chan struct{}
	scanned atomic.Int64 // objects that no BuildIndex has reported yet

	// The fields below are owned by the loader's goroutine.
	batch    command.LoadIndex // the next command
	entries  int               // in batch
	inFlight *admittedEntry    // the previous command, if its result is outstanding
	units    int               // work since resumed
	resumed  time.Time         // end of the last pause
}

// startIndexLoad returns the loader of an index, and starts it if necessary. It returns nil if the index needs none, and
// BuildIndex must be proposed instead.
func (s *Service) startIndexLoad(r *replica, b command.BuildIndex) *indexLoader {
	if !r.group.IsLeader() || !r.machine.ShouldLoadIndex(b) {
		return nil
	}
	id := indexLoadID{r, b}
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.indexLoads[id]; l != nil || s.closed {
		return l
	}
	l := &indexLoader{indexLoadID: id, done: make(chan struct{})}
	s.indexLoads[id] = l
	s.running.Go(func() {
		s.runIndexLoad(l)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.indexLoads, id)
		close(l.done)
	})
	return l
}

// newIndexLoadSlots lets one database use all processors, without making the others wait for its loads.
func newIndexLoadSlots() *quota.Semaphore {
	processors := min(runtime.GOMAXPROCS(0), runtime.NumCPU())
	return quota.NewSemaphore(processors, 2*processors)
}

func (s *Service) runIndexLoad(l *indexLoader) {
	var database quota.Owner
	if v := l.r.machine.PublishedSchema.Load(); v != nil && v.Tables.Get(l.Table) != nil {
		database = quota.Owner(v.Tables.Get(l.Table).Desc.Database)
	}
	err := s.indexLoadSlots.Run(s.closing, database, func() error { return l.run(s.closing) })
	if err != nil && !errors.Is(err, indexes.ErrNotLoading) && s.closing.Err() == nil && l.mayContinue() {
		s.cfg.Logger.Warn("could not build an index; retrying", "partition", l.r.id, "table", l.Table, "index", l.Index, "error", err)
		backoff.Sleep(s.closing, indexRetryDelay)
	}
}

// awaitProgress waits briefly for the load, and returns the answer to a BuildIndex.
func (l *indexLoader) awaitProgress(ctx context.Context) (*command.Result, error) {
	timer := time.NewTimer(indexProgressInterval)
	defer timer.Stop()
	select {
	case <-l.done:
	case <-timer.C:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	result := &command.Result{Affected: l.scanned.Swap(0)}
	if l.r.machine.IsUnbuilt(l.BuildIndex) {
		result.Rest = []command.Span{command.TableSpan(l.Table)}
	}
	return result, nil
}

func (l *indexLoader) mayContinue() bool {
	return l.r.group.IsLeader() && !l.r.closed.Load() && l.r.group.CheckOwned() == nil && l.r.machine.IsUnbuilt(l.BuildIndex)
}

func (l *indexLoader) run(ctx context.Context) error {
	defer func() { _, _ = l.await(ctx) }() // after a failure, a command may be in flight
	l.batch = command.LoadIndex{Table: l.Table, Index: l.Index}
	for more := true; more; {
		err := l.propose(ctx)
		if err == nil {
			more, err = l.await(ctx)
		}
		if err != nil {
			return err
		}
	}
	account := l.r.cfg.Memory.Open()
	defer account.Close()
	sorter := extsort.New(account, l.r.cfg.Disk.Account(), indexSortBytes)
	defer sorter.Close()
	l.resumed = time.Now()
	if err := l.scan(ctx, sorter); err != nil {
		return err
	}
	if err := l.send(ctx, sorter); err != nil {
		return err
	}
	l.batch.Last = true
	if err := l.propose(ctx); err != nil {
		return err
	}
	_, err := l.await(ctx)
	return err
}

// scan adds the entries of all objects to the sorter. If the sorter cannot spill, its entries are sent early. The index
// is then loaded in several passes over its key range, which is only slower.
func (l *indexLoader) scan(ctx context.Context, sorter *extsort.Sorter) error {
	snapshot, err := l.r.machine.ReadSpace.Load().Snapshot()
	if err != nil {
		return err
	}
	defer snapshot.Close()
	source, err := indexes.NewLoadSource(snapshot, l.Table, l.Index)
	if err != nil {
		return err
	}
	l.batch.Since = source.Since
	return source.Scan(func(key, value []byte) error {
		l.units++
		if sorter.Add(key, value) || sorter.Spill(ctx) == nil {
			return nil
		}
		return l.send(ctx, sorter)
	}, func(bytes int) error {
		l.scanned.Add(1)
		return l.pace(ctx, bytes)
	})
}

// send drains the sorter into commands. The last entries remain in the batch.
func (l *indexLoader) send(ctx context.Context, sorter *extsort.Sorter) error {
	return sorter.Drain(ctx, func(key, value []byte) error {
		l.batch.Entries = command.AppendIndexEntry(l.batch.Entries, key, value)
		l.entries++
		if l.entries < inject.Shrink(inject.BuildSteps, indexBatchEntries, 16) && len(l.batch.Entries) < indexBatchBytes {
			return nil
		}
		return l.propose(ctx)
	})
}

// propose proposes the batch once the previous command has succeeded, and does not wait for its result. The leader
// paces these commands like other steps.
func (l *indexLoader) propose(ctx context.Context) error {
	if _, err := l.await(ctx); err != nil {
		return err
	}
	if err := l.r.cfg.CheckSpace.Admit(l.r.id, true); err != nil {
		return err
	}
	body := l.batch
	e, err := l.r.propose(ctx, command.AppendCommand(nil, &command.Command{Body: &body}), &body)
	if err != nil {
		return err
	}
	l.inFlight, l.batch.Entries, l.entries = &e, make([]byte, 0, cap(body.Entries)), 0
	return nil
}

// await waits for the result of the command in flight, and reports whether that command must be repeated.
func (l *indexLoader) await(ctx context.Context) (more bool, err error) {
	e := l.inFlight
	l.inFlight = nil
	if e == nil {
		return false, nil
	}
	outcome, err := e.result(ctx)
	if err != nil {
		return false, err
	}
	result, ok := outcome.(*command.Result)
	if !ok || result.Rejection != nil {
		return false, indexes.ErrNotLoading
	}
	if result.Err != nil { // the entries were not stored, so the index must not be marked as built
		return false, result.Err
	}
	return len(result.Rest) > 0, nil
}

// pace accounts for a scanned object of the given size. From time to time it pauses for foreground work, and checks
// that the load is still wanted.
func (l *indexLoader) pace(ctx context.Context, bytes int) error {
	l.units += 1 + bytes/indexUnitBytes
	if l.units < indexPaceUnits {
		return nil
	}
	if pause := l.r.cfg.Throttle.Pause(min(command.BuildPause*time.Since(l.resumed), maxStepDelay)); pause > 0 {
		backoff.Sleep(ctx, pause)
	}
	l.units, l.resumed = 0, time.Now()
	if !l.mayContinue() {
		return indexes.ErrNotLoading
	}
	return ctx.Err()
}

// indexCheckInterval is how often partition leaders check for unfinished index builds and resume them. Normally the
// session that creates an index drives the build and waits for it. A build is left unfinished if that session ends,
// or if it could not wait because the index was created inside a transaction.
const indexCheckInterval = time.Second

// executeFunc is the type of client.Client.Execute.
type executeFunc = func(context.Context, object.PartitionID, command.Body) (any, error)

// ResumeIndexBuilds builds the unfinished indexes of the partitions that this node leads, and the missing sizes of their
// placement groups. It sends its commands with execute, and runs until ctx ends.
func (s *Service) ResumeIndexBuilds(ctx context.Context, execute executeFunc) {
	ticker := time.NewTicker(indexCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		for p, list := range s.unbuiltIndexes() {
			if s.cfg.CheckSpace.Admit(p, true) != nil {
				continue
			}
			for i := range list {
				if r, err := s.replica(p); err != nil || s.startIndexLoad(r, list[i]) == nil && !s.repeatStep(ctx, execute, p, &list[i], time.Time{}) {
					break
				}
			}
		}
		s.countGroups(ctx, execute)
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

// repeatStep sends a command to a partition until its result has no Rest, or until the deadline unless that is zero. It reports
// whether the partition answered.
func (s *Service) repeatStep(ctx context.Context, execute executeFunc, p object.PartitionID, b command.Body, deadline time.Time) bool {
	for {
		began := time.Now()
		outcome, err := execute(ctx, p, b)
		result, ok := outcome.(*command.Result)
		if err != nil || !ok {
			return false
		}
		if len(result.Rest) == 0 || !deadline.IsZero() && began.After(deadline) {
			return true
		}
		select {
		case <-time.After(s.cfg.Throttle.Pause(command.BuildPause * time.Since(began))):
		case <-ctx.Done():
			return false
		}
	}
}

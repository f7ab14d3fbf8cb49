package oracle

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	initialTaskBackoff = 20 * time.Millisecond
	maxTaskBackoff     = time.Second
	parallelJobs       = 8
	parallelCleanups   = 4
	// parallelPartitions limits how many partitions forAllPartitions contacts concurrently.
	parallelPartitions = 16
)

// watchLeadership runs a driver whenever this replica is the leader.
func (s *Service) watchLeadership() {
	roles, stop := s.group.Roles()
	defer stop()
	var resign func()
	defer func() {
		if resign != nil {
			resign()
		}
	}()
	for {
		select {
		case role, ok := <-roles:
			if !ok {
				return
			}
			switch {
			case role.Leading && resign == nil:
				s.logger.Debug("this node leads the oracle", "term", role.Term)
				resign = s.startDriver()
			case !role.Leading && resign != nil:
				s.logger.Debug("this node no longer leads the oracle", "leader", role.Leader)
				resign()
				resign = nil
				s.machine.WakeWaiters() // wake waiting requests so that they return NotLeader
			}
		case <-s.ctx.Done():
			return
		}
	}
}

// roundTrip returns the network's round trip to the most distant node.
func (s *Service) roundTrip() time.Duration {
	return transport.RoundTripsOf(s.cfg.Transport).LongestRoundTrip()
}

// startDriver starts a driver and returns a function that stops it.
func (s *Service) startDriver() (resign func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	d := &driver{Service: s, ctx: ctx, began: time.Now(), gate: newDepartureGate(s.roundTrip), ended: make(chan struct{}, 1), activeTasks: make(map[string]string), activeByKind: make(map[string]int)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.run()
	}()
	return func() { cancel(); <-done }
}

// driver executes the work recorded in the oracle's log, such as moves and schema changes, while its replica is the
// leader. Every action is idempotent, so the next leader's driver can repeat it.
type driver struct {
	*Service
	ctx   context.Context
	began time.Time
	gate  *departureGate
	ended chan struct{} // signalled when a task ends
	tasks sync.WaitGroup

	strays strayDescriptors

	// Only the goroutine of run uses these fields. A task stays in them until forgetEndedTasks has seen its end.
	activeTasks  map[string]string // the kind of each task, by name
	activeByKind map[string]int    // the number of tasks of each kind

	mu         sync.Mutex
	endedTasks []string // guarded by mu

	announcedFloor atomic.Uint64 // the version floor that all partitions have received
}

// run starts tasks for pending work until the driver's context ends.
func (d *driver) run() {
	defer d.tasks.Wait()
	tick := time.NewTicker(maxTaskBackoff)
	defer tick.Stop()
	var sweep <-chan time.Time
	if d.cfg.Sweep > 0 {
		ticker := time.NewTicker(d.cfg.Sweep)
		defer ticker.Stop()
		sweep = ticker.C
	}
	sweeper := &directorySweeper{driver: d}
	for {
		// The channel is taken before the work is read, so that a change in between is not missed. The work comes only from the
		// replicated state, which is all that a new leader needs to resume its predecessor's tasks.
		changed := d.machine.Changed()
		d.forgetEndedTasks()
		d.startTasks()
		select {
		case <-changed:
		case <-d.ended:
		case <-tick.C:
		case <-sweep:
			d.start("sweep", "sweep", 1, sweeper.sweep)
			d.start("consumers", "consumers", 1, d.dropOrphanedConsumers) // invalidated ones outlive the change log
		case <-d.ctx.Done():
			return
		}
	}
}

// start runs a task in the background. It does nothing if a task with the same name is already running, or if the
// number of running tasks of this kind has reached limit.
func (d *driver) start(kind, name string, limit int, task func()) {
	if _, active := d.activeTasks[name]; active || d.activeByKind[kind] >= limit || d.ctx.Err() != nil {
		return
	}
	d.activeTasks[name] = kind
	d.activeByKind[kind]++
	d.tasks.Go(func() {
		defer func() {
			d.mu.Lock()
			d.endedTasks = append(d.endedTasks, name)
			d.mu.Unlock()
			select {
			case d.ended <- struct{}{}:
			default:
			}
		}()
		task()
	})
}

// forgetEndedTasks allows the tasks that have ended to start again. It must precede the reading of the pending work, which
// could otherwise list work that a task has just completed.
func (d *driver) forgetEndedTasks() {
	d.mu.Lock()
	ended := d.endedTasks
	d.endedTasks = nil
	d.mu.Unlock()
	for _, name := range ended {
		kind := d.activeTasks[name]
		delete(d.activeTasks, name)
		if d.activeByKind[kind]--; d.activeByKind[kind] == 0 {
			delete(d.activeByKind, kind)
		}
	}
}

func (d *driver) startTasks() {
	w := d.machine.Work()
	for _, b := range w.Batches {
		switch {
		case b.Release:
			d.start("release", fmt.Sprintf("m%d", b.Move), d.cfg.ParallelMoves, func() { d.release(b) })
		case b.Step == state.DiscardStep:
			d.start("discard", fmt.Sprintf("m%d", b.Move), d.cfg.ParallelMoves, func() { d.discard(b) })
		default:
			d.start("move", fmt.Sprintf("m%d", b.Move), d.cfg.ParallelMoves, func() { d.move(b) })
		}
	}
	for from, moves := range w.Cleanups {
		d.start("clean up", fmt.Sprintf("settle %d", from), parallelCleanups, func() { d.cleanUpSource(from, moves) })
	}
	for _, j := range w.Jobs { // jobs that wait for a partition must not delay those of other partitions or databases
		d.start(fmt.Sprint("job of ", j.Database(), " in ", j.Partitions(d.machine.Snapshot())), fmt.Sprintf("job %d", j.ID), parallelJobs, func() { d.runJobPhase(&j) })
	}
	if d.strays.pending() {
		d.start("strays", "strays", 1, d.dropStrayDescriptors)
	}
	if d.machine.Capture().Phase != state.CaptureOff {
		d.start("change log", "change log", 1, d.maintainChangeLog)
	}
	d.resolveOrphanedTxns()
	d.startSlotSplit()
	// A floor is logged before any partition hears of it, because only the log's order shows that no older move is unfinished.
	switch {
	case uint64(w.Floor) > d.announcedFloor.Load():
		d.start("floor", "floor", 1, func() { d.announceFloor(w.Floor) })
	case w.Forgettable >= d.cfg.FloorAfter:
		d.start("floor", "floor", 1, func() { d.retry("floor", nil, d.proposeRaiseFloor) })
	}
}

// retry calls fn with backoff until it succeeds. It returns false if the driver stops first, or if live reports
// that the task is no longer needed. live may be nil.
func (d *driver) retry(what string, live func() bool, fn func() error) bool {
	var delay backoff.Exponential
	for n := 1; ; n++ {
		err := fn()
		if err == nil {
			return true
		}
		if d.ctx.Err() != nil || live != nil && !live() {
			return false
		}
		if n == 10 {
			d.logger.Warn("oracle task keeps failing; still retrying", "task", what, "error", err)
		}
		if !backoff.Sleep(d.ctx, delay.Next(initialTaskBackoff, maxTaskBackoff)) {
			return false
		}
	}
}

// rejectionError reports that a partition rejected a command without executing it.
type rejectionError struct {
	partition object.PartitionID
	rejection *command.Rejection
}

func (e *rejectionError) Error() string {
	return fmt.Sprintf("partition %d rejected the command (reason %d)", e.partition, e.rejection.Reason)
}

// execute sends a command to a partition and returns a rejection as a *rejectionError. If the partition lacks the
// table's descriptor, execute installs it so that a retry can succeed.
func (d *driver) execute(p object.PartitionID, table object.TableID, body command.Body) (any, error) {
	outcome, err := d.partitions.Execute(d.ctx, p, body)
	if d.ctx.Err() == nil {
		d.unavailable.recordResult(p, err)
	}
	if err != nil {
		return nil, err
	}
	var rejection *command.Rejection
	switch o := outcome.(type) {
	case *command.DepartResult:
		rejection = o.Rejection
	case *command.Result:
		if o != nil {
			if rejection = o.Rejection; rejection == nil && o.Err != nil {
				return nil, o.Err
			}
		}
	}
	if rejection == nil {
		return outcome, nil
	}
	if rejection.Reason == command.SchemaNew {
		for _, t := range d.machine.TablesOf(table) {
			if _, err := d.partitions.Execute(d.ctx, p, command.NewInstallTable(t)); err != nil {
				return nil, err
			}
		}
	}
	return nil, &rejectionError{p, rejection}
}

// forAllPartitions calls fn concurrently for every partition, retrying each call until it succeeds. It returns
// false under the same conditions as retry.
func (d *driver) forAllPartitions(what string, live func() bool, fn func(p object.PartitionID) error) bool {
	return d.forPartitions(d.machine.PartitionIDs(), what, live, fn)
}

// forPartitions is forAllPartitions for the given partitions.
func (d *driver) forPartitions(parts []object.PartitionID, what string, live func() bool, fn func(p object.PartitionID) error) bool {
	var wg sync.WaitGroup
	var failed atomic.Bool
	slots := make(chan struct{}, parallelPartitions)
	for _, p := range parts {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if !d.retry(fmt.Sprintf("%s, partition %d", what, p), live, func() error { return fn(p) }) {
				failed.Store(true)
			}
		})
	}
	wg.Wait()
	return !failed.Load()
}

func (d *driver) proposeRaiseFloor() error {
	_, err := d.propose(d.ctx, &state.RaiseFloor{})
	return err
}

// announceFloor makes all partitions discard their records below the version floor. Each command discards only some
// records, so it is repeated until none are left.
func (d *driver) announceFloor(floor object.LocationVersion) {
	announced := d.forAllPartitions("floor", nil, func(p object.PartitionID) error {
		for {
			outcome, err := d.execute(p, 0, &command.RaiseVersionFloor{Floor: floor})
			if result, ok := outcome.(*command.Result); err != nil || !ok || result == nil || result.Affected == 0 {
				return err
			}
		}
	})
	// The progress is kept only in memory. A new leader announces the floor again, which also finishes an interrupted purge.
	if announced {
		d.announcedFloor.Store(uint64(floor))
	}
}

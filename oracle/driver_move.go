package oracle

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// move moves a batch from its source to its destination. A previous leader may already have executed the departure,
// the arrival or the finishing log command. Repeating them is safe, because the batch's version identifies
// duplicates.
func (d *driver) move(b state.MoveBatch) {
	d.setActive(b.Move, true)
	defer d.setActive(b.Move, false)
	name, began := fmt.Sprintf("move %d", b.Move), time.Now()
	// The batch is in the oracle's log before any partition hears of it, and the driver records no progress until finish.
	// After a crash at any step, the next leader therefore starts again from here.
	if departed := d.transfer(&b); departed != nil {
		d.throttleAfter(departed, time.Since(began))
		d.finish(name, &b, departed, missingReason(departed))
		d.countMoved(departed)
		return
	}
	// The single entry may have taken effect although transfer returned nil. Both partitions then treat the two steps as
	// retries.
	inTransit := b.Step != state.CopyStep // a copy-only step puts no object in transit
	if inTransit && !d.gate.enter(d.ctx) {
		return
	}
	began = time.Now()
	departed, reason := d.departAndArrive(name, &b)
	step := time.Since(began)
	var wg sync.WaitGroup
	defer wg.Wait()
	if inTransit {
		wg.Go(func() {
			defer d.gate.leave()
			if departed != nil {
				// This may overtake finish, because the source keeps its record of the departure. It must not precede the
				// arrival, or a range scan could find the objects in neither partition.
				d.notifyArrival(b.From, b.Move)
			}
		})
	}
	if departed != nil {
		d.throttleAfter(departed, step)
		// The batch ends only after the arrival, because no leader repeats a finished batch. After a crash just before this
		// step, the objects are at the destination, and the source redirects requests there.
		d.finish(name, &b, departed, reason)
		d.countMoved(departed)
	}
}

// departAndArrive moves a batch in two steps. It returns nil if the batch is already finished or the driver has
// stopped.
func (d *driver) departAndArrive(name string, b *state.MoveBatch) (departed *command.DepartResult, reason string) {
	live := d.liveBatch(b.Move)
	// The departure comes first, so that two partitions never accept writes to the same object.
	if !d.retry(name+", departure", live, func() (err error) {
		departed, reason, err = d.depart(b)
		return err
	}) {
		return nil, ""
	}
	// The objects are now in transit, and no partition owns them. A crash loses nothing, because the source has stored
	// their rows and returns them to a repeated Depart.
	if !d.retry(name+", arrival", live, func() error { return d.arrive(b, departed) }) {
		return nil, ""
	}
	return departed, reason
}

// throttleAfter pauses after a step that copied part of a placement group. There is no pause if the copy has caught
// up and the next step can switch over.
func (d *driver) throttleAfter(departed *command.DepartResult, step time.Duration) {
	for i := range departed.Objects {
		switch o := &departed.Objects[i]; {
		case o.Copy == command.Copying && o.Locked:
			d.sleep(lockedRetryDelay)
		case o.Copy.Incomplete():
			d.throttle(step, o.Copy)
		case o.Copy == command.Switched:
			d.copyThrottle.switched()
		}
	}
}

// lockedRetryDelay is the pause after locks have prevented a placement group from switching over.
const lockedRetryDelay = 50 * time.Millisecond

func (d *driver) throttle(step time.Duration, state command.CopyState) {
	d.sleep(d.copyThrottle.pauseAfter(step, state, time.Now()))
}

func (d *driver) sleep(pause time.Duration) {
	backoff.Sleep(d.ctx, pause)
}

// discard removes the leftover copies of placement groups. It starts with the partition where the groups are live,
// so that this partition stops tracking changes for the copy.
func (d *driver) discard(b state.MoveBatch) {
	d.setActive(b.Move, true)
	defer d.setActive(b.Move, false)
	name, live := fmt.Sprintf("move %d, discard copies", b.Move), d.liveBatch(b.Move)
	for _, p := range []object.PartitionID{b.To, b.From} {
		for more := true; more; {
			began := time.Now()
			if !d.retry(name, live, func() error {
				outcome, err := d.execute(p, b.Table, &command.Discard{Move: b.Move, Groups: b.IDs})
				result, _ := outcome.(*command.Result)
				more = result != nil && len(result.Rest) > 0
				return err
			}) {
				return
			}
			if more {
				d.throttle(time.Since(began), command.NotCopied)
			}
		}
	}
	// The batch ends last. After a crash, it is the only reminder that copies are left.
	d.retry(name, live, func() error {
		_, err := d.propose(d.ctx, state.NewFinishDiscard(b.Move, len(b.IDs)))
		return err
	})
}

// transfer moves placement groups in one step if the source and destination support it, and returns nil otherwise.
// See Partitions.MoveInOneEntry.
func (d *driver) transfer(b *state.MoveBatch) *command.DepartResult {
	depart := d.departCommand(b)
	if len(depart.Spans) == 0 || d.machine.Table(b.Table) == nil || !d.liveBatch(b.Move)() {
		return nil
	}
	departed, err := d.partitions.MoveInOneEntry(d.ctx, b.From, depart)
	if err != nil || departed == nil || len(departed.Objects) != len(b.IDs) {
		return nil
	}
	return departed
}

// departCommand returns the command that removes a batch from its source.
func (d *driver) departCommand(b *state.MoveBatch) *command.Depart {
	depart := &command.Depart{Move: b.Move, To: b.To, Objects: b.IDs, Spans: d.machine.GroupSpans(b)}
	if len(depart.Spans) > 0 && b.To != 0 {
		depart.Rows = stepRows
		depart.OmitsStall = d.machine.Snapshot().Cluster.Has(format.StableCopyMarkers)
		depart.CopyOnly = b.Step == state.CopyStep
		if depart.CopyOnly {
			depart.Rows = d.copyThrottle.copyRows()
		}
	}
	return depart
}

// liveBatch returns a function that reports whether a batch is still unfinished. A task may start late, or its
// driver may have been replaced without knowing it yet.
func (d *driver) liveBatch(move object.LocationVersion) func() bool {
	return func() bool { return d.machine.BatchInFlight(move) }
}

func (s *Service) setActive(move object.LocationVersion, active bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if active {
		s.active[move] = true
	} else {
		delete(s.active, move)
	}
}

// MoveStats describes the moves that a node has executed as the oracle's leader.
type MoveStats struct {
	Moved         int64 // objects and placement groups, since the node started
	ActiveBatches int
}

// MoveStats returns the statistics of this node's moves.
func (s *Service) MoveStats() MoveStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return MoveStats{Moved: s.moved, ActiveBatches: len(s.active)}
}

func (s *Service) countMoved(departed *command.DepartResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range departed.Objects {
		if o := &departed.Objects[i]; o.Gone || o.Copy == command.Switched {
			s.moved++
		}
	}
}

// depart removes the objects of a batch from their source. Nothing departs if the table was dropped.
func (d *driver) depart(b *state.MoveBatch) (departed *command.DepartResult, reason string, err error) {
	nothing := &command.DepartResult{Objects: make([]command.DepartedObject, len(b.IDs))}
	if d.machine.Table(b.Table) == nil {
		return nothing, "the table was dropped", nil
	}
	outcome, err := d.execute(b.From, b.Table, d.departCommand(b))
	if err != nil {
		return nil, "", err
	}
	departed, ok := outcome.(*command.DepartResult)
	if !ok || len(departed.Objects) != len(b.IDs) {
		return nil, "", errors.New("oracle: unexpected reply to a depart command")
	}
	return departed, missingReason(departed), nil
}

// missingReason returns the reason to record if some objects were not found at the source, and "" otherwise.
func missingReason(departed *command.DepartResult) string {
	if slices.ContainsFunc(departed.Objects, func(o command.DepartedObject) bool {
		return !o.Gone && !o.Deferred && !o.Locked && o.Copy == command.NotCopied
	}) {
		return "some objects were not there to be moved"
	}
	return ""
}

// arrive writes the departed objects to their destination.
func (d *driver) arrive(b *state.MoveBatch, departed *command.DepartResult) error {
	arrive := d.departCommand(b).ArriveCommand(departed)
	exist := make(map[object.TableID]bool)
	for _, t := range d.machine.TablesOf(b.Table) {
		exist[t.ID], exist[b.Table] = true, true
	}
	// A table may have been dropped since the departure. A destination that has never heard of it would reject the whole batch on
	// every retry.
	arrive.Objects = slices.DeleteFunc(arrive.Objects, func(a command.ArrivingObject) bool { return !exist[a.ID.Table()] })
	if len(arrive.Objects) == 0 {
		return nil
	}
	var rows [][]byte
	for i := range departed.Objects {
		if o := &departed.Objects[i]; o.Gone {
			rows = append(rows, o.Row)
		}
	}
	d.sizes.observe(b.Table, rows)
	_, err := d.execute(b.To, b.Table, arrive)
	return err
}

// finish records the outcome of a batch in the oracle's log.
func (d *driver) finish(name string, b *state.MoveBatch, departed *command.DepartResult, reason string) {
	c := state.NewFinishBatch(b.Move, departed, reason, time.Now().UnixMicro())
	// A proposal that fails may still have been logged. Repeating it is safe, because the state machine ignores a finished batch.
	d.retry(name+", end", d.liveBatch(b.Move), func() error {
		_, err := d.propose(d.ctx, c)
		return err
	})
}

// release executes a release batch. The source partition gives up ownership of those ids in the batch that have no
// object. For a static table, release then notifies each such id's home partition that the id may be created there
// again.
func (d *driver) release(b state.MoveBatch) {
	name := fmt.Sprintf("release %d", b.Move)
	// Only the source can tell, in the order of its log, that an id has no object. It must give the id up before the home
	// partition or the oracle hears of that, or the same id could be created in two partitions. After a crash between the
	// steps, the id may have no owner until the next leader repeats the batch.
	var departed *command.DepartResult
	if !d.retry(name+", departure", d.liveBatch(b.Move), func() (err error) {
		departed, _, err = d.depart(&b)
		return err
	}) {
		return
	}
	for home, ids := range d.machine.DepartedByHome(&b, departed) {
		arrive := &command.Arrive{Move: b.Move}
		for _, id := range ids {
			arrive.Objects = append(arrive.Objects, command.ArrivingObject{ID: id})
		}
		if !d.retry(name+", return", d.liveBatch(b.Move), func() error {
			if d.machine.Table(b.Table) == nil {
				return nil
			}
			_, err := d.execute(home, b.Table, arrive)
			return err
		}) {
			return
		}
	}
	d.finish(name, &b, departed, "")
}

// cleanUpSource lets a source partition clean up after finished moves, and then removes those moves from the
// oracle's state.
func (d *driver) cleanUpSource(from object.PartitionID, moves []object.LocationVersion) {
	// The source rejects a repeated Depart from now on. That is safe only because the finish is in the oracle's log.
	if !d.retry(fmt.Sprintf("clean up moves, partition %d", from), nil, func() error {
		_, err := d.execute(from, 0, &command.CleanUpMove{Moves: moves})
		return err
	}) {
		return
	}
	// The oracle forgets the moves last. A crash before this step only repeats the cleanup, which is idempotent.
	d.retry("settled", nil, func() error {
		_, err := d.propose(d.ctx, &state.RemoveCleanedUpMoves{Moves: moves})
		return err
	})
}

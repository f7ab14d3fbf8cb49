package oracle

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	// splitGap is the pause before a slot split, in which the moves and schema changes that have waited for the previous
	// one can start.
	splitGap = 20 * time.Millisecond
	// switchTimeout limits the wait for the source's locks, during which its other writers wait too. After a timeout,
	// the pause before the next attempt grows from initialTaskBackoff to maxSwitchBackoff.
	switchTimeout    = 500 * time.Millisecond
	maxSwitchBackoff = 5 * time.Second
	// splitPause is the pause after a step while there is foreground work, as a multiple of its duration.
	splitPause = 2
)

// startSlotSplit starts a task for the next phase of the slot split, or for beginning one if the cluster needs more
// partitions.
func (d *driver) startSlotSplit() {
	snap := d.machine.Snapshot()
	switch s := snap.Cluster.SlotSplit; {
	case s != nil && (s.Phase != catalog.SplitDraining || d.machine.SplitDrained()):
		d.start("split", "slot split", 1, func() { d.runSplitPhase(s) })
	case s == nil && len(snap.Partitions) < min(snap.Cluster.Settings.Partitions, catalog.MaxPartitions):
		d.start("split", "slot split", 1, d.beginSlotSplit)
	}
}

func (d *driver) beginSlotSplit() {
	d.sleep(splitGap)
	snap := d.machine.Snapshot()
	sources := state.SplitSources(snap)
	if i := slices.IndexFunc(sources, d.machine.MaySplit); i >= 0 {
		_, _ = d.propose(d.ctx, &state.BeginSlotSplit{Source: sources[i], New: snap.Layout() + 1}) // the next task retries
		return
	}
	d.sleep(maxTaskBackoff) // a Raft group is being split, or a table is changing its placement
}

// runSplitPhase executes the current phase of a slot split and advances the split. A previous leader may already have
// done any part of the work.
func (d *driver) runSplitPhase(s *catalog.SlotSplit) {
	t := &splitTask{driver: d, split: s, name: fmt.Sprintf("add partition %d", s.New)}
	advance := &state.AdvanceSlotSplit{New: s.New, From: s.Phase}
	ok := false
	switch s.Phase {
	// The slots are logged before the source hears of them. A new leader might otherwise choose other slots than those being
	// copied.
	case catalog.SplitDraining:
		ok = d.retry(t.name, t.live, func() (err error) {
			advance.Slots, err = t.chooseSlots()
			return err
		})
	case catalog.SplitCopying:
		ok = t.copy()
	case catalog.SplitCleaningUp:
		// The directory entries are corrected first, because they name the source, which no longer serves those objects. The
		// objects move back last, because the source hides and purges every row of the slots until the purge ends.
		ok = t.movePinned(false) && t.purge() && t.movePinned(true)
	}
	// The phase ends only after its work, so a crash repeats the work instead of skipping it. After the copy, this command
	// publishes the new partition. Until it is logged, no partition serves the slots, and their clients wait.
	ok = ok && d.retry(t.name, t.live, func() error {
		_, err := d.propose(d.ctx, advance)
		return err
	})
	if ok && s.Phase == catalog.SplitCopying {
		d.logger.Info("added a partition", "partition", s.New, "source", s.Source, "slots", len(s.Slots))
	}
}

// splitTask executes one phase of a slot split.
type splitTask struct {
	*driver
	split *catalog.SlotSplit
	name  string
	state command.SplitState // as the source last reported it
}

func (t *splitTask) live() bool {
	now := t.machine.Snapshot().Cluster.SlotSplit
	return now != nil && now.New == t.split.New && now.Phase == t.split.Phase
}

func (t *splitTask) chooseSlots() ([]object.HashSlot, error) {
	// The last move may have pinned an object, and the store may not have its log entry yet. This command only
	// waits for that.
	if _, err := t.propose(t.ctx, &state.AdvanceSlotSplit{}); err != nil {
		return nil, err
	}
	snap := t.machine.Snapshot()
	pinned, err := t.machine.PinnedSlots(t.ctx, snap)
	return state.ChooseSlots(snap, &pinned, t.split.Source), err
}

// copy returns true once the new partition is complete and the source has given up the slots.
func (t *splitTask) copy() bool {
	// The progress is in the source's log, not in the oracle's. For a new leader, this step only reports how far the copy has
	// got.
	if !t.step(command.SplitBegin) {
		return false
	}
	var delay backoff.Exponential
	var nextSwitch time.Time
	for t.state < command.SplitHandedOver {
		if t.state == command.SplitCaughtUp && !time.Now().Before(nextSwitch) {
			pause := initialTaskBackoff
			if timedOut := t.trySwitch(); timedOut {
				pause = delay.Next(initialTaskBackoff, maxSwitchBackoff)
			}
			nextSwitch = time.Now().Add(pause)
		}
		began := time.Now()
		// The copy continues after the switch, because the rows that were written just before it are still missing in the new
		// partition.
		if !t.step(command.SplitCopy) {
			return false
		}
		switch t.state {
		case command.SplitCopying:
			t.pauseAfterStep(began)
		case command.SplitCaughtUp:
			t.sleep(min(time.Until(nextSwitch), initialTaskBackoff))
		}
	}
	return true
}

func (t *splitTask) pauseAfterStep(began time.Time) {
	t.sleep(t.cfg.Throttle.Pause(min(splitPause*time.Since(began), maxCopyPause)))
}

// trySwitch asks the source to give up the slots. The next copy step reports whether it has.
func (t *splitTask) trySwitch() (timedOut bool) {
	ctx, cancel := context.WithTimeout(t.ctx, switchTimeout+6*t.roundTrip())
	defer cancel()
	b := t.command(command.SplitSwitch)
	// An error proves nothing, because the switch may be in the source's log. A switch is never undone, so repeating it is safe.
	_, _ = t.partitions.Execute(ctx, t.split.Source, b)
	return ctx.Err() != nil
}

// movePinned proposes state.MovePinned for all pinned objects whose slots have moved.
func (t *splitTask) movePinned(back bool) bool {
	return t.retry(t.name, t.live, func() error {
		return t.machine.PinnedCommands(t.ctx, t.split, back, func(c *state.MovePinned) error {
			for {
				c.At = time.Now().UnixMicro()
				if done, err := t.propose(t.ctx, c); err != nil || done.(bool) {
					return err
				}
				t.sleep(maxCopyPause) // other moves are in flight, or the table is being altered
			}
		})
	})
}

func (t *splitTask) purge() bool {
	for {
		began := time.Now()
		if ok := t.step(command.SplitPurge); !ok || t.state == command.SplitDone {
			return ok
		}
		t.pauseAfterStep(began)
	}
}

func (t *splitTask) command(step command.SplitStep) *command.SplitSlots {
	b := &command.SplitSlots{Step: step, Version: t.split.Version, To: t.split.New}
	if step == command.SplitBegin {
		b.Slots = t.split.Slots
	}
	return b
}

// step executes one step at the source and updates t.state. It returns false if the task is no longer needed.
func (t *splitTask) step(step command.SplitStep) bool {
	return t.ctx.Err() == nil && t.live() && t.retry(t.name, t.live, func() error {
		outcome, err := t.execute(t.split.Source, 0, t.command(step))
		if result, ok := outcome.(*command.SplitResult); ok {
			t.state = result.State
		} else if err == nil {
			err = fmt.Errorf("oracle: unexpected reply %T to a step of a slot split", outcome)
		}
		return err
	})
}

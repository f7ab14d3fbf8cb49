package oracle

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/state"
)

// maxAwaitedLag is the age of an unconfirmed change up to which a partition that leaves its region waits for an active consumer.
const maxAwaitedLag = 30 * time.Second

// vacancy says that a partition has had no rows that require its region since a timestamp. That stays true while the catalog has the
// same version.
type vacancy struct {
	catalog uint64
	since   hlc.Timestamp
}

// prepareToLeaveRegion must precede each proposal of a schema change. If the command takes a partition out of its region, it removes
// the copies of rows that a state transfer would take along. If ready is false and there is no error, the caller must try again later.
func (s *Service) prepareToLeaveRegion(ctx context.Context, c state.Command) (ready bool, rejection *pgerror.Error, err error) {
	version, dropping := s.machine.Snapshot().Version, s.machine.DropsTables()
	if err := s.machine.CheckVacant(ctx, c); err != nil {
		return false, pgerror.As(err), err
	}
	p, leaves := s.machine.LeavesRegion(c)
	if !leaves {
		return true, nil, nil
	}
	if s.machine.Capture().Phase != state.CaptureOff {
		if dropping { // the dropped tables may still get records
			return false, nil, nil
		}
		if ready, rejection, err = s.trimRegionalChanges(ctx, p, version); !ready {
			return false, rejection, err
		}
	}
	_, err = s.partitions.Execute(ctx, p, &command.ForgetResults{})
	return err == nil, nil, err
}

// trimRegionalChanges reports whether a partition has no change records from before it became vacant, and otherwise asks the driver to
// trim them. The partition was found vacant in the given version of the catalog.
func (s *Service) trimRegionalChanges(ctx context.Context, p object.PartitionID, version uint64) (done bool, rejection *pgerror.Error, err error) {
	oldest, err := s.firstChange(ctx, p, 0)
	if err != nil || oldest == hlc.Max {
		return err == nil, nil, err
	}
	now := transport.ClockOf(s.cfg.Transport).Now() // the response has raised it above all records
	vacant := vacancy{version, now}
	if earlier, ok := s.retention.vacancies.Load(p); ok && earlier.(vacancy).catalog == version {
		vacant = earlier.(vacancy)
	}
	if s.retention.vacancies.Store(p, vacant); oldest > vacant.since {
		return true, nil, nil
	}
	for _, c := range s.machine.Consumers() {
		if _, valid := c.Lag(now); !valid {
			continue
		}
		if needed, err := s.firstChange(ctx, p, c.Position); err != nil {
			return false, nil, err
		} else if needed <= vacant.since && (!c.Active(now) || now.Sub(needed) > maxAwaitedLag) {
			return false, state.ErrCannotLeaveRegion(s.machine.Snapshot().Partition(p)).
				WithDetail("Its change log may contain rows of the region, and %s \"%s\" has not confirmed the changes after %s.", c.Kind, c.Name, c.Position).
				WithHint("Let the %s catch up, or drop it. ssmr.change_log_consumers shows its position.", c.Kind), nil
		}
	}
	s.retention.trimWanted.Store(true)
	return false, nil, nil
}

// firstChange returns the timestamp of a partition's first change record after a timestamp, or hlc.Max if there is none.
func (s *Service) firstChange(ctx context.Context, p object.PartitionID, after hlc.Timestamp) (hlc.Timestamp, error) {
	page, err := s.partitions.ReadChanges(ctx, p, &command.ChangeRequest{After: after, MaxBytes: 1, Unresolved: true})
	if err != nil || len(page.Changes) == 0 {
		return hlc.Max, err
	}
	return page.Changes[0].Timestamp, nil
}

package publication

import (
	"context"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Plugin is the name of the only output plugin.
const Plugin = "pgoutput"

const (
	maxNameBytes = 63
	// cleanupTimeout limits the wait for the oracle while a slot is dropped after its creation has failed.
	cleanupTimeout = 5 * time.Second
)

// Slots is a session's access to the replication slots of the cluster. It is not safe for concurrent use. The caller checks the
// privileges.
type Slots struct {
	Log      *changelog.Log
	Database object.OID // 0 for the initial database
	PID      int32

	temporary map[string]*changelog.Lease // the session holds its temporary slots for as long as they exist
}

// Close drops the session's temporary slots.
func (s *Slots) Close() {
	for _, lease := range s.temporary {
		lease.Release(context.Background())
	}
	s.temporary = nil
}

func checkName(name string) error {
	switch {
	case name == "":
		return pgerror.New(pgerror.InvalidName, "replication slot name \"\" is too short")
	case len(name) > maxNameBytes:
		return pgerror.New(pgerror.NameTooLong, "replication slot name \"%s\" is too long", name)
	case strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") != "":
		return pgerror.New(pgerror.InvalidName, "replication slot name \"%s\" contains invalid character", name).
			WithHint("Replication slot names may only contain lower case letters, numbers, and the underscore character.")
	}
	return nil
}

// Create creates a slot and returns its position. If snapshot is not nil, Create calls it while all changes are being recorded,
// and the slot starts after the timestamp that it returns.
func (s *Slots) Create(ctx context.Context, name, plugin string, temporary bool, snapshot func() (hlc.Timestamp, error)) (LSN, error) {
	if err := checkName(name); err != nil {
		return 0, err
	}
	if plugin != Plugin {
		return 0, pgerror.NotSupported("output plugin \"%s\"", plugin).WithHint("Use the plugin %s.", Plugin)
	}
	lease, err := s.Log.Create(ctx, changelog.Consumer{Kind: changelog.Slot, Name: name, Database: s.Database, Plugin: plugin, Temporary: temporary}, s.PID)
	if err != nil {
		return 0, err
	}
	if err := startAfter(ctx, lease, snapshot); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = lease.Drop(ctx)
		return 0, err
	}
	if temporary {
		if s.temporary == nil {
			s.temporary = make(map[string]*changelog.Lease)
		}
		s.temporary[name] = lease
	}
	s.release(ctx, lease)
	return End(lease.Consumer().Position), nil
}

// startAfter moves a new slot to the timestamp of its snapshot.
func startAfter(ctx context.Context, lease *changelog.Lease, snapshot func() (hlc.Timestamp, error)) error {
	if snapshot == nil {
		return context.Cause(lease.Context())
	}
	at, err := snapshot()
	if err != nil {
		return err
	}
	lease.Confirm(at)
	return lease.Flush(ctx)
}

// own returns the lease of one of the session's temporary slots, or nil. It forgets a slot that the oracle has dropped.
func (s *Slots) own(name string) *changelog.Lease {
	lease := s.temporary[name]
	if lease == nil {
		return nil
	}
	if pgerror.HasCode(context.Cause(lease.Context()), pgerror.UndefinedObject, pgerror.ObjectInUse) {
		delete(s.temporary, name)
		return nil
	}
	return lease
}

// acquire returns the lease of a valid slot of the session's database. The caller must pass it to release.
func (s *Slots) acquire(ctx context.Context, name string) (lease *changelog.Lease, err error) {
	if lease = s.own(name); lease == nil {
		if lease, err = s.Log.Acquire(ctx, changelog.Slot, name, s.PID); err != nil {
			return nil, err
		}
	}
	if err = context.Cause(lease.Context()); lease.Consumer().Database != s.Database {
		err = pgerror.New(pgerror.ObjectNotInPrerequisiteState, "replication slot \"%s\" was not created in this database", name)
	}
	if err != nil {
		s.release(ctx, lease)
		return nil, err
	}
	return lease, nil
}

func (s *Slots) release(ctx context.Context, lease *changelog.Lease) {
	if !lease.Consumer().Temporary {
		lease.Release(ctx)
	}
}

// Drop drops a slot. If another session uses the slot, Drop waits for it if wait is true, and otherwise fails with 55006.
func (s *Slots) Drop(ctx context.Context, name string, wait bool) error {
	if lease := s.own(name); lease != nil {
		delete(s.temporary, name)
		return lease.Drop(ctx)
	}
	for { // each attempt lasts until the holder renews its lease
		err := s.Log.Drop(ctx, changelog.Slot, name)
		if !wait || !pgerror.HasCode(err, pgerror.ObjectInUse) {
			return err
		}
	}
}

// Current returns a position that follows every transaction that was acknowledged before the call.
func (s *Slots) Current(ctx context.Context) (LSN, error) {
	now, err := s.Log.Now(ctx)
	return End(now), err
}

// Advance confirms the transactions before a position without sending them, and returns the slot's new position.
func (s *Slots) Advance(ctx context.Context, name string, to LSN) (LSN, error) {
	if to == 0 {
		return 0, pgerror.New(pgerror.InvalidParameterValue, "invalid target WAL LSN")
	}
	lease, err := s.acquire(ctx, name)
	if err != nil {
		return 0, err
	}
	defer s.release(ctx, lease)
	if position := lease.Consumer().Position; to.covers() < position {
		return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot advance replication slot to %s, minimum is %s", to, End(position))
	}
	now, err := s.Log.Now(ctx)
	if err != nil {
		return 0, err
	}
	lease.Confirm(min(to.covers(), now))
	return End(lease.Consumer().Position), lease.Flush(ctx)
}

// List returns the slots of all databases, sorted by name.
func (s *Slots) List(ctx context.Context) (list []pgcatalog.ReplicationSlot, err error) {
	status, err := s.Log.Status(ctx)
	for _, c := range status.Consumers {
		if c.Kind != changelog.Slot {
			continue
		}
		slot := pgcatalog.ReplicationSlot{Name: c.Name, Plugin: c.Plugin, Database: c.Database, Temporary: c.Temporary, Lost: c.Lost != ""}
		if c.Active(status.Now) {
			slot.Active, slot.PID = true, c.Holder.PID
		}
		if c.Position != 0 {
			slot.Confirmed = uint64(End(c.Position))
			slot.Restart = uint64(restartAfter(c.Position))
		}
		slot.SafeBytes = max(status.Limits.Bytes-status.Bytes, 0)
		list = append(list, slot)
	}
	return list, err
}

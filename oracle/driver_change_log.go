package oracle

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	// retentionInterval is how often the leader measures the change log and enforces its limits.
	retentionInterval = 2 * time.Second
	// trimInterval is how often a change log is trimmed while it is far from its limit. Each range deletion slows reads for a while.
	trimInterval = 20 * time.Second
	// partitionLimitFactor times the limit of the whole change log is the size at which a partition discards its records by itself,
	// which it does if the oracle is unavailable or too slow.
	partitionLimitFactor = 2
	// The size limit is at most the free space of the fullest node divided by freeSpaceDivisor, but at least minLimitBytes. The rest is
	// for the rows themselves, for compactions, and for the time until the next measurement.
	freeSpaceDivisor = 4
	minLimitBytes    = 1 << 20
)

// retentionState is the part of the leader's work on the change log that handlers see.
type retentionState struct {
	bytes      atomic.Int64                     // as last measured
	limits     atomic.Pointer[changelog.Limits] // as last enforced; nil while the change log is off
	trimWanted atomic.Bool                      // the next round must trim
	vacancies  sync.Map                         // object.PartitionID -> vacancy
}

// fitLimits lowers the size limit to what the nodes' free space allows.
func fitLimits(limits changelog.Limits, free map[object.NodeID]int64) changelog.Limits {
	for node, bytes := range free {
		if bytes = max(bytes/freeSpaceDivisor, minLimitBytes); bytes < limits.Bytes {
			limits.Bytes, limits.FullestNode = bytes, node
		}
	}
	return limits
}

// maintainChangeLog starts and stops the change log in the partitions, trims it, and invalidates the consumers that exceed its limits.
// It returns when the change log is off.
func (d *driver) maintainChangeLog() {
	var trimmed time.Time
	var delay backoff.Exponential
	var backstops sync.Map
	var renewals map[uint64]seenRenewal
	defer d.retention.limits.Store(nil)
	defer d.retention.bytes.Store(0)
	for {
		capture := d.machine.Capture()
		renewals = d.ageLeases(renewals)
		d.dropOrphanedConsumers()
		if capture.Phase == state.CaptureOff {
			return
		}
		limits := fitLimits(d.cfg.ChangeLogLimits(), d.cfg.FreeSpace(d.ctx))
		d.retention.limits.Store(&limits)
		due := d.retention.trimWanted.Swap(false) || time.Since(trimmed) >= inject.Shrink(inject.VersionFloor, trimInterval, 0) || d.retention.bytes.Load() > limits.Bytes/4
		if due && d.retention.bytes.Load() > 0 { // an idle oracle would keep the records of databases without a consumer
			_ = d.group.AdvanceClock(d.ctx, transport.ClockOf(d.cfg.Transport).Now()) // after a failure, the round trims less
		}
		// This must precede the list of consumers. A consumer that is created afterwards has a later position.
		now := d.group.Timestamp()
		round := retentionRound{driver: d, now: now, capture: capture, limits: limits, consumers: d.machine.Consumers(), backstops: &backstops}
		round.consumers = slices.DeleteFunc(round.consumers, func(c changelog.Consumer) bool { return c.Lost != "" || c.Start == 0 })
		slices.SortFunc(round.consumers, func(a, b changelog.Consumer) int { return cmp.Compare(a.Position, b.Position) })
		if capture.Phase == state.CaptureOn && due && len(round.consumers) > 0 {
			round.trim, trimmed = min(now, round.consumers[0].Position), time.Now()
		}
		round.run()
		pause := retentionInterval
		if capture.Phase == state.CaptureOn {
			delay.Reset()
		} else {
			pause = delay.Next(initialTaskBackoff, maxTaskBackoff)
		}
		if !d.awaitCaptureChange(capture, pause) {
			return
		}
	}
}

// awaitCaptureChange waits until the phase or the generation changes, but no longer than limit. It returns false if the driver stops.
func (d *driver) awaitCaptureChange(was state.Capture, limit time.Duration) bool {
	timeout := time.After(limit)
	for {
		changed := d.machine.Changed()
		if now := d.machine.Capture(); now.Phase != was.Phase || now.Generation != was.Generation {
			return true
		}
		select {
		case <-changed:
		case <-timeout:
			return true
		case <-d.ctx.Done():
			return false
		}
	}
}

// retentionRound visits every partition once. An unavailable partition is left for the next round.
type retentionRound struct {
	*driver
	now       hlc.Timestamp // not after the position of any consumer that the round does not know
	capture   state.Capture
	limits    changelog.Limits
	consumers []changelog.Consumer // those that need changes, by position
	trim      hlc.Timestamp        // 0 if the round trims nothing
	backstops *sync.Map            // object.PartitionID -> the last *command.RetainChanges that this leader has sent
}

func (r *retentionRound) run() {
	parts := r.machine.PartitionIDs()
	statuses := make([]*command.ChangeLogStatus, len(parts))
	ctx, cancel := context.WithTimeout(r.ctx, retentionInterval+8*r.roundTrip())
	defer cancel()
	var all sync.WaitGroup
	for i, p := range parts {
		all.Go(func() { statuses[i] = r.visit(ctx, p) })
	}
	all.Wait()

	advance := &state.AdvanceCapture{Generation: r.capture.Generation}
	ready := !slices.ContainsFunc(statuses, func(s *command.ChangeLogStatus) bool {
		return s == nil || s.Generation != r.capture.Generation || s.BulkLoading && s.Capturing
	})
	if ready && r.capture.Phase != state.CaptureOn {
		advance.Layout = parts[len(parts)-1]
	}
	if r.capture.End > r.capture.Start {
		advance.Trim = r.trim
	}
	for _, s := range statuses {
		if s != nil && s.Generation > r.capture.Generation {
			advance.Overtaken = max(advance.Overtaken, s.Generation)
		}
	}
	if advance.Layout != 0 || advance.Trim != 0 || advance.Overtaken != 0 {
		_, _ = r.propose(r.ctx, advance) // the next round tries again
	}
	history := r.machine.Capture()
	usage := sumChangeLogs(history.End-history.Start, statuses)
	var bytes int64
	for _, u := range usage {
		bytes += u.Bytes
	}
	r.retention.bytes.Store(bytes)
	r.enforceLimits(usage)
}

// changeLogUsage has the total size and the highest floor of each database's records. Database 0 stands for those that all
// consumers share.
type changeLogUsage map[object.OID]command.DatabaseChanges

func sumChangeLogs(catalogBytes int64, statuses []*command.ChangeLogStatus) changeLogUsage {
	usage := changeLogUsage{0: {Bytes: catalogBytes}}
	add := func(d command.DatabaseChanges) {
		sum := usage[d.Database]
		sum.Bytes += d.Bytes
		if d.Floor > sum.Floor {
			sum.Floor, sum.EntryTooLarge = d.Floor, d.EntryTooLarge
		}
		usage[d.Database] = sum
	}
	for _, s := range statuses {
		if s == nil || !s.Capturing {
			continue
		}
		shared := command.DatabaseChanges{DatabaseFloor: command.DatabaseFloor{Floor: s.Floor}, Bytes: s.Bytes}
		for _, d := range s.Databases {
			add(d)
			shared.Bytes -= d.Bytes
		}
		add(shared)
	}
	return usage
}

// slowest returns the consumer with the lowest position among those that cover a database, or nil.
func (r *retentionRound) slowest(database object.OID) *changelog.Consumer {
	for i := range r.consumers {
		if r.consumers[i].Covers(database) {
			return &r.consumers[i]
		}
	}
	return nil
}

// databaseFloors returns the databases of a partition whose records can be trimmed further than the shared ones.
func (r *retentionRound) databaseFloors(s *command.ChangeLogStatus) (floors []command.DatabaseFloor) {
	for _, d := range s.Databases {
		floor := r.now
		if c := r.slowest(d.Database); c != nil {
			floor = min(floor, c.Position)
		}
		if r.trim != 0 && d.Bytes > 0 && floor > max(d.Floor, r.trim) {
			floors = append(floors, command.DatabaseFloor{Database: d.Database, Floor: floor})
		}
	}
	return floors
}

// visit brings the change log of a partition up to date, and returns its status. The result is nil after a failure.
func (r *retentionRound) visit(ctx context.Context, p object.PartitionID) *command.ChangeLogStatus {
	page, err := r.partitions.ReadChanges(ctx, p, new(command.ChangeRequest))
	if err != nil {
		return nil
	}
	retain := &command.RetainChanges{Generation: r.capture.Generation, After: r.trim}
	if r.capture.Recording() {
		retain.MaxBytes = partitionLimitFactor * r.limits.Bytes
	}
	if r.machine.Snapshot().Cluster.Has(format.DatabaseIsolation) {
		retain.ByDatabase, retain.Databases = true, r.databaseFloors(&page.ChangeLogStatus)
	}
	// The free space changes all the time, and a small change is not worth a log entry.
	last, _ := r.backstops.Load(p)
	sent, known := last.(*command.RetainChanges)
	similar := known && sent.ByDatabase == retain.ByDatabase && max(sent.MaxBytes-retain.MaxBytes, retain.MaxBytes-sent.MaxBytes) <= retain.MaxBytes/8
	trimmed := page.Bytes == 0 || page.Floor >= r.trim && len(retain.Databases) == 0
	if similar && trimmed && page.Generation == r.capture.Generation && page.Capturing == r.capture.Recording() {
		return &page.ChangeLogStatus
	}
	if _, err = r.partitions.Execute(ctx, p, retain); err == nil {
		r.backstops.Store(p, retain)
		page, err = r.partitions.ReadChanges(ctx, p, new(command.ChangeRequest))
	}
	if err != nil {
		return nil
	}
	return &page.ChangeLogStatus
}

// largestDatabase returns the database for which consumers retain the most, and the size of all that they retain.
func (r *retentionRound) largestDatabase(usage changeLogUsage) (largest object.OID, retained int64) {
	for database, u := range usage {
		if r.slowest(database) == nil {
			continue // the next round trims it
		}
		retained += u.Bytes
		if u.Bytes > usage[largest].Bytes {
			largest = database
		}
	}
	return largest, retained
}

// discardedFor returns a database of which a partition has discarded records that the consumer needs.
func (usage changeLogUsage) discardedFor(c *changelog.Consumer) (database object.OID, found bool) {
	for _, database := range slices.Sorted(maps.Keys(usage)) {
		if c.Covers(database) && c.Position < usage[database].Floor {
			return database, true
		}
	}
	return 0, false
}

// describeChanges names the records of a database in a message.
func (r *retentionRound) describeChanges(database object.OID) string {
	switch d := r.machine.Snapshot().Definitions.Get(database); {
	case database == 0:
		return "changes that all consumers share"
	case database == catalog.Database:
		return "changes of the initial database"
	case d != nil:
		return fmt.Sprintf("changes of database %q", d.Name)
	}
	return fmt.Sprintf("changes of database %d", database)
}

func (r *retentionRound) sizeReason(database object.OID) string {
	reason := fmt.Sprintf("unconfirmed %s filled the change log beyond its size limit (%d MiB)", r.describeChanges(database), r.limits.Bytes>>20)
	if node := r.limits.FullestNode; node != "" {
		reason += fmt.Sprintf(", which was lowered because node %s is short of disk space", node)
	}
	return reason
}

// enforceLimits invalidates the consumers that cannot continue, or that keep too much.
func (r *retentionRound) enforceLimits(usage changeLogUsage) {
	now := transport.ClockOf(r.cfg.Transport).Now()
	largest, retained := r.largestDatabase(usage)
	for i, c := range r.consumers {
		switch database, discarded := usage.discardedFor(&c); {
		case discarded && usage[database].EntryTooLarge:
			c.Lost = fmt.Sprintf("one log entry had more %s than a partition can record at once", r.describeChanges(database))
		case discarded:
			c.Lost = r.sizeReason(database)
		case r.trim != 0 && retained > r.limits.Bytes && r.slowest(largest) == &r.consumers[i]:
			c.Lost = r.sizeReason(largest)
		case now.Sub(c.Position) > r.limits.Age:
			c.Lost = fmt.Sprintf("the consumer fell behind by more than the age limit of the change log (%s)", r.limits.Age)
		default:
			continue
		}
		result, err := r.propose(r.ctx, &state.ChangeConsumer{Request: changelog.Request{Action: changelog.ActionInvalidate, Consumer: c}})
		if err == nil && result.(state.ConsumerResult).Consumer.Lost != "" {
			r.logger.Warn("invalidated a consumer of the change log", "kind", c.Kind, "name", c.Name, "position", c.Position, "reason", c.Lost)
		}
	}
}

// seenRenewal is the latest renewal of a lease, and the time at which the leader first saw it.
type seenRenewal struct {
	renewed hlc.Timestamp
	seenAt  time.Time
}

// ageLeases advances the clock until the leases that are no longer renewed have expired. That has an effect only if the physical
// time has gone back, because the clock then stands still. The argument and the result hold the renewals by the holders' tokens.
func (d *driver) ageLeases(before map[uint64]seenRenewal) map[uint64]seenRenewal {
	seen := make(map[uint64]seenRenewal)
	for _, c := range d.machine.Consumers() {
		if c.Holder.Token == 0 {
			continue
		}
		r := before[c.Holder.Token]
		if r.renewed != c.Renewed {
			r = seenRenewal{c.Renewed, time.Now()}
		}
		seen[c.Holder.Token] = r
		if age := time.Since(r.seenAt); age > changelog.LeaseTime {
			transport.ClockOf(d.cfg.Transport).Observe(c.Renewed.Add(min(age, changelog.TemporaryTime+time.Second)))
		}
	}
	return seen
}

// dropOrphanedConsumers drops the temporary consumers whose holders are gone, and the consumers of dropped databases.
func (d *driver) dropOrphanedConsumers() {
	consumers := d.machine.Consumers() // before the catalog, which then has their databases
	snap, now := d.machine.Snapshot(), transport.ClockOf(d.cfg.Transport).Now()
	for _, c := range consumers {
		expired := min(now.Sub(c.Renewed), time.Since(d.began)) > changelog.TemporaryTime
		if c.Temporary && expired || c.Database != 0 && snap.Definitions.Get(c.Database) == nil {
			_, _ = d.propose(d.ctx, &state.ChangeConsumer{Request: changelog.Request{Action: changelog.ActionDrop, Consumer: c}}) // repeated after a failure
		}
	}
}

// decisionTimestamp returns the commit timestamp of an orphaned catalog transaction, from the record of its decision object. If there
// is none, no consumer is that old, and any earlier timestamp will do.
func (d *driver) decisionTimestamp(txn object.TransactionID, decision *catalog.Table) (hlc.Timestamp, error) {
	prepared, capture := d.machine.PreparedAt(txn), d.machine.Capture()
	if prepared == 0 || !capture.Recording() {
		return prepared, nil
	}
	id, _ := catalog.Decision(decision.ID, true)
	home := d.machine.Snapshot().Home(decision, id).Partition
	for q := (command.ChangeRequest{After: prepared, MaxBytes: 1 << 20, Unresolved: true}); ; {
		page, err := d.partitions.ReadChanges(d.ctx, home, &q)
		if err != nil {
			return 0, err
		}
		for _, c := range page.Changes {
			if q.After, q.AfterID = c.Timestamp, c.ID; c.ID == id {
				return c.Timestamp, nil
			}
		}
		if !page.More {
			return prepared, nil
		}
	}
}

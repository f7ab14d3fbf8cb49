package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// CapturePhase says whether the partitions record their changes. The values are stored.
type CapturePhase uint8

// The phases, in order.
const (
	CaptureOff CapturePhase = iota
	CaptureStarting
	CaptureOn
	CaptureStopping
)

// Capture is the state of the change log. The oracle records the history of the catalog while it is starting or on.
type Capture struct {
	Phase CapturePhase `json:"phase"`
	// Generation grows when the change log starts or stops. See command.RetainChanges.
	Generation uint64 `json:"generation"`
	// Floor is the timestamp after which the history is complete. Start and End count its bytes, as in a partition.
	Floor hlc.Timestamp `json:"floor"`
	Start int64         `json:"start"`
	End   int64         `json:"end"`
}

// Recording reports whether changes are being recorded.
func (c *Capture) Recording() bool { return c.Phase == CaptureStarting || c.Phase == CaptureOn }

// ChangeConsumer is the log command that executes a request. Its result is a ConsumerResult.
type ChangeConsumer struct {
	Request changelog.Request `json:"request"`
}

// ConsumerResult has the consumer even if the request was rejected.
type ConsumerResult struct {
	Consumer changelog.Consumer `json:"consumer"`
	Err      *pgerror.Error     `json:"err,omitempty"`
}

// AdvanceCapture is the log command that reports the leader's work on the change log. It does nothing in another generation.
type AdvanceCapture struct {
	Generation uint64 `json:"generation"`
	// Layout, if not 0, means that all partitions up to this one have the generation. That ends starting and stopping.
	Layout object.PartitionID `json:"layout,omitempty"`
	// Trim lets the oracle delete the history up to this timestamp.
	Trim hlc.Timestamp `json:"trim,omitempty"`
	// Overtaken, if not 0, is a later generation that a partition has. The oracle has then lost log entries, and restarts the change log.
	Overtaken uint64 `json:"overtaken,omitempty"`
}

func (c *ChangeConsumer) append(dst []byte) []byte { return appendJSON(dst, kindChangeConsumer, c) }
func (c *AdvanceCapture) append(dst []byte) []byte { return appendJSON(dst, kindAdvanceCapture, c) }

func consumerKey(c *changelog.Consumer) string {
	return string(keyConsumer) + string(c.Kind) + "\x00" + c.Name
}

func (t *applyContext) changeConsumer(r *changelog.Request) ConsumerResult {
	ask, now := &r.Consumer, t.timestamps.Next()
	key := consumerKey(ask)
	c, exists := t.consumers[key]
	own, drop := exists && c.Holder.Token == ask.Holder.Token, false
	switch {
	case r.Action == changelog.ActionReset:
		t.resetCapture(ask.Lost)
		return ConsumerResult{}
	case now == 0:
		return ConsumerResult{Err: pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the clocks of the cluster have not been started")}
	case r.Action == changelog.ActionCreate && !own:
		return t.createConsumer(key, ask, now)
	case !exists && r.Action == changelog.ActionDrop: // a retry
		return ConsumerResult{}
	case !exists:
		return ConsumerResult{Err: pgerror.New(pgerror.UndefinedObject, "%s \"%s\" does not exist", ask.Kind, ask.Name)}
	case r.Action == changelog.ActionInvalidate:
		if c.Lost == "" && c.Start == ask.Start && c.Position <= ask.Position {
			c.Lost = ask.Lost
		}
	case r.Action == changelog.ActionAcquire && (own || !c.Active(now) && !c.Temporary):
		c.Holder, c.Renewed = ask.Holder, now
	case !own:
		return ConsumerResult{c, pgerror.New(pgerror.ObjectInUse, "%s \"%s\" is active for PID %d", c.Kind, c.Name, c.Holder.PID).
			WithDetail("It is in use on node %s.", c.Holder.Node)}
	case r.Action == changelog.ActionDrop, r.Action == changelog.ActionRelease && c.Temporary:
		drop = true
	default:
		c.Task = ask.Task
		if c.Renewed, c.HeldBack = now, ask.HeldBack; c.Start != 0 && c.Lost == "" {
			c.Position = max(c.Position, min(ask.Position, now))
		}
		if r.Action == changelog.ActionRelease {
			c.Holder, c.HeldBack = changelog.Holder{}, ""
		}
	}
	if drop {
		delete(t.consumers, key)
		t.store.delete([]byte(key))
	} else {
		t.saveConsumer(c)
	}
	if drop || c.Lost != "" {
		t.stopIfUnused()
	}
	return ConsumerResult{Consumer: c}
}

func (t *applyContext) createConsumer(key string, ask *changelog.Consumer, now hlc.Timestamp) ConsumerResult {
	if _, exists := t.consumers[key]; exists {
		return ConsumerResult{Err: pgerror.New(pgerror.DuplicateObject, "%s \"%s\" already exists", ask.Kind, ask.Name)}
	}
	if len(t.consumers) >= changelog.MaxConsumers {
		return ConsumerResult{Err: pgerror.New(pgerror.ConfigurationLimitExceeded, "all replication slots are in use").
			WithHint("A cluster can have %d. Drop one that is no longer needed.", changelog.MaxConsumers)}
	}
	if err := t.checkConsumerQuota(ask); err != nil {
		return ConsumerResult{Err: err}
	}
	c := changelog.Consumer{Kind: ask.Kind, Name: ask.Name, Database: ask.Database, Plugin: ask.Plugin, Temporary: ask.Temporary, Holder: ask.Holder, Renewed: now}
	switch {
	case t.capture.Phase == CaptureOn:
		c.Start, c.Position = now, now
	case !t.capture.Recording():
		t.setCapturePhase(CaptureStarting)
	}
	t.saveConsumer(c)
	return ConsumerResult{Consumer: c}
}

// checkConsumerQuota fails if the database of a new consumer has too many.
func (s *state) checkConsumerQuota(ask *changelog.Consumer) *pgerror.Error {
	if ask.Kind == changelog.Archive || !s.cluster.Has(format.DatabaseIsolation) {
		return nil
	}
	var own int64
	for _, c := range s.consumers {
		if c.Kind != changelog.Archive && c.Database == ask.Database {
			own++
		}
	}
	allowed := quota.Limit{Capacity: changelog.MaxConsumers, ReserveDivisor: 4}.Quota(int64(len(s.consumers)) - own)
	if own < allowed {
		return nil
	}
	return pgerror.New(pgerror.ConfigurationLimitExceeded, "all replication slots of this database are in use").
		WithDetail("The database can have %d replication slots and online rewrites, which is three quarters of those that other databases do not use.", allowed).
		WithHint("Drop a slot that is no longer needed.")
}

func (t *applyContext) saveConsumer(c changelog.Consumer) {
	key := consumerKey(&c)
	t.consumers[key] = c
	t.store.setJSON([]byte(key), &c)
}

// stopIfUnused stops the change log unless a consumer is valid.
func (t *applyContext) stopIfUnused() {
	for _, c := range t.consumers {
		if c.Lost == "" {
			return
		}
	}
	if t.capture.Recording() {
		t.trimHistory(t.timestamps.Last())
		t.setCapturePhase(CaptureStopping)
	}
}

// resetCapture invalidates the consumers that have a position, and begins a new generation. It does so even if the change log is off,
// because the partitions may remember a start that the oracle has lost.
func (t *applyContext) resetCapture(reason string) {
	phase := CaptureStopping
	for _, key := range slices.Sorted(maps.Keys(t.consumers)) {
		switch c := t.consumers[key]; {
		case c.Lost != "":
		case c.Start == 0:
			phase = CaptureStarting
		default:
			c.Lost = reason
			t.saveConsumer(c)
		}
	}
	t.trimHistory(hlc.Max - hlc.Tick)
	t.setCapturePhase(phase)
}

func (t *applyContext) setCapturePhase(phase CapturePhase) {
	if t.capture.Phase, t.changed = phase, true; phase == CaptureStarting || phase == CaptureStopping {
		t.capture.Generation++
		t.capture.Floor = t.timestamps.Last()
		t.resetHistory()
	}
	t.store.setJSON([]byte{keyCapture}, &t.capture)
}

func (t *applyContext) advanceCapture(c *AdvanceCapture) {
	if c.Generation != t.capture.Generation {
		return
	}
	if c.Overtaken > c.Generation {
		t.capture.Generation = c.Overtaken
		t.resetCapture("the oracle returned to an earlier state")
		return
	}
	t.trimHistory(min(c.Trim, t.timestamps.Last()))
	if c.Layout == 0 || c.Layout != t.partitions[len(t.partitions)-1].ID {
		return
	}
	switch t.capture.Phase {
	case CaptureStopping:
		t.setCapturePhase(CaptureOff)
	case CaptureStarting:
		t.setCapturePhase(CaptureOn)
		now := t.timestamps.Next() // later than the floor of every partition, because the leader has heard from them
		for _, key := range slices.Sorted(maps.Keys(t.consumers)) {
			if c := t.consumers[key]; c.Start == 0 {
				c.Start, c.Position = now, now
				t.saveConsumer(c)
			}
		}
	}
}

func (s *state) loadCapture(_, v []byte) error { return format.Unmarshal(v, &s.capture) }

func (s *state) loadConsumer(_, v []byte) error {
	var c changelog.Consumer
	err := format.Unmarshal(v, &c)
	s.consumers[consumerKey(&c)] = c
	return err
}

// Capture returns the state of the change log.
func (m *Machine) Capture() Capture {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.capture
}

// Consumers returns the consumers of the change log, sorted by kind and name.
func (m *Machine) Consumers() []changelog.Consumer {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.SortedFunc(maps.Values(m.st.consumers), func(a, b changelog.Consumer) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
}

package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

// logInterval is the minimum time between two log messages that report a failure of the same policy.
const logInterval = time.Second

// policyStats holds the call statistics and the latest failures of a policy.
type policyStats struct {
	calls, errors, fallBacks atomic.Int64
	spent, slowest           atomic.Int64 // nanoseconds

	logging              sync.Mutex // guards the fields below
	logged               time.Time
	unloggedObjects      int
	lastCallError        string // message and time of the last failed call
	lastInvalidPlacement string // message and time of the last unusable placement
}

// recordFailure records why a policy was not followed. The silent argument is true if the call to the policy failed,
// and false if the call succeeded but returned an unusable placement.
func (t *policyStats) recordFailure(now time.Time, silent bool, why string) {
	t.logging.Lock()
	defer t.logging.Unlock()
	why = fmt.Sprintf("%s (%s)", why, now.UTC().Format("2006-01-02 15:04:05Z"))
	if silent {
		t.lastCallError = "last failed call: " + why
	} else {
		t.lastInvalidPlacement = "last invalid placement: " + why
	}
}

// lastFailures describes the last failed call and the last unusable placement. It returns "" if there were none.
func (t *policyStats) lastFailures() string {
	t.logging.Lock()
	defer t.logging.Unlock()
	return strings.Trim(t.lastCallError+"; "+t.lastInvalidPlacement, "; ")
}

// recordLatency adds the duration of one call to the statistics.
func (t *policyStats) recordLatency(d time.Duration) {
	t.spent.Add(int64(d))
	for old := t.slowest.Load(); int64(d) > old && !t.slowest.CompareAndSwap(old, int64(d)); old = t.slowest.Load() {
	}
}

// mayLog rate-limits failure logging. If a message is due, it returns true and the number of objects affected since
// the previous message.
func (t *policyStats) mayLog(now time.Time, objects int) (since int, ok bool) {
	t.logging.Lock()
	defer t.logging.Unlock()
	t.unloggedObjects += objects
	if now.Sub(t.logged) < logInterval {
		return 0, false
	}
	since, t.unloggedObjects, t.logged = t.unloggedObjects, 0, now
	return since, true
}

func (t *policyStats) fill(s *status.PlacementPolicy) {
	s.Calls, s.Errors, s.FallBacks = t.calls.Load(), t.errors.Load(), t.fallBacks.Load()
	s.Slowest = time.Duration(t.slowest.Load())
	if s.Calls > 0 {
		s.Mean = time.Duration(t.spent.Load() / s.Calls)
	}
	s.Error = t.lastFailures()
}

// Statuses returns the status of every policy on this node, sorted by name.
func (r *Registry) Statuses() []status.PlacementPolicy {
	var out []status.PlacementPolicy
	for _, name := range slices.Compact(r.names()) {
		if b := r.lookupBuiltin(name); b != nil {
			_, static := b.policy.(placement.Static)
			s := status.PlacementPolicy{Name: name, Kind: "builtin", Static: static, State: "ready"}
			b.stats.fill(&s)
			out = append(out, s)
		} else if p := r.lookupPlugin(name); p != nil {
			out = append(out, p.status())
		}
	}
	// The planner implements auto. A plugin that had the name earlier keeps it.
	at, taken := slices.BinarySearchFunc(out, catalog.AutoPolicy, func(s status.PlacementPolicy, name string) int { return cmp.Compare(s.Name, name) })
	if !taken {
		out = slices.Insert(out, at, status.PlacementPolicy{Name: catalog.AutoPolicy, Kind: "builtin", Static: true, State: "ready"})
	}
	return out
}

func (p *managedPlugin) status() status.PlacementPolicy {
	p.mu.Lock()
	wanted, plugin, running, err := p.wanted, p.plugin, p.running, p.err
	p.mu.Unlock()
	s := status.PlacementPolicy{Name: p.name, Kind: "plugin", Program: wanted.Plugin, State: "starting"}
	p.policyStats.fill(&s)
	if plugin != nil {
		now := plugin.Status()
		s.Program, s.Version, s.SHA256, s.PID = now.Program, now.Version, now.SHA256, now.PID
		s.State, s.Restarts = now.State.String(), int64(now.Restarts)
		if now.Err != nil {
			s.Error = now.Err.Error()
		}
	}
	switch {
	case err != nil && plugin == nil:
		s.State, s.Error = "failed", err.Error()
	case err != nil:
		s.Error = fmt.Sprintf("could not switch to plugin %q, retrying: %v; %q is still running", wanted.Plugin, err, running.Plugin)
	}
	return s
}

// Counters returns the totals over all policies since the node started: calls, failed calls and objects placed by a
// fallback.
func (r *Registry) Counters() []status.Counter {
	return []status.Counter{
		{Name: "policy_calls", Value: r.total.calls.Load()},
		{Name: "policy_errors", Value: r.total.errors.Load()},
		{Name: "policy_fall_backs", Value: r.total.fallBacks.Load()},
	}
}

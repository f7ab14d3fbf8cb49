package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/plugins/placement"
)

// State is the lifecycle state of a plugin.
type State uint8

// The states of a plugin. Only a Ready plugin can be called.
const (
	Starting State = iota // being restarted
	Ready
	Closed
	Failed // the last start failed; the host keeps retrying
)

// String returns the state's name.
func (s State) String() string {
	switch s {
	case Starting:
		return "starting"
	case Ready:
		return "ready"
	case Closed:
		return "closed"
	case Failed:
		return "failed"
	}
	return "unknown"
}

// ErrUnavailable is returned immediately by calls to a plugin that is being restarted.
var ErrUnavailable = errors.New("plugin is restarting")

// ErrTimeout means that the plugin did not respond before the call's deadline. ErrRejected means that the policy
// itself returned an error.
var (
	ErrTimeout  = errors.New("plugin did not respond")
	ErrRejected = errors.New("policy returned an error")
)

// ErrUnimplemented means that the policy does not implement the method that was called. If the method is Replace,
// the objects stay in place.
var ErrUnimplemented = errors.New("policy does not implement this method")

// Plugin is a placement policy that runs in a supervised child process. It implements placement.Policy and is safe
// for concurrent use.
type Plugin struct {
	host *Host
	log  *slog.Logger

	proc atomic.Pointer[pluginProcess] // nil while restarting; calls then return ErrUnavailable

	mu          sync.Mutex // guards the fields below
	spec        Spec
	state       State
	err         error               // the most recent failure
	failures    int                 // number of consecutive failed calls
	lastFailure time.Time           // when the last counted failure ended
	backoff     backoff.Exponential // delays before restarts
	restarts    int
	lastStatus  Status

	calls, failedCalls atomic.Uint64

	wake       chan struct{} // signals supervise that calls are failing
	stopped    chan struct{}
	background sync.WaitGroup
}

var _ placement.Policy = (*Plugin)(nil)

// Status is a snapshot of a plugin's state and call statistics.
type Status struct {
	Name          string // the name that the plugin reports
	Version       string
	Program       string
	SHA256        string
	PID           int // 0 if the plugin is not running
	State         State
	Err           error // the most recent failure; nil if none since the plugin became ready
	Calls         uint64
	Failed        uint64 // calls that timed out, failed or returned an invalid response
	Restarts      int
	Deterministic bool
}

// Name returns the name that the plugin reports.
func (p *Plugin) Name() string { return p.Status().Name }

// Version returns the version that the plugin reports.
func (p *Plugin) Version() string { return p.Status().Version }

// Status returns the plugin's current state and call statistics.
func (p *Plugin) Status() Status {
	proc := p.proc.Load()
	p.mu.Lock()
	defer p.mu.Unlock()
	if proc != nil {
		p.lastStatus = Status{
			Name: proc.description.GetName(), Version: proc.description.GetVersion(), Program: proc.spec.Program, SHA256: proc.checksum,
			PID: proc.child.pid(), Deterministic: proc.description.GetDeterministic(),
		}
	}
	s := p.lastStatus
	if proc == nil {
		s.PID = 0
	}
	s.State, s.Err, s.Restarts = p.state, p.err, p.restarts
	s.Calls, s.Failed = p.calls.Load(), p.failedCalls.Load()
	return s
}

// TableCapabilities is a plugin's response to a successful Configure call. It lists the optional features that the
// plugin uses for the table.
type TableCapabilities struct {
	// ReplaceColumns lists the columns whose update triggers a call to Replace.
	ReplaceColumns []string
	// ReadColumns lists the columns that the policy reads. nil means all columns.
	ReadColumns []string
	// Objectwise is true if a result of Place may be cached and reused for an object with the same input values, as
	// long as the partitions are unchanged.
	Objectwise bool
	// Rebalances is true if the policy wants Rebalance to be called for the table's placement groups.
	Rebalances bool
	// Governs is true if Rebalance also returns the terms of placement groups.
	Governs bool
	// Near lists the related placement groups whose locations the policy needs.
	Near []placement.Near
	// Process is the plugin process that sent this response.
	Process ProcessID
}

// ReadColumnIndexes returns the indexes of ReadColumns in the table, in ascending order. It returns nil if the
// policy reads all columns.
func (a *TableCapabilities) ReadColumnIndexes(table *placement.Table) ([]int, error) {
	if a.ReadColumns == nil {
		return nil, nil
	}
	columns := make([]int, 0, len(a.ReadColumns))
	for _, name := range a.ReadColumns {
		c := table.Column(name)
		if c < 0 || name == "" {
			return nil, fmt.Errorf("policy reads column %q, which does not exist in the table", TruncateText(name, maxName))
		}
		columns = append(columns, c)
	}
	slices.Sort(columns)
	return slices.Compact(columns), nil
}

// ProcessID uniquely identifies one start of a plugin within a Host; a restart gets a new ID. It is not an OS
// process ID. 0 means no process.
type ProcessID uint64

// CurrentProcess returns the ID of the process that now serves calls, or 0 if there is none.
func (p *Plugin) CurrentProcess() ProcessID {
	if proc := p.proc.Load(); proc != nil {
		return proc.id
	}
	return 0
}

// Configure validates a table's options. It returns a *placement.OptionError if an option is invalid.
func (p *Plugin) Configure(ctx context.Context, options placement.Options, table placement.Table) (accepted TableCapabilities, err error) {
	err = p.call(ctx, p.host.cfg.StartTimeout, func(ctx context.Context, proc *pluginProcess) error {
		var err error
		accepted, err = proc.configure(ctx, options, table)
		return err
	})
	return accepted, err
}

// Place implements placement.Policy. It is PlaceWith for a table without options.
func (p *Plugin) Place(ctx context.Context, b *placement.Batch) ([]placement.Placement, error) {
	return p.PlaceWith(ctx, nil, b)
}

// PlaceWith places new objects of a table that has the given options. It returns one placement for each object of
// the batch.
func (p *Plugin) PlaceWith(ctx context.Context, options placement.Options, b *placement.Batch) ([]placement.Placement, error) {
	answer, err := p.Send(ctx, PlaceRequest{Options: options, Batch: b})
	return answer.Placements, err
}

// Replace returns the partitions that updated objects should be relocated to.
func (p *Plugin) Replace(ctx context.Context, options placement.Options, b *placement.Batch) ([]placement.Placement, error) {
	answer, err := p.Send(ctx, PlaceRequest{Options: options, Batch: b, Relocate: true})
	return answer.Placements, err
}

// PlaceRequest is the input of one Place or Replace call to a plugin.
type PlaceRequest struct {
	Options  placement.Options // the table's options
	Batch    *placement.Batch
	Relocate bool // call Replace for updated objects instead of Place
	// Columns lists, in ascending order, the indexes of the columns to send, or is nil to send all columns. The list
	// comes from TableCapabilities.ReadColumns, so it is valid only for the plugin process that the Process field
	// identifies.
	Columns []int
	// Process is the plugin process that the request was prepared for. 0 means any process.
	Process ProcessID
}

// PlaceResponse is a plugin's response to a PlaceRequest.
type PlaceResponse struct {
	Placements []placement.Placement // one for each object of the batch
	Version    string                // version of the plugin that responded
}

// ErrProcessChanged means that a request was not sent because the plugin has been restarted or upgraded since the
// request was prepared.
var ErrProcessChanged = errors.New("plugin process has changed")

// Send sends a request to the plugin and waits up to Config.CallTimeout for the response.
func (p *Plugin) Send(ctx context.Context, q PlaceRequest) (answer PlaceResponse, err error) {
	err = p.call(ctx, p.host.cfg.CallTimeout, func(ctx context.Context, proc *pluginProcess) error {
		if q.Process != 0 && q.Process != proc.id {
			return ErrProcessChanged
		}
		ask := proc.streams.place
		if q.Relocate {
			ask = proc.replace
		}
		resp, err := ask(ctx, &q)
		if err != nil {
			return err
		}
		placed, ok := placement.PlacementsOf(resp, len(q.Batch.Objects), truncateReason)
		if !ok {
			return &invalidResponseError{fmt.Sprintf("got %d placements for %d objects, with %d reasons", len(resp.GetPartitions()), len(q.Batch.Objects), len(resp.GetReasons()))}
		}
		answer = PlaceResponse{Placements: placed, Version: proc.description.GetVersion()}
		return nil
	})
	return answer, err
}

// Rebalance asks the policy which placement groups to move, and sets b.Status and b.Terms. No statement waits for this
// call, so its deadline is the longer Config.StartTimeout.
func (p *Plugin) Rebalance(ctx context.Context, options placement.Options, b *placement.Balance) (moves []placement.Move, version string, err error) {
	err = p.call(ctx, p.host.cfg.StartTimeout, func(ctx context.Context, proc *pluginProcess) error {
		resp, err := proc.policy.Rebalance(ctx, b.Message(options))
		if err != nil {
			return err
		}
		b.Status = truncateReason(resp.GetStatus())
		moves, version = placement.MovesOf(resp, truncateReason), proc.description.GetVersion()
		if slices.ContainsFunc(moves, func(m placement.Move) bool { return m.Group >= len(b.Groups) }) {
			return &invalidResponseError{fmt.Sprintf("move refers to a group that is not among the %d in the request", len(b.Groups))}
		}
		b.Terms = placement.TermsOf(resp, truncateReason)
		if slices.ContainsFunc(b.Terms, func(t placement.Terms) bool { return t.Group >= len(b.Groups) }) {
			return &invalidResponseError{fmt.Sprintf("terms refer to a group that is not among the %d in the request", len(b.Groups))}
		}
		return nil
	})
	return moves, version, err
}

func truncateReason(reason string) string { return TruncateText(reason, MaxReasonBytes) }

// invalidResponseError reports a response that does not match its request.
type invalidResponseError struct{ what string }

func (w *invalidResponseError) Error() string { return "invalid response from plugin: " + w.what }

// call runs f against the current process with a deadline, and records the latency and the outcome.
func (p *Plugin) call(ctx context.Context, limit time.Duration, f func(context.Context, *pluginProcess) error) error {
	p.calls.Add(1)
	proc := p.proc.Load()
	if proc == nil {
		p.failedCalls.Add(1)
		return ErrUnavailable
	}
	started := time.Now()
	limited, cancel := context.WithTimeout(ctx, limit)
	err := f(limited, proc)
	cancel()
	took := time.Since(started)
	awaitDeadline(ctx)
	var wrong *placement.OptionError
	switch {
	case err == nil, errors.As(err, &wrong):
		p.recordSuccess(proc)
		return err
	case errors.Is(err, ErrProcessChanged):
		return err
	case ctx.Err() != nil && took < limit:
		return ctx.Err() // the caller gave up; this is not the plugin's failure
	}
	p.failedCalls.Add(1)
	translated := translateRPCError(err, limit)
	p.recordFailure(proc, started, err, translated)
	return translated
}

// awaitDeadline waits for ctx to be done if its deadline has already passed. The plugin receives the same deadline
// and may report the timeout before the local timer fires.
func awaitDeadline(ctx context.Context) {
	if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
		<-ctx.Done()
	}
}

// translateRPCError converts a gRPC error to one of this package's errors, with a message suitable for users.
func translateRPCError(err error, limit time.Duration) error {
	switch status.Code(err) {
	case codes.DeadlineExceeded:
		return fmt.Errorf("%w within %s", ErrTimeout, limit)
	case codes.Canceled, codes.Unavailable: // the process was killed or has exited
		return ErrUnavailable
	case codes.Unimplemented:
		return ErrUnimplemented
	}
	var wrong interface{ GRPCStatus() *status.Status }
	if errors.As(err, &wrong) {
		return fmt.Errorf("%w: %s", ErrRejected, TruncateText(wrong.GRPCStatus().Message(), maxText))
	}
	return err
}

func (p *Plugin) recordSuccess(proc *pluginProcess) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failures > 0 && p.proc.Load() == proc {
		p.failures = 0
	}
}

// recordFailure counts a failed call and wakes the supervisor if the plugin should be restarted. Only timeouts and
// transport errors count; errors from the policy and invalid responses do not. Overlapping calls count as one
// failure, because a busy machine delays all of them at once.
func (p *Plugin) recordFailure(proc *pluginProcess, began time.Time, err, translated error) {
	code := status.Code(err)
	if code == codes.Unavailable {
		translated = errors.New(TruncateText(status.Convert(err).Message(), maxText))
	}
	switch code {
	case codes.DeadlineExceeded, codes.Unavailable, codes.Canceled, codes.Internal, codes.ResourceExhausted:
	default:
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.proc.Load() != proc {
		return
	}
	p.err = translated
	if p.failures == 0 || began.After(p.lastFailure) {
		p.failures++
		p.lastFailure = time.Now()
	}
	if p.failures >= p.host.cfg.MaxFailures || code == codes.Unavailable {
		p.failures = p.host.cfg.MaxFailures
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
}

// Close stops the plugin. It is idempotent.
func (p *Plugin) Close() {
	p.mu.Lock()
	if p.state != Closed {
		p.state = Closed
		close(p.stopped)
	}
	p.mu.Unlock()
	p.background.Wait()
	if proc := p.proc.Swap(nil); proc != nil {
		proc.kill()
	}
	p.host.forget(p)
}

package advisory

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/elapsed"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// reportDelay is how long a node waits before it reports a session's new transaction to the leader.
	reportDelay = 20 * time.Millisecond
	// firstWait is how long a lock request waits before the first deadlock check.
	firstWait = 50 * time.Millisecond
	// retryPause is how long a session sleeps before it repeats a lock request. Without the pause it would spin,
	// because a deposed leader answers immediately.
	retryPause = 2 * time.Millisecond
	// trailingReports is the number of empty reports that a node sends after its last session has closed. More than
	// one is needed because a delayed request can recreate a session on the leader.
	trailingReports = 4
)

// Transport is the subset of the cluster transport that this package uses.
type Transport interface {
	Node() object.NodeID
	Handle(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
}

// Config configures a Manager. All fields except OtherWaits, Lease, MaxLocks and Logger are required.
type Config struct {
	Transport   Transport
	Incarnation uint64 // increases with each restart of the node
	Nodes       func() []object.NodeID
	// Leads reports whether this node is the leader, and in which term. Confirm verifies that it is still the
	// leader, and returns a *transport.NotLeader if it is not.
	Leads   func() (term uint64, leads bool)
	Confirm func(ctx context.Context) error
	// AskLeader calls a method on the leader, and retries until it gets a response or ctx is done.
	AskLeader func(ctx context.Context, method uint16, req []byte) ([]byte, error)
	// OtherWaits returns the sources of the waits for all other kinds of locks.
	OtherWaits func() []deadlock.Source
	// Terminate terminates a local session that can no longer rely on its locks, because the leader may grant them
	// to other sessions.
	Terminate func(pid uint32, reason *pgerror.Error)
	// Lease is how long the leader keeps the locks of a node that it does not hear from. The node terminates the
	// affected sessions somewhat earlier. The default is 7 s.
	Lease time.Duration
	// MaxLocks limits the number of advisory locks in the cluster. The default is 16384. For comparison, PostgreSQL
	// has room for about 6,400 locks of all kinds.
	MaxLocks int
	Logger   *slog.Logger // if nil, log output is discarded
}

// nodeLease returns how long a node trusts its sessions' locks after its last contact with the leader. With the default
// lease, it leaves rowlocks.LeaseMargin.
func (c *Config) nodeLease() time.Duration { return c.Lease * 5 / 7 }

// reportInterval returns the time between a node's periodic reports to the leader.
func (c *Config) reportInterval() time.Duration { return c.Lease / 7 }

// Manager manages the advisory locks of one node's sessions.
type Manager struct {
	cfg       Config
	leader    *leader
	ctx       context.Context
	stop      context.CancelFunc
	running   sync.WaitGroup
	reportNow chan struct{} // buffered; triggers an early report

	mu          sync.Mutex // guards the fields below and the state of all Holders
	holders     map[object.TransactionID]*Holder
	opened      uint64
	reports     uint64
	reportsLeft int       // number of empty reports that remain to be sent
	lastContact time.Time // when the last successful call to the leader was sent
	term        uint64    // latest term in which a new leader requested a report
}

// New returns a Manager. It registers the RPC handlers and starts sending periodic reports to the leader, until
// Close is called.
func New(cfg Config) (*Manager, error) {
	if cfg.Transport == nil || cfg.Nodes == nil || cfg.Leads == nil || cfg.Confirm == nil || cfg.AskLeader == nil || cfg.Terminate == nil {
		return nil, errors.New("advisory: a required configuration field is missing")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Lease <= 0 {
		cfg.Lease = 7 * time.Second
	}
	if cfg.MaxLocks <= 0 {
		cfg.MaxLocks = 1 << 14
	}
	l := &Manager{cfg: cfg, reportNow: make(chan struct{}, 1), holders: make(map[object.TransactionID]*Holder), opened: 1 << 63}
	l.ctx, l.stop = context.WithCancel(context.Background())
	l.leader = newLeader(cfg)
	cfg.Transport.Handle(methodCollect, l.handleCollect)
	l.running.Go(l.reportLoop)
	return l, nil
}

// Close stops the background goroutines. All Holders must be closed first.
func (l *Manager) Close() {
	l.stop()
	l.running.Wait()
}

// Leave tells the leader that this node holds no locks, so that no session waits for its lease to expire. Call it before
// the node stops, after all Holders are closed and the leadership has been transferred.
func (l *Manager) Leave(ctx context.Context) error {
	req, err := json.Marshal(l.report())
	if err == nil {
		_, err = l.cfg.AskLeader(ctx, methodReport, req)
	}
	if err == nil {
		_, err = l.List(ctx) // a new leader trusts only a report that it has requested
	}
	return err
}

// List returns the held and awaited advisory locks of the whole cluster.
func (l *Manager) List(ctx context.Context) (list []LockInfo, err error) {
	b, err := l.cfg.AskLeader(ctx, methodList, nil)
	if err == nil {
		err = format.Unmarshal(b, &list)
	}
	return list, err
}

// WaitSource returns the source of all waits for advisory locks. askLeader is as in Config.
func WaitSource(askLeader func(context.Context, uint16, []byte) ([]byte, error)) deadlock.Source {
	return deadlock.Source{Kind: deadlock.AdvisoryLock, Read: func(ctx context.Context) (list []deadlock.Wait) {
		b, err := askLeader(ctx, methodWaits, nil)
		if err != nil || format.Unmarshal(b, &list) != nil {
			return nil
		}
		return list
	}}
}

// handleCollect answers a new leader's request for a report. From then on, the node ignores any lock grant that
// arrives from an earlier term. The report does not include that lock, so the new leader would not know that it is
// held.
func (l *Manager) handleCollect(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	var term uint64
	if err := format.Unmarshal(req, &term); err != nil {
		return nil, err
	}
	l.mu.Lock()
	l.term = max(l.term, term)
	l.mu.Unlock()
	return json.Marshal(l.report())
}

// report returns the next report of the locks that this node's sessions hold.
func (l *Manager) report() *nodeReport {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reports++
	r := &nodeReport{Incarnation: l.cfg.Incarnation, Number: l.reports, Opened: l.opened}
	for _, h := range l.holders {
		s := sessionLocks{Session: h.session, Busy: h.busy}
		for key, mode := range h.held {
			s.Held = append(s.Held, Lock{key, mode})
		}
		r.Sessions = append(r.Sessions, s)
	}
	return r
}

// reportLoop sends reports to the leader until the Manager is closed.
func (l *Manager) reportLoop() {
	ticker := time.NewTicker(l.cfg.reportInterval())
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			l.leader.noticeTerm()
		case <-l.reportNow:
			select { // wait briefly, to batch further changes
			case <-time.After(reportDelay):
			case <-l.ctx.Done():
			}
		case <-l.ctx.Done():
			return
		}
		l.mu.Lock()
		wanted := l.reportsLeft > 0
		l.mu.Unlock()
		if wanted {
			l.sendReport()
		}
	}
}

func (l *Manager) sendReport() {
	l.mu.Lock()
	until := l.lastContact.Add(l.cfg.nodeLease())
	l.mu.Unlock()
	asked := time.Now()
	ctx, cancel := context.WithTimeout(l.ctx, max(l.cfg.reportInterval()/10, min(l.cfg.reportInterval(), until.Sub(asked))))
	defer cancel()
	r := l.report()
	var lost []object.TransactionID
	req, err := json.Marshal(r)
	if err == nil {
		var b []byte
		if b, err = l.cfg.AskLeader(ctx, methodReport, req); err == nil {
			err = format.Unmarshal(b, &lost)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.recordContact(asked)
		if len(r.Sessions) == 0 {
			l.reportsLeft--
		}
		for _, id := range lost {
			l.terminateHolder(l.holders[id])
		}
	} else if l.ctx.Err() == nil && elapsed.Since(l.lastContact) >= l.cfg.nodeLease() {
		for _, h := range l.holders {
			l.terminateHolder(h)
		}
	}
}

// recordContact notes a successful call to the leader. The argument is the time at which the call was sent. The
// caller must hold mu.
//
// If the previous contact was at least Config.Lease ago, for example because this process was suspended,
// recordContact terminates all local sessions that hold locks. Their lease has expired, so the leader may have
// granted their locks to other sessions during the gap, even if the locks are free again now.
func (l *Manager) recordContact(asked time.Time) {
	if elapsed.Since(l.lastContact) >= l.cfg.Lease {
		for _, h := range l.holders {
			l.terminateHolder(h)
		}
	}
	if asked.After(l.lastContact) {
		l.lastContact = asked
	}
}

var errLost = pgerror.New(pgerror.AdminShutdown, "terminating connection because its advisory locks were lost").
	WithDetail("This node could not reach the rest of the cluster for too long.")

// terminateHolder terminates the session of h if it holds any locks, because the leader may grant these locks to
// other sessions. The caller must hold mu.
func (l *Manager) terminateHolder(h *Holder) {
	if h != nil && len(h.held) > 0 {
		clear(h.held)
		h.lost = true
		l.cfg.Logger.Warn("terminating session because its advisory locks were lost", "pid", h.session.PID)
		l.running.Go(func() { l.cfg.Terminate(h.session.PID, errLost) })
	}
}

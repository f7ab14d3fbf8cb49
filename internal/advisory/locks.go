package advisory

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

const (
	// tellSoon is how soon the leader hears of a new transaction.
	tellSoon = 20 * time.Millisecond
	// firstWait is how long the leader keeps a question that waits for the first time. After that it is looked
	// whether the session waits for itself.
	firstWait = 50 * time.Millisecond
	// lastReports is how many reports tell that there are no sessions: a late question may have made one.
	lastReports = 4
)

// Transport is what this package needs of the cluster transport.
type Transport interface {
	Node() object.NodeID
	Handle(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
}

// Config says what a node is, and who leads. All fields but Logger are needed.
type Config struct {
	Transport   Transport
	Incarnation uint64 // of the node: it grows with each start
	Nodes       func() []object.NodeID
	// Leads tells whether this node leads, and in which term; Confirm that it does still. The error is
	// *cluster.NotLeader where it does not.
	Leads   func() (term uint64, leads bool)
	Confirm func(ctx context.Context) error
	// AskLeader calls the leader's method until it answers, or ctx ends.
	AskLeader func(ctx context.Context, method uint16, req []byte) ([]byte, error)
	// Deadlock returns 40P01 where a transaction that waits for an advisory lock waits, over others, for itself,
	// and has to give way. waits are all who wait for advisory locks.
	Deadlock func(ctx context.Context, waiter object.TransactionID, waits []Wait) error
	// End ends a session of this node whose locks others may get.
	End func(pid uint32, reason *pgerror.Error)
	// Lease is after what time the locks of a silent node's sessions are given to others. The node ends these
	// sessions somewhat earlier. Default: 7 s.
	Lease time.Duration
	// Most bounds the locks of all sessions. Default: 16384. (PostgreSQL has room for some 6,400 of all kinds.)
	Most   int
	Logger *slog.Logger // nil: discarded
}

// nodeLease is how long the locks of a node's sessions are theirs after the leader was last told of them.
func (c *Config) nodeLease() time.Duration { return c.Lease * 5 / 7 }

// tellEvery is how often the leader is told what sessions hold.
func (c *Config) tellEvery() time.Duration { return c.Lease / 7 }

// Locks are the advisory locks of a node's sessions.
type Locks struct {
	cfg     Config
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	news    chan struct{} // of one place: the leader should hear soon

	mu      sync.Mutex // guards what follows, and fields of holders
	holders map[object.TransactionID]*Holder
	opened  uint64
	reports uint64
	left    int       // reports that are wanted still where there are no holders
	told    time.Time // when the leader was last told, or asked
	term    uint64    // of the last leader that has asked what sessions hold
}

// New registers the methods, and tells the leader what sessions hold until Close.
func New(cfg Config) (*Locks, error) {
	if cfg.Transport == nil || cfg.Nodes == nil || cfg.Leads == nil || cfg.Confirm == nil || cfg.AskLeader == nil || cfg.Deadlock == nil || cfg.End == nil {
		return nil, errors.New("advisory: a field of the configuration is missing")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Lease <= 0 {
		cfg.Lease = 7 * time.Second
	}
	if cfg.Most <= 0 {
		cfg.Most = 1 << 14
	}
	l := &Locks{cfg: cfg, news: make(chan struct{}, 1), holders: make(map[object.TransactionID]*Holder), opened: 1 << 63}
	l.ctx, l.stop = context.WithCancel(context.Background())
	newLeader(cfg)
	cfg.Transport.Handle(methodRecall, l.handleRecall)
	l.running.Go(l.tell)
	return l, nil
}

// Close ends what runs in the background. Sessions are closed before.
func (l *Locks) Close() {
	l.stop()
	l.running.Wait()
}

// List lists the locks of all nodes.
func (l *Locks) List(ctx context.Context) (list []Entry, err error) {
	err = l.ask(ctx, methodList, &list)
	return list, err
}

// Waits lists who waits for whom.
func (l *Locks) Waits(ctx context.Context) (list []Wait, err error) {
	err = l.ask(ctx, methodWaits, &list)
	return list, err
}

func (l *Locks) ask(ctx context.Context, method uint16, into any) error {
	b, err := l.cfg.AskLeader(ctx, method, nil)
	if err != nil {
		return err
	}
	return format.Unmarshal(b, into)
}

// handleRecall tells a new leader what sessions hold. What an earlier one has granted and they do not know of
// yet does not count any more.
func (l *Locks) handleRecall(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	var term uint64
	if err := format.Unmarshal(req, &term); err != nil {
		return nil, err
	}
	l.mu.Lock()
	l.term = max(l.term, term)
	l.mu.Unlock()
	return json.Marshal(l.report())
}

// report says what the node's sessions hold.
func (l *Locks) report() *report {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reports++
	r := &report{Incarnation: l.cfg.Incarnation, Number: l.reports, Opened: l.opened}
	for _, h := range l.holders {
		s := sessionLocks{Session: h.session, Busy: h.busy}
		for key, mode := range h.held {
			s.Held = append(s.Held, Lock{key, mode})
		}
		r.Sessions = append(r.Sessions, s)
	}
	return r
}

// tell has the leader know what sessions hold.
func (l *Locks) tell() {
	ticker := time.NewTicker(l.cfg.tellEvery())
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-l.news:
			select { // more may follow
			case <-time.After(tellSoon):
			case <-l.ctx.Done():
			}
		case <-l.ctx.Done():
			return
		}
		l.mu.Lock()
		wanted := l.left > 0
		l.mu.Unlock()
		if wanted {
			l.tellOnce()
		}
	}
}

func (l *Locks) tellOnce() {
	l.mu.Lock()
	until := l.told.Add(l.cfg.nodeLease())
	l.mu.Unlock()
	asked := time.Now()
	ctx, cancel := context.WithTimeout(l.ctx, max(l.cfg.tellEvery()/10, min(l.cfg.tellEvery(), until.Sub(asked))))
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
		l.heard(asked)
		if len(r.Sessions) == 0 {
			l.left--
		}
		for _, id := range lost {
			l.lose(l.holders[id])
		}
	} else if l.ctx.Err() == nil && time.Since(l.told) >= l.cfg.nodeLease() {
		for _, h := range l.holders {
			l.lose(h)
		}
	}
}

// heard notes that the leader was told, or asked, at that time. Where it had not been for Config.Lease, as when this
// process was stopped, others may have got the locks, and given them back since. mu is held.
func (l *Locks) heard(asked time.Time) {
	if time.Since(l.told) >= l.cfg.Lease {
		for _, h := range l.holders {
			l.lose(h)
		}
	}
	if asked.After(l.told) {
		l.told = asked
	}
}

var errLost = pgerror.New(pgerror.AdminShutdown, "terminating connection because its advisory locks were lost").
	WithDetail("This node was out of reach of the others for too long.")

// lose ends a session that has locks which others may get. mu is held.
func (l *Locks) lose(h *Holder) {
	if h != nil && len(h.held) > 0 {
		clear(h.held)
		h.lost = true
		l.cfg.Logger.Warn("a session is ended: its advisory locks are lost", "pid", h.session.PID)
		l.running.Go(func() { l.cfg.End(h.session.PID, errLost) })
	}
}

package notify

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Notification is a message that a session has sent with NOTIFY.
type Notification struct {
	PID      uint32     `json:"pid"` // process ID of the sending session
	Channel  string     `json:"channel"`
	Payload  string     `json:"payload"`
	Database object.OID `json:"database,omitempty"` // only sessions in this database receive it; 0 is the initial one
}

// topic identifies a channel within a database.
type topic struct {
	database object.OID
	channel  string
}

// Transport is the subset of the cluster transport that this package uses.
type Transport interface {
	Node() object.NodeID
	Handle(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
}

// Config configures a Broker. Transport and Terminate are required.
type Config struct {
	Transport   Transport
	Incarnation uint64 // increases with each restart of this node
	// Nodes is the initial argument of Broker.SetNodes.
	Nodes []object.NodeID
	// Informed lists the nodes that are known to have had this node in their member lists when it started.
	Informed []object.NodeID
	// Has reports whether the cluster has a feature. If it is nil, the cluster has none.
	Has func(format.Feature) bool
	// Terminate terminates a local session that has missed notifications.
	Terminate func(pid uint32, reason *pgerror.Error)
	Logger    *slog.Logger // if nil, log output is discarded
}

// Broker sends this node's notifications to all nodes, and delivers notifications to this node's listening
// sessions.
type Broker struct {
	cfg        Config
	ctx        context.Context
	stop       context.CancelFunc
	running    sync.WaitGroup
	queueLimit int // maximum queued bytes per peer; normally maxQueued

	largeSendMu sync.Mutex // serializes large sends, so that they fit into the peers' queues
	sendMu      sync.Mutex // makes all nodes see sends in the same order; acquired before mu

	// sendMu guards these fields.
	peers         []*peer                  // the other nodes; replaced, never modified
	sent          uint64                   // number of notifications that this node has sent
	active        map[object.OID]*activity // by database; see watch.go
	announcements uint64                   // number of times that active was sent
	beating       bool                     // sendHeartbeats is running

	mu           sync.Mutex // guards the fields below and the state of all Listeners
	channels     map[topic][]*Listener
	listeners    map[*Listener]struct{}
	lastReceived map[object.NodeID]streamPosition
	watched      map[object.NodeID]*watchedSender
	delivered    uint64
}

// streamPosition identifies the last notification that was received from a node.
type streamPosition struct{ Incarnation, Number uint64 }

// New returns a Broker and registers the RPC handler that receives notifications from other nodes.
func New(cfg Config) (*Broker, error) {
	if cfg.Transport == nil || cfg.Terminate == nil {
		return nil, errors.New("notify: a required configuration field is missing")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	c := &Broker{
		cfg: cfg, queueLimit: maxQueued, channels: make(map[topic][]*Listener), listeners: make(map[*Listener]struct{}), lastReceived: make(map[object.NodeID]streamPosition),
		active: make(map[object.OID]*activity), watched: make(map[object.NodeID]*watchedSender),
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.SetNodes(cfg.Nodes)
	cfg.Transport.Handle(methodDeliver, c.handleDeliver)
	return c, nil
}

// SetNodes replaces the nodes that receive this node's notifications. If notifications were sent before, a new node is
// told that it has missed them.
func (c *Broker) SetNodes(nodes []object.NodeID) {
	c.sendMu.Lock()
	defer c.sendMu.Unlock()
	var peers []*peer
	for _, p := range c.peers {
		if slices.Contains(nodes, p.node) {
			peers = append(peers, p)
		} else {
			p.remove()
		}
	}
	for _, node := range nodes {
		if node == c.cfg.Transport.Node() || slices.ContainsFunc(peers, func(p *peer) bool { return p.node == node }) {
			continue
		}
		p := &peer{node: node, last: c.sent, late: c.sent > 0, dropped: make(map[object.OID]uint64)}
		if peers = append(peers, p); p.late {
			p.add(c, nil)
		}
	}
	c.peers = peers
}

// Close stops the background goroutines. All Listeners must be closed first.
func (c *Broker) Close() {
	c.resign()
	c.sendMu.Lock() // SetNodes starts no goroutine after this
	c.stop()
	c.sendMu.Unlock()
	c.stopWatching()
	c.running.Wait()
}

const (
	// smallSendTimeout is how long Send waits for other nodes if it sends at most smallSendBytes.
	smallSendTimeout = time.Second
	// smallSendBytes is the size up to which a send counts as small. It fits the largest single notification.
	smallSendBytes = 8 << 10
)

// Send delivers notifications to the listeners on all nodes. It returns when all reachable nodes have received
// them, so later notifications are ordered after them on every node. The caller cannot cancel the wait, because
// this backpressure keeps the queues short.
func (c *Broker) Send(list []Notification) {
	bytes := 0
	for i := range list {
		bytes += size(&list[i])
	}
	ctx := c.ctx
	if bytes > smallSendBytes {
		c.largeSendMu.Lock()
		defer c.largeSendMu.Unlock()
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, smallSendTimeout)
		defer cancel()
	}
	c.sendMu.Lock()
	c.mu.Lock()
	c.deliver(list)
	c.mu.Unlock()
	c.sent += uint64(len(list))
	peers, last := c.peers, c.sent
	for _, p := range peers {
		p.add(c, list)
	}
	c.sendMu.Unlock()
	for _, p := range peers {
		p.waitUntil(ctx, func() bool { return p.first() > last })
	}
}

// deliver queues notifications for this node's listening sessions. The caller must hold mu.
func (c *Broker) deliver(list []Notification) {
	runs := make(map[topic]*channelBatch)
	for _, n := range list {
		to := topic{n.Database, n.Channel}
		if len(c.channels[to]) == 0 {
			continue
		}
		r := runs[to]
		if r == nil {
			r = new(channelBatch)
			runs[to] = r
		}
		c.delivered++
		r.list, r.bytes = append(r.list, numberedNotification{n, c.delivered}), r.bytes+size(&n)
	}
	for to, r := range runs {
		for _, l := range c.channels[to] {
			l.add(r)
		}
	}
}

// channelBatch holds the notifications of one delivery for one channel. All listeners on the channel share it.
type channelBatch struct {
	list  []numberedNotification
	bytes int
}

// numberedNotification is a notification with its position in the order in which this node delivers or sends them.
type numberedNotification struct {
	Notification
	number uint64
}

// handleDeliver receives notifications from another node. It skips duplicates, and terminates the affected
// listeners if it detects a gap.
func (c *Broker) handleDeliver(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	var d delivery
	if err := format.Unmarshal(req, &d); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	last, known := c.lastReceived[from]
	if known && last.Incarnation > d.Incarnation {
		return nil, nil // sent before the sender restarted
	}
	next := streamPosition{d.Incarnation, d.First + uint64(len(d.List)) - 1}
	if known && last.Incarnation == d.Incarnation {
		if d.First > last.Number+1 {
			c.terminateListeners(errMissed, d.Overflowed...)
		}
		d.List = d.List[min(uint64(len(d.List)), max(last.Number+1, d.First)-d.First):]
		next.Number = max(next.Number, last.Number)
	} else if d.Late && !slices.Contains(c.cfg.Informed, from) {
		c.terminateListeners(errMissed)
	}
	c.lastReceived[from] = next
	c.watch(from, &d)
	c.deliver(d.List)
	return nil, nil
}

var (
	errMissed = pgerror.New(pgerror.AdminShutdown, "terminating connection because notifications were lost").
			WithDetail("This node was unreachable from another node for too long, or the outcome of a commit is unknown.")
	errChannels = pgerror.New(pgerror.AdminShutdown, "terminating connection because there is not enough memory for its LISTEN channels")
	errBehind   = pgerror.New(pgerror.AdminShutdown, "terminating connection because of too many pending notifications").
			WithHint("Notifications are only delivered while the session is outside a transaction.")
)

// terminateListeners terminates every session that listens on a channel in the given databases, or in any if none is
// given. The caller must hold mu.
func (c *Broker) terminateListeners(reason *pgerror.Error, databases ...object.OID) {
	for l := range c.listeners {
		if len(l.listening) > 0 && (len(databases) == 0 || slices.Contains(databases, l.database)) {
			l.end(reason)
		}
	}
}

// Listener holds the channels that a session listens on and its pending notifications.
type Listener struct {
	c        *Broker
	pid      uint32
	database object.OID
	wake     func()

	// Broker.mu guards the fields below.
	listening     map[string]uint64 // maps each channel to its position in LISTEN order
	begun         uint64
	channelMemory memory.Reservation // accounts for the memory of the listening map
	pending       []*channelBatch
	count, bytes  int // number and size of the pending notifications
	memory        memory.Reservation
	ended         bool
}

// Open returns a new Listener for a session. The caller must close the Listener. database is 0 for the initial
// database. The Listener takes ownership of account, because senders charge notifications to that account from their
// own goroutines. The callback wake is called when notifications become pending. It must not block or call the
// Listener.
func (c *Broker) Open(pid uint32, database object.OID, account *memory.Account, wake func()) *Listener {
	l := &Listener{
		c: c, pid: pid, database: database, wake: wake, listening: make(map[string]uint64),
		channelMemory: memory.Reservation{Account: account}, memory: memory.Reservation{Account: account},
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners[l] = struct{}{}
	return l
}

// Close stops listening on all channels and releases the Listener's memory.
func (l *Listener) Close() {
	l.Unlisten("")
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	delete(l.c.listeners, l)
	l.drop()
	l.memory.Account.Close()
}

const (
	// channelBytes is the memory overhead of listening on one channel, excluding its name.
	channelBytes = 200
	// guaranteedBytes is the memory that a session can use for its channels even if the node's budget is exhausted.
	// The session has a separate allowance of the same size for its pending notifications.
	guaranteedBytes = 16 << 10
)

// reserve adds bytes to h without waiting and reports whether it succeeded.
func reserve(h *memory.Reservation, bytes int) bool {
	if h.Bytes()+int64(bytes) > guaranteedBytes {
		return h.Try(int64(bytes))
	}
	h.ForceAdd(int64(bytes))
	return true
}

// Listen subscribes the session to future notifications on a channel.
func (l *Listener) Listen(channel string) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if _, on := l.listening[channel]; on {
		return
	}
	if !reserve(&l.channelMemory, channelBytes+len(channel)) { // the transaction has already committed, so it cannot return an error
		l.end(errChannels)
		return
	}
	channel = strings.Clone(channel) // do not retain the client's message buffer
	l.listening[channel] = l.begun
	l.begun++
	to := topic{l.database, channel}
	l.c.channels[to] = append(l.c.channels[to], l)
}

// Unlisten unsubscribes the session from a channel, or from all channels if channel is empty.
func (l *Listener) Unlisten(channel string) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if channel != "" {
		l.leave(channel)
		return
	}
	for name := range l.listening {
		l.leave(name)
	}
}

// leave unsubscribes the session from one channel. The caller must hold mu.
func (l *Listener) leave(channel string) {
	if _, on := l.listening[channel]; !on {
		return
	}
	delete(l.listening, channel)
	_ = l.channelMemory.Add(context.Background(), -int64(channelBytes+len(channel))) // releasing memory cannot fail
	to := topic{l.database, channel}
	left := slices.DeleteFunc(l.c.channels[to], func(other *Listener) bool { return other == l })
	if l.c.channels[to] = left; len(left) == 0 {
		delete(l.c.channels, to)
	}
}

// Channels returns the channels that the session listens on, in the order in which it subscribed to them.
func (l *Listener) Channels() []string {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	return slices.SortedFunc(maps.Keys(l.listening), func(a, b string) int { return cmp.Compare(l.listening[a], l.listening[b]) })
}

// Take removes the pending notifications and passes them to the callback in order. Their memory stays charged until
// Take returns, because the callback can block on a client that does not read.
func (l *Listener) Take(each func(Notification)) {
	l.c.mu.Lock()
	runs, held := l.pending, memory.Reservation{Account: l.memory.Account}
	held.TakeOver(&l.memory)
	l.drop()
	l.c.mu.Unlock()
	if len(runs) == 0 {
		return
	}
	var list []*numberedNotification
	for _, r := range runs {
		for i := range r.list {
			list = append(list, &r.list[i])
		}
	}
	slices.SortFunc(list, func(a, b *numberedNotification) int { return cmp.Compare(a.number, b.number) })
	for _, n := range list {
		each(n.Notification)
	}
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	held.Release()
}

func (l *Listener) drop() {
	l.pending, l.count, l.bytes = nil, 0, 0
	l.memory.Release()
}

// add queues notifications until the session calls Take. The caller must hold mu.
func (l *Listener) add(r *channelBatch) {
	if l.ended {
		return
	}
	if l.count+len(r.list) > maxEvents || l.bytes+r.bytes > 2*maxEventBytes || !reserve(&l.memory, r.bytes) {
		l.end(errBehind)
		return
	}
	l.pending, l.count, l.bytes = append(l.pending, r), l.count+len(r.list), l.bytes+r.bytes
	if len(l.pending) == 1 {
		l.wake()
	}
}

// end terminates the session. The caller must hold mu.
func (l *Listener) end(reason *pgerror.Error) {
	if l.ended {
		return
	}
	l.ended = true
	l.drop()
	l.c.cfg.Logger.Warn("terminating listening session", "pid", l.pid, "reason", reason.Message)
	go l.c.cfg.Terminate(l.pid, reason)
}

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
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Notification is what a session has said to those who listen.
type Notification struct {
	PID      uint32     `json:"pid"` // of who has said it
	Channel  string     `json:"channel"`
	Payload  string     `json:"payload"`
	Database object.OID `json:"database,omitempty"` // only sessions in it hear; 0: the first one
}

// topic is a channel of one database.
type topic struct {
	database object.OID
	channel  string
}

// Transport is what this package needs of the cluster transport.
type Transport interface {
	Node() object.NodeID
	Handle(method uint16, h func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error))
	Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error)
}

// Config says who the nodes are. All fields but Logger are needed.
type Config struct {
	Transport   Transport
	Incarnation uint64 // of this node: it grows with each start
	Nodes       []object.NodeID
	// End ends a session of this node that has missed something.
	End    func(pid uint32, reason *pgerror.Error)
	Logger *slog.Logger // nil: discarded
}

// Channels are those that the sessions of this node listen to.
type Channels struct {
	cfg     Config
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	peers   []*peer // the other nodes
	queued  int     // bytes that may wait for each of them: maxQueued

	large   sync.Mutex // who sends much: one at a time, so that the queues have room for it
	sending sync.Mutex // who sends; it is taken before mu: all nodes get the same order

	mu        sync.Mutex // guards what follows, and listeners
	channels  map[topic][]*Listener
	listeners map[*Listener]struct{}
	heard     map[object.NodeID]position
	delivered uint64
}

// position is the last notification that came from a node.
type position struct{ Incarnation, Number uint64 }

// New registers the method by which nodes tell each other.
func New(cfg Config) (*Channels, error) {
	if cfg.Transport == nil || cfg.End == nil {
		return nil, errors.New("notify: a field of the configuration is missing")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Channels{
		cfg: cfg, queued: maxQueued, channels: make(map[topic][]*Listener), listeners: make(map[*Listener]struct{}), heard: make(map[object.NodeID]position),
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	for _, node := range cfg.Nodes {
		if node != cfg.Transport.Node() {
			c.peers = append(c.peers, &peer{node: node, acknowledged: make(chan struct{})})
		}
	}
	cfg.Transport.Handle(methodDeliver, c.handleDeliver)
	return c, nil
}

// Close ends what runs in the background. Sessions are closed before.
func (c *Channels) Close() {
	c.stop()
	c.running.Wait()
}

const (
	// sendPatience bounds how long Send waits for other nodes, where little is sent.
	sendPatience = time.Second
	// littleBytes has room for the largest notification.
	littleBytes = 8 << 10
)

// Send hands notifications to all who listen, on all nodes. It returns when the nodes that are within reach have
// them, so that what is sent after that comes after them everywhere. Nothing ends it before: the queues are short
// because those wait who fill them.
func (c *Channels) Send(list []Notification) {
	bytes := 0
	for i := range list {
		bytes += size(&list[i])
	}
	ctx := c.ctx
	if bytes > littleBytes {
		c.large.Lock()
		defer c.large.Unlock()
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, sendPatience)
		defer cancel()
	}
	c.sending.Lock()
	c.mu.Lock()
	c.deliver(list)
	c.mu.Unlock()
	last := make([]uint64, len(c.peers))
	for i, p := range c.peers {
		last[i] = p.add(c, list)
	}
	c.sending.Unlock()
	for i, p := range c.peers {
		p.wait(ctx, last[i])
	}
}

// deliver hands notifications to sessions of this node. mu is held.
func (c *Channels) deliver(list []Notification) {
	runs := make(map[topic]*run)
	for _, n := range list {
		to := topic{n.Database, n.Channel}
		if len(c.channels[to]) == 0 {
			continue
		}
		r := runs[to]
		if r == nil {
			r = new(run)
			runs[to] = r
		}
		c.delivered++
		r.list, r.bytes = append(r.list, numbered{n, c.delivered}), r.bytes+size(&n)
	}
	for to, r := range runs {
		for _, l := range c.channels[to] {
			l.add(r)
		}
	}
}

// run is the notifications of one delivery and channel. All who listen share it.
type run struct {
	list  []numbered
	bytes int
}

// numbered is a notification with its place among all that were delivered.
type numbered struct {
	Notification
	number uint64
}

// handleDeliver takes notifications that another node sends.
func (c *Channels) handleDeliver(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	var d delivery
	if err := format.Unmarshal(req, &d); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	last, known := c.heard[from]
	if known && last.Incarnation > d.Incarnation {
		return nil, nil // it comes late
	}
	next := position{d.Incarnation, d.First + uint64(len(d.List)) - 1}
	if known && last.Incarnation == d.Incarnation {
		if d.First > last.Number+1 {
			c.loseAll()
		}
		d.List = d.List[min(uint64(len(d.List)), max(last.Number+1, d.First)-d.First):]
		next.Number = max(next.Number, last.Number)
	}
	c.heard[from] = next
	c.deliver(d.List)
	return nil, nil
}

var (
	errMissed = pgerror.New(pgerror.AdminShutdown, "terminating connection because notifications were lost").
			WithDetail("This node was out of reach of another one for too long.")
	errChannels = pgerror.New(pgerror.AdminShutdown, "terminating connection because there is no memory for the channels that it listens to")
	errBehind   = pgerror.New(pgerror.AdminShutdown, "terminating connection because of too many notifications that were not taken").
			WithHint("A session gets its notifications when it is in no transaction.")
)

// loseAll ends all sessions that listen. mu is held.
func (c *Channels) loseAll() {
	for l := range c.listeners {
		if len(l.on) > 0 {
			l.end(errMissed)
		}
	}
}

// Listener has the channels that a session listens to, and what has come.
type Listener struct {
	c        *Channels
	pid      uint32
	database object.OID
	wake     func()

	// Channels.mu guards what follows.
	on           map[string]uint64 // channels, and how many the session had begun to listen to before
	begun        uint64
	room         memory.Hold // of on
	come         []*run
	count, bytes int // of what has come
	memory       memory.Hold
	ended        bool
}

// Open makes the listener of a session in a database (0: the first one), which has to be closed.
// Its account is its own: others add to it what they say.
// wake is called when something has come; it must not block, nor call the listener.
func (c *Channels) Open(pid uint32, database object.OID, account *memory.Account, wake func()) *Listener {
	l := &Listener{
		c: c, pid: pid, database: database, wake: wake, on: make(map[string]uint64),
		room: memory.Hold{Account: account}, memory: memory.Hold{Account: account},
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners[l] = struct{}{}
	return l
}

// Close forgets the listener.
func (l *Listener) Close() {
	l.Unlisten("")
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	delete(l.c.listeners, l)
	l.drop()
	l.memory.Account.Close()
}

const (
	// channelBytes is what it takes to listen to a channel, beside its name.
	channelBytes = 200
	// alwaysBytes is what a session has for its channels, and for what comes, where others have taken all memory.
	alwaysBytes = 16 << 10
)

// reserve takes memory, and reports whether there was some.
func reserve(h *memory.Hold, bytes int) bool {
	if h.Bytes()+int64(bytes) > alwaysBytes {
		return h.Try(int64(bytes))
	}
	h.Count(int64(bytes))
	return true
}

// Listen has the session hear what is said on a channel from now on.
func (l *Listener) Listen(channel string) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if _, on := l.on[channel]; on {
		return
	}
	if !reserve(&l.room, channelBytes+len(channel)) { // the transaction is committed: it cannot fail
		l.end(errChannels)
		return
	}
	channel = strings.Clone(channel) // it outlives the message
	l.on[channel] = l.begun
	l.begun++
	to := topic{l.database, channel}
	l.c.channels[to] = append(l.c.channels[to], l)
}

// Unlisten ends that; without a name, for all channels.
func (l *Listener) Unlisten(channel string) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if channel != "" {
		l.leave(channel)
		return
	}
	for name := range l.on {
		l.leave(name)
	}
}

// leave ends to listen to a channel. mu is held.
func (l *Listener) leave(channel string) {
	if _, on := l.on[channel]; !on {
		return
	}
	delete(l.on, channel)
	_ = l.room.Add(context.Background(), -int64(channelBytes+len(channel))) // that cannot fail
	to := topic{l.database, channel}
	left := slices.DeleteFunc(l.c.channels[to], func(other *Listener) bool { return other == l })
	if l.c.channels[to] = left; len(left) == 0 {
		delete(l.c.channels, to)
	}
}

// Channels lists what the session listens to, in the order in which it began to.
func (l *Listener) Channels() []string {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	return slices.SortedFunc(maps.Keys(l.on), func(a, b string) int { return cmp.Compare(l.on[a], l.on[b]) })
}

// Take calls each for what has come since it was called last, in order. That keeps its memory meanwhile: the client may not read.
func (l *Listener) Take(each func(Notification)) {
	l.c.mu.Lock()
	runs, held := l.come, memory.Hold{Account: l.memory.Account}
	held.TakeOver(&l.memory)
	l.drop()
	l.c.mu.Unlock()
	if len(runs) == 0 {
		return
	}
	var list []*numbered
	for _, r := range runs {
		for i := range r.list {
			list = append(list, &r.list[i])
		}
	}
	slices.SortFunc(list, func(a, b *numbered) int { return cmp.Compare(a.number, b.number) })
	for _, n := range list {
		each(n.Notification)
	}
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	held.Release()
}

func (l *Listener) drop() {
	l.come, l.count, l.bytes = nil, 0, 0
	l.memory.Release()
}

// add keeps notifications until the session takes them. mu is held.
func (l *Listener) add(r *run) {
	if l.ended {
		return
	}
	if l.count+len(r.list) > maxEvents || l.bytes+r.bytes > 2*maxEventBytes || !reserve(&l.memory, r.bytes) {
		l.end(errBehind)
		return
	}
	l.come, l.count, l.bytes = append(l.come, r), l.count+len(r.list), l.bytes+r.bytes
	if len(l.come) == 1 {
		l.wake()
	}
}

// end ends the session. mu is held.
func (l *Listener) end(reason *pgerror.Error) {
	if l.ended {
		return
	}
	l.ended = true
	l.drop()
	l.c.cfg.Logger.Warn("a session that listens is ended", "pid", l.pid, "reason", reason.Message)
	go l.c.cfg.End(l.pid, reason)
}

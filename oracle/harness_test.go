package oracle

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/state"
)

// memoryGroup is an in-memory stand-in for a Raft group with one replica. It applies proposals immediately.
type memoryGroup struct {
	t       testing.TB
	space   *storage.Space
	machine *state.Machine

	mu      sync.Mutex
	index   uint64
	leading bool
	watch   []chan replication.Role
	log     [][][]byte // the commands of each entry
	// before and after are called before and after a command is applied. If one returns an error, Propose returns
	// that error.
	before, after func(c state.Command) error
	uncommitted   bool // the state machine is not told that its entries are stored
}

// newGroup returns a memoryGroup with a new state machine on an in-memory store.
func newGroup(t testing.TB) *memoryGroup {
	t.Helper()
	store, err := storage.Open("oracle", storage.Options{FS: storage.NewMemFS()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	space, err := store.Space(object.OracleRaftGroup)
	if err != nil {
		t.Fatal(err)
	}
	g := &memoryGroup{t: t, space: space, leading: true}
	g.restart()
	return g
}

// restart replaces the state machine with a new one that is loaded from the store.
func (g *memoryGroup) restart() {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.machine = state.NewMachine()
	if err := g.machine.Open(g.space); err != nil {
		g.t.Fatal(err)
	}
}

// apply applies commands as one log entry and returns their results.
func (g *memoryGroup) apply(commands ...state.Command) []any {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.applyLocked(commands...)
}

func (g *memoryGroup) applyLocked(commands ...state.Command) []any {
	g.index++
	e := replication.Entry{Index: g.index, Term: 1}
	for _, c := range commands {
		e.Commands = append(e.Commands, state.EncodeCommand(c))
	}
	g.log = append(g.log, e.Commands)
	b := g.space.NewBatch()
	defer b.Close()
	results, err := g.machine.Apply(e, b)
	if err != nil {
		panic(fmt.Sprintf("apply: %v", err))
	}
	if err := b.Commit(storage.NoSync); err != nil {
		panic(fmt.Sprintf("commit: %v", err))
	}
	if !g.uncommitted {
		g.machine.Committed(g.index)
	}
	return results
}

func (g *memoryGroup) Propose(ctx context.Context, cmd []byte) (any, error) {
	c, err := state.DecodeCommand(cmd)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.leading {
		return nil, &transport.NotLeader{}
	}
	if g.before != nil {
		if err := g.before(c); err != nil {
			return nil, err
		}
	}
	result := g.applyLocked(c)[0]
	if g.after != nil {
		if err := g.after(c); err != nil {
			return nil, err
		}
	}
	return result, ctx.Err()
}

func (g *memoryGroup) Read(_ context.Context, fn func() error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.leading {
		return &transport.NotLeader{}
	}
	return fn()
}

func (g *memoryGroup) Timestamp() hlc.Timestamp { return 0 }

func (g *memoryGroup) AdvanceClock(context.Context, hlc.Timestamp) error { return nil }

func (g *memoryGroup) Role() replication.Role {
	g.mu.Lock()
	defer g.mu.Unlock()
	return replication.Role{Leading: g.leading, Leader: "a", Term: 1}
}

func (g *memoryGroup) Roles() (<-chan replication.Role, func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	ch := make(chan replication.Role, 16)
	ch <- replication.Role{Leading: g.leading, Leader: "a", Term: 1}
	g.watch = append(g.watch, ch)
	return ch, func() {}
}

// loseLocked makes the replica lose its leadership. The caller must hold mu.
func (g *memoryGroup) loseLocked() {
	g.leading = false
	for _, ch := range g.watch {
		ch <- replication.Role{}
	}
	g.watch = nil
}

func (g *memoryGroup) lose() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.loseLocked()
}

// win restarts the state machine from the store, makes the replica the leader and removes the hooks.
func (g *memoryGroup) win() {
	g.restart()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leading = true
	g.before, g.after = nil, nil
}

// memoryTransport is an in-memory transport for a single-node cluster.
type memoryTransport struct {
	mu       sync.Mutex
	handlers map[uint16]func(context.Context, object.NodeID, []byte) ([]byte, error)
	streams  map[string]func(context.Context, object.NodeID, net.Conn)
	calls    map[uint16]int
	hold     chan struct{} // if not nil, calls block on this channel
	fed      atomic.Int64  // the number of streams on which the oracle has sent a frame
}

func newTransport() *memoryTransport {
	return &memoryTransport{
		handlers: make(map[uint16]func(context.Context, object.NodeID, []byte) ([]byte, error)),
		streams:  make(map[string]func(context.Context, object.NodeID, net.Conn)),
		calls:    make(map[uint16]int),
	}
}

func (m *memoryTransport) Node() object.NodeID { return "a" }

func (m *memoryTransport) Handle(method uint16, h func(context.Context, object.NodeID, []byte) ([]byte, error)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.handlers[method] = h
}

func (m *memoryTransport) HandleStream(name string, h func(context.Context, object.NodeID, net.Conn)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams[name] = h
}

func (m *memoryTransport) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	m.mu.Lock()
	h, hold := m.handlers[method], m.hold
	m.calls[method]++
	m.mu.Unlock()
	if hold != nil {
		select {
		case <-hold:
		case <-ctx.Done():
			return nil, transport.ErrInterrupted
		}
	}
	if h == nil || to != "a" {
		return nil, transport.ErrUnreachable
	}
	return h(ctx, "a", req)
}

func (m *memoryTransport) count(method uint16) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.calls[method]
}

func (m *memoryTransport) DialStream(_ context.Context, to object.NodeID, name string) (net.Conn, error) {
	m.mu.Lock()
	h := m.streams[name]
	m.mu.Unlock()
	if h == nil || to != "a" {
		return nil, transport.ErrUnreachable
	}
	near, far := net.Pipe()
	go h(context.Background(), "a", &firstWrite{Conn: far, then: func() { m.fed.Add(1) }})
	return near, nil
}

// firstWrite is a connection that calls a function at its first write.
type firstWrite struct {
	net.Conn
	once sync.Once
	then func()
}

func (c *firstWrite) Write(b []byte) (int, error) {
	c.once.Do(c.then)
	return c.Conn.Write(b)
}

// oracleUnderTest is a complete oracle with a simulated network and simulated partitions.
type oracleUnderTest struct {
	t          testing.TB
	group      *memoryGroup
	partitions *memoryPartitions
	transport  *memoryTransport
	service    *Service
	client     *Client
	cache      *Cache
	budget     int64                    // ServiceConfig.CatalogBytes
	batch      int                      // objects per move batch; 0 means the default
	lost       func(o *oracleUnderTest) // if not nil, called during each leader change
}

// startOracle starts an oracle with four partitions that have been given their hash slots.
func startOracle(t testing.TB) *oracleUnderTest {
	t.Helper()
	return startOracleOfVersion(t, format.Version)
}

func startOracleOfVersion(t testing.TB, version int) *oracleUnderTest {
	t.Helper()
	o := &oracleUnderTest{t: t, group: newGroup(t), partitions: newPartitions(4), transport: newTransport()}
	o.startService()
	var err error
	if o.client, err = NewClient(ClientConfig{Transport: o.transport, Nodes: onlyNodeA}); err != nil {
		t.Fatal(err)
	}
	if o.cache, err = NewCache(CacheConfig{}, o.client); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { o.cache.Close(); o.service.Close() })
	ctx := o.ctx()
	if err := o.client.Initialise(ctx, fourPartitions(), catalog.Cluster{Version: version, Revision: 1}); err != nil {
		t.Fatal(err)
	}
	if err := o.cache.Refresh(ctx); err != nil {
		t.Fatal(err)
	}
	o.awaitSubscribers(1)
	return o
}

// awaitSubscribers waits until the oracle has accepted n subscriptions. A cache subscribes in the background, and
// does not receive the location updates that precede its subscription.
func (o *oracleUnderTest) awaitSubscribers(n int64) {
	o.t.Helper()
	poll.Until(o.t, "the cache has subscribed", func() bool { return o.transport.fed.Load() >= n })
}

func (o *oracleUnderTest) startService() {
	o.t.Helper()
	var err error
	o.service, err = NewService(ServiceConfig{Transport: o.transport, Sweep: -1, Heartbeat: 50 * time.Millisecond, MoveBatch: o.batch, CatalogBytes: o.budget}, o.group.machine, o.group, o.partitions)
	if err != nil {
		o.t.Fatal(err)
	}
}

// changeLeader stops the current leader and starts a new one from the stored state.
func (o *oracleUnderTest) changeLeader() {
	o.group.lose()
	o.service.Close()
	o.group.win()
	if o.lost != nil {
		o.lost(o)
	}
	o.startService()
}

func (o *oracleUnderTest) ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	o.t.Cleanup(cancel)
	return ctx
}

func fourPartitions() []catalog.Partition {
	var partitions []catalog.Partition
	for p := object.PartitionID(1); p <= 4; p++ {
		partitions = append(partitions, catalog.Partition{ID: p, Replicas: []object.NodeID{"a"}})
	}
	return partitions
}

// tableSpec returns the specification of a table with a bigint key. If static is true, rows are placed by hash.
// Otherwise they have directory entries.
func tableSpec(name string, static bool) catalog.TableSpec {
	policy := "list"
	if static {
		policy = "hash"
	}
	return catalog.TableSpec{Table: &catalog.Table{
		Schema: catalog.PublicSchema, Name: name,
		Columns: []catalog.Column{
			{Name: "id", Type: datum.Int8, NotNull: true},
			{Name: "v", Type: datum.Text},
		},
		PrimaryKey: []int{0}, KeyName: name + "_pkey",
		Placement: catalog.Placement{Policy: policy, Static: static},
	}}
}

// idOf returns the ID of the row with the given key in a table.
func idOf(t testing.TB, table object.TableID, key int64) object.ID {
	t.Helper()
	b, err := datum.AppendKey(nil, datum.NewInt(key), datum.Int8)
	if err != nil {
		t.Fatal(err)
	}
	return object.NewID(table, b)
}

var errInjected = fmt.Errorf("injected failure: %w", transport.ErrInterrupted)

// Prefixes of the oracle's stored keys. TestFormatOfRecords in package state ensures that they never change.
const (
	catalogEntryPrefix     = 'e'
	directoryPrefix        = 'd'
	placementHistoryPrefix = 'p'
)

// scan calls fn for each stored key with the given prefix.
func (g *memoryGroup) scan(prefix byte, fn func(key, value []byte)) {
	g.t.Helper()
	it, err := g.space.NewIterator([]byte{prefix}, []byte{prefix + 1})
	if err != nil {
		g.t.Fatal(err)
	}
	for ok := it.First(); ok; ok = it.Next() {
		fn(it.Key(), it.Value())
	}
	if err := it.Close(); err != nil {
		g.t.Fatal(err)
	}
}

// erase deletes the stored keys with the given prefix. The state machine notices this when it restarts.
func (g *memoryGroup) erase(prefix byte) {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	b := g.space.NewBatch()
	defer b.Close()
	g.scan(prefix, func(key, _ []byte) { b.Delete(slices.Clone(key)) })
	if err := b.Commit(storage.NoSync); err != nil {
		g.t.Fatal(err)
	}
}

// applySchemaChange applies the command of a schema change request.
func (g *memoryGroup) applySchemaChange(r state.SchemaRequest) {
	g.t.Helper()
	c, err := r.Command()
	if err != nil {
		g.t.Fatal(err)
	}
	g.apply(c)
}

func onlyNodeA() (replicas, all []object.NodeID) { return []object.NodeID{"a"}, nil }

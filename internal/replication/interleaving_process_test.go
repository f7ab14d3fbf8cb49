package replication

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/transport"
)

// process is a node of an interleaving from one start until it loses power. It is also the node's Network. Its goroutines
// continue after the power failure, but nothing that they do reaches a peer, a client or the next process.
type process struct {
	*testNode
	s      *interleaving
	id     object.NodeID
	disk   *storagetest.Disk
	oldLog *storagetest.Disk // an earlier copy of the node's disk, or nil; only for the test's goroutine
	groups atomic.Pointer[[]*Machine]

	mu     sync.Mutex // guards the fields below
	random *rand.Rand
	off    bool
	left   *storagetest.Disk // the disk after the power failure; nil after a clean shutdown
}

func newProcess(s *interleaving, r *replica, previous *process) *process {
	p := &process{s: s, id: r.id, disk: r.disk, random: rand.New(rand.NewPCG(s.random.Uint64(), 0))}
	if previous != nil {
		p.oldLog = previous.oldLog
	}
	return p
}

func (p *process) start() {
	r := p.s.start(p.id)
	groups := []*Machine{r.group}
	for _, h := range p.s.groups[1:] {
		m, err := start(r.host, RaftGroupConfig{ID: h.id, Peers: p.s.peers}, new(counters), nil)
		if err != nil {
			p.s.t.Fatal(err)
		}
		groups = append(groups, m)
	}
	p.groups.Store(&groups)
	p.checkReplicas()
}

func (p *process) configure(cfg *Config) {
	p.testNode = cfg.Network.(*testNode)
	cfg.Network, cfg.Pause = p, p.pass
	cfg.Limits.SnapshotEntries, cfg.Limits.TrailingEntries = 8, 1
	cfg.Timing.Commit = testHeartbeat / 5
	cfg.ReplicaFailed = func(err error) { p.s.t.Errorf("node %s has stopped: %v", p.id, err) }
}

// machines returns the replicas, or nil while the node starts and after it has lost power.
func (p *process) machines() []*Machine {
	if groups := p.groups.Load(); groups != nil && !p.isOff() {
		return *groups
	}
	return nil
}

func (p *process) machine(group int) *Machine {
	if all := p.machines(); all != nil {
		return all[group]
	}
	return nil
}

// increment adds one to a Raft group's counter, and records the outcome.
func (p *process) increment(ctx context.Context, group int) error {
	m := p.machine(group)
	if m == nil {
		return ErrStopped
	}
	result, err := m.Propose(ctx, []byte("x 1"))
	if p.isOff() {
		result, err = nil, transport.ErrInterrupted
	}
	p.s.groups[group].recordIncrement(result, err)
	return err
}

func (p *process) counter(group int) int64 {
	x, err := p.machine(group).sm.(*counters).read("x")
	if err != nil {
		p.s.t.Fatal(err)
	}
	return x
}

// pass is the node's PauseHook.
func (p *process) pass(point string) {
	if p.machines() == nil {
		return
	}
	if point == "after Set" || point == "after StoreLogs" || point == "after DeleteRange" || point == "after Restore" {
		p.checkReplicas()
	}
	p.s.schedule.Pass(string(p.id), point)
}

func (p *process) duration(limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Duration(p.random.Int64N(int64(limit)))
}

// files returns the disk that all Raft groups of the node share. The power may fail between a write and its sync.
func (p *process) files() storage.FS {
	files := p.disk.WatchSyncs(func(path string, pages int) {
		store, _, _ := strings.Cut(path, "/")
		share := 0.03
		if pages > 1 { // the disk can store them out of order
			store, share = store+", several pages", 0.3
		}
		if p.machines() != nil && p.s.schedule.Selects("power failure", store, share) {
			p.losePower()
		}
	})
	if p.s.syncTime == 0 {
		return files
	}
	return slowDisk{files, p}
}

type slowDisk struct {
	storage.FS
	p *process
}

// AwaitSync implements storage.SyncGate.
func (d slowDisk) AwaitSync() error {
	time.Sleep(d.p.duration(d.p.s.syncTime))
	d.p.pass("before Sync")
	return nil
}

// losePower keeps a random part of the disk's unsynced pages. It does not wait.
func (p *process) losePower() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.off {
		p.off = true
		p.down()
		p.left = p.disk.CrashSome(p.random.Uint64())
	}
}

func (p *process) isOff() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.off
}

// shutDown ends the goroutines of the process.
func (p *process) shutDown() {
	p.mu.Lock()
	p.off = true
	p.mu.Unlock()
	p.s.schedule.Resume(string(p.id))
	p.s.stop(p.id)
}

// remains returns the disk from which the next process starts.
func (p *process) remains() *storagetest.Disk {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.left != nil {
		return p.left
	}
	return p.disk
}

// Call sends a message. The connection may break during an InstallSnapshot, which has no timeout that could end it.
func (p *process) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	if p.isOff() {
		return nil, transport.ErrUnreachable
	}
	if method == methodVote {
		p.s.history(req).recordCampaign(p.id, req)
	}
	if method == methodInstall && p.s.schedule.Selects("broken connection", "InstallSnapshot", 0.5) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.duration(2*testHeartbeat))
		defer cancel()
	}
	return p.testNode.Call(ctx, to, method, req)
}

// HandleCritical registers a handler. As on a real network, it continues after its caller has given up.
func (p *process) HandleCritical(method uint16, handle func(context.Context, object.NodeID, []byte) ([]byte, error)) {
	p.testNode.HandleCritical(method, func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
		answer, err := handle(context.WithoutCancel(ctx), from, req)
		if p.isOff() {
			return nil, transport.ErrInterrupted
		}
		if method == methodAppend && err == nil {
			p.s.history(req).recordAppend(p.id, req, answer)
		}
		return answer, err
	})
}

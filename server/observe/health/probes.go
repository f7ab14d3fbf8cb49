package health

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/server/durability/diskspace"
)

const (
	// leaderCheckTimeout limits a check of the leaders. It is below the default timeout of a Kubernetes probe.
	leaderCheckTimeout = 800 * time.Millisecond
	// leaderCheckReuse is how long the result of a check is reused. Probes need no login, so the work that they cause
	// must not depend on their number.
	leaderCheckReuse = 500 * time.Millisecond
	// The background check repeats after readyCheckInterval, or after notReadyCheckInterval if it has failed.
	readyCheckInterval    = 5 * time.Second
	notReadyCheckInterval = time.Second
	// maxWriteStall is the duration of a write stall from which the node is not ready. Heavy load causes shorter ones.
	maxWriteStall = 10 * time.Second
)

var (
	errStarting    = errors.New("the node is starting")
	errStalled     = errors.New("writes are stalled, because the disk is full or too slow")
	errDiskStalled = errors.New("the disk has stalled")
	errUnreachable = errors.New("the other nodes cannot connect to this node")
	errDraining    = errors.New("the node is shutting down")
	// The cause of a failure is only logged, because it may name files and tables.
	errFailed = errors.New("the node has failed; see its log")
)

// Probes answers the liveness and readiness probes. The zero value describes a node that is starting.
type Probes struct {
	// The node sets these. Each of them makes it not ready, and Failed also fails the liveness probe.
	Failed, Draining, DiskStalled atomic.Bool
	// PeerWatcher sets Unreachable while the other nodes cannot connect to this one, which makes it not ready.
	Unreachable atomic.Bool
	// The node sets Leaders when it starts to serve clients.
	Leaders atomic.Pointer[LeaderCheck]

	passed atomic.Bool // the last check has succeeded

	mu        sleeplock.Mutex             // guards the fields below; held during a check, which concurrent probes share
	check     func(context.Context) error // nil until the node serves clients
	checkedAt time.Time
	result    error
}

// SetServing ends the startup phase. From now on, check decides whether the node is ready.
func (h *Probes) SetServing(check func(context.Context) error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.check = check
}

// ownProblem returns the reason why the node should get no clients whatever the other nodes do, or nil.
func (h *Probes) ownProblem() error {
	switch {
	case h.Failed.Load():
		return errFailed
	case h.Draining.Load():
		return errDraining
	case h.DiskStalled.Load():
		return errDiskStalled
	case h.Unreachable.Load():
		return errUnreachable
	}
	return nil
}

// ready returns nil if the node can serve reads and writes, and otherwise the reason why it cannot.
func (h *Probes) ready(ctx context.Context) error {
	if err := h.ownProblem(); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.check == nil {
		return errStarting
	}
	if time.Since(h.checkedAt) >= leaderCheckReuse {
		ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
		defer cancel()
		h.result = h.check(ctx)
		h.checkedAt = time.Now()
		h.passed.Store(h.result == nil)
	}
	return h.result
}

// WasReady is like ready, but uses the last check and never waits.
func (h *Probes) WasReady() bool {
	return h.passed.Load() && h.ownProblem() == nil
}

// CheckPeriodically keeps WasReady current until ctx ends, even if no probes arrive.
func (h *Probes) CheckPeriodically(ctx context.Context) {
	for pause := time.Duration(0); backoff.Sleep(ctx, pause); {
		if pause = readyCheckInterval; h.ready(ctx) != nil {
			pause = notReadyCheckInterval
		}
	}
}

// ServeLiveness answers /healthz. The answer does not depend on other nodes, because restarting this node would not
// bring them back.
func (h *Probes) ServeLiveness(w http.ResponseWriter, _ *http.Request) {
	var err error
	if h.Failed.Load() {
		err = errFailed
	}
	answerProbe(w, err)
}

// ServeReadiness answers /readyz.
func (h *Probes) ServeReadiness(w http.ResponseWriter, _ *http.Request) {
	answerProbe(w, h.ready(context.Background())) // other probes share the result, so the request must not cancel it
}

func answerProbe(w http.ResponseWriter, problem error) {
	w.Header().Set("Cache-Control", "no-store")
	if problem != nil {
		http.Error(w, problem.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// Catalog is the node's view of the oracle. See oracle.Cache.
type Catalog interface {
	Catalog() *catalog.Snapshot
	RefreshPlaces(context.Context) error
}

// Partitions reaches the leaders of partitions. See partitions.Client.
type Partitions interface {
	Status(context.Context, object.PartitionID, ...object.TableID) (rpc.Status, error)
}

// Readiness checks a node that serves clients.
type Readiness struct {
	Node       object.NodeID
	Catalog    Catalog
	Partitions Partitions
	State, Log *storage.Store
	Disk       *diskspace.Monitor
}

// Check fails if the node cannot serve reads and writes, or if an operator has taken it out of service.
func (r Readiness) Check(ctx context.Context) error {
	if self := r.Catalog.Catalog().Cluster.Node(r.Node); self != nil && self.State != catalog.NodeActive {
		return fmt.Errorf("the node is %s", self.State)
	}
	if max(r.State.Stalled(), r.Log.Stalled()) >= maxWriteStall {
		return errStalled
	}
	if len(r.Disk.Starved()) > 0 {
		return diskspace.ErrStarved
	}
	return r.checkLeaders(ctx)
}

// checkLeaders fails unless this node reaches the leader of the oracle and those of all Raft groups or of a whole database. A
// leader that has lost its majority steps down within a heartbeat timeout.
func (r Readiness) checkLeaders(ctx context.Context) error {
	checked := map[object.RaftGroupID]bool{object.OracleRaftGroup: true}
	var all sync.WaitGroup
	snap := r.Catalog.Catalog()
	partitions := snap.Partitions
	problems := make([]error, len(partitions))
	for i, p := range partitions {
		if checked[p.RaftGroup] {
			continue
		}
		checked[p.RaftGroup] = true
		all.Go(func() {
			if _, err := r.Partitions.Status(ctx, p.ID); err != nil {
				problems[i] = fmt.Errorf("partition %d has no reachable leader", p.ID)
			}
		})
	}
	oracleErr := r.Catalog.RefreshPlaces(ctx) // concurrently, because leaderCheckTimeout may allow only two round trips
	if all.Wait(); oracleErr != nil {
		return errors.New("the oracle has no reachable leader")
	}
	unreachable := make(map[object.RaftGroupID]bool)
	for i, err := range problems {
		if err != nil {
			unreachable[partitions[i].RaftGroup] = true
		}
	}
	if len(unreachable) > 0 && hasAvailableDatabase(snap, unreachable) {
		return nil
	}
	return errors.Join(problems...)
}

// hasAvailableDatabase reports whether some database has tables, and none of them in the given Raft groups. If all nodes were
// unready, a load balancer would cut off its clients too.
func hasAvailableDatabase(snap *catalog.Snapshot, unreachable map[object.RaftGroupID]bool) bool {
	tables := make(map[object.OID][]*catalog.Table)
	for s := range snap.Schemas.All() {
		tables[s.Database] = append(tables[s.Database], snap.TablesIn(s.ID)...)
	}
	for _, list := range tables {
		if len(list) > 0 && !slices.ContainsFunc(snap.PartitionsOf(list...), func(p object.PartitionID) bool { return unreachable[snap.Partition(p).RaftGroup] }) {
			return true
		}
	}
	return false
}

package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// Client sends commands and reads to partition leaders. It is safe for concurrent use. Each node has one Client.
type Client struct {
	// Active lists this node's transactions.
	Active TransactionTable
	// Tasks runs background work until Close.
	Tasks Tasks

	cfg     Config
	network rpc.Network
	delays  transport.RoundTrips
	local   Local // nil if the node holds no replicas
	node    object.NodeID

	cleanups    cleanupQueues
	cursors     heldCursors
	delegations Delegations
	// watchedWaits is waitsAcrossRaftGroups, stored so that a lock request need not allocate it.
	watchedWaits func() []deadlock.Source
	lockWaits    *deadlock.Readings

	mu             sync.RWMutex // guards the fields below
	clientSessions map[object.PartitionID]*clientSession
	remotes        map[object.NodeID]*rpc.Remote
}

// Local is this node's own service. Besides serving calls, it gives the hints that choose a call's node.
type Local interface {
	rpc.Service
	Leader(object.PartitionID) object.NodeID
	Leads(object.PartitionID) bool
	AdmitFollowerRead(object.PartitionID) (admitted, hasReplica bool)
	ReadDirect(ctx context.Context, from object.NodeID, p object.PartitionID, d *command.DirectRead) bool
	PinLocal(ctx context.Context, from object.NodeID, p object.PartitionID, following bool) command.LocalState
	EvaluateDirect(context.Context, object.PartitionID, *command.EvaluateRequest) (*command.EvaluateResult, command.LockGrant)
}

// New creates the node's client and registers its RPC handlers. local is nil if the node holds no replicas.
func New(cfg Config, network rpc.Network, local Local) (*Client, error) {
	switch {
	case cfg.Incarnation == 0:
		return nil, errors.New("partitions: Config.Incarnation is required")
	case cfg.Replicas == nil:
		return nil, errors.New("partitions: Config.Replicas is required")
	case cfg.Outstanding < 0 || cfg.Outstanding > 1<<16:
		return nil, errors.New("partitions: Outstanding must be from 1 to 65536")
	case network == nil:
		return nil, errors.New("partitions: no network")
	}
	c := &Client{
		cfg: cfg.withDefaults(), network: rpc.WaitReportingNetwork{Network: network}, local: local, node: network.Node(),
		delays:         transport.RoundTripsOf(network),
		clientSessions: make(map[object.PartitionID]*clientSession),
		remotes:        make(map[object.NodeID]*rpc.Remote),
		cursors:        heldCursors{lastRead: make(map[command.Cursor]time.Time)},
		Active: TransactionTable{
			node: network.Node(), incarnation: cfg.Incarnation,
			locked: make(map[uint64]map[object.PartitionID]struct{}), reclaimers: make(map[uint64]rowlocks.Reclaimer),
		},
	}
	c.Tasks.ctx, c.Tasks.stop = context.WithCancel(context.Background())
	c.delegations.init(c)
	c.lockWaits = deadlock.NewReadings(c.readLockWaits, &c.Tasks)
	c.watchedWaits = c.waitsAcrossRaftGroups
	rpc.RegisterClient(network, struct {
		*TransactionTable
		*Delegations
	}{&c.Active, &c.delegations})
	c.Tasks.Go(c.renewCursorsLoop)
	return c, nil
}

// Config returns the configuration with its defaults. The caller must not change it.
func (c *Client) Config() *Config { return &c.cfg }

// At returns the service of a node. A call to this node's own service is a plain method call, without encoding or another
// goroutine.
func (c *Client) At(node object.NodeID) rpc.Service {
	if c.IsLocal(node) {
		return c.local
	}
	return c.remote(node)
}

// IsLocal reports whether At returns this node's own service for the node.
func (c *Client) IsLocal(node object.NodeID) bool { return node == c.node && c.local != nil }

func (c *Client) remote(node object.NodeID) *rpc.Remote {
	c.mu.RLock()
	r := c.remotes[node]
	c.mu.RUnlock()
	if r == nil {
		r = &rpc.Remote{Node: node, Call: c.call}
		c.mu.Lock()
		c.remotes[node] = r
		c.mu.Unlock()
	}
	return r
}

func (c *Client) session(p object.PartitionID) *clientSession {
	c.mu.RLock()
	l := c.clientSessions[p]
	c.mu.RUnlock()
	if l != nil {
		return l
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l = c.clientSessions[p]
	if l == nil {
		l = newClientSession(c.cfg.Outstanding)
		c.clientSessions[p] = l
	}
	return l
}

// RoundTrip returns the network's round trip to the most distant node.
func (c *Client) RoundTrip() time.Duration { return c.delays.LongestRoundTrip() }

// Leader returns the last known leader of the partition, or "" if none is known.
func (c *Client) Leader(p object.PartitionID) object.NodeID {
	if c.local != nil {
		if leader := c.local.Leader(p); leader != "" {
			return leader
		}
	}
	return c.session(p).cachedLeader()
}

// Close stops the background work. In-flight calls fail as if no node were reachable. Close is idempotent.
func (c *Client) Close() { c.Tasks.close() }

// shutdownFlushTimeout limits the calls after Close, in addition to the network's delay.
const shutdownFlushTimeout = time.Second

// Flush calls f with a context whose calls are still sent after Close. The context ends after a short time.
func (c *Client) Flush(f func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownFlushTimeout+4*c.RoundTrip())
	defer cancel()
	f(context.WithValue(ctx, shutdownFlushKey{}, true))
}

// call is like Network.Call, but Close interrupts it. The error is transport.ErrInterrupted if the node may have executed the
// request.
func (c *Client) call(ctx context.Context, node object.NodeID, method uint16, request []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil { // encoding stops early if ctx ends, so request may be incomplete
		return nil, err
	}
	if node == "" {
		return nil, &transport.NotLeader{}
	}
	if err := c.delegations.revokeBefore(ctx, node, method); err != nil {
		return nil, err
	}
	if node == c.node || c.Tasks.Context().Err() != nil && ctx.Value(shutdownFlushKey{}) != nil {
		return c.network.Call(ctx, node, method, request)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(c.Tasks.Context(), cancel)
	defer stop()
	answer, err := c.network.Call(ctx, node, method, request)
	if err != nil && c.Tasks.Context().Err() != nil {
		return nil, fmt.Errorf("the client was closed during a call to node %s: %w", node, transport.ErrInterrupted)
	}
	return answer, err
}

// shutdownFlushKey is a context key that marks RPCs which are allowed after the client is closed.
type shutdownFlushKey struct{}

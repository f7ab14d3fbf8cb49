package partitions

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
)

// Client sends commands and reads to partition leaders. It is safe for concurrent use. Each node has one Client.
type Client struct {
	cfg     ClientConfig
	network Network
	clock   *hlc.Clock // may be nil
	delays  transport.RoundTrips
	service *Service // nil if the node holds no replicas
	node    object.NodeID

	counters        counters
	sequence        atomic.Uint64 // sequence number of the most recent transaction
	undecided       sync.Map      // sequence numbers of the undecided transactions that this node coordinates
	lockOwners      lockOwnerRegistry
	snapshotBatcher snapshotBatcher
	unpins          pendingUnpins
	cleanups        cleanupQueues
	cursors         heldCursors
	delegations     Delegations

	mu             sync.RWMutex // guards the fields below
	clientSessions map[object.PartitionID]*clientSession
	finalizers     map[object.PartitionID]*txnFinalizer
	closed         bool

	closing        <-chan struct{} // closingContext.Done()
	closingContext context.Context
	stop           context.CancelFunc
	background     sync.WaitGroup
	bulkLoadSlot   chan struct{} // semaphore of size one, held while a bulk load batch is staged

	randMu sync.Mutex // guards cfg.Rand
}

// closeTimeout limits one attempt to free a resource on another node.
const closeTimeout = 2 * time.Second

func (c ClientConfig) withDefaults() ClientConfig {
	c.LeaderTimeout = cmp.Or(c.LeaderTimeout, 10*time.Second)
	c.GracePeriod = cmp.Or(c.GracePeriod, 2*time.Second)
	c.CursorAge = cmp.Or(c.CursorAge, 4*time.Hour)
	c.Outstanding = cmp.Or(c.Outstanding, 1<<16)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Clock == nil {
		c.Clock = systemClock{}
	}
	if c.Rand == nil {
		c.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	return c
}

// NewClient creates the node's client. service is the node's own Service, which the client calls directly for local
// replicas. It is nil if the node holds no replicas.
func NewClient(cfg ClientConfig, network Network, service *Service) (*Client, error) {
	switch {
	case cfg.Incarnation == 0:
		return nil, errors.New("partitions: ClientConfig.Incarnation is required")
	case cfg.Replicas == nil:
		return nil, errors.New("partitions: ClientConfig.Replicas is required")
	case cfg.Outstanding < 0 || cfg.Outstanding > 1<<16:
		return nil, errors.New("partitions: Outstanding must be from 1 to 65536")
	case network == nil:
		return nil, errors.New("partitions: no network")
	}
	c := &Client{
		cfg: cfg.withDefaults(), network: waitReportingNetwork{network}, service: service, node: network.Node(),
		delays:         transport.RoundTripsOf(network),
		clock:          transport.ClockOf(network),
		clientSessions: make(map[object.PartitionID]*clientSession),
		finalizers:     make(map[object.PartitionID]*txnFinalizer), bulkLoadSlot: make(chan struct{}, 1),
		cursors:    heldCursors{lastRead: make(map[command.Cursor]time.Time)},
		lockOwners: lockOwnerRegistry{locked: make(map[uint64]map[object.PartitionID]struct{}), reclaimers: make(map[uint64]rowlocks.Reclaimer)},
	}
	c.closingContext, c.stop = context.WithCancel(context.Background())
	c.closing = c.closingContext.Done()
	network.Handle(methodCoordinatorStatus, c.handleCoordinatorStatus)
	network.Handle(methodReclaimLocks, c.handleReclaimLocks)
	c.delegations.init(c)
	if service != nil {
		service.client.Store(c)
		c.startBackground(c.recoverLoop)
		c.startBackground(c.indexLoop)
		c.startBackground(c.renewCursorsLoop)
	}
	return c, nil
}

// startBackground runs f on a goroutine that Close waits for. After Close it does nothing and returns false.
func (c *Client) startBackground(f func()) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.closed {
		return false
	}
	c.background.Go(f)
	return true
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
	if l = c.clientSessions[p]; l == nil {
		l = newClientSession(c.cfg.Outstanding)
		c.clientSessions[p] = l
	}
	return l
}

// RoundTrip returns the network's round trip to the most distant node.
func (c *Client) RoundTrip() time.Duration { return c.delays.LongestRoundTrip() }

func (c *Client) jitter(maxDelay time.Duration) time.Duration {
	c.randMu.Lock()
	defer c.randMu.Unlock()
	return time.Duration(c.cfg.Rand.Int64N(int64(maxDelay) + 1))
}

// commandCall is one in-flight command, as seen by its sender.
type commandCall struct {
	p             object.PartitionID
	id            object.CommandID
	body          command.Body
	request       []byte // encoded methodExecute request
	commandOffset int    // offset of the encoded command in request
}

func newCommandCall(p object.PartitionID, id object.CommandID, acknowledged uint64, body command.Body) commandCall {
	k := commandCall{p: p, body: body, id: id}
	k.request = binary.AppendUvarint(append(make([]byte, 0, 256), 0), uint64(p))
	k.commandOffset = len(k.request)
	k.request = command.AppendBody(command.AppendHeader(k.request, id, acknowledged), body)
	return k
}

// send executes one command on partition p, at most once.
func (c *Client) send(ctx context.Context, p object.PartitionID, body command.Body) (any, error) {
	return c.sendWithLockTimeout(ctx, p, 0, body)
}

// sendWithLockTimeout is like send, but cancels the command if it is still waiting for locks after lockTimeout, plus
// the round trips in which a holder can commit. If lockTimeout is 0, the command waits until ctx ends.
func (c *Client) sendWithLockTimeout(ctx context.Context, p object.PartitionID, lockTimeout time.Duration, body command.Body) (any, error) {
	l := c.session(p)
	sequence, acknowledged, err := l.begin(ctx)
	if err != nil {
		return nil, &NoResponseError{Partition: p, Cause: err}
	}
	defer l.end(sequence)

	k := newCommandCall(p, object.CommandID{Node: c.node, Incarnation: c.cfg.Incarnation, Sequence: sequence}, acknowledged, body)
	if err := checkBody(body, k.request[k.commandOffset:]); err != nil {
		return nil, err
	}
	if lockTimeout > 0 {
		waiting, answered := context.WithCancel(ctx)
		defer answered()
		defer time.AfterFunc(lockTimeout+4*c.RoundTrip(), func() { c.cancelIfQueued(waiting, p, k.id) }).Stop()
	}
	return c.deliver(ctx, &leaderRouter{c: c, p: p, l: l}, &k)
}

// deliver sends a command that has its ID. If ctx ends, it still tries to learn the outcome of a write.
func (c *Client) deliver(ctx context.Context, r *leaderRouter, k *commandCall) (any, error) {
	c.cfg.CrashPoints.Before(ctx, k.body)
	outcome, err := c.sendToLeader(ctx, r, k)
	c.cfg.CrashPoints.After(ctx, k.body)
	if err == nil || !r.outcomeUnknown || ctx.Err() == nil {
		return outcome, err
	}
	switch k.body.(type) {
	case *command.Write, *command.Prepare:
		outcome, err = resolveAmbiguous(ctx, c, k, err, func(ctx context.Context) (any, error) { return c.sendToLeader(ctx, r, k) })
		if err == nil && wasCanceled(outcome) {
			return nil, c.notExecuted(ctx, k.p)
		}
		return outcome, err
	case *command.Finalize, *command.Resolve, *command.CancelCommand, *command.CleanUpMove, *command.RaiseVersionFloor, *command.BuildIndex, *command.Discard, *command.ForgetResults,
		*command.RetainChanges:
		// These commands never wait for locks.
	default:
		c.cancelAsync(k)
	}
	return nil, err
}

// sendToLeader sends a command until a leader answers. If a partition has forgotten its vote in an earlier attempt, the
// transaction may have committed, so sendToLeader reports an unknown outcome instead of the rejection.
func (c *Client) sendToLeader(ctx context.Context, r *leaderRouter, k *commandCall) (any, error) {
	defer waits.Begin(ctx, waits.Replication).End()
	outcome, err := callLeader(ctx, r, func(node object.NodeID) (any, error) { return c.sendToNode(ctx, node, k, r.outcomeUnknown) })
	if prepare, ok := k.body.(*command.Prepare); ok && !prepare.More && r.outcomeUnknown {
		if rejection := rejectionOf(outcome); rejection != nil && rejection.Reason == command.Expired {
			return nil, &NoResponseError{Partition: k.p, Unknown: true, Cause: errOutcomeExpired}
		}
	}
	return outcome, err
}

// checkBody rejects a command that the replicas could not decode, because it must never reach a log.
func checkBody(body command.Body, encoded []byte) error {
	switch b := body.(type) {
	case *command.Write:
		if validWrite(b) {
			return nil
		}
	case *command.Prepare:
		if validPart(&b.Part) {
			return nil
		}
	case *command.Finalize, *command.Resolve, *command.CancelCommand:
		return nil
	}
	_, err := command.DecodeCommand(encoded)
	return err
}

func validWrite(w *command.Write) bool {
	return w.Kind >= command.Create && w.Kind <= command.Delete && w.Conflict <= command.ConflictUpdates
}

func validPart(part *command.TransactionPart) bool {
	for i := range part.Effects {
		if part.Effects[i].Kind > command.EffectDelete {
			return false
		}
	}
	for _, w := range part.Writes {
		if !validWrite(w) {
			return false
		}
	}
	return true
}

// sendToNode sends the command to one node. Set conclusive if an earlier attempt may already be in the log, so that
// the leader replies only with an outcome from the log (see replica.execute).
func (c *Client) sendToNode(ctx context.Context, node object.NodeID, k *commandCall, conclusive bool) (any, error) {
	if node == c.node && c.service != nil {
		return c.service.execute(ctx, node, k.p, k.request[k.commandOffset:], k.body, conclusive)
	}
	request := k.request
	if conclusive {
		request = append([]byte{resentFlag}, request[1:]...)
	}
	answer, err := c.call(ctx, node, methodExecute, request)
	if err != nil {
		return nil, err
	}
	return command.DecodeOutcome(answer)
}

// Execute executes a command other than a Write, at most once. The outcome is a *command.DepartResult for a
// command.Depart and a *command.Result for other commands. Because these commands are idempotent, rejections with
// command.Busy or command.Expired are retried. A table descriptor that could not be installed is returned as an
// error.
func (c *Client) Execute(ctx context.Context, p object.PartitionID, body command.Body) (any, error) {
	if err := c.cfg.CheckSpace.admitStep(p, body); err != nil {
		return nil, err
	}
	r := leaderRouter{c: c, p: p, l: c.session(p)}
	for began := c.cfg.Clock.Now(); ; {
		outcome, err := c.send(ctx, p, body)
		if err != nil {
			return nil, err
		}
		switch rejection := rejectionOf(outcome); {
		case rejection == nil:
		case rejection.Reason == command.Busy || rejection.Reason == command.Expired:
			r.tried++
			err := r.wait(ctx)
			if _, has := ctx.Deadline(); !has && c.cfg.Clock.Now().Sub(began) > retryTimeout {
				err = errBusy
			}
			if err != nil {
				return nil, r.noResponse(ctx, err)
			}
			continue
		}
		if result, ok := outcome.(*command.Result); ok && result.Err != nil {
			return nil, result.Err
		}
		return outcome, nil
	}
}

// errBusy ends the retries of a call whose context has no deadline.
var errBusy = errors.New("the partition was busy for too long")

func rejectionOf(outcome any) *command.Rejection {
	switch o := outcome.(type) {
	case *command.Result:
		return o.Rejection
	case *command.DepartResult:
		return o.Rejection
	case *command.Vote:
		return o.Rejection
	}
	return nil
}

// Status returns the status reported by the partition's leader.
func (c *Client) Status(ctx context.Context, p object.PartitionID) (Status, error) {
	request := binary.AppendUvarint(nil, uint64(p))
	r := leaderRouter{c: c, p: p, l: c.session(p), noSideEffects: true}
	return callLeader(ctx, &r, func(node object.NodeID) (status Status, err error) {
		answer, err := c.call(ctx, node, methodStatus, request)
		if err == nil {
			err = format.Unmarshal(answer, &status)
		}
		return status, err
	})
}

// hasLeaderTimeout is long enough for an election.
const hasLeaderTimeout = 3 * time.Second

// HasLeader reports whether the partition's leader responds within a few seconds.
func (c *Client) HasLeader(ctx context.Context, p object.PartitionID) bool {
	ctx, cancel := context.WithTimeout(ctx, hasLeaderTimeout+4*c.RoundTrip())
	defer cancel()
	_, err := c.Status(ctx, p)
	return err == nil
}

// Leader returns the last known leader of the partition, or "" if none is known.
func (c *Client) Leader(p object.PartitionID) object.NodeID {
	if c.service != nil {
		if leader := c.service.Leader(p); leader != "" {
			return leader
		}
	}
	return c.session(p).cachedLeader()
}

// Close stops the client's background work, then makes a last attempt to send pending commit and abort decisions to
// the partitions. In-flight calls fail as if no node were reachable. Close is idempotent.
func (c *Client) Close() error {
	c.mu.Lock()
	first := !c.closed
	if first {
		c.closed = true
		c.stop()
	}
	c.mu.Unlock()
	c.background.Wait()
	if first {
		c.flushFinalizers()
		c.flushUnpins()
	}
	return nil
}

// errPartialWrite returns cause with an added detail that says how many objects a Write over spans changed before it
// failed. If it changed none, cause is returned as is.
func errPartialWrite(cause *pgerror.Error, changed int64) *pgerror.Error {
	if changed == 0 {
		return cause
	}
	e := *cause
	if e.Detail != "" {
		e.Detail += " "
	}
	return e.WithDetail("%s%d objects of the partition were changed before the error; those changes were not rolled back.", e.Detail, changed)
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
	if node == c.node || c.closingContext.Err() != nil && ctx.Value(shutdownFlushKey{}) != nil {
		return c.network.Call(ctx, node, method, request)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(c.closingContext, cancel)
	defer stop()
	answer, err := c.network.Call(ctx, node, method, request)
	if err != nil && c.closingContext.Err() != nil {
		return nil, fmt.Errorf("the client was closed during a call to node %s: %w", node, transport.ErrInterrupted)
	}
	return answer, err
}

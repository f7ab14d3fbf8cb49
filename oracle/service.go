package oracle

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

// longPollTimeout is how long a handler waits for an operation to finish. It then replies that the operation is
// pending, and the client asks again.
const longPollTimeout = time.Second

// ServiceConfig configures the oracle's service on a node that holds a replica.
type ServiceConfig struct {
	Transport Transport
	Logger    *slog.Logger // nil discards log output
	// ParallelMoves limits the number of batches that move concurrently. Default: 8.
	ParallelMoves int
	// MoveBatch limits the number of objects in one batch. Default: 512.
	MoveBatch int
	// MoveBytes is the target size of a batch. Default: 1 MiB.
	MoveBytes int
	// FloorAfter is the number of ids that must leave partitions before the version floor is raised, which lets the
	// partitions discard their records of those ids. Default: 50000.
	FloorAfter uint64
	// Sweep is the interval at which part of the directory is scanned for entries without objects. A negative value
	// disables sweeping. Default: 1 minute.
	Sweep time.Duration
	// Heartbeat is the interval between heartbeats on an update stream. Default: 1 s.
	Heartbeat time.Duration
	// CatalogBytes is the memory budget of the catalog while this replica leads. Default: 1 GiB.
	CatalogBytes int64
	// Throttle tells moves of placement groups and slot splits whether to pause.
	Throttle *throttle.Throttle
	// ChangeLogLimits returns the current limits of the change log. It must not block. Default: 8 GiB and 72 hours.
	ChangeLogLimits func() changelog.Limits
	// FreeSpace returns the free bytes on the disk of each node that answers in time. It is called only while the change log is on.
	FreeSpace func(context.Context) map[object.NodeID]int64
	// OtherWaits returns the sources of the waits for row locks and advisory locks. It may be nil.
	OtherWaits func() []deadlock.Source
	// CrashPoints is nil except in tests.
	CrashPoints crashpoint.Hook
	// CPULoad returns the machine's CPU load, from 0 (idle) to 1 (busy). If it is nil, the service measures the load.
	CPULoad func() float64
}

func (c ServiceConfig) withDefaults() (ServiceConfig, error) {
	if c.Transport == nil {
		return c, errors.New("oracle: service requires a transport")
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.ParallelMoves <= 0 {
		c.ParallelMoves = 8
	}
	if c.MoveBatch <= 0 || c.MoveBatch > state.MaxBatchObjects {
		c.MoveBatch = inject.Shrink(inject.MoveSteps, 512, 8)
	}
	if c.MoveBytes <= 0 {
		c.MoveBytes = 1 << 20
	}
	c.FloorAfter = cmp.Or(c.FloorAfter, inject.Shrink(inject.VersionFloor, 50000, uint64(8)))
	c.CatalogBytes = cmp.Or(c.CatalogBytes, 1<<30)
	c.Sweep = cmp.Or(c.Sweep, time.Minute)
	if c.Heartbeat <= 0 {
		c.Heartbeat = time.Second
	}
	if c.ChangeLogLimits == nil {
		c.ChangeLogLimits = func() changelog.Limits { return changelog.Limits{Bytes: 8 << 30, Age: 72 * time.Hour} }
	}
	if c.FreeSpace == nil {
		c.FreeSpace = func(context.Context) map[object.NodeID]int64 { return nil }
	}
	return c, nil
}

// Service serves the oracle's requests on a node that holds a replica. While that replica is the leader, it also
// executes the moves and schema changes recorded in the log.
type Service struct {
	cfg             ServiceConfig
	logger          *slog.Logger
	machine         *state.Machine
	group           RaftGroup
	partitions      Partitions
	sizes           rowSizes
	largeReplies    largeReplies
	budgets         moveBudgets
	copyThrottle    copyThrottle
	unavailable     unavailablePartitions
	dropping        droppingJobs
	requestLiveness livenessTracker[state.RequestID]
	txnLiveness     livenessTracker[object.TransactionID] // heartbeats of catalog transactions
	fences          fenceWaits
	commits         commitQueue
	retention       retentionState
	reserves        sequenceBlocks // see drawSequenceValues

	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	active map[object.LocationVersion]bool // guarded by mu; batches that the driver is working on
	moved  int64                           // guarded by mu; see MoveStats
	closed bool                            // guarded by mu
}

// NewService registers the oracle's methods and starts to watch for leadership.
func NewService(cfg ServiceConfig, machine *state.Machine, group RaftGroup, partitions Partitions) (*Service, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &Service{
		copyThrottle: copyThrottle{foreground: cfg.Throttle, cpuLoad: cfg.CPULoad},
		cfg:          cfg, logger: cfg.Logger, machine: machine, group: group, partitions: partitions,
		active: make(map[object.LocationVersion]bool),
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.reserves.init(time.Now, s.returnReserve)
	for method, h := range s.handlers() {
		cfg.Transport.Handle(method, func(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
			return h(ctx, req)
		})
	}
	cfg.Transport.HandleStream(streamUpdates, s.serveUpdates)
	s.running.Go(s.watchLeadership)
	s.running.Go(func() { s.reserves.returnIdleBlocks(s.ctx) })
	return s, nil
}

// handler answers the encoded request of a method.
type handler = func(ctx context.Context, req []byte) ([]byte, error)

// handlers returns the handler of each of the oracle's methods.
func (s *Service) handlers() map[uint16]handler {
	return map[uint16]handler{
		methodLocate: s.handleLocate, methodAssign: s.handleAssign, methodRelease: s.handleRelease,
		methodMove: s.whenReadable(s.handleMove), methodSequence: s.handleSequence, methodSchema: s.whenReadable(s.handleSchema),
		methodCatalog: s.handleCatalog, methodInitialise: s.whenReadable(s.handleInitialise), methodMoves: s.handleMoves,
		methodHistory: s.handleHistory, methodFinalize: s.handleFinalize, methodRenew: s.handleRenew, methodFenceWait: s.handleFenceWait, methodPlaces: s.handlePlaces,
		methodCancelMoves: s.handleCancelMoves, methodInstalled: s.whenReadable(s.handleInstalled), methodExplicitPlacements: s.handleExplicitPlacements,
		methodBackupStatus: s.handleBackupStatus, methodSwapCluster: s.handleSwapCluster,
		methodReturnSequenceValues: s.handleReturnSequenceValues,
		methodChangeConsumer:       s.handleChangeConsumer, methodChangeLogStatus: s.handleChangeLogStatus, methodCatalogHistory: s.handleCatalogHistory,
		methodCatalogAt: s.handleCatalogAt, methodSequenceHistory: s.handleSequenceHistory, methodReplyPage: s.handleReplyPage,
	}
}

// whenReadable delays the reply of a handler that waits for a job or a batch, until the entry that finished it is readable.
// Otherwise the caller's next read could return the directory or the catalog from before its own request. Unlike await,
// it does not check for leadership, because a finished request stays finished under the next leader.
func (s *Service) whenReadable(handle handler) handler {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		reply, err := handle(ctx, req)
		readable := s.machine.Uncommitted()
		if err != nil || readable == nil {
			return reply, err
		}
		select {
		case <-readable:
			return reply, nil
		case <-s.ctx.Done():
		case <-time.After(longPollTimeout): // the disk may have stalled
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		return nil, afterLogging(&transport.NotLeader{}, true)
	}
}

// Close stops the driver and the update streams and waits for them. It is idempotent. See Client.SetLocal for
// a node that keeps running afterwards.
func (s *Service) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.stop()
	s.running.Wait()
}

// trackStream registers a stream that Close must wait for. It returns false if the service is closed.
func (s *Service) trackStream() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.running.Add(1)
	}
	return !s.closed
}

// propose replicates and applies a command, and returns its result.
func (s *Service) propose(ctx context.Context, c state.Command) (any, error) {
	s.cfg.CrashPoints.Before(ctx, c)
	result, err := s.group.Propose(ctx, state.EncodeCommand(c))
	s.cfg.CrashPoints.After(ctx, c)
	return result, err
}

func (s *Service) handleLocate(ctx context.Context, req []byte) ([]byte, error) {
	m, err := decodeLocateRequest(req)
	if err != nil {
		return nil, err
	}
	var a locateAnswer
	err = s.group.Read(ctx, func() error {
		locations, clock, err := s.machine.Locate(m.ids)
		a = locateAnswer{clock: clock, locations: locations}
		return err
	})
	if err != nil {
		return nil, err
	}
	if m.confirm {
		if err := s.renewVersions(ctx, m.ids, a.locations); err != nil {
			return nil, err
		}
	}
	return a.append(nil), nil
}

// renewVersions assigns new versions to locations below the version floor, because partitions reject creates that
// carry the old versions.
func (s *Service) renewVersions(ctx context.Context, ids []object.ID, locations []object.Location) error {
	floor := s.machine.Floor()
	var c state.AssignLocations
	var at []int
	for i, l := range locations {
		if l.Partition != 0 && l.Version < floor {
			c.Items = append(c.Items, catalog.LocationAssignment{ID: ids[i]})
			at = append(at, i)
		}
	}
	if len(at) == 0 {
		return nil
	}
	result, err := s.propose(ctx, &c)
	if err != nil {
		return err
	}
	for i, a := range result.([]state.AssignResult) {
		locations[at[i]] = a.Location
	}
	return nil
}

// handleAssign assigns locations. It waits up to longPollTimeout for ids that are being moved or released, so that
// it can return their locations after the move or release.
func (s *Service) handleAssign(ctx context.Context, req []byte) ([]byte, error) {
	items, err := decodeAssignRequest(req)
	if err != nil {
		return nil, err
	}
	answers := make([]state.AssignResult, len(items))
	left := make([]int, len(items))
	for i := range left {
		left[i] = i
	}
	deadline := time.NewTimer(longPollTimeout)
	defer deadline.Stop()
	for {
		changed := s.machine.Changed()
		c := state.AssignLocations{At: time.Now().UnixMicro()}
		for _, i := range left {
			c.Items = append(c.Items, items[i])
		}
		result, err := s.propose(ctx, &c)
		if err != nil {
			return nil, err
		}
		busy := left[:0]
		for n, a := range result.([]state.AssignResult) {
			answers[left[n]] = a
			if a.Busy {
				busy = append(busy, left[n])
			}
		}
		if left = busy; len(left) == 0 {
			return appendAssigned(nil, answers), nil
		}
		if done, err := s.await(ctx, changed, deadline.C); err != nil {
			return nil, err
		} else if done {
			return appendAssigned(nil, answers), nil
		}
	}
}

// await waits for a state change or the deadline; done reports that the deadline has passed. It returns a NotLeader
// error if the replica has lost leadership, because the replica might never see the awaited change.
func (s *Service) await(ctx context.Context, changed <-chan struct{}, deadline <-chan time.Time) (done bool, err error) {
	return s.awaitEither(ctx, changed, nil, deadline)
}

// awaitEither is like await, for two kinds of changes.
func (s *Service) awaitEither(ctx context.Context, changed, other <-chan struct{}, deadline <-chan time.Time) (done bool, err error) {
	select {
	case <-changed:
	case <-other:
	case <-deadline:
		done = true
	case <-s.ctx.Done():
		return false, &transport.NotLeader{}
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if role := s.group.Role(); !role.Leading {
		return false, &transport.NotLeader{Leader: role.Leader}
	}
	return done, nil
}

// afterLogging converts the error of a handler that has logged an operation. NotLeader and ErrOverloaded would tell the
// client that the call had no effect, although the operation continues under this leader or the next one.
func afterLogging(err error, logged bool) error {
	if logged && (errors.As(err, new(*transport.NotLeader)) || errors.Is(err, transport.ErrOverloaded)) {
		return fmt.Errorf("%w: %v", transport.ErrInterrupted, err)
	}
	return err
}

func (s *Service) handleRelease(ctx context.Context, req []byte) ([]byte, error) {
	d := codec.NewDecoder(req)
	c := &state.BeginReleases{IDs: d.IDs()}
	if err := d.Done(); err != nil {
		return nil, err
	}
	_, err := s.propose(ctx, c)
	return nil, err
}

// askAgain is the reply to a catalog request whose long poll timed out.
var askAgain = []byte{0}

// handleCatalog replies with a delta or the full catalog if the caller's version is out of date. It first waits for
// any committing transaction that changes the catalog, unless the caller is itself committing and asks not to wait.
func (s *Service) handleCatalog(ctx context.Context, req []byte) ([]byte, error) {
	d := codec.NewDecoder(req)
	has, noWait := d.Uvarint(), d.Len() > 0 && d.Flag()
	if err := d.Done(); err != nil {
		return nil, err
	}
	deadline := time.NewTimer(longPollTimeout)
	defer deadline.Stop()
	for {
		changed, decided := s.machine.Changed(), noWait
		var snap *catalog.Snapshot
		err := s.group.Read(ctx, func() error {
			decided = decided || !s.machine.InDoubt()
			snap = s.machine.Snapshot()
			return nil
		})
		switch {
		case err != nil || decided && snap.Version == has:
			return nil, err
		case decided:
			return s.catalogReply(has, snap)
		}
		if done, err := s.await(ctx, changed, deadline.C); err != nil || done {
			return askAgain, err
		}
	}
}

// streamMark starts the reply to a catalog request whose delta is large. It is followed by the catalog's version, for which the caller
// waits on its update stream. It needs format.LargeCatalogs.
const streamMark = 2

// maxReplyItems is the size from which a delta is left to the update stream. The caller would receive it there anyway, and a call may
// time out while the leader encodes it.
const maxReplyItems = 4096

// catalogReply returns the reply that brings a node from the version has to snap.
func (s *Service) catalogReply(has uint64, snap *catalog.Snapshot) ([]byte, error) {
	old := s.machine.OldSnapshot(has)
	streamed, viaStream := snap.Cluster.Has(format.LargeCatalogs), binary.AppendUvarint([]byte{streamMark}, snap.Version)
	if streamed && old == nil && snap.Entries.Len() > maxReplyItems { // saves listing the whole catalog
		return viaStream, nil
	}
	d := state.DiffCatalogs(old, snap)
	if streamed && d.Len() > maxReplyItems {
		return viaStream, nil
	}
	return s.largeReplies.shorten(json.Marshal(d))
}

// CatalogUsage is the estimated memory of the catalog and its budget, in bytes.
type CatalogUsage struct{ Bytes, Budget int64 }

// CatalogUsage returns the usage according to this replica.
func (s *Service) CatalogUsage() CatalogUsage {
	return CatalogUsage{Bytes: int64(s.machine.CatalogBytes()), Budget: s.cfg.CatalogBytes}
}

func (s *Service) handleInitialise(ctx context.Context, req []byte) ([]byte, error) {
	c := new(state.InitialiseCluster)
	if err := format.Unmarshal(req, c); err != nil {
		return nil, codec.ErrMalformed
	}
	result, err := s.propose(ctx, c)
	if err != nil {
		return nil, err
	}
	if rejection := result.(*pgerror.Error); rejection != nil {
		return nil, rejection
	}
	deadline := time.NewTimer(longPollTimeout)
	defer deadline.Stop()
	for {
		changed := s.machine.Changed()
		if s.machine.SlotsInstalled() {
			return []byte{1}, nil
		}
		if done, err := s.await(ctx, changed, deadline.C); err != nil {
			return nil, err
		} else if done {
			return []byte{0}, nil
		}
	}
}

// handleMoves returns the in-flight and recently finished moves.
func (s *Service) handleMoves(ctx context.Context, _ []byte) ([]byte, error) {
	var moves []catalog.Move
	err := s.group.Read(ctx, func() error {
		moves = s.machine.Moves()
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	for i := range moves {
		if moves[i].State == catalog.MovePending && s.active[moves[i].Version] {
			moves[i].State = catalog.MoveRunning
		}
	}
	s.mu.Unlock()
	return json.Marshal(moves)
}

// handleHistory returns the placement history of an object.
func (s *Service) handleHistory(ctx context.Context, req []byte) ([]byte, error) {
	var places []catalog.PlacementEvent
	err := s.group.Read(ctx, func() (err error) {
		places, err = s.machine.History(object.ID(req))
		return err
	})
	if err != nil {
		return nil, err
	}
	return codec.AppendPlacements(nil, places), nil
}

// handlePlaces returns the current placement record of each requested id.
func (s *Service) handlePlaces(ctx context.Context, req []byte) ([]byte, error) {
	d := codec.NewDecoder(req)
	ids := d.IDs()
	if err := d.Done(); err != nil {
		return nil, err
	}
	places := make([]catalog.PlacementEvent, len(ids))
	err := s.group.Read(ctx, func() (err error) {
		for i := 0; i < len(ids) && err == nil; i++ {
			places[i], err = s.machine.CurrentPlacement(ids[i])
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return codec.AppendPlacements(nil, places), nil
}

// handleSchema proposes a schema change and waits up to longPollTimeout for it to complete.
func (s *Service) handleSchema(ctx context.Context, req []byte) ([]byte, error) {
	m := new(state.SchemaRequest)
	if err := format.Unmarshal(req, m); err != nil {
		return nil, codec.ErrMalformed
	}
	c, err := m.Command()
	if err != nil {
		return nil, err
	}
	deadline := time.NewTimer(longPollTimeout)
	defer deadline.Stop()
	s.requestLiveness.recordContact(m.Request)
	if m.Claim != nil {
		s.txnLiveness.recordContact(m.Claim.Txn)
	}
	if timedOut, err := s.awaitCommitQueue(ctx, m, deadline.C); err != nil {
		return nil, err
	} else if timedOut {
		return json.Marshal(schemaReply{Pending: true})
	}
	var watched context.Context
	var watch *deadlock.Watch
	if m.Claim != nil {
		watched, watch = s.watchClaim(ctx, m.Claim.Txn)
		defer func() { _ = watch.Stop() }()
	}
	for logged := false; ; {
		waiting := ctx
		changed := s.machine.Changed()
		r, known := s.machine.Request(m.Request)
		if !known {
			if err := s.machine.CheckRequestSize(m); err != nil {
				return json.Marshal(schemaReply{Err: err, TooLarge: s.machine.Snapshot().Cluster.Has(format.LargeCatalogs)})
			}
			if err := s.machine.CheckCatalogLimits(m, int(s.cfg.CatalogBytes)); err != nil {
				return json.Marshal(schemaReply{Err: err})
			}
			ready, rejection, err := s.prepareToLeaveRegion(ctx, c)
			if rejection != nil {
				return json.Marshal(schemaReply{Err: rejection})
			} else if err != nil {
				return nil, err
			}
			answer := state.SchemaChangeResult{Busy: true}
			if ready && s.machine.HasJobQuota(m) {
				if answer, err = s.proposeSchemaChange(ctx, m, c); err != nil {
					return nil, err
				}
			}
			r, known = answer.Request, !answer.Busy
			logged = logged || known
			if m.Claim != nil {
				s.fences.report(deadlock.Wait{Waiter: m.Claim.Txn, Holder: answer.Holder})
			}
			if !answer.Holder.IsZero() { // only a claim that is not recorded may be interrupted
				waiting = watched
			}
		}
		if known && r.Done {
			return json.Marshal(schemaReply{Created: r.Created, Table: r.Table, Reserved: r.Reserved, Stale: r.Stale, Voided: r.Voided, Err: r.Err})
		}
		if done, err := s.await(waiting, changed, deadline.C); err != nil {
			if waiting.Err() != nil && ctx.Err() == nil { // the claim is the victim of a deadlock
				s.fences.report(deadlock.Wait{Waiter: m.Claim.Txn})
				return json.Marshal(schemaReply{Err: watch.Stop()})
			}
			return nil, afterLogging(err, logged)
		} else if done {
			if err := s.unavailable.blockedError("schema change", known, s.machine.AwaitedPartitions(r.Job, m)); err != nil {
				return nil, err
			}
			return json.Marshal(schemaReply{Pending: true})
		}
	}
}

func errNoPartition(p object.PartitionID) error {
	return pgerror.New(pgerror.InvalidParameterValue, "partition %d does not exist", p)
}

package oracle

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/locationcache"
	"github.com/ssmr/ssmr/oracle/state"
)

// Catalog returns the node's latest catalog snapshot. It never blocks and never returns nil.
func (c *Cache) Catalog() *catalog.Snapshot { return c.snapshot.Load() }

// Changed returns a channel that is closed when the next catalog snapshot arrives. Callers use it to wait until a
// table change is published.
func (c *Cache) Changed() <-chan struct{} { return c.catalogChanged.Wait() }

// Refresh blocks until Catalog is at least as new as the oracle's catalog was at the time of the call.
func (c *Cache) Refresh(ctx context.Context) error {
	_, err := c.refreshBatcher.do(ctx, make([]struct{}, 1))
	return err
}

// Seed installs a catalog that may be stale, unless the cache has a newer one. It is for a node that starts while the
// oracle has no leader. Current does not trust the catalog until the oracle has answered.
func (c *Cache) Seed(snap *catalog.Snapshot) {
	c.snapshotMu.Lock()
	defer c.snapshotMu.Unlock()
	if snap.Version > c.Catalog().Version {
		c.lastContact.Store(min(c.lastContact.Load(), monotonicNow()-int64(maxCatalogStaleness)))
		c.snapshot.Store(snap)
		c.catalogChanged.Wake()
	}
}

// LocalCatalog returns the catalog of this node's replica, which may be stale.
func (s *Service) LocalCatalog() *catalog.Snapshot { return s.machine.Snapshot() }

// maxCatalogStaleness is how long a node trusts its catalog without contact with the oracle. A schema change is acknowledged
// only after a silent node has stopped trusting its catalog, so this must be less than tablelocks.SilenceLimit.
const maxCatalogStaleness = 5 * time.Second

var processStart = time.Now()

// monotonicNow returns the time in Unix nanoseconds, derived from the monotonic clock. That clock cannot be set and
// is faster to read than the wall clock.
func monotonicNow() int64 { return processStart.UnixNano() + int64(time.Since(processStart)) }

// Current ensures that Catalog is at most a few seconds stale. It returns immediately if the node has had recent
// contact with the oracle.
func (c *Cache) Current(ctx context.Context) error {
	if c.hasRecentContact() && !c.hadGap.Load() {
		return nil
	}
	return c.Refresh(ctx)
}

func (c *Cache) hasRecentContact() bool {
	return time.Duration(monotonicNow()-c.lastContact.Load()) < maxCatalogStaleness
}

// noteUpdate records a message of the update stream. After a pause of this process, the message may be old, so it does not restore
// the trust in the catalog.
func (c *Cache) noteUpdate() {
	if !c.hasRecentContact() {
		c.hadGap.Store(true)
	}
	c.lastContact.Store(monotonicNow())
}

// RefreshPlaces is like Refresh, but does not wait for committing transactions that change the catalog. It is for
// callers that such a commit may depend on: the transaction itself, a starting node, and changes of replicas.
func (c *Cache) RefreshPlaces(ctx context.Context) error { return c.fetchCatalog(ctx, true) }

// tryRefreshTimeout limits how long TryRefresh waits for the oracle.
const tryRefreshTimeout = 2 * time.Second

// TryRefresh brings Catalog up to date with all schema changes that have been acknowledged to a client, if the oracle is
// reachable. It is for statements that must also work during an outage. After a call has failed, further calls return
// immediately until the node hears from the oracle again.
func (c *Cache) TryRefresh(ctx context.Context) {
	if c.lastTimeout.Load() > c.lastContact.Load() {
		return
	}
	defer waits.Begin(ctx, waits.Oracle).End()
	bounded, cancel := context.WithTimeout(ctx, tryRefreshTimeout+c.client.networkAllowance())
	defer cancel()
	if c.fetchCatalog(bounded, true) == nil {
		return
	}
	// A canceled call also counts if the oracle is silent, so that a short statement_timeout does not fail every statement.
	if now := monotonicNow(); ctx.Err() == nil || time.Duration(now-c.lastContact.Load()) > tryRefreshTimeout {
		c.lastTimeout.Store(now)
	}
}

// AwaitInstalled waits until all partitions have the table descriptors in Catalog. The wait is needed because the
// oracle publishes a transaction's descriptors before the partitions receive them.
//
// It calls the oracle once per catalog version. It gives up after a second, because the caller may not need the
// partition that is lagging.
func (c *Cache) AwaitInstalled(ctx context.Context) {
	version := c.Catalog().Version
	if c.installed.Load() >= version {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, longPollTimeout+c.client.networkAllowance())
	defer cancel()
	_, _ = c.client.call(bounded, methodInstalled, nil)
	if ctx.Err() == nil {
		c.installed.Store(version) // overwriting a newer version only costs an extra call
	}
}

func (c *Cache) refreshCatalog(ctx context.Context, items []struct{}) ([]struct{}, error) {
	asked := monotonicNow()
	err := c.fetchCatalog(ctx, false)
	if err == nil {
		c.lastContact.Store(max(asked, c.lastContact.Load()))
		c.hadGap.Store(false)
	}
	return items, err
}

// ErrRolledBack is returned by Refresh and RefreshPlaces if the oracle's catalog is older than the cache's. The oracle has
// then lost committed writes, and the cache cannot be used any more.
var ErrRolledBack = errors.New("the oracle has lost changes of the catalog that this node has seen")

// fetchCatalog fetches and applies the oracle's catalog changes. If noWait is set, it does not wait for
// committing transactions that change the catalog.
func (c *Cache) fetchCatalog(ctx context.Context, noWait bool) error {
	for {
		c.shareLocalCatalog()
		has := c.Catalog().Version
		req := binary.AppendUvarint(nil, has)
		if noWait {
			req = wire.AppendBool(req, true)
		}
		b, err := c.client.callForLargeReply(ctx, methodCatalog, req)
		if err != nil || len(b) == 0 {
			return err
		}
		if bytes.Equal(b, askAgain) {
			continue
		}
		if b[0] == streamMark {
			version, _ := binary.Uvarint(b[1:])
			if version < has {
				return ErrRolledBack
			}
			if c.awaitVersion(ctx, version) {
				return nil
			}
			continue
		}
		d, err := state.DecodeDelta(b)
		if err != nil {
			return err
		} else if d.Version < has {
			return ErrRolledBack
		}
		if err := c.applyCatalogDelta(d); !errors.Is(err, errCatalogGap) { // on a gap, the stream delivered part of the delta first: retry
			return err
		}
	}
}

// awaitVersion reports whether the update stream delivers a catalog version within longPollTimeout.
func (c *Cache) awaitVersion(ctx context.Context, version uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, longPollTimeout)
	defer cancel()
	for ctx.Err() == nil {
		changed := c.Changed()
		if c.Catalog().Version >= version {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return false
}

// shareLocalCatalog installs the catalog of this node's replica if that leads, which saves decoding and keeping a second copy. The
// update stream would deliver the same catalog.
//
// The cache must be empty, or have a catalog of that replica. Plans and transactions compare descriptors by identity, so a switch
// from another copy would make every table seem changed.
func (c *Cache) shareLocalCatalog() {
	local := c.client.Local()
	if local == nil || !local.group.Role().Leading {
		return
	}
	old, next := c.Catalog(), local.machine.Snapshot()
	if next.Version <= old.Version || old.Version != 0 && local.machine.OldSnapshot(old.Version) != old {
		return
	}
	c.snapshotMu.Lock()
	defer c.snapshotMu.Unlock()
	if now := c.Catalog(); now.Version < next.Version {
		c.snapshot.Store(next)
		c.catalogChanged.Wake()
	}
}

// applyCatalogDelta applies a delta to the node's catalog snapshot. It ignores a delta that is not newer.
// It returns errCatalogGap if the delta is based on a different version; the next subscription then delivers the
// missing changes.
func (c *Cache) applyCatalogDelta(d *state.CatalogDelta) error {
	c.shareLocalCatalog()
	c.snapshotMu.Lock()
	defer c.snapshotMu.Unlock()
	old := c.snapshot.Load()
	if d.Version <= old.Version {
		return nil
	}
	if !d.Full && d.Base != old.Version {
		return errCatalogGap
	}
	next, err := d.Apply(old)
	if err != nil {
		return err
	}
	c.snapshot.Store(next)
	c.catalogChanged.Wake()
	return nil
}

// CreateTable creates a table and returns its descriptor once all partitions have it. created is false if the table
// already existed and spec has IfNotExists set.
func (c *Cache) CreateTable(ctx context.Context, spec catalog.TableSpec) (t *catalog.Table, created bool, err error) {
	reply, err := c.changeCatalog(ctx, &state.SchemaRequest{Create: &spec})
	if err != nil {
		return nil, false, err
	}
	if t = c.Catalog().Tables.Get(reply.Table); t == nil {
		return nil, false, pgerror.New(pgerror.SerializationFailure, "table \"%s\" was dropped by another statement", spec.Table.Name)
	}
	return t, reply.Created, nil
}

// AlterTable replaces a table's descriptor.
func (c *Cache) AlterTable(ctx context.Context, change catalog.TableChange) (*catalog.Table, error) {
	reply, err := c.changeCatalog(ctx, &state.SchemaRequest{Alter: &change})
	if err != nil {
		return nil, err
	}
	if t := c.Catalog().Tables.Get(reply.Table); t != nil {
		return t, nil
	}
	return change.Table, nil // the change succeeded, but the table was dropped since
}

// Drop atomically removes tables, schemas and definitions.
func (c *Cache) Drop(ctx context.Context, drop catalog.DropRequest) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Drop: &drop})
	return err
}

// TruncateTables atomically empties tables.
func (c *Cache) TruncateTables(ctx context.Context, truncate catalog.TruncateRequest) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Truncate: &truncate})
	return err
}

// ChangePolicy creates, replaces or drops a placement policy that is implemented by a plugin.
func (c *Cache) ChangePolicy(ctx context.Context, change catalog.PlacementPolicyChange) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Policy: &change})
	return err
}

// ChangeRoles atomically creates, replaces and drops roles.
func (c *Cache) ChangeRoles(ctx context.Context, change catalog.RoleChange) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Roles: &change})
	return err
}

// ChangeSchema creates a schema or replaces its descriptor.
func (c *Cache) ChangeSchema(ctx context.Context, change catalog.SchemaChange) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Schema: &change})
	return err
}

// ChangeDefinitions atomically creates and replaces definitions, such as sequences and types.
func (c *Cache) ChangeDefinitions(ctx context.Context, change catalog.DefinitionChange) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Definitions: &change})
	return err
}

// ChangeEntries atomically replaces catalog entries (owners, privileges and comments).
func (c *Cache) ChangeEntries(ctx context.Context, change catalog.EntryChange) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Entries: &change})
	return err
}

// ChangePartition replaces the limits of a partition.
func (c *Cache) ChangePartition(ctx context.Context, change catalog.PartitionChange) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Partition: &change})
	return err
}

// ChangePlacementGroup atomically replaces the placement of the tables that share placement groups.
func (c *Cache) ChangePlacementGroup(ctx context.Context, change catalog.PlacementGroupChange) error {
	_, err := c.changeCatalog(ctx, &state.SchemaRequest{Group: &change})
	return err
}

// AddPartitions raises the requested number of partitions to total, and returns when the cluster has them. The partitions
// are still added if ctx ends.
func (c *Cache) AddPartitions(ctx context.Context, total int) error {
	if total > catalog.MaxPartitions {
		return pgerror.New(pgerror.ProgramLimitExceeded, "a cluster cannot have more than %d partitions", catalog.MaxPartitions)
	}
	err := c.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		next.Settings.Partitions = max(next.Settings.Partitions, total)
		return nil
	})
	for err == nil {
		changed := c.Changed()
		if snap := c.Catalog(); len(snap.Partitions) > total || len(snap.Partitions) == total && snap.Cluster.SlotSplit == nil {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return err
}

// changeCatalog submits a schema change and refreshes this node's catalog. It also refreshes after a rejected
// change, which may have left new table versions in the catalog.
func (c *Cache) changeCatalog(ctx context.Context, m *state.SchemaRequest) (*schemaReply, error) {
	reply, err := c.client.schema(ctx, m)
	if err != nil {
		if e := pgerror.As(err); e != nil && e.Code != pgerror.CannotConnectNow && e.Code != pgerror.StatementCompletionUnknown {
			_ = c.Refresh(ctx)
		}
		return nil, err
	}
	if err := c.Refresh(ctx); err != nil {
		return nil, unknownOutcome(err, true, "schema change")
	}
	return reply, c.awaitLeases(ctx, reply.Voided)
}

// Move moves objects and returns when every object that can be moved has arrived. A request from a placement policy
// does not wait for large placement groups.
func (c *Cache) Move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error) {
	if len(request.IDs) > state.MaxRequestObjects {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "cannot move more than %d objects in one request (%d requested)", state.MaxRequestObjects, len(request.IDs))
	}
	for what, n := range map[string]int{"reasons": len(request.Reasons), "sizes": len(request.Bytes)} {
		if n != 0 && n != len(request.IDs) {
			return nil, pgerror.New(pgerror.InternalError, "move request has %d objects but %d %s", len(request.IDs), n, what)
		}
	}
	results, err := c.client.move(ctx, request)
	if err != nil && ctx.Err() != nil && !state.RequestedByPolicy(&request.Origin) {
		c.cancelMoves(ctx, &request)
	}
	c.learnMoved(ctx, &request, results)
	return results, err
}

// cancelMoves cancels the moves of placement groups after the caller has stopped waiting. If the oracle is
// unreachable, the moves run to completion.
func (c *Cache) cancelMoves(ctx context.Context, request *catalog.MoveRequest) {
	snap := c.Catalog()
	groups := slices.DeleteFunc(slices.Clone(request.IDs), func(id object.ID) bool { return snap.Groups.Get(id.Table()) == nil })
	if len(groups) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelMoveTimeout+c.client.networkAllowance())
	defer cancel()
	if _, err := c.client.call(ctx, methodCancelMoves, appendMoveRequest(nil, &catalog.MoveRequest{To: request.To, IDs: groups})); err != nil {
		c.cfg.Logger.Warn("could not cancel placement group moves; they will complete", "groups", len(groups), "error", err)
	}
}

// cancelMoveTimeout limits how long a cancelled MOVE tries to notify the oracle.
const cancelMoveTimeout = 2 * time.Second

// learnMoved updates the cache for objects that this node has just moved, because the client's next statement may
// run before the update stream delivers the new locations. If the cache does not reflect some of the moves yet,
// learnMoved fetches those objects' new locations from the oracle, unless there are too many for one call.
func (c *Cache) learnMoved(ctx context.Context, request *catalog.MoveRequest, results []catalog.MoveResult) {
	snap := c.Catalog()
	var behind []object.ID
	for i, r := range results {
		if r != catalog.Moved {
			continue
		}
		id := request.IDs[i]
		known, ok := c.locations.Lookup(id)
		t := snap.PlacementDescriptor(id.Table())
		switch {
		case ok && known.Partition == request.To:
			c.locations.Learn(id, known.Location, false, locationcache.AdmitNever)
		case ok, t != nil && t.Placement.Static:
			behind = append(behind, id)
		}
	}
	if len(behind) > 0 && len(behind) <= maxItemsPerCall {
		_, _ = c.confirmBatcher.do(ctx, behind) // a failure only costs the next statement a redirect
	}
}

package oracle

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Catalog returns the newest snapshot of the catalog that the node has. It never
// blocks and is never nil.
func (c *Cache) Catalog() *catalog.Snapshot { return c.snapshot.Load() }

// Changed returns a channel that is closed when the next snapshot comes: for who
// waits until a change of a table is public.
func (c *Cache) Changed() <-chan struct{} { return c.newer.wait() }

// Refresh returns when Catalog is at least as new as the oracle's catalog was when
// Refresh was called.
func (c *Cache) Refresh(ctx context.Context) error {
	_, err := c.refreshed.do(ctx, make([]struct{}, 1))
	return err
}

// catalogAge is how long a node goes by a catalog when it does not hear of the oracle.
const catalogAge = 5 * time.Second

var processStart = time.Now()

// steadyNow is the time in Unix nanoseconds by the monotonic clock, which nobody sets and which is quicker to read.
func steadyNow() int64 { return processStart.UnixNano() + int64(time.Since(processStart)) }

// Current returns when Catalog is no older than some seconds: at once, as long as the oracle is
// heard of.
func (c *Cache) Current(ctx context.Context) error {
	if time.Duration(steadyNow()-c.heard.Load()) < catalogAge {
		return nil
	}
	return c.Refresh(ctx)
}

// RefreshPlaces is Refresh for a transaction that is being committed and needs to know where objects
// live: it does not wait for others that change the catalog.
func (c *Cache) RefreshPlaces(ctx context.Context) error { return c.fetchCatalog(ctx, true) }

// AwaitInstalled returns when all partitions have the descriptors of Catalog: those of a transaction are public before that.
// It asks once for each version of the catalog, and gives up after a second: the partition that is missing may not be needed.
func (c *Cache) AwaitInstalled(ctx context.Context) {
	version := c.Catalog().Version
	if c.installed.Load() >= version {
		return
	}
	bounded, cancel := context.WithTimeout(ctx, holdFor)
	defer cancel()
	_, _ = c.client.call(bounded, methodInstalled, nil)
	if ctx.Err() == nil {
		c.installed.Store(version) // an older one over a newer one costs a call
	}
}

func (c *Cache) askCatalog(ctx context.Context, items []struct{}) ([]struct{}, error) {
	asked := steadyNow()
	err := c.fetchCatalog(ctx, false)
	if err == nil {
		c.heard.Store(max(asked, c.heard.Load()))
	}
	return items, err
}

// fetchCatalog takes what is newer of the oracle's catalog. doubtful is for who does not wait for transactions that change it.
func (c *Cache) fetchCatalog(ctx context.Context, doubtful bool) error {
	for {
		req := binary.AppendUvarint(nil, c.Catalog().Version)
		if doubtful {
			req = appendBool(req, true)
		}
		b, err := c.client.call(ctx, methodCatalog, req)
		if err != nil || len(b) == 0 {
			return err
		}
		if bytes.Equal(b, askAgain) {
			continue
		}
		if err := c.takeCatalog(b); !errors.Is(err, errGap) { // else the stream has brought a part of it meanwhile
			return err
		}
	}
}

// takeCatalog makes a newer snapshot of a delta. One that is not newer, or that
// does not begin where this node is, is ignored: a full one comes with the next
// subscription.
func (c *Cache) takeCatalog(b []byte) error {
	d, err := decodeDelta(b)
	if err != nil {
		return err
	}
	c.snapshots.Lock()
	defer c.snapshots.Unlock()
	old := c.snapshot.Load()
	if d.Version <= old.Version {
		return nil
	}
	if !d.Full && d.Base != old.Version {
		return errGap
	}
	next, err := d.apply(old)
	if err != nil {
		return err
	}
	c.snapshot.Store(next)
	c.newer.wake()
	return nil
}

// CreateTable makes a table and returns its descriptor when all partitions have
// it. created is false where it existed and spec excuses that.
func (c *Cache) CreateTable(ctx context.Context, spec catalog.TableSpec) (t *catalog.Table, created bool, err error) {
	reply, err := c.change(ctx, &schemaRequest{Create: &spec})
	if err != nil {
		return nil, false, err
	}
	if t = c.Catalog().Tables[reply.Table]; t == nil {
		return nil, false, pgerror.New(pgerror.SerializationFailure, "table \"%s\" was dropped by another statement", spec.Table.Name)
	}
	return t, reply.Created, nil
}

// AlterTable replaces a table's descriptor.
func (c *Cache) AlterTable(ctx context.Context, change catalog.Change) (*catalog.Table, error) {
	reply, err := c.change(ctx, &schemaRequest{Alter: &change})
	if err != nil {
		return nil, err
	}
	if t := c.Catalog().Tables[reply.Table]; t != nil {
		return t, nil
	}
	return change.Table, nil // dropped meanwhile: the change had its moment
}

// Drop removes tables, schemas and definitions, all or none.
func (c *Cache) Drop(ctx context.Context, drop catalog.Drop) error {
	_, err := c.change(ctx, &schemaRequest{Drop: &drop})
	return err
}

// TruncateTables empties tables, all or none.
func (c *Cache) TruncateTables(ctx context.Context, truncate catalog.Truncate) error {
	_, err := c.change(ctx, &schemaRequest{Truncate: &truncate})
	return err
}

// ChangePolicy makes, replaces or drops a policy that is a program.
func (c *Cache) ChangePolicy(ctx context.Context, change catalog.PolicyChange) error {
	_, err := c.change(ctx, &schemaRequest{Policy: &change})
	return err
}

// ChangeRoles makes, replaces and removes roles, all or none.
func (c *Cache) ChangeRoles(ctx context.Context, change catalog.RoleChange) error {
	_, err := c.change(ctx, &schemaRequest{Roles: &change})
	return err
}

// ChangeSchema makes a schema, or replaces its description.
func (c *Cache) ChangeSchema(ctx context.Context, change catalog.SchemaChange) error {
	_, err := c.change(ctx, &schemaRequest{Schema: &change})
	return err
}

// ChangeDefinitions makes and replaces definitions, all or none.
func (c *Cache) ChangeDefinitions(ctx context.Context, change catalog.DefinitionChange) error {
	_, err := c.change(ctx, &schemaRequest{Definitions: &change})
	return err
}

// ChangeEntries replaces entries, all or none.
func (c *Cache) ChangeEntries(ctx context.Context, change catalog.EntryChange) error {
	_, err := c.change(ctx, &schemaRequest{Entries: &change})
	return err
}

// ChangePartition replaces the limits of a partition.
func (c *Cache) ChangePartition(ctx context.Context, change catalog.PartitionChange) error {
	_, err := c.change(ctx, &schemaRequest{Partition: &change})
	return err
}

// change has a schema change made, and this node's catalog show it; also a change
// that failed has left its traces there.
func (c *Cache) change(ctx context.Context, m *schemaRequest) (*schemaReply, error) {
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

// Move has objects moved and returns when all are that can be. A policy does not wait for large groups.
func (c *Cache) Move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error) {
	if c.Catalog().Partition(request.To) == nil {
		return nil, errNoPartition(request.To)
	}
	if len(request.IDs) > maxRequestObjects {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "a request moves at most %d objects, not %d", maxRequestObjects, len(request.IDs))
	}
	for what, n := range map[string]int{"reasons": len(request.Reasons), "sizes": len(request.Bytes)} {
		if n != 0 && n != len(request.IDs) {
			return nil, pgerror.New(pgerror.InternalError, "a request moves %d objects with %d %s", len(request.IDs), n, what)
		}
	}
	results, err := c.client.move(ctx, request)
	if err != nil && ctx.Err() != nil && !byPolicy(&request.Origin) {
		c.cancelMoves(ctx, &request)
	}
	c.learnMoved(ctx, &request, results)
	return results, err
}

// cancelMoves has groups stay whose move nobody waits for any more. Where the oracle cannot be told, they arrive.
func (c *Cache) cancelMoves(ctx context.Context, request *catalog.MoveRequest) {
	snap := c.Catalog()
	groups := slices.DeleteFunc(slices.Clone(request.IDs), func(id object.ID) bool { return snap.Groups[id.Table()] == nil })
	if len(groups) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelFor)
	defer cancel()
	if _, err := c.client.call(ctx, methodCancelMoves, appendMoveRequest(nil, &catalog.MoveRequest{To: request.To, IDs: groups})); err != nil {
		c.cfg.Logger.Warn("groups whose move was cancelled arrive", "groups", len(groups), "error", err)
	}
}

// cancelFor bounds how long a cancelled MOVE takes to tell the oracle.
const cancelFor = 2 * time.Second

// learnMoved has the cache know where objects are that it has had moved: the client's next statement may come before
// the oracle's stream says it. Of many at once only those are asked for that fit into one call.
func (c *Cache) learnMoved(ctx context.Context, request *catalog.MoveRequest, results []catalog.MoveResult) {
	snap := c.Catalog()
	var behind []object.ID
	for i, r := range results {
		if r != catalog.Moved {
			continue
		}
		id := request.IDs[i]
		known, ok := c.locations.lookup(id)
		t := snap.Placed(id.Table())
		switch {
		case ok && known.Partition == request.To:
			c.locations.learn(id, known.Location, false, nobody)
		case ok, t != nil && t.Placement.Static:
			behind = append(behind, id)
		}
	}
	if len(behind) > 0 && len(behind) <= gatherItems {
		_, _ = c.confirmed.do(ctx, behind) // without it the next one is redirected
	}
}

package oracle

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

// Staging is a catalog transaction that publishes its tables early, in schemas that no session sees. The oracle drops
// those schemas if the transaction is aborted or its node stops sending heartbeats.
//
// A Staging is used by one goroutine, which must call Close.
type Staging struct {
	txn     *CatalogTxn
	timeout *time.Timer // ends Commit
}

// BeginStaging starts a staging transaction. It does not contact the oracle.
func (c *Cache) BeginStaging(id object.TransactionID) *Staging {
	return &Staging{txn: c.BeginCatalogTxn(id, 0)}
}

// WaiveQuotas exempts the transaction from the catalog quotas of roles. It must be the first call.
func (r *Staging) WaiveQuotas() { r.txn.role = catalog.BootstrapRole }

// Reserve returns n unused OIDs in ascending order, and a version for new descriptors.
func (r *Staging) Reserve(ctx context.Context, n int) (oids []object.OID, version uint64, err error) {
	for len(oids) < n {
		want := state.ClaimRequest{OIDs: uint32(min(n-len(oids), state.MaxClaim))}
		if err := r.txn.claim(ctx, want); err != nil {
			return nil, 0, err
		}
		for id := r.txn.next.OID; id < r.txn.end.OID; id++ {
			oids = append(oids, id)
		}
	}
	return oids, r.txn.next.Clock, nil
}

// ReserveName keeps other transactions from using a name until this one ends. It waits for a transaction that has reserved it.
func (r *Staging) ReserveName(ctx context.Context, name catalog.QualifiedName) error {
	return r.txn.claim(ctx, state.ClaimRequest{Names: []catalog.QualifiedName{name}})
}

// Stage adds schemas with reserved OIDs to the catalog, or objects in such schemas. It returns when all partitions
// have the new descriptors. build is called again if the catalog changes in the meantime.
func (r *Staging) Stage(ctx context.Context, build func(*catalog.Snapshot) (*catalog.StagingStep, error)) error {
	if err := r.apply(ctx, state.RestoreStage, build); err != nil {
		return err
	}
	return r.txn.c.Refresh(ctx)
}

// Hold fences tables until the transaction ends, and returns a version for the descriptors that replace them. When it returns, no
// write to the tables can commit. The error is 40001 if a descriptor is outdated.
func (r *Staging) Hold(ctx context.Context, tables []*catalog.Table) (object.SchemaVersion, error) {
	var want state.ClaimRequest
	for _, t := range tables {
		want.Tables = append(want.Tables, catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name})
	}
	err := r.txn.claim(ctx, want)
	return object.SchemaVersion(r.txn.next.Clock), err
}

// Commit atomically applies the last step and ends the transaction, so that the staged objects stay. Any error other
// than 40003 means that the transaction is not committed.
func (r *Staging) Commit(ctx context.Context, build func(*catalog.Snapshot) (*catalog.StagingStep, error)) error {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	r.timeout = time.AfterFunc(finalizeTimeout, func() { cancel(context.DeadlineExceeded) })
	defer r.timeout.Stop()
	if err := r.apply(ctx, state.RestoreCommit, build); err != nil {
		return err
	}
	r.txn.c.catalogTxns.unregister(r.txn)
	_ = r.txn.c.Refresh(ctx) // already committed; readers that need the latest catalog refresh it themselves
	return nil
}

func (r *Staging) apply(ctx context.Context, phase state.RestorePhase, build func(*catalog.Snapshot) (*catalog.StagingStep, error)) error {
	c := r.txn.c
	for range maxPrepares {
		if err := c.Refresh(ctx); err != nil {
			return err
		}
		base := c.Catalog()
		step, err := build(base)
		if err != nil {
			return err
		}
		changes := state.RestoreChanges(r.txn.id, phase, base, step)
		if phase == state.RestoreCommit && takesGroupName(base, changes.Delta) {
			return errConcurrentSchemaChange()
		}
		pieces := changes.Split(&base.Cluster)
		if phase == state.RestoreCommit && len(pieces) > 0 {
			r.timeout.Reset(finalizeTimeout + time.Duration(len(pieces))*2*time.Second) // each is sent, and the commit applies all
		}
		if err := r.txn.sendPieces(ctx, pieces); err != nil {
			return err
		}
		r.txn.c.cfg.CrashPoints.BeforeStep(crashpoint.Restore, "PublishCatalog")
		reply, err := c.client.schema(ctx, &state.SchemaRequest{Prepare: changes})
		r.txn.c.cfg.CrashPoints.AfterStep(crashpoint.Restore, "PublishCatalog")
		if err != nil || !reply.Stale {
			r.txn.pieces = nil // publishing has changed the oracle's copies
			return err
		}
	}
	return pgerror.New(pgerror.SerializationFailure, "could not serialize access due to repeated concurrent schema changes")
}

// Close drops the staged objects, unless the transaction has committed. It works even if ctx is done. If the oracle is
// unreachable, or another transaction is committing a change of the schemas, it drops them when it misses the heartbeats.
func (r *Staging) Close(ctx context.Context) {
	c := r.txn.c
	if !c.catalogTxns.unregister(r.txn) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalizeTimeout)
	defer cancel()
	if _, err := c.finalize(ctx, &state.FinalizeCatalogTxn{Txn: r.txn.id}); err == nil {
		_ = c.Refresh(ctx)
	}
}

// explicitPlacementPages is the number of directory pages that one call of ExplicitPlacements examines.
const explicitPlacementPages = 4096

// ExplicitPlacements returns a part of the pins and the exceptions to static placement of one table, or of its
// placement groups. The first call passes an ID with an empty key. next is the argument for the following call, or ""
// at the end. Each call is linearizable.
func (c *Cache) ExplicitPlacements(ctx context.Context, from object.ID) (list []catalog.ExplicitPlacement, next object.ID, err error) {
	b, err := c.client.call(ctx, methodExplicitPlacements, []byte(from))
	if err != nil {
		return nil, "", err
	}
	reply, err := decodeExplicitPlacements(b)
	return reply.List, reply.Next, err
}

func (s *Service) handleExplicitPlacements(ctx context.Context, req []byte) ([]byte, error) {
	var reply explicitPlacementsReply
	err := s.group.Read(ctx, func() (err error) {
		reply.List, reply.Next, err = s.machine.ExplicitPlacements(object.ID(req), explicitPlacementPages)
		return err
	})
	return appendExplicitPlacements(nil, reply), err
}

type explicitPlacementsReply struct {
	List []catalog.ExplicitPlacement
	Next object.ID
}

func appendExplicitPlacements(dst []byte, m explicitPlacementsReply) []byte {
	dst = wire.AppendBytes(dst, m.Next)
	for _, p := range m.List {
		dst = wire.AppendBool(binary.AppendUvarint(wire.AppendBytes(dst, p.ID), uint64(p.Partition)), p.Pinned)
	}
	return dst
}

func decodeExplicitPlacements(b []byte) (explicitPlacementsReply, error) {
	d := codec.NewDecoder(b)
	m := explicitPlacementsReply{Next: object.ID(d.Bytes())}
	for d.Len() > 0 && d.Err() == nil {
		m.List = append(m.List, catalog.ExplicitPlacement{ID: object.ID(d.Bytes()), Partition: object.PartitionID(d.Uvarint32()), Pinned: d.Flag()})
	}
	return m, d.Done()
}

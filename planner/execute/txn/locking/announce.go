package locking

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
)

// ClaimTables passes the claim of a transaction on any node to tablelocks.Locks.Claim.
func (mgr *Manager) ClaimTables(c tablelocks.Claim) []object.TransactionID {
	return mgr.tableLocks.Claim(c)
}

// Claims calls tablelocks.Locks.Claims.
func (mgr *Manager) Claims() []tablelocks.Claim { return mgr.tableLocks.Claims() }

// CopyClaims calls tablelocks.Locks.CopyClaims.
func (mgr *Manager) CopyClaims(list []tablelocks.Claim) { mgr.tableLocks.CopyClaims(list) }

// announceClaim calls ClaimTables on all nodes. A node refreshes its catalog before it withdraws a claim.
func (mgr *Manager) announceClaim(ctx context.Context, c tablelocks.Claim) []object.TransactionID {
	if mgr.deps.ClaimTables == nil {
		return mgr.ClaimTables(c)
	}
	// The version is read before the call, because the other nodes' refreshes may miss a later one.
	version := mgr.deps.Catalog.Catalog().Version
	holders := mgr.deps.ClaimTables(ctx, c)
	if len(c.Tables) == 0 && len(holders) == 0 {
		mgr.announced.Store(version) // overwriting a newer version only costs an extra call
	}
	return holders
}

// announcePause is the time between two attempts to reach a node with a schema change.
const announcePause = 100 * time.Millisecond

// AnnounceSchemaChange makes all nodes refresh their catalogs, after a schema change has committed and before its client is
// answered. Partitions reject a plan that has an outdated table, but a node checks constraints, types, routines and privileges
// without asking them. before is the catalog before the change.
//
// It waits for a silent node until that node's lease has lapsed. By then, the node no longer trusts its catalog without asking the
// oracle; see oracle.Cache.Current.
func (mgr *Manager) AnnounceSchemaChange(ctx context.Context, before *catalog.Snapshot) {
	after := mgr.deps.Catalog.Catalog()
	if after.Version <= max(before.Version, mgr.announced.Load()) || changesOnlyTemporary(before, after) {
		return
	}
	// A cancellation must not acknowledge the change early.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tablelocks.SilenceLimit)
	defer cancel()
	for len(mgr.announceClaim(ctx, tablelocks.Claim{})) > 0 {
		if !backoff.Sleep(ctx, announcePause) {
			return
		}
	}
}

// changesOnlyTemporary reports whether two catalogs differ in temporary objects, and in nothing that other sessions use.
func changesOnlyTemporary(before, after *catalog.Snapshot) bool {
	temporary := make(map[object.OID]bool)
	note := func(id, schema object.OID) bool {
		temporary[id] = true
		return before.TemporarySchema(schema) || after.TemporarySchema(schema)
	}
	for old, now := range persistent.Diff(before.Tables, after.Tables) {
		if t := cmp.Or(old, now); !note(t.OID, t.Schema) {
			return false
		}
	}
	for old, now := range persistent.Diff(before.Definitions, after.Definitions) {
		if d := cmp.Or(old, now); !note(d.OID, d.Schema) {
			return false
		}
	}
	for old, now := range persistent.Diff(before.Entries, after.Entries) {
		if !temporary[cmp.Or(old, now).OID] {
			return false
		}
	}
	return len(temporary) > 0 && before.Schemas == after.Schemas && reflect.DeepEqual(before.Roles, after.Roles)
}

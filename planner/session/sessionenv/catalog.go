package sessionenv

import (
	"context"
	"log/slog"
	"maps"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// CatalogCache caches the latest catalog snapshot filtered to each database. All sessions of a node share
// it.
type CatalogCache struct {
	mu    sync.Mutex
	views map[object.OID]databaseCatalog // guarded by mu
}

type databaseCatalog struct{ whole, filtered *catalog.Snapshot }

func (v *CatalogCache) view(whole *catalog.Snapshot, database object.OID) *catalog.Snapshot {
	v.mu.Lock()
	defer v.mu.Unlock()
	if have := v.views[database]; have.whole == whole {
		return have.filtered
	}
	if v.views == nil {
		v.views = make(map[object.OID]databaseCatalog)
	}
	if _, known := v.views[database]; !known { // test runners create and drop databases without end
		maps.DeleteFunc(v.views, func(id object.OID, _ databaseCatalog) bool { return id != 0 && whole.Definitions.Get(id) == nil })
	}
	in := whole.ForDatabase(database)
	v.views[database] = databaseCatalog{whole, in}
	return in
}

// Catalog provides the catalog as a session sees it.
type Catalog struct {
	Node      txn.Catalog // the catalog of all databases, without uncommitted changes
	Databases *CatalogCache
	Logger    *slog.Logger
	Tx        *txnblock.Block
	Frame     *Frame

	Database object.OID // the session's database, or 0 for the cluster's first database
	// The whole field is the unfiltered catalog from the last call of Catalog.Current. The filtered field is the
	// part of that catalog that belongs to the session's database.
	whole, filtered *catalog.Snapshot
	CaughtUp        bool // the running statement has called CatchUpOnce
}

// Current returns the node's latest catalog, filtered to the session's database. It includes the uncommitted
// catalog changes of the session's transaction.
func (v *Catalog) Current() *catalog.Snapshot {
	newest := v.Node.Catalog()
	whole := newest
	if v.Tx.Txn != nil {
		whole = v.Tx.Txn.Catalog()
	}
	switch whole {
	case v.whole:
	case newest:
		v.whole, v.filtered = whole, v.Databases.view(whole, v.Database)
	default:
		v.whole, v.filtered = whole, whole.ForDatabase(v.Database)
	}
	return v.filtered
}

// Refresh updates the node's catalog from the oracle. It waits for the schema changes that are being committed.
func (v *Catalog) Refresh(ctx context.Context) error {
	return v.refreshError(ctx, v.Node.Refresh(ctx))
}

// RefreshForStatement is refresh for a statement that needs the latest catalog. An open transaction does not wait for
// other commits, because they may be waiting for its locks, and that deadlock would not be detected.
func (v *Catalog) RefreshForStatement(ctx context.Context) error {
	if v.Tx.Txn == nil {
		return v.Refresh(ctx)
	}
	return v.refreshError(ctx, v.Node.RefreshPlaces(ctx))
}

func (v *Catalog) refreshError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case pgerror.As(err) != nil:
		return err
	}
	v.Logger.Warn("could not fetch the catalog from the oracle", "error", err)
	return pgerror.New(pgerror.SerializationFailure, "could not reach the oracle").
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

// CatchUpOnce fetches the schema changes that other nodes have acknowledged, if the oracle is reachable, and reports
// whether the session's catalog has changed. It is for functions, which a statement may call for each row, so only the
// statement's first call asks the oracle.
func (v *Catalog) CatchUpOnce() bool {
	if v.CaughtUp || v.Frame.Ctx == nil {
		return false
	}
	v.CaughtUp = true
	used := v.Current()
	v.Node.TryRefresh(v.Frame.Ctx)
	return v.Current() != used
}

// LookUpName runs a function's lookup of a name. If the name is unknown, another node may just have created the object, so
// LookUpName updates the catalog and tries again.
func LookUpName[T any](v *Catalog, lookUp func() (T, error)) (T, error) {
	found, err := lookUp()
	if DependsOnCatalog(err) && v.CatchUpOnce() {
		return lookUp()
	}
	return found, err
}

// DependsOnCatalog reports whether the error is typical of a stale catalog.
func DependsOnCatalog(err error) bool {
	e := pgerror.As(err)
	if e == nil {
		return false
	}
	switch e.Code {
	case pgerror.UndefinedTable, pgerror.UndefinedColumn, pgerror.DuplicateTable, pgerror.DuplicateColumn,
		pgerror.InvalidSchemaName, pgerror.DependentObjectsStillExist, pgerror.UndefinedObject, pgerror.DatatypeMismatch, pgerror.UndefinedFunction, pgerror.InvalidColumnReference:
		return true
	}
	return false
}

package planner

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/define"
)

// databaseCatalogCache caches the latest catalog snapshot filtered to each database. All sessions of a node share
// it.
type databaseCatalogCache struct {
	mu    sync.Mutex
	views map[object.OID]databaseCatalog // guarded by mu
}

type databaseCatalog struct{ whole, filtered *catalog.Snapshot }

func (v *databaseCatalogCache) view(whole *catalog.Snapshot, database object.OID) *catalog.Snapshot {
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

// databaseLookupTimeout limits how long a login waits for the oracle.
const databaseLookupTimeout = time.Second

// firstDatabase returns the name of the cluster's first database, as sessions in other databases see it.
func (b *Backend) firstDatabase() string { return cmp.Or(b.cfg.Database, catalog.MaintenanceDatabase) }

// catalogView provides the catalog as a session sees it.
type catalogView struct {
	backend *Backend
	tx      *transaction
	frame   *statementFrame

	database object.OID // the session's database, or 0 for the cluster's first database
	// The whole field is the unfiltered catalog from the last call of catalogView.current. The filtered field is the
	// part of that catalog that belongs to the session's database.
	whole, filtered *catalog.Snapshot
	caughtUp        bool // the running statement has called catchUpOnce
}

// current returns the node's latest catalog, filtered to the session's database. It includes the uncommitted
// catalog changes of the session's transaction.
func (v *catalogView) current() *catalog.Snapshot {
	newest := v.backend.deps.Catalog.Catalog()
	whole := newest
	if v.tx.txn != nil {
		whole = v.tx.txn.Catalog()
	}
	switch whole {
	case v.whole:
	case newest:
		v.whole, v.filtered = whole, v.backend.databases.view(whole, v.database)
	default:
		v.whole, v.filtered = whole, whole.ForDatabase(v.database)
	}
	return v.filtered
}

// refresh updates the node's catalog from the oracle. It waits for the schema changes that are being committed.
func (v *catalogView) refresh(ctx context.Context) error {
	return v.refreshError(ctx, v.backend.deps.Catalog.Refresh(ctx))
}

// refreshForStatement is refresh for a statement that needs the latest catalog. An open transaction does not wait for
// other commits, because they may be waiting for its locks, and that deadlock would not be detected.
func (v *catalogView) refreshForStatement(ctx context.Context) error {
	if v.tx.txn == nil {
		return v.refresh(ctx)
	}
	return v.refreshError(ctx, v.backend.deps.Catalog.RefreshPlaces(ctx))
}

func (v *catalogView) refreshError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case pgerror.As(err) != nil:
		return err
	}
	v.backend.cfg.Logger.Warn("could not fetch the catalog from the oracle", "error", err)
	return pgerror.New(pgerror.SerializationFailure, "could not reach the oracle").
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

// catchUpOnce fetches the schema changes that other nodes have acknowledged, if the oracle is reachable, and reports
// whether the session's catalog has changed. It is for functions, which a statement may call for each row, so only the
// statement's first call asks the oracle.
func (v *catalogView) catchUpOnce() bool {
	if v.caughtUp || v.frame.ctx == nil {
		return false
	}
	v.caughtUp = true
	used := v.current()
	v.backend.deps.Catalog.TryRefresh(v.frame.ctx)
	return v.current() != used
}

// lookUpName runs a function's lookup of a name. If the name is unknown, another node may just have created the object, so
// lookUpName updates the catalog and tries again.
func lookUpName[T any](v *catalogView, lookUp func() (T, error)) (T, error) {
	found, err := lookUp()
	if dependsOnCatalog(err) && v.catchUpOnce() {
		return lookUp()
	}
	return found, err
}

// findDatabase resolves the database that the client requested. Unless Config.Database is set, any unknown name
// refers to the first database. The maintenance and template databases, which tools rely on, are created on first
// use.
func (v *catalogView) findDatabase(ctx context.Context, name string) error {
	known := v.backend.deps.Catalog
	first := v.backend.cfg.Database
	lookup, cancel := context.WithTimeout(ctx, databaseLookupTimeout+4*v.backend.deps.Executor.RoundTrip())
	defer cancel()
	if known.Catalog().DatabaseNamed(name) != nil {
		known.TryRefresh(lookup) // the database may have just been altered, or replaced by a new copy of its template
	} else if name != first {
		_ = known.Refresh(lookup) // the database may have just been created
	}
	switch d := known.Catalog().DatabaseNamed(name); {
	case d != nil && d.NoConnections:
		return errNoConnections(name)
	case d != nil:
		v.database = d.OID
	case name == v.backend.firstDatabase():
	case name == catalog.MaintenanceDatabase || name == catalog.TemplateDatabase:
		return v.makeDatabase(ctx, name)
	case name == catalog.EmptyDatabase:
		return errNoConnections(name)
	case first != "":
		return pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name)
	}
	return nil
}

func errNoConnections(name string) error {
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "database \"%s\" is not currently accepting connections", name)
}

// makeDatabase creates the database that the client requested, owned by the bootstrap role. It also succeeds if
// another client creates the database concurrently.
func (v *catalogView) makeDatabase(ctx context.Context, name string) error {
	b := v.backend
	creator, err := b.openInternal(0, 0)
	if err != nil {
		return err
	}
	defer creator.Close()
	err = creator.executeUnchecked(ctx, define.NewDatabase(name, catalog.BootstrapRole))
	_ = b.deps.Catalog.Refresh(ctx)
	if d := b.deps.Catalog.Catalog().DatabaseNamed(name); d != nil {
		v.database = d.OID
		return nil
	}
	return cmp.Or[error](err, pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name))
}

package planner

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/define"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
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
	in := whole.ForDatabase(database)
	v.views[database] = databaseCatalog{whole, in}
	return in
}

// databaseLookupTimeout limits how long a login waits for the oracle if the node does not know the requested
// database.
const databaseLookupTimeout = time.Second

// firstDatabase returns the name of the cluster's first database, as sessions in other databases see it.
func (b *Backend) firstDatabase() string { return cmp.Or(b.cfg.Database, catalog.MaintenanceDatabase) }

// findDatabase resolves the database that the client requested. Unless Config.Database is set, any unknown name
// refers to the first database. The maintenance and template databases, which tools rely on, are created on first
// use.
func (s *Session) findDatabase(ctx context.Context) error {
	known, name := s.backend.deps.Catalog, s.startup.Database
	first := s.backend.cfg.Database
	if known.Catalog().DatabaseNamed(name) == nil && name != first {
		ctx, cancel := context.WithTimeout(ctx, databaseLookupTimeout) // the database may have just been created
		defer cancel()
		_ = known.Refresh(ctx)
	}
	switch d := known.Catalog().DatabaseNamed(name); {
	case d != nil:
		s.database = d.OID
	case name == s.backend.firstDatabase():
	case name == catalog.MaintenanceDatabase || name == catalog.TemplateDatabase:
		return s.makeDatabase(ctx)
	case name == catalog.EmptyDatabase:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "database \"%s\" is not currently accepting connections", name)
	case first != "":
		return pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name)
	}
	return nil
}

// makeDatabase creates the database that the client requested, owned by the bootstrap role. It also succeeds if
// another client creates the database concurrently.
func (s *Session) makeDatabase(ctx context.Context) error {
	b, name := s.backend, s.startup.Database
	maker, err := b.openInternal(0)
	if err != nil {
		return err
	}
	defer maker.Close()
	err = maker.executeUnchecked(ctx, define.NewDatabase(name, catalog.BootstrapRole))
	_ = b.deps.Catalog.Refresh(ctx)
	if d := b.deps.Catalog.Catalog().DatabaseNamed(name); d != nil {
		s.database = d.OID
		return nil
	}
	return cmp.Or[error](err, pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name))
}

// checkDatabaseUnused fails if the statement drops or renames a database that other sessions are connected to. With
// FORCE, it terminates those sessions instead.
func (s *Session) checkDatabaseUnused(p *plan.Plan, tree ast.Statement) error {
	name, force := "", false
	switch t := tree.(type) {
	case *ast.DropDatabase:
		name, force = t.Name.Name, t.Force
	case *ast.AlterDatabase:
		if t.Rename != nil {
			name = t.Name.Name
		}
	}
	if name == "" {
		return nil
	}
	of, refused := s.currentCatalog().DatabaseNamed(name), func(n catalog.RequiredPrivilege) bool { return s.actor().CheckPrivilege(&n) != nil }
	if of == nil || s.tx.readOnly || slices.ContainsFunc(p.RequiredPrivileges, refused) { // do not terminate sessions for a statement that will be rejected
		return nil
	}
	others, err := s.sessionsIn(of.OID)
	if force {
		for i := 0; i < len(others) && err == nil; i++ {
			_, err = s.signal(others[i].PID, true, 0)
		}
		return err
	}
	const look = 20 * time.Millisecond
	for left := sessionExitTimeout; left > 0 && len(others) > 0 && err == nil; left -= look {
		if err = s.sleep(look.Seconds()); err == nil {
			others, err = s.sessionsIn(of.OID)
		}
	}
	if err == nil && len(others) > 0 {
		return pgerror.New(pgerror.ObjectInUse, "database \"%s\" is being accessed by other users", name).
			WithDetail("There are %d other sessions using the database.", len(others))
	}
	return err
}

// sessionExitTimeout is how long DROP DATABASE and ALTER DATABASE ... RENAME wait for other sessions to exit. Their
// clients may have just disconnected.
const sessionExitTimeout = 2 * time.Second

// sessionsIn returns the sessions on all nodes that are connected to a database.
func (s *Session) sessionsIn(database object.OID) ([]pgcatalog.Activity, error) {
	list, err := s.listActivity()
	return slices.DeleteFunc(list, func(a pgcatalog.Activity) bool { return a.DatabaseOID != database }), err
}

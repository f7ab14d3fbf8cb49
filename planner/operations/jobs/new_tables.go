package jobs

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/operations/advisor"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
)

// migrationPause is how long the new tables of a database must be unchanged before they are placed. A migration often adds the
// foreign keys of a table in later statements.
const migrationPause = 30 * time.Second

// tenantJoiner places the tables that a migration has added to a database with a tenant table.
type tenantJoiner struct {
	*Dependencies
	attempts schedule[joinKey]
	latest   atomic.Pointer[joinJobs]
}

// joinKey is a digest of a tenant table and the versions of its new tables.
type joinKey [sha256.Size]byte

// joinJobs holds the jobs that a catalog calls for, whether or not they are due.
type joinJobs struct {
	catalog *catalog.Snapshot
	byKey   map[joinKey]Job
}

// list returns a job for each tenant table that has new tables to consider.
func (tj *tenantJoiner) list(context.Context) (list []Job, _ error) {
	snap, jobs := tj.Catalog.Catalog(), tj.latest.Load()
	if snap.Cluster.Settings.NoAutoSpread {
		return nil, nil
	}
	if jobs == nil || jobs.catalog != snap {
		jobs = &joinJobs{snap, tj.findJobs(snap)}
		tj.latest.Store(jobs)
	}
	for key, j := range jobs.byKey {
		if tj.attempts.isDue(key, migrationPause) {
			list = append(list, j)
		}
	}
	return list, nil
}

func (tj *tenantJoiner) findJobs(snap *catalog.Snapshot) map[joinKey]Job {
	jobs := make(map[joinKey]Job)
	for id, g := range snap.Groups.All() {
		if g.InSchemaGroup() || g.Rules.Restricts() || snap.InStagedSchema(g) || snap.Temporary(g) {
			continue
		}
		if s := snap.SchemaByID(g.Schema); s == nil || snap.Cluster.DatabasePin(s.Database) != nil {
			continue
		}
		tenant := catalog.TenantTable(snap.GroupTables(id))
		if tenant == nil || tenant.Shadow {
			continue
		}
		j := tableJob(snap, tenant, tenant.OID, "AUTO SPREAD", tenant.Name)
		versions := tablesNewerThan(snap.ForDatabase(j.Database), tenant)
		if len(versions) == 0 {
			continue
		}
		key := sha256.Sum256(fmt.Append(nil, tenant.OID, versions)) // fmt sorts the keys of a map
		j.Run = func(ctx context.Context, s Session) error {
			defer tj.attempts.postpone(key, 2*migrationPause)
			return tj.join(ctx, s, tableOwner{j.Database, j.Role}, tenant.OID)
		}
		jobs[key] = j
	}
	return jobs
}

// tablesNewerThan returns the versions of the tables that the server may place under a tenant table. A user who has left an older
// table out of the placement had the chance to include it.
func tablesNewerThan(snap *catalog.Snapshot, tenant *catalog.Table) map[object.OID]object.SchemaVersion {
	versions, owner := make(map[object.OID]object.SchemaVersion), ownerOf(snap, tenant)
	for schema := range snap.Schemas.All() {
		for _, t := range snap.StoredTablesIn(schema.ID) {
			isNewer := t.OID > object.OID(tenant.Placement.Group.ID) // both come from one counter
			if isNewer && canSpread(t) && !t.Spread.Undone && !snap.Temporary(t) && ownerOf(snap, t) == owner {
				versions[t.OID] = t.Version
			}
		}
	}
	return versions
}

// join applies the advice for a tenant table to its new tables.
func (tj *tenantJoiner) join(ctx context.Context, s Session, owner tableOwner, tenantOID object.OID) error {
	snap := tj.Catalog.Catalog().ForDatabase(owner.database)
	tenant := snap.TableByOID(tenantOID)
	if tenant == nil || !tenant.Grouped() {
		return nil
	}
	versions := tablesNewerThan(snap, tenant)
	fixed := func(t *catalog.Table) bool { _, isNew := versions[t.OID]; return !isNew }
	advice, err := s.Advise(ctx, advisor.Advise, advisor.Input{Catalog: snap, Tenant: tenant, Transparent: true, Fixed: fixed})
	if err != nil || len(advice.Changes) == 0 {
		return err
	}
	reason := fmt.Sprintf("The table was created after the placement of tenant table %q, and belongs to its tenants.", tenant.Name)
	tj.Logger.Info("placing new tables with their tenants", "database", catalog.DatabaseOrInitial(owner.database), "statements", advice.Statements())
	return tj.runSpreading(ctx, s, owner, advice, rewrite.Task{SpreadReason: reason})
}

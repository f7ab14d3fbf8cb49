package jobs

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// A table is vacuumed if an index has more entries than the table has rows, by vacuumSlack plus one for every vacuumRatio rows. These
// are PostgreSQL's defaults. The cost of a vacuum is then proportional to the number of claims that it removes.
const (
	vacuumSlack = 50
	vacuumRatio = 5
)

// vacuums lists a job for each table that has many dead claims. A table stays due if its job fails or is canceled.
func (d *Dependencies) vacuums(ctx context.Context) (list []Job, _ error) {
	snap := d.Catalog.Catalog()
	var tables []object.TableID
	for t := range snap.GroupedTables.Values() {
		if t.HasAnyClaims() && !t.Fenced && !snap.InStagedSchema(t) && !snap.Temporary(t) {
			tables = append(tables, t.ID)
		}
	}
	if len(tables) == 0 {
		return nil, nil
	}
	sizes, err := d.Executor.TableSizes(ctx, tables...)
	if err != nil {
		return nil, err
	}
	for _, id := range tables {
		t := snap.Tables.Get(id)
		size, known := sizes[id]
		limit := size.Objects + size.Objects/vacuumRatio + vacuumSlack
		isDue := func(x catalog.Index) bool { return t.HasClaims(&x) && !x.Building && sizes[x.Entries].Objects > limit }
		if !known || !slices.ContainsFunc(t.Indexes, isDue) {
			continue
		}
		j := tableJob(snap, t, t.OID, "VACUUM", t.Name)
		j.Run = func(ctx context.Context, s Session) error {
			s.Settings().JobProgress(j.Progress)
			err := d.Executor.DML().Vacuum(ctx, t, s.Settings())
			if err == nil || Canceled(ctx) {
				return err
			}
			d.Logger.Debug("could not vacuum table", "table", t.Name, "reason", withoutRows(err, t)) // usually it was altered
			return nil
		}
		list = append(list, j)
	}
	return list, nil
}

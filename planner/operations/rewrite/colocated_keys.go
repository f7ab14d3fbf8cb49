package rewrite

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// withUnverifiedMarks returns next with new values of catalog.ForeignKey.Colocated for the keys from and to its rewritten tables.
// Both tables of a marked key get new descriptors, so that the job stops the writers whose plans do not know the mark.
func withUnverifiedMarks(current, next *catalog.Snapshot) *catalog.Snapshot {
	marked := *next
	mark := func(child *catalog.Table, k *catalog.ForeignKey) {
		parent := *marked.TableByOID(k.Parent)
		colocated := child.CanColocate(k, &parent)
		if !colocated && !k.Colocated {
			return
		}
		marked.PutTable(&parent)
		child = marked.TableByOID(child.OID).WithColocated(k.OID, colocated)
		child.ForeignKeyByOID(k.OID).Unverified = colocated && k.Valid() // validation verifies the mark too
		marked.PutTable(child)
	}
	for before, t := range persistent.Diff(current.TablesByOID, next.TablesByOID) {
		if before.ID == t.ID {
			continue
		}
		for _, r := range next.KeysFromAndTo(t) {
			mark(r.Table, r.Key)
		}
	}
	return &marked
}

// verifyMarks verifies all unverified marks in the job's database, including those of interrupted jobs. It cannot fail the job,
// whose tables are already in use.
func (j *job) verifyMarks(ctx context.Context) {
	snap, settings := j.catalog(), j.session.Settings
	for t := range snap.GroupedTables.Values() {
		if !hasUnverifiedMarks(t) || snap.SchemaByID(t.Schema).Database != settings.Database {
			continue
		}
		j.beginPhase("checking foreign keys", 0)
		if err := j.verifyMarksOf(ctx, t.OID); err != nil {
			j.Logger.Warn("could not check whether foreign keys are colocated", "table", t.Name, "error", err)
			settings.Notify(plan.Notice{
				Code: pgerror.SuccessfulCompletion, Detail: err.Error(),
				Message: fmt.Sprintf("could not check whether the foreign keys of table %q are colocated", t.Name),
				Hint:    "Searches by these keys visit all partitions until the server has checked them again.",
			})
		}
	}
}

// verifyMarksOf verifies the marks of one table. It retries after transient errors.
func (j *job) verifyMarksOf(ctx context.Context, table object.OID) error {
	for retries := (retryBudget{}); ; retries.pause(ctx) {
		err := j.Executor.VerifyColocatedKeys(ctx, table, j.session.Settings)
		if err == nil || !hasUnverifiedMarks(j.catalog().TableByOID(table)) {
			return nil
		}
		if !retries.allow(ctx, err) {
			return err
		}
	}
}

// hasUnverifiedMarks accepts nil for a dropped table.
func hasUnverifiedMarks(t *catalog.Table) bool {
	return t != nil && slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Unverified })
}

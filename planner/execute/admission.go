package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/resource/admission"
)

// awaitAdmission delays a new statement while the node is overloaded. A statement that holds row locks or belongs to a routine goes
// first, because its end lets other work continue.
func (e *Execution) awaitAdmission(ctx context.Context) error {
	st, gate := e.st, e.x.deps.Admission
	isNew := st.Settings.Restarts == 0 && !st.Settings.Internal && (st.Tx == nil || !st.Tx.Locks.HasGrants() && !st.Tx.Reads.InRoutine())
	if !isNew || gate.IsOpen() {
		return nil
	}
	tenant := admission.Tenant{Database: uint32(st.Settings.Database)}
	if st.Plan.IsQueryOrDML() && slices.ContainsFunc(st.Plan.Tables, (*catalog.Table).Grouped) {
		if _, id := e.writer.Scanner.SolePartition(ctx); id != "" {
			if t := st.Catalog().Tables.Get(id.Table()); t != nil {
				tenant.Group = string(t.DirectoryID(id))
			}
		}
	}
	return gate.Wait(ctx, tenant)
}

package ddl

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// buildProgress reports the progress of an index build or constraint validation.
type buildProgress struct {
	report func(*pgcatalog.BuildProgress) // nil if progress is not reported
	mu     sleeplock.Mutex                // guards the fields below
	now    pgcatalog.BuildProgress
	// countRows returns the size of the table, and is nil once it was called. The call is postponed until there is a
	// row, because it asks for the sizes of all tables.
	countRows func() int64
}

// startProgress begins progress reporting for an index or constraint, and makes the session the owner of all builds in own. The
// caller must call end.
func (dx *executor) startProgress(ctx context.Context, t *catalog.Table, id object.OID, own indexSet) *buildProgress {
	p := &buildProgress{report: dx.Settings.BuildProgress, countRows: dx.rowCounter(ctx, t.ID)}
	if p.report == nil {
		return p
	}
	p.now = pgcatalog.BuildProgress{Table: uint32(t.OID), Index: uint32(id), Command: dx.Plan.Tag}
	for other := range own {
		if other != id {
			p.now.Others = append(p.now.Others, other)
		}
	}
	p.addRows(0)
	return p
}

// rowCounter returns a function that estimates the number of rows in a table.
func (dx *executor) rowCounter(ctx context.Context, table object.TableID) func() int64 {
	return func() int64 {
		sizes, _ := dx.svc.deps.TableSizes(ctx, table)
		return sizes[table].Objects
	}
}

// reportJob lists the statement in ssmr.jobs, or removes it if p is zero.
func (dx *executor) reportJob(p pgcatalog.JobProgress) {
	if dx.Settings.JobProgress != nil {
		dx.Settings.JobProgress(p)
	}
}

// startRewriteProgress returns the function that counts the rows of a blocking rewrite.
func (dx *executor) startRewriteProgress(ctx context.Context, of catalog.TableRef) (addRows func(int64)) {
	p := &buildProgress{countRows: dx.rowCounter(ctx, of.ID), report: func(b *pgcatalog.BuildProgress) {
		dx.reportJob(pgcatalog.JobProgress{Command: dx.Plan.Tag, ID: of.Name, Phase: "rewriting rows", Unit: "rows", Done: b.RowsDone, Total: b.Rows})
	}}
	p.addRows(0)
	return p.addRows
}

// addRows adds to the number of processed rows and reports the new total.
func (p *buildProgress) addRows(rows int64) {
	if p.report == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if rows > 0 && p.countRows != nil {
		p.now.Rows, p.countRows = p.countRows(), nil
	}
	p.now.RowsDone += rows
	now := p.now
	p.report(&now)
}

// restart is called before the table is scanned again.
func (p *buildProgress) restart() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now.RowsDone = 0
}

func (p *buildProgress) end() {
	if p.report != nil {
		p.report(nil)
	}
}

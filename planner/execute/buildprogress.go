package execute

import (
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// buildProgress reports the progress of an index build or constraint validation.
type progress struct {
	tell func(*pgcatalog.Building) // nil if progress is not reported
	mu   sync.Mutex                // guards now
	now  pgcatalog.Building
}

// startProgress begins progress reporting for an index or constraint. The caller must call end.
func (e *Execution) builds(ctx context.Context, t *catalog.Table, id object.OID) *progress {
	p := &progress{tell: e.settings.Builds}
	if p.tell == nil {
		return p
	}
	p.now = pgcatalog.Building{Table: uint32(t.OID), Index: uint32(id), Command: e.plan.Tag}
	if sizes, err := e.x.TableSizes(ctx); err == nil {
		p.now.Rows = sizes[t.ID].Objects
	}
	p.did(0)
	return p
}

// addRows adds to the number of processed rows and reports the new total.
func (p *progress) did(rows int64) {
	if p.tell == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now.RowsDone += rows
	now := p.now
	p.tell(&now)
}

func (p *progress) end() {
	if p.tell != nil {
		p.tell(nil)
	}
}

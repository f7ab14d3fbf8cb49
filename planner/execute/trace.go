package execute

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxTouches limits the accesses that are traced for one statement or transaction. Further accesses are dropped.
const maxTouches = 1 << 16

// traces reports whether access tracing is enabled. All tracing work is guarded by this check.
func (e *Execution) traces() bool { return e.x.deps.Trace != nil }

// touch records an access to each of the objects and ranges. The last argument is a template: each record is a copy
// of it, with the table and the id or range filled in.
func (e *Execution) touch(t *catalog.Table, objects *plan.ResolvedKeys, like ObjectAccess) {
	like.Table = t
	for _, id := range objects.IDs {
		like.ID = id
		e.touched(like)
	}
	like.ID = ""
	for _, s := range objects.Spans {
		like.Span = s
		if s == command.TableSpan(t.ID) {
			like.Span = command.Span{}
		}
		e.touched(like)
	}
}

func (e *Execution) touched(t ObjectAccess) {
	if len(e.touches) < maxTouches {
		e.touches = append(e.touches, t)
	}
}

// flushTrace reports the accesses of a finished statement to the tracer. In a transaction they are buffered until
// commit.
func (e *Execution) flushTrace() {
	touches := e.touches
	e.touches = nil
	switch {
	case len(touches) == 0:
	case e.tx == nil:
		e.x.deps.Trace.Touched(touches)
	default:
		e.tx.touches = append(e.tx.touches, touches[:min(len(touches), maxTouches-len(e.tx.touches))]...)
	}
}

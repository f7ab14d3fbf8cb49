package reads

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
)

// countFromTableSize answers a count(*) from the table's stored size, which every log entry keeps up to date. It
// applies only to a plain scan of the whole table. It does not apply if the transaction tracks its read set, because
// that requires visiting each object.
func (q *Query) countFromTableSize() error {
	if !q.prog.CountOnly || !q.isPlainFullScan() {
		return nil
	}
	size, _, err := q.visibleState.Stored().Size(q.read.Table)
	if err != nil {
		return err
	}
	q.spans = nil
	return q.results.Count(size.Objects)
}

// isPlainFullScan reports whether the read covers the whole table exactly as it is stored, and does not track a
// read set.
func (q *Query) isPlainFullScan() bool {
	return q.readsOnlyStoredObjects() && q.read.Lookup == nil &&
		len(q.visibleState.Hidden.Overlapping(command.TableSpan(q.read.Table))) == 0 &&
		slices.Equal(q.spans, command.NormalizeSpans([]command.Span{command.TableSpan(q.read.Table)}, q.read.Table))
}

// readsOnlyStoredObjects reports whether the read sees no staged or uncommitted objects, and does not track a read set.
func (q *Query) readsOnlyStoredObjects() bool {
	return !q.read.View.Track && len(q.overlay) == 0 && q.read.View.MaxMatches == 0 && q.visibleState.HasNoLayers()
}

package reads

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
)

// takeSize has a read that asks only how many objects the table has take that from the table's size, which is
// stored with each entry. It does where all of them are meant, and all that counts is what is stored: a transaction
// that notes what it reads needs the objects themselves.
func (q *Query) takeSize() error {
	if !q.prog.Counts || !q.seesWholeTable() {
		return nil
	}
	size, _, err := q.visibleState.Stored().Size(q.read.Table)
	if err != nil {
		return err
	}
	q.spans = nil
	return q.gather.Count(size.Objects)
}

// seesWholeTable reports whether the read means all objects of the table, as they are stored, and tells nothing of them
// beside its answer.
func (q *Query) seesWholeTable() bool {
	return !q.read.View.Track && len(q.overlay) == 0 && q.read.Lookup == nil && q.visibleState.Plain() &&
		len(q.visibleState.Hidden.In(command.TableSpan(q.read.Table))) == 0 &&
		slices.Equal(q.spans, command.OrderSpans([]command.Span{command.TableSpan(q.read.Table)}, q.read.Table))
}

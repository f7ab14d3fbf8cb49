package state

import (
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// See DESIGN.md, "Sizes of placement groups".

// groupSizes maintains the stored sizes of placement groups. It is owned by the apply goroutine.
type groupSizes struct {
	upto object.ID // see stored.ReadCountedUpto
	// growth holds the changes that are not in the batch yet, by catalog.Table.GroupPrefix. last is its newest key.
	growth map[object.ID]stored.Size
	last   object.ID
}

// noteWrite records the growth of a row's placement group. t is the row's table.
func (g *groupSizes) noteWrite(t *catalog.Table, c *writes.BufferedObject) {
	if !stored.HasGroupSizes(t) || c.ID >= g.upto {
		return
	}
	d := stored.Size{Bytes: -c.OldSize}
	if c.OldSize > 0 {
		d.Objects = -1
	}
	if c.Present {
		d = d.Plus(stored.Size{Objects: 1, Bytes: c.Record.Size(c.ID)})
	}
	if d != (stored.Size{}) {
		g.add(t, c.ID, d)
	}
}

func (g *groupSizes) add(t *catalog.Table, row object.ID, d stored.Size) {
	if g.last == "" || !strings.HasPrefix(string(row), string(g.last)) {
		g.last = t.GroupPrefix(row)
	}
	if g.last != "" {
		g.growth[g.last] = g.growth[g.last].Plus(d)
	}
}

// saveGroupSizes writes the changed sizes to the batch. The write buffer must have been flushed.
func (x *applyContext) saveGroupSizes() {
	g := &x.m.groupSizes
	if len(g.growth) == 0 {
		return
	}
	for prefix, d := range g.growth { // the order does not matter
		size, err := stored.ReadGroupSize(x.batch, prefix)
		if err != nil {
			x.batch.Fail(x.wrapError(err))
			break
		}
		size = size.Plus(d)
		x.key = stored.GroupSizeKey(x.key[:0], prefix)
		if size.Objects == 0 {
			x.batch.Delete(x.key)
		} else {
			x.value = stored.AppendGroupSize(x.value[:0], size)
			x.batch.Set(x.key, x.value)
		}
	}
	g.growth, g.last = clearedMap(g.growth), ""
}

// NeedsGroupCount reports whether the partition has rows that command.CountGroups has yet to count. It is safe for concurrent use.
func (m *Machine) NeedsGroupCount() bool {
	v := m.PublishedSchema.Load()
	if v == nil || v.Members.Len() == 0 || m.groupsCounted.Load() {
		return false
	}
	for id, size := range m.Sizes() {
		if t := v.Tables.Get(id); t != nil && size.Objects > 0 && stored.HasGroupSizes(t.Desc) {
			return true
		}
	}
	return false
}

// uncountedTables returns the tables that may have rows which no size includes, in ascending order.
func (m *Machine) uncountedTables() (tables []*catalog.Table) {
	for _, id := range slices.Sorted(maps.Keys(m.sizes.byTable)) {
		t := m.live.Tables.Get(id)
		if t != nil && stored.HasGroupSizes(t.Desc) && m.sizes.byTable[id].Objects > 0 && m.groupSizes.upto < command.TableSpan(id).End {
			tables = append(tables, t.Desc)
		}
	}
	return tables
}

// skipGroupCount spares a partition without uncounted rows the command CountGroups. t is a descriptor that is being installed.
// The write buffer must have been flushed.
func (x *applyContext) skipGroupCount(t *catalog.Table) {
	if impliesGroupUsage(t) && stored.HasGroupSizes(t) && x.m.groupSizes.upto != stored.LastID && len(x.m.uncountedTables()) == 0 {
		x.setCountedUpto(stored.LastID)
	}
}

// impliesGroupUsage reports whether a descriptor proves that the cluster has format.GroupUsage. A partition does not know the
// cluster's version, but format.DatabaseIsolation belongs to the same one.
func impliesGroupUsage(t *catalog.Table) bool { return t.Database != 0 }

// countGroups adds the next rows to the sizes of their placement groups. It has the limits of buildIndex.
func (x *applyContext) countGroups() (*command.Result, error) {
	x.flush() // the scan finds the buffered rows, so their writes must be judged by the old position
	g, result, next, bytes := &x.m.groupSizes, &command.Result{}, stored.LastID, 0
	for _, t := range x.m.uncountedTables() {
		span := command.TableSpan(t.ID)
		span.Start = max(span.Start, g.upto)
		err := x.scanInPieces(span, func(c *writes.BufferedObject, size int) (bool, error) {
			if result.Affected == maxBuildObjects || bytes >= maxBuildBytes {
				next = c.ID
				return false, nil
			}
			result.Affected++
			bytes += size
			g.add(t, c.ID, stored.Size{Objects: 1, Bytes: c.Record.Size(c.ID)})
			return true, nil
		})
		if err != nil {
			return nil, err
		}
		if next != stored.LastID {
			result.Rest = []command.Span{{Start: next, End: stored.LastID}}
			break
		}
	}
	x.setCountedUpto(next)
	return result, nil
}

func (x *applyContext) setCountedUpto(id object.ID) {
	x.m.groupSizes.upto = id
	x.m.groupsCounted.Store(id == stored.LastID)
	x.batch.Set(stored.GroupSizeKey(nil, ""), []byte(id))
}

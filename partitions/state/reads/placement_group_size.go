package reads

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// groupSizeReader reads the sizes of placement groups from the latest state, without a snapshot.
type groupSizeReader struct {
	space  *storage.Space
	hidden objects.HiddenSpans
	// counted is from stored.ReadCountedUpto. It only grows, so the records before it are complete in all later states.
	counted object.ID
	budget  *int
	stopped object.ID // the id at which the budget ran out
}

var errBudgetExhausted = errors.New("reads: the budget is exhausted")

func (m *Partition) newGroupSizeReader(budget *int) (r groupSizeReader, err error) {
	r = groupSizeReader{space: m.ReadSpace.Load(), budget: budget}
	if r.space == nil {
		return r, storage.ErrClosed
	}
	if r.hidden, err = m.hiddenIn(r.space, m.hidden.Load()); err == nil {
		r.counted, err = stored.ReadCountedUpto(r.space)
	}
	return r, err
}

// scan passes the sizes of the visible rows or size records of a span to add. prefix selects which of the two it reads.
func (r *groupSizeReader) scan(ctx context.Context, prefix byte, s command.Span, add func(object.ID, stored.Size)) error {
	if s.Start >= s.End {
		return nil
	}
	return stored.ScanRange(r.space, stored.AppendObjectKey(nil, prefix, s.Start), stored.AppendObjectKey(nil, prefix, s.End), func(key, value []byte) error {
		id := object.ID(key[1:])
		if *r.budget <= 0 || ctx.Err() != nil {
			r.stopped = id
			return errBudgetExhausted
		}
		*r.budget -= 1 + len(key)>>6 + len(value)>>10
		if r.hidden.Has(id) {
			return nil
		}
		if prefix == stored.PrefixGroupSizes {
			size, err := stored.DecodeGroupSize(value)
			add(id, size)
			return err
		}
		row, err := objects.Decode(value)
		add(id, stored.Size{Objects: 1, Bytes: row.Size(id)})
		return err
	})
}

// PlacementGroupSize returns the size of a placement group's visible rows in this partition. It may be called at any time, and
// costs one lookup for each member table that has rows.
//
// It reads the rows that command.CountGroups has not reached, and subtracts about 1 from *budget for each. known is false only
// if *budget reaches zero or ctx ends before the last of those rows.
func (m *Partition) PlacementGroupSize(ctx context.Context, group object.ID, budget *int) (size stored.Size, known bool, err error) {
	r, err := m.newGroupSizeReader(budget)
	if err != nil {
		return size, false, err
	}
	schema := m.PublishedSchema.Load()
	for _, id := range schema.Members.Get(group.Table()) {
		t, span, part := schema.Tables.Get(id).Desc, command.GroupSpan(id, group), m.tableSize(id)
		switch {
		case t.IndexEntries || t.Shadow || part.Objects == 0 || r.hidden.Has(span.Start):
			continue
		case !stored.HasGroupSizes(t): // the whole table is in the placement group
		case span.End <= r.counted:
			part, err = stored.ReadGroupSize(r.space, span.Start)
		default:
			part = stored.Size{}
			err = r.scan(ctx, objects.Prefix, span, func(_ object.ID, row stored.Size) { part = part.Plus(row) })
		}
		if err == errBudgetExhausted {
			return stored.Size{}, false, nil
		} else if err != nil {
			return stored.Size{}, false, err
		}
		size = size.Plus(stored.Size{Objects: part.Objects, Bytes: part.Bytes})
	}
	return size, true, nil
}

// ListPlacementGroups returns one page of the sizes of the placement groups that have visible rows in the given tables, which
// must be in ascending order. It omits schema groups. budget is about the number of keys that it may read.
//
// from is "" for the first page, and then the previous result of next, which is "" after the last page. A placement group may be
// on several pages, and its size is the sum.
func (m *Partition) ListPlacementGroups(ctx context.Context, tables []object.TableID, from object.ID, budget int) (sizes map[object.ID]stored.Size, next object.ID, err error) {
	r, err := m.newGroupSizeReader(&budget)
	if err != nil {
		return nil, "", err
	}
	schema := m.PublishedSchema.Load()
	sizes = make(map[object.ID]stored.Size)
	for _, id := range tables {
		t, span := schema.Tables.Get(id), command.TableSpan(id)
		if t == nil || !stored.HasGroupSizes(t.Desc) || from >= span.End {
			continue
		}
		add := func(id object.ID, size stored.Size) {
			group := t.Desc.DirectoryID(id)
			sizes[group] = sizes[group].Plus(size)
		}
		uncounted := r.firstUncounted(t.Desc, from)
		err = r.scan(ctx, stored.PrefixGroupSizes, command.Span{Start: max(span.Start, from), End: uncounted}, add)
		if err == nil {
			err = r.scan(ctx, objects.Prefix, command.Span{Start: uncounted, End: span.End}, add)
		}
		if err == errBudgetExhausted {
			return sizes, r.stopped, ctx.Err()
		} else if err != nil {
			return nil, "", err
		}
	}
	return sizes, "", nil
}

// firstUncounted returns the id from which a page that starts at from must read the rows of t instead of its size records.
func (r *groupSizeReader) firstUncounted(t *catalog.Table, from object.ID) object.ID {
	span := command.TableSpan(t.ID)
	switch {
	case span.Has(from) && t.GroupPrefix(from) != from: // the previous page had some rows of this placement group
		return from
	case r.counted >= span.End:
		return span.End
	case r.counted <= span.Start:
		return max(span.Start, from)
	}
	return max(span.Start, t.GroupPrefix(r.counted), from)
}

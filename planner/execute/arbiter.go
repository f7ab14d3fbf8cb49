package execute

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// arbiter is a unique index that ON CONFLICT is about.
type arbiter struct {
	*entries
	ids   []object.ID                 // of the entry of each row that is to be made; empty: it has none
	there map[object.ID][]datum.Datum // the entries that exist, or that rows before have
}

// arbitrate decides for each row what ON CONFLICT does with it where that is about unique indexes: it is
// left out, or it is the EXCLUDED row of the one that is there, or it is new. The primary key of a new one
// must be free then, unless that is an arbiter, too. It returns how many rows it has decided: see inTurns.
func (in *insertion) arbitrate(ctx context.Context, c *constraints) (int, error) {
	arbiters, err := in.arbiters(ctx, c)
	if err != nil || len(in.made) == 0 {
		return 0, err
	}
	ids := make([]object.ID, len(in.made))
	for i := range in.made {
		ids[i] = in.made[i].ID
	}
	keys, err := in.e.find(ctx, in.n.Table, nil, ids, 0)
	if err != nil {
		return 0, err
	}
	kept, changed := in.made[:0], make(map[object.ID]bool)
	for i, row := range in.made {
		if err := look(ctx, i); err != nil {
			return 0, err
		}
		taken := keys[row.ID] != nil || changed[row.ID]
		if taken && in.n.AnyKey {
			continue
		}
		conflict, err := conflicting(arbiters, i)
		if err != nil {
			return 0, err
		}
		switch {
		case conflict != "" && in.n.Conflict == command.ConflictSkips:
			continue
		case in.n.Conflict == command.ConflictUpdates && changed[cmp.Or(conflict, row.ID)]:
			in.made = kept
			return i, nil
		case conflict != "":
			row.ID = conflict
		case taken:
			return 0, command.DuplicateKey(in.n.Table, row.Values, in.e.env.Format)
		}
		for _, a := range arbiters {
			if id := a.ids[i]; id != "" && conflict == "" {
				_, values, err := a.heldEntry(ctx, in.e, row.Values)
				if err != nil {
					return 0, err
				}
				a.there[id] = values
			}
		}
		kept, changed[row.ID] = append(kept, row), true
	}
	in.made = kept
	return len(ids), nil
}

// arbiters looks up the entries that the rows would have in the indexes that ON CONFLICT is about, and
// locks them.
func (in *insertion) arbiters(ctx context.Context, c *constraints) (list []*arbiter, err error) {
	for _, x := range c.indexes {
		if !in.n.Arbitrates(x) {
			continue
		}
		a := &arbiter{ids: make([]object.ID, len(in.made))}
		if a.entries, err = newEntries(c.table, x); err != nil {
			return nil, err
		}
		if x.Deferrable { // no row gets past it
			return append(list, a), nil
		}
		if x.InGroup {
			if err := in.placeGroups(ctx); err != nil {
				return nil, err
			}
		}
		var ids []object.ID
		for i := range in.made {
			if err := look(ctx, i); err != nil {
				return nil, err
			}
			if a.ids[i], _, err = a.heldEntry(ctx, in.e, in.made[i].Values); err != nil {
				return nil, err
			}
			if a.ids[i] != "" {
				ids = append(ids, a.ids[i])
			}
		}
		if a.there, err = in.e.find(ctx, a.of, a.rowColumns(), ids, command.ForUpdate); err != nil {
			return nil, err
		}
		if x.Building {
			if err := a.searchRows(ctx, in.e, in.made); err != nil {
				return nil, err
			}
		}
		list = append(list, a)
	}
	return list, nil
}

// placeGroups gives the new groups of the rows a location: where there is none, no entry can be locked.
func (in *insertion) placeGroups(ctx context.Context) error {
	known := func(row plan.Created) bool {
		l, ok := in.e.x.deps.Directory.Lookup(row.ID)
		return ok && l.Partition != 0
	}
	if in.n.Table.Placement.Static || !slices.ContainsFunc(in.made, func(row plan.Created) bool { return !known(row) }) {
		return nil
	}
	defer func() { in.items, in.chosen, in.together = nil, nil, nil }() // some rows will be left out
	if err := in.prepareCreate(ctx); err != nil {
		return err
	}
	return in.place(ctx)
}

// conflicting is the row that an arbiter finds in the way of row i; empty if there is none. As in PostgreSQL, a constraint that
// two rows may break until COMMIT is refused only when it has to be asked.
func conflicting(arbiters []*arbiter, i int) (object.ID, error) {
	for _, a := range arbiters {
		if a.index.Deferrable {
			return "", command.ConstraintError(pgerror.ObjectNotInPrerequisiteState, a.table, a.index.Name,
				"ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters")
		}
		if id := a.ids[i]; id != "" && a.there[id] != nil {
			return a.rowOf(a.there[id])
		}
	}
	return "", nil
}

package dml

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// conflictArbiter is a unique index that ON CONFLICT uses to detect conflicts.
type conflictArbiter struct {
	*globalindex.Index
	ids      []object.ID                 // index entry of each new row; empty if the row has none
	existing map[object.ID][]datum.Datum // entries that exist, or that earlier rows of the statement will create
}

// arbitrate resolves ON CONFLICT for each row against the arbiter indexes. A row is either skipped, used as the
// EXCLUDED row of an existing row, or inserted. If a row to be inserted has a primary key that is already taken,
// arbitrate fails, unless the primary key is also an arbiter. It returns the number of rows resolved (see
// selectRows).
func (in *insertExecution) arbitrate(ctx context.Context, c *constraint.Set) (int, error) {
	if slices.ContainsFunc(c.Indexes, in.isExclusionArbiter) {
		in.newRows = in.newRows[:min(len(in.newRows), constraint.ExclusionBatchRows)]
	}
	arbiters, err := in.arbiters(ctx, c)
	if err != nil || len(in.newRows) == 0 {
		return 0, err
	}
	keys, err := in.lockArbitrated(ctx, c, arbiters)
	if err != nil {
		return 0, err
	}
	exclusions, err := in.exclusionArbiters(ctx, c)
	if err != nil {
		return 0, err
	}
	var skippedFor []object.ID // the rows because of which DO NOTHING has skipped a new row
	all := len(in.newRows)
	kept, changed := make([]plan.InsertedRow, 0, all), make(map[object.ID]bool)
	for i, row := range in.newRows {
		if err := interrupt.Poll(ctx, i); err != nil {
			return 0, err
		}
		taken := keys[row.ID] != nil || changed[row.ID]
		if taken && in.n.AnyKey {
			skippedFor = append(skippedFor, row.ID)
			continue
		}
		conflict, err := conflictingRow(arbiters, i)
		if err == nil && conflict == "" {
			conflict, err = exclusions.admit(i, row.ID)
		}
		if err != nil {
			return 0, err
		}
		switch {
		case conflict != "" && in.n.Conflict == command.ConflictSkips:
			skippedFor = append(skippedFor, conflict)
			continue
		case in.n.Conflict == command.ConflictUpdates && changed[cmp.Or(conflict, row.ID)]:
			in.newRows = kept
			return i, nil
		case conflict != "":
			row.ID = conflict
		case taken:
			return 0, command.DuplicateKey(in.n.Table, row.Values, in.wr.Env.Format)
		}
		for _, a := range arbiters {
			if id := a.ids[i]; id != "" && conflict == "" {
				_, values, err := in.wr.IndexEntry(ctx, a.Index, row.Values)
				if err != nil {
					return 0, err
				}
				a.existing[id] = values
			}
		}
		kept, changed[row.ID] = append(kept, row), true
	}
	in.newRows = kept
	return all, in.wr.Scanner.RequireVisible(ctx, in.n.Table, skippedFor)
}

// lockArbitrated locks the rows that DO UPDATE applies to, and the keys of the rows that have no conflict in an arbiter
// index. It returns those of the latter whose primary key exists. Like every writer, it locks rows before index entries.
func (in *insertExecution) lockArbitrated(ctx context.Context, c *constraint.Set, arbiters []*conflictArbiter) (taken map[object.ID][]datum.Datum, err error) {
	wr, t := in.wr, in.n.Table
	var conflicts []object.ID
	var ranks []int // of the rows without a conflict
	for i := range in.newRows {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		if id, _ := conflictingRow(arbiters, i); id != "" { // arbitrate reports an error if the row gets that far
			conflicts = append(conflicts, id)
		} else {
			ranks = append(ranks, i)
		}
	}
	if taken, err = in.lockNewKeys(ctx, c, ranks); err != nil {
		return nil, err
	}
	updates := in.n.Conflict == command.ConflictUpdates
	if updates {
		_, err = wr.Scanner.LockAndRead(ctx, t, nil, conflicts, command.ForNoKeyUpdate, wr.lockWait)
	} else {
		_, err = wr.Scanner.CheckKeys(ctx, t, nil, conflicts, wr.lockWait)
	}
	if in.n.AnyKey {
		ranks = slices.DeleteFunc(ranks, func(i int) bool { return taken[in.newRows[i].ID] != nil })
	}
	for _, a := range arbiters {
		if err == nil && (updates || wr.lockWait == command.LockWaits) && !wr.Tx.ValidatesReads() {
			err = a.confirmEntries(ctx, wr)
		}
		if err == nil {
			err = a.lockAbsentEntries(ctx, in, ranks)
		}
	}
	return taken, err
}

// lockNewKeys locks the primary keys of the given rows, and returns those that exist. It waits for an existing row only
// if that row is being written.
func (in *insertExecution) lockNewKeys(ctx context.Context, c *constraint.Set, ranks []int) (map[object.ID][]datum.Datum, error) {
	wr, rows := in.wr, make([]plan.InsertedRow, len(ranks))
	for n, i := range ranks {
		rows[n] = in.newRows[i]
	}
	if in.joinsParentsLater() && len(rows) > 0 {
		if err := in.joinParents(ctx, c, rows); err != nil {
			return nil, err
		}
		if err := in.chooseUUIDs(ctx, rows); err != nil {
			return nil, err
		}
		for n, i := range ranks {
			in.newRows[i] = rows[n]
		}
	}
	if wr.lockWait == command.LockWaits && in.n.Conflict == command.ConflictSkips { // a waiting pass has one row
		if existing, err := wr.Scanner.CheckKeys(ctx, in.n.Table, nil, idsOf(rows), wr.lockWait); len(existing) > 0 || err != nil {
			return existing, err
		}
	}
	return wr.Scanner.LockAndRead(ctx, in.n.Table, nil, idsOf(rows), command.Create.WriteLock(), wr.lockWait)
}

// confirmEntries returns errRetryPass if one of the existing entries no longer belongs to the same row.
func (a *conflictArbiter) confirmEntries(ctx context.Context, wr *Writer) error {
	now, err := wr.Scanner.ReadByIDs(ctx, a.EntryTable, a.RowColumns(), slices.Collect(maps.Keys(a.existing)), 0)
	if err == nil {
		now, err = wr.Scanner.LiveEntries(ctx, a.Index, now)
	}
	if err == nil && !maps.EqualFunc(a.existing, now, a.SameRow) {
		return errRetryPass
	}
	return err
}

// lockAbsentEntries locks the entries of the given rows. It returns errRetryPass if one has been created since the lookup.
func (a *conflictArbiter) lockAbsentEntries(ctx context.Context, in *insertExecution, ranks []int) (err error) {
	var ids []object.ID
	for _, i := range ranks {
		if a.ids[i] != "" && in.joinsParentsLater() { // the row has received its placement group and its final UUIDs since the lookup
			if a.ids[i], _, err = in.wr.IndexEntry(ctx, a.Index, in.newRows[i].Values); err != nil {
				return err
			}
		}
		if a.ids[i] != "" {
			ids = append(ids, a.ids[i])
		}
	}
	locked, err := in.wr.Scanner.LockAndRead(ctx, a.EntryTable, a.RowColumns(), ids, command.Create.WriteLock(), in.wr.lockWait)
	if err != nil {
		return err
	}
	switch created, err := in.wr.Scanner.CheckEntries(ctx, a.Index, locked, command.LockFails); {
	case len(created) > 0 || locking.WouldWait(err): // the next pass waits without holding the entry
		return errRetryPass
	case err != nil:
		return err
	case a.Def.Building && len(ids) > 0:
		return a.searchRows(ctx, in.wr, in.newRows)
	}
	return nil
}

// arbiters looks up the entries that the new rows would have in the arbiter indexes of ON CONFLICT.
func (in *insertExecution) arbiters(ctx context.Context, c *constraint.Set) (list []*conflictArbiter, err error) {
	for _, x := range c.Indexes {
		if !in.n.IsArbiter(x) || !x.CreatesEntries() {
			continue
		}
		a := &conflictArbiter{ids: make([]object.ID, len(in.newRows))}
		if a.Index, err = globalindex.New(c.Table, x); err != nil {
			return nil, err
		}
		if x.Deferrable { // conflictingRow rejects every row that reaches this index
			return append(list, a), nil
		}
		if x.InGroup && !c.Table.Follows() {
			if err := in.placeEarly(ctx); err != nil {
				return nil, err
			}
		}
		for i := range in.newRows {
			if err := interrupt.Poll(ctx, i); err != nil {
				return nil, err
			}
			if a.ids[i], _, err = in.wr.IndexEntry(ctx, a.Index, in.newRows[i].Values); err != nil {
				return nil, err
			}
		}
		if c.Table.PlacedByParent(x) {
			if err := a.locateEntries(ctx, in); err != nil {
				return nil, err
			}
		}
		ids := slices.DeleteFunc(slices.Clone(a.ids), func(id object.ID) bool { return id == "" })
		if in.joinsParentsLater() && localUUIDColumn(in.wr.Catalog(), in.n, x) >= 0 { // the keys are new, and not final yet
			ids = nil
		}
		if err := a.findEntries(ctx, in.wr, ids); err != nil {
			return nil, err
		}
		list = append(list, a)
	}
	return list, nil
}

// findEntries sets a.existing. It waits for the writers of the entries, and for those of the rows whose claims are not live yet.
func (a *conflictArbiter) findEntries(ctx context.Context, wr *Writer, ids []object.ID) error {
	found, err := wr.Scanner.CheckKeys(ctx, a.EntryTable, a.RowColumns(), ids, wr.lockWait)
	if err != nil {
		return err
	}
	if a.existing, err = wr.Scanner.LiveEntries(ctx, a.Index, found); err != nil || len(a.existing) == len(found) {
		return err
	}
	maps.DeleteFunc(found, func(id object.ID, _ []datum.Datum) bool { return a.existing[id] != nil })
	committed, err := wr.Scanner.CheckEntries(ctx, a.Index, found, wr.lockWait)
	maps.Copy(a.existing, committed)
	return err
}

// placeEarly assigns locations to the rows or their placement groups, because an object without a location cannot be locked.
func (in *insertExecution) placeEarly(ctx context.Context) error {
	known := func(row plan.InsertedRow) bool {
		l, ok := in.wr.svc.deps.Directory.Lookup(row.ID)
		return ok && l.Partition != 0
	}
	if in.n.Table.Placement.Static || !slices.ContainsFunc(in.newRows, func(row plan.InsertedRow) bool { return !known(row) }) {
		return nil
	}
	defer func() { in.Items, in.chosen, in.groupFirstRow = nil, nil, nil }() // some rows will be skipped
	if err := in.prepareCreate(ctx); err != nil {
		return err
	}
	return in.place(ctx)
}

// conflictingRow returns the id of the row that conflicts with row i in an arbiter index, or an empty id if there
// is none. As in PostgreSQL, a deferrable arbiter causes an error only if it has to be consulted.
func conflictingRow(arbiters []*conflictArbiter, i int) (object.ID, error) {
	for _, a := range arbiters {
		if a.Def.Deferrable {
			return "", errDeferrableArbiter(a.Index)
		}
		if id := a.ids[i]; id != "" && a.existing[id] != nil {
			return a.RowOf(a.existing[id])
		}
	}
	return "", nil
}

func errDeferrableArbiter(n *globalindex.Index) error {
	return command.ConstraintError(pgerror.ObjectNotInPrerequisiteState, n.Table, n.Def.Name,
		"ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters")
}

// searchRows scans the table for rows with the new rows' keys, if those keys have no entry in the arbiter index.
// This is needed while the index is being built, because an existing row may not have its entry yet. The missing
// entries are locked, so no row can gain or lose one of these keys during the scan.
func (a *conflictArbiter) searchRows(ctx context.Context, wr *Writer, made []plan.InsertedRow) error {
	bare, err := globalindex.New(a.Table, a.Table.BareIndex(a.Def))
	if err != nil {
		return err
	}
	wanted, entries := make(map[object.ID][]datum.Datum), make(map[object.ID]object.ID)
	for i, id := range a.ids {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if id != "" && a.existing[id] == nil {
			key, values, err := wr.IndexEntry(ctx, bare, made[i].Values)
			if err != nil {
				return err
			}
			wanted[key], entries[key] = values, id
		}
	}
	groupColumns := len(a.EntryTable.Columns) - len(bare.EntryTable.Columns)
	return wr.Scanner.SearchEntries(ctx, bare, wanted, func(key object.ID, values []datum.Datum) error {
		a.existing[entries[key]] = slices.Concat(values[len(a.Def.Keys):][:groupColumns], values)
		return nil
	})
}

// locateEntries corrects a.ids for an index that is placed by the parent rows. A row that has not joined its parent yet would look for
// conflicts in the default placement group. The parents are not locked, because PostgreSQL locks none for a row with a conflict.
func (a *conflictArbiter) locateEntries(ctx context.Context, in *insertExecution) error {
	wr, t := in.wr, a.Table
	n, err := globalindex.New(t, t.BareIndex(a.Def))
	if err != nil {
		return err
	}
	keys, unplaced := make([]object.ID, len(a.ids)), make([]object.ID, len(a.ids))
	searched := make(map[object.ID][]datum.Datum)
	for i, row := range in.newRows {
		key, values, err := wr.IndexEntry(ctx, n, row.Values)
		if err != nil {
			return err
		}
		if keys[i] = key; in.joinsParentsLater() && row.Values[t.PrimaryKey[0]].IsNull() {
			unplaced[i] = key
		}
		if key != "" && wr.Tx.HasStrays() {
			searched[key] = values
		}
	}
	groups, err := wr.Scanner.GroupsOfEntries(ctx, t, a.Def, unplaced)
	if err != nil {
		return err
	}
	rows := make(map[object.ID]object.ID)
	err = wr.Scanner.SearchEntries(ctx, n, searched, func(key object.ID, values []datum.Datum) (err error) {
		rows[key], err = n.RowOf(values)
		return err
	})
	for i, key := range keys {
		if row := rows[key]; row != "" {
			groups[i] = t.DirectoryID(row)
		}
		if groups[i] != "" {
			a.ids[i] = globalindex.EntryIn(groups[i], key)
		}
	}
	return err
}

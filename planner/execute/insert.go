package execute

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// insertExecution holds the state of a running INSERT.
type insertion struct {
	writing
	e      *Execution
	n      *plan.Insert
	serial plan.Serial
	drawn  []drawn        // sequence values that are reserved but not used yet
	row    int            // index in n.Rows of the row being computed
	made   []plan.Created // the computed rows, indexed by rank (position in the statement)
	// ascending is the length of the prefix of newRows that is sorted by id. seen holds the ids of the remaining
	// rows.
	ascending int
	seen      map[object.ID]struct{}
	size      int64
	wide      bool          // keep decoded values in newRows, for policies, tracing or constraints
	values    []datum.Datum // reusable buffer for the latest row, unless keepsValues is set
	chosen    []choice      // indexed by rank; nil until the placement policy is called
	notice    string        // why the fallback policy was used; empty if it was not
	// arbitrated is true if ON CONFLICT uses unique indexes as arbiters. Rows may then share a primary key until it
	// is known which ones are new.
	arbitrated bool
	// former holds, by rank, the previous id and partition of rows whose primary key is being changed. It is nil
	// for new rows.
	former []formerRow
	// groupFirstRow maps each placement group to the rank of the row that represents it in the policy request.
	together map[object.ID]int
	// loader holds the rows that were spilled to disk before those in newRows. It is nil if the rows cannot spill,
	// and noSpillReason may then explain why.
	loading  *loading
	inMemory string
}

// insert executes INSERT. All rows are computed and checked before the first is sent.
func (e *Execution) insert(ctx context.Context, n *plan.Insert) error {
	in := &insertion{e: e, n: n}
	err := in.insertRows(ctx)
	if err == nil && in.notice != "" {
		e.warnOfFallback(n.Table, in.notice)
	}
	return err
}

func (in *insertion) insertRows(ctx context.Context) error {
	e, n := in.e, in.n
	in.serial = func(column int) (int64, error) {
		v, err := in.draw(ctx, column)
		if err == nil {
			e.settings.generated(n.Table.Columns[column].Sequence, v)
		}
		return v, err
	}
	c := e.constraintsOf(n.Table, command.Create, n.Program.Set)
	in.arbitrated = c != nil && slices.ContainsFunc(c.indexes, n.Arbitrates)
	in.wide = !n.Table.Placement.Static || e.traces() || c != nil || n.Updates != nil
	if in.mayLoad(c); in.loading != nil {
		defer in.loading.close()
	}
	if err := in.build(ctx); err != nil {
		return err
	}
	if in.loading.used() {
		return in.loading.finish(ctx)
	}
	defer e.present()()
	if !n.NewKeys() || c != nil {
		if err := e.tx.readBack(ctx, n.Table); err != nil {
			return err
		}
	}
	if in.meets() {
		return in.inTurns(ctx, c)
	}
	return in.writeTurn(ctx, c)
}

// resolvesConflicts reports whether this node, instead of the partitions, determines the rows to which ON CONFLICT
// applies.
func (in *insertion) meets() bool { return in.arbitrated || in.n.Updates != nil }

// writePass writes the rows in newRows.
func (in *insertion) writeTurn(ctx context.Context, c *constraints) error {
	e, n := in.e, in.n
	if n.Conflict == command.ConflictUpdates && e.tx != nil && slices.ContainsFunc(in.made, e.rewritten) {
		return command.UpdatedTwice()
	}
	if e.traces() {
		for i := range in.made {
			e.touched(Touch{Table: n.Table, ID: in.made[i].ID, Kind: TouchCreate, Values: in.made[i].Values})
		}
	}
	if n.Updates != nil {
		return in.upsert(ctx)
	}
	return in.write(ctx, c)
}

// write creates the rows in newRows, enforces constraints and prepares the RETURNING rows.
func (in *insertion) write(ctx context.Context, c *constraints) error {
	if err := in.create(ctx, c); err != nil {
		return err
	}
	if err := in.finish(ctx, in.e, c, nil); err != nil {
		return err
	}
	if in.n.Returning {
		in.e.rows = in.output.returning(len(in.n.Program.Project))
	}
	return nil
}

// create places and writes the rows in newRows. If c is not nil, partitions also return the columns that the
// constraints need.
func (in *insertion) create(ctx context.Context, c *constraints) error {
	n := in.n
	if err := in.prepareCreate(ctx); err != nil {
		return err
	}
	in.output.wanted = n.Returning || c != nil
	program := n.Program.Program
	if n.Returning && len(in.items) > 1 && (n.Conflict == command.ConflictSkips || program.ConflictFilter != nil) {
		// Some rows may be skipped, so the keys are needed to restore the order of the returned rows.
		program.Project, in.output.key = withKey(program.Project, n.Table), len(n.Table.PrimaryKey)
		in.cmd.Program = command.EncodeProgram(&program)
	}
	if c != nil {
		c.tell(&in.writing, program)
	}
	if n.Conflict == command.ConflictUpdates {
		in.hearUpdates()
	}
	if len(in.items) > 0 {
		run := in.run
		if in.known() {
			run = in.createNew
		}
		if err := run(ctx); err != nil {
			return err
		}
	}
	in.remember()
	return nil
}

// prepareCreate builds a routing item for each row in newRows.
func (in *insertion) prepareCreate(ctx context.Context) error {
	e, n := in.e, in.n
	ids := make([]object.ID, len(in.made))
	for i := range in.made {
		ids[i] = in.made[i].ID
	}
	if err := in.prepare(ctx, e, n.Table, command.Create, &n.Program, ids); err != nil {
		return err
	}
	in.cmd.Conflict = n.Conflict
	for i := range in.items {
		if err := look(ctx, i); err != nil {
			return err
		}
		in.items[i].Row = in.made[i].Row
	}
	if !n.Table.Placement.Static {
		in.placer = in
	}
	e.facts.resolved(len(ids), 0)
	e.x.traffic.NoteIDs(n.Table, ids)
	return in.findGroups(ctx, ids)
}

// canSkipEvaluation reports whether the rows can be buffered without being evaluated by partitions. This requires
// that their keys are known to be new and that no output is needed.
func (in *insertion) known() bool {
	return in.tx != nil && !in.tx.opts.ReadOnly && in.n.NewKeys() && in.table.Placement.Static && !in.table.Grouped() &&
		!in.output.wanted && in.cmd.Conflict == command.ConflictFails && in.size < maxComputeBytes && !in.tx.locksNoMore(len(in.items))
}

// createNew buffers the rows in the transaction without evaluating them (see canSkipEvaluation). It still locks
// them, because another transaction may have locked the table.
func (in *insertion) createNew(ctx context.Context) error {
	if err := in.place(ctx); err != nil {
		return err
	}
	groups, err := in.groups(ctx, nil, maxLockTargets)
	if err != nil {
		return err
	}
	in.f.asked(in.table, in.items, groups)
	if _, err := in.lockGroups(ctx, groups, in.cmd.Kind.WriteLock(), command.LockWaits); err != nil {
		return err
	}
	if !in.tx.print.Use(in.table) {
		return in.tx.fail(errTableChanged(in.table.Name))
	}
	for i := range in.items {
		if err := look(ctx, i); err != nil {
			return err
		}
		in.tx.print.Create(in.items[i].ID, in.items[i].place(), in.items[i].Row)
	}
	in.affected = int64(len(in.items))
	return in.tx.keep(ctx)
}

// findGroups loads the locations of the rows' placement groups into the cache, so that the policy is asked only
// about new groups.
func (in *insertion) findGroups(ctx context.Context, ids []object.ID) error {
	if !in.table.Grouped() || in.table.Placement.Static || len(ids) == 0 {
		return nil
	}
	_, err := in.x.deps.Directory.Locate(ctx, ids)
	if err != nil {
		return in.x.unasked(ctx, err)
	}
	return nil
}

// trackUpdates makes partitions return the rows that ON CONFLICT DO UPDATE wrote, if the update may require
// relocation. Partitions do not say which rows were inserted. Those are recognized because they match the placement
// that the policy has just chosen.
func (in *insertion) hearUpdates() {
	n := in.n
	in.updates.matter = in.x.replaces(n.Table, n.Program.Set)
	if !in.updates.matter || in.tx != nil {
		return
	}
	columns := in.x.deps.Policies.ReplaceColumns(n.Table)
	p := n.Program.Program
	p.Project = slices.Clone(p.Project)
	for _, c := range columns {
		p.Project = append(p.Project, expr.NewColumn(c, n.Table.Columns[c].Type, n.Table.Columns[c].Name))
	}
	in.cmd.Program = returnKeys(p, n.Table)
	in.output.placed, in.output.key = len(columns), len(n.Table.PrimaryKey)
	items := make(map[object.ID]*item, len(in.items))
	for i := range in.items {
		items[in.items[i].ID] = &in.items[i]
	}
	in.updates.asPlaced = func(id object.ID, values []datum.Datum) bool {
		it := items[id]
		if it == nil || in.chosen == nil || in.chosen[it.rank].part != it.part {
			return false
		}
		for i, c := range columns {
			if !datum.Equal(values[i], in.made[it.rank].Values[c]) {
				return false
			}
		}
		return true
	}
}

// build computes the rows to insert.
func (in *insertion) build(ctx context.Context) error {
	if in.n.Source == nil {
		in.made = make([]plan.Created, 0, len(in.n.Rows))
		for i := range in.n.Rows {
			if i%256 == 255 && ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err := in.add(ctx, i, nil); err != nil {
				return err
			}
		}
		return nil
	}
	source, err := in.e.run.Open(in.n.Source)
	if err != nil {
		return err
	}
	defer source.Close()
	if !in.wide { // each row is encoded immediately
		operator.PassOn(source)
	}
	for {
		row, ok, err := source.Next(ctx)
		if !ok {
			return err
		}
		if err := in.add(ctx, 0, row); err != nil {
			return err
		}
	}
}

// insertRowOverhead is the approximate memory that an inserted row needs in addition to its id and encoded values.
const createdBytes = 320

// add computes one row and checks that no earlier row has the same key.
func (in *insertion) add(ctx context.Context, i int, input []datum.Datum) error {
	in.row, in.e.env.Row = i, nil
	if in.n.Source == nil {
		in.e.settings.Values.Release()
	}
	c, err := in.n.Build(&in.e.env, i, input, in.values, in.serial)
	if err != nil {
		return err
	}
	if !in.meets() && !in.loading.findsRepeated() && in.repeated(c.ID) {
		switch in.n.Conflict {
		case command.ConflictSkips:
			return nil
		case command.ConflictUpdates:
			return command.UpdatedTwice()
		}
		return command.DuplicateKey(in.n.Table, c.Values, in.e.env.Format)
	}
	size := createdBytes + int64(len(c.ID)+len(c.Row))
	if in.wide {
		size += operator.RowBytes(c.Values)
	} else {
		in.values, c.Values = c.Values, nil
	}
	in.size, in.made = in.size+size, append(in.made, c)
	if in.loading != nil {
		return in.loading.made(ctx, size)
	}
	if in.size > in.e.x.cfg.TransactionBytes {
		return whyMemory(errTooLarge("the statement", in.e.x.cfg.TransactionBytes), in.inMemory)
	}
	return whyMemory(in.e.held.Add(ctx, size), in.inMemory)
}

// repeated reports whether an earlier row has the given id. If not, the caller must append the row next. Rows
// usually arrive in key order, so the sorted prefix is binary searched and only the other ids are kept in a map.
func (in *insertion) repeated(id object.ID) bool {
	if n := len(in.made); in.ascending == n && (n == 0 || in.made[n-1].ID < id) {
		in.ascending++
		return false
	}
	_, found := slices.BinarySearchFunc(in.made[:in.ascending], id, func(c plan.Created, id object.ID) int {
		return strings.Compare(string(c.ID), string(id))
	})
	if found {
		return true
	}
	if in.seen == nil {
		in.seen = make(map[object.ID]struct{})
	}
	before := len(in.seen)
	in.seen[id] = struct{}{}
	return len(in.seen) == before
}

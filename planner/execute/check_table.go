package execute

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// maxProblems limits the number of problems that CheckTable reports.
const maxProblems = 100

// CheckTable verifies that a table is consistent with its indexes and with the tables that its foreign keys
// reference, a reference table with its copies, and a follower's placement groups with those of its parents. It reads
// them from one snapshot and compares in both directions. It returns one line per inconsistency, up to maxProblems. For
// an index that is still being built, only the existing entries are checked.
//
// Only the table's owner may call CheckTable. The error may be routing.ErrReplan or routing.ErrRestart.
func (x *Executor) CheckTable(ctx context.Context, table object.OID, settings *Settings) ([]string, error) {
	t := x.deps.Catalog.Catalog().TableByOID(table)
	if t == nil {
		return nil, pgerror.New(pgerror.UndefinedTable, "relation with OID %d does not exist", table)
	}
	if t.IsView() {
		return nil, pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a table", t.Name)
	}
	e := x.execution(ctx, &plan.Plan{Tables: []*catalog.Table{t}, RequiredPrivileges: []catalog.RequiredPrivilege{{OID: t.OID, Class: catalog.TableClass, Owner: true}}}, settings, nil)
	defer e.Close()
	if err := e.checkPrivileges(ctx); err != nil {
		return nil, err
	}
	e.prepare()
	defer e.callAsOwner(t.OID, t)()
	kept, err := x.newSharedSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	kept.perStatement = true
	kept.users.Add(1)
	e.scanner.snapshot, e.scanner.readsOriginals = kept, true
	c := &tableCheck{e: e, table: t}
	if err := c.run(ctx); err != nil && err != errTooManyProblems {
		return nil, interrupt.Cause(ctx, err)
	}
	return c.problems, nil
}

// tableCheck holds the state of one CheckTable call.
type tableCheck struct {
	e        *Execution
	table    *catalog.Table
	global   []*globalIndex
	parents  []*parentKeyResolver
	problems []string
}

var errTooManyProblems = fmt.Errorf("execute: there are %d problems", maxProblems)

// addProblem records a problem. It returns an error, which ends the check, when maxProblems is reached.
func (c *tableCheck) addProblem(format string, args ...any) error {
	c.problems = append(c.problems, fmt.Sprintf(format, args...))
	if len(c.problems) == maxProblems {
		return errTooManyProblems
	}
	return nil
}

func (c *tableCheck) run(ctx context.Context) error {
	used, local := make(map[int]bool), false
	use := func(columns []int) {
		for _, i := range columns {
			used[i] = true
		}
	}
	for i := range c.table.Indexes {
		x := &c.table.Indexes[i]
		local = local || index.New(c.table, x) != nil
		if x.Entries == 0 || x.Building {
			continue
		}
		n, err := newGlobalIndex(c.table, x)
		if err != nil {
			return err
		}
		c.global = append(c.global, n)
		use(x.Reads)
	}
	for i := range c.table.ForeignKeys {
		k := &c.table.ForeignKeys[i]
		if !k.Valid() {
			continue
		}
		p, err := c.e.constraints.newParentKeyResolver(c.table, k)
		if err != nil {
			return err
		}
		if p != nil {
			c.parents = append(c.parents, p)
			use(k.Columns)
		}
	}
	if err := c.rows(ctx, c.table, slices.Sorted(maps.Keys(used)), c.compareRows); err != nil {
		return err
	}
	for _, n := range c.global {
		columns := make([]int, len(n.entryTable.Columns))
		for i := range columns {
			columns[i] = i
		}
		if err := c.rows(ctx, n.entryTable, columns, func(ctx context.Context, rows [][]datum.Datum) error {
			return c.compareEntries(ctx, n, rows)
		}); err != nil {
			return err
		}
	}
	if local {
		if err := c.compareLocal(ctx, c.table); err != nil {
			return err
		}
	}
	if !c.table.Placement.Replicated {
		return nil
	}
	if err := c.compareCopies(ctx); err != nil || !local {
		return err
	}
	return c.compareLocal(ctx, c.table.CopyTable())
}

// rows scans a table in key order and passes batches of a few hundred rows to the callback each. Only the primary
// key and the given columns are filled in. A key that occurs twice is recorded as a problem.
func (c *tableCheck) rows(ctx context.Context, t *catalog.Table, columns []int, each func(context.Context, [][]datum.Datum) error) error {
	scan := &plan.Scan{Table: t, Access: &plan.Access{Table: t, All: true}, Order: make([]command.SortKey, len(t.PrimaryKey))}
	for i := range scan.Order {
		scan.Order[i].Column = i
	}
	scan.Program.PushdownExpr = projectKeyAndColumns(t, columns)
	scan.Program.OrderBy, scan.Program.KeyOrder = scan.Order, true
	scan.Columns, scan.Program.Encoded = len(scan.Program.Project), command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	rows, err := c.e.scanner.openScan(scan)
	if err != nil {
		return err
	}
	defer rows.Close()
	var last object.ID
	for more := true; more; {
		some := make([][]datum.Datum, 0, buildBatchRows)
		for bytes := int64(0); len(some) < rowsPerBatch(t) && bytes < buildBytes; {
			read, ok, err := rows.Next(ctx)
			if err != nil {
				return err
			}
			if more = ok; !ok {
				break
			}
			id, err := plan.KeyOf(t, read)
			if err != nil {
				return err
			}
			if id == last {
				if err := c.addProblem("%s occurs twice in %s", c.keyOf(t, id), t.Name); err != nil {
					return err
				}
			}
			last, bytes = id, bytes+operator.RowBytes(read)
			some = append(some, expandRow(t, columns, read))
		}
		if err := each(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// expandRow converts a row read with projectKeyAndColumns to a full-width row, with each value at its column's
// position.
func expandRow(t *catalog.Table, columns []int, read []datum.Datum) []datum.Datum {
	row := make([]datum.Datum, len(t.Columns))
	for i, k := range t.PrimaryKey {
		row[k] = read[i]
	}
	for i, k := range columns {
		row[k] = read[len(t.PrimaryKey)+i]
	}
	return row
}

// key formats a row's primary key for a problem report.
func (c *tableCheck) key(row []datum.Datum) string {
	key := make([]datum.Datum, len(c.table.PrimaryKey))
	for i, k := range c.table.PrimaryKey {
		key[i] = row[k]
	}
	return c.named(c.table, key)
}

// keyOf formats the primary key in an object id for a problem report.
func (c *tableCheck) keyOf(t *catalog.Table, id object.ID) string {
	key, err := datum.DecodeKey([]byte(id.Key()), t.KeyTypes())
	if err != nil {
		return fmt.Sprintf("%x", string(id))
	}
	return c.named(t, key)
}

func (c *tableCheck) named(t *catalog.Table, key []datum.Datum) string {
	names, texts := make([]string, len(key)), make([]string, len(key))
	for i, v := range key {
		column := &t.Columns[t.PrimaryKey[i]]
		if names[i], texts[i] = column.Name, "null"; !v.IsNull() {
			texts[i] = datum.TextOf(v, column.Type, c.e.env.Format)
		}
	}
	hidden := len(key) - len(t.OwnKey())
	return strings.TrimPrefix(command.KeyText(names[hidden:], texts[hidden:]), "Key ")
}

// compareRows checks that each row has its global index entries and its parent rows.
func (c *tableCheck) compareRows(ctx context.Context, rows [][]datum.Datum) error {
	for _, n := range c.global {
		ids, values := make([]object.ID, len(rows)), make([][]datum.Datum, len(rows))
		for i, row := range rows {
			var err error
			if ids[i], values[i], err = n.entry(&c.e.env, row); err != nil {
				return err
			}
		}
		existing, err := c.e.scanner.findInSnapshot(ctx, n.entryTable, n.rowColumns(), ids)
		if err != nil {
			return err
		}
		for i, row := range rows {
			switch have := existing[ids[i]]; {
			case ids[i] == "":
			case have == nil:
				err = c.addProblem("row %s has no entry in index \"%s\"", c.key(row), n.index.Name)
			case !slices.EqualFunc(have[len(n.keys):], values[i][len(n.keys):], datum.Equal):
				err = c.addProblem("row %s has no entry in index \"%s\": %s is that of another row", c.key(row), n.index.Name, n.key(values[i]))
			}
			if err != nil {
				return err
			}
		}
	}
	for _, p := range c.parents {
		ids := make([]object.ID, len(rows))
		orphan := make([]bool, len(rows))
		for i, row := range rows {
			key := referenceOf(rowChange{new: row}, p.key)
			if key.values == nil {
				continue
			}
			var err error
			if ids[i], err = p.id(key); err != nil {
				return err
			}
			orphan[i] = ids[i] == ""
		}
		existing, err := c.e.scanner.findInSnapshot(ctx, p.lookupTable, p.storageKeyColumns(), ids)
		if err != nil {
			return err
		}
		for i, row := range rows {
			if orphan[i] || ids[i] != "" && existing[ids[i]] == nil {
				if err := c.addProblem("row %s breaks foreign key \"%s\": there is no such row in table \"%s\"", c.key(row), p.key.Name, p.table.Name); err != nil {
					return err
				}
			}
			if parent := existing[ids[i]]; parent != nil && p.key.OID == c.table.Placement.Follow && !sameGroup(groupValues(c.table, row), p.groupOf(parent)) {
				if err := c.addProblem("row %s is not in the placement group of its parent in table \"%s\"", c.key(row), p.table.Name); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// compareEntries checks that each entry of a global index has a matching row.
func (c *tableCheck) compareEntries(ctx context.Context, n *globalIndex, list [][]datum.Datum) error {
	ids := make([]object.ID, len(list))
	for i, values := range list {
		var err error
		if ids[i], err = n.rowOf(values); err != nil {
			return err
		}
	}
	existing, err := c.e.scanner.findInSnapshot(ctx, c.table, n.index.Reads, ids)
	if err != nil {
		return err
	}
	for i, values := range list {
		if read := existing[ids[i]]; read != nil {
			id, _, err := n.entry(&c.e.env, expandRow(c.table, n.index.Reads, read))
			if err != nil {
				return err
			}
			wanted, err := plan.KeyOf(n.entryTable, values)
			if err != nil {
				return err
			}
			if id == wanted {
				continue
			}
		}
		if err := c.addProblem("index \"%s\" has an entry without its row: %s", n.index.Name, n.key(values)); err != nil {
			return err
		}
	}
	return nil
}

// compareLocal asks each partition to compare its local indexes of t with its rows. t is the checked table or its copy
// table.
func (c *tableCheck) compareLocal(ctx context.Context, t *catalog.Table) error {
	x := c.e.x
	for _, p := range c.e.scanner.snapshot.parts {
		read := command.Read{Table: t.ID, Schema: t.Version, Spans: []command.Span{command.TableSpan(t.ID)}, CheckIndexes: true, Limit: maxProblems}
		chunk, err := x.router.Read(ctx, c.e.scanner.snapshot, p, t, &read, nil)
		for ; err == nil; chunk, err = x.deps.Partitions.Next(ctx, p, chunk.Cursor) {
			if err := c.mismatches(p, chunk); err != nil || chunk.Cursor.IsZero() {
				if !chunk.Cursor.IsZero() {
					x.deps.Partitions.CloseCursor(p, chunk.Cursor)
				}
				if err != nil {
					return err
				}
				break
			}
		}
		if err == routing.ErrSnapshotTooOld {
			return routing.MarkRestartable(routing.ErrRetryBudgetExhausted("it has not received the table's descriptor"))
		}
		if err != nil {
			return routing.ReadError(ctx, err)
		}
	}
	return nil
}

func (c *tableCheck) mismatches(p object.PartitionID, chunk *command.ReadChunk) error {
	if chunk.Err != nil {
		return chunk.Err
	}
	for _, row := range chunk.Rows {
		m, err := command.DecodeMismatch(row)
		if err != nil {
			return err
		}
		name := ""
		for i := range c.table.Indexes {
			if c.table.Indexes[i].OID == m.Index {
				name = c.table.Indexes[i].Name
			}
		}
		if m.Missing {
			err = c.addProblem("row %s has no entry in index \"%s\", in partition %d", c.keyOf(c.table, m.ID), name, p)
		} else {
			err = c.addProblem("index \"%s\" has an entry without its row %s, in partition %d", name, c.keyOf(c.table, m.ID), p)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

package checktable

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxProblems limits the number of problems that Run reports.
const maxProblems = 100

// tableCheck holds the state of one call of Run.
type tableCheck struct {
	sc       *scans.Scanner
	table    *catalog.Table
	global   []*globalindex.Index
	parents  []*scans.ParentKeyResolver
	problems []string
}

var errTooManyProblems = fmt.Errorf("checktable: there are %d problems", maxProblems)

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
		if !x.HasGlobalEntries() || x.Building {
			continue
		}
		n, err := globalindex.New(c.table, x)
		if err != nil {
			return err
		}
		c.global = append(c.global, n)
		use(x.Reads)
	}
	for i := range c.table.ForeignKeys {
		k := &c.table.ForeignKeys[i]
		if !k.Valid() && !k.Dropped() {
			continue
		}
		p, err := c.sc.NewParentKeyResolver(c.table, k)
		if err != nil {
			return err
		}
		if p != nil && p.Table.Division != nil {
			return pgerror.NotSupported("checking a table whose foreign key references a partitioned table").
				WithHint("Check the reference with a query.")
		}
		if p != nil {
			c.parents = append(c.parents, p)
			use(k.Columns)
		}
	}
	if err := c.rows(ctx, c.table, slices.Sorted(maps.Keys(used)), c.compareRows); err != nil {
		return err
	}
	if err := c.compareDirectory(ctx); err != nil {
		return err
	}
	for _, n := range c.global {
		if n.HasClaims() { // a claim needs no row
			continue
		}
		columns := make([]int, len(n.EntryTable.Columns))
		for i := range columns {
			columns[i] = i
		}
		if err := c.rows(ctx, n.EntryTable, columns, func(ctx context.Context, rows [][]datum.Datum) error {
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
	scan.Program.PushdownExpr = projection.KeyAndColumns(t, columns)
	scan.Program.OrderBy, scan.Program.KeyOrder = scan.Order, true
	scan.Columns, scan.Program.Encoded = len(scan.Program.Project), command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	rows, err := c.sc.OpenScan(scan)
	if err != nil {
		return err
	}
	defer rows.Close()
	var last object.ID
	for more := true; more; {
		some := make([][]datum.Datum, 0, scans.BatchRows)
		for bytes := int64(0); len(some) < scans.RowsPerBatch(t) && bytes < scans.BatchBytes; {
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
			some = append(some, projection.Expand(t, columns, read))
		}
		if err := each(ctx, some); err != nil {
			return err
		}
	}
	return nil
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
			texts[i] = datum.TextOf(v, column.Type, c.sc.Env.Format)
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
			if ids[i], values[i], err = n.Entry(&c.sc.Env, row); err != nil {
				return err
			}
		}
		existing, err := c.sc.ReadExpected(ctx, n.EntryTable, n.RowColumns(), ids)
		if err != nil {
			return err
		}
		for i, row := range rows {
			switch have := existing[ids[i]]; {
			case ids[i] == "":
			case have == nil:
				err = c.addProblem("row %s has no entry in index \"%s\"", c.key(row), n.Def.Name)
			case !n.SameRow(have, values[i]):
				err = c.addProblem("row %s has no entry in index \"%s\": %s is that of another row", c.key(row), n.Def.Name, n.Key(values[i], c.sc.Env.Format))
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
			key := constraint.ReferenceOf(constraint.RowChange{New: row}, p.Key)
			if key.Values == nil {
				continue
			}
			var err error
			if ids[i], err = p.ID(key); err != nil {
				return err
			}
			orphan[i] = ids[i] == ""
		}
		existing, err := c.sc.ReadParents(ctx, p, ids, c.sc.ReadExpected)
		if err != nil {
			return err
		}
		for i, row := range rows {
			if orphan[i] || ids[i] != "" && existing[ids[i]] == nil {
				if !p.Key.Dropped() {
					if err := c.addProblem("row %s breaks foreign key \"%s\": there is no such row in table \"%s\"", c.key(row), p.Key.Name, p.Table.Name); err != nil {
						return err
					}
				}
				if p.Key.OID == c.table.Placement.Follow && !orphan[i] && (!p.Key.Orphans || !row[c.table.PrimaryKey[0]].IsNull()) {
					if err := c.addProblem("row %s would not join a new parent", c.key(row)); err != nil {
						return err
					}
				}
			}
			if parent := existing[ids[i]]; parent != nil && (p.Key.OID == c.table.Placement.Follow || p.Key.RoutesSearches()) && !constraint.SameGroup(constraint.GroupValues(c.table, row), p.GroupOf(parent)) {
				if err := c.addProblem("row %s is not in the placement group of its parent in table \"%s\"", c.key(row), p.Table.Name); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// compareEntries checks that each entry of a global index has a matching row.
func (c *tableCheck) compareEntries(ctx context.Context, n *globalindex.Index, list [][]datum.Datum) error {
	ids := make([]object.ID, len(list))
	for i, values := range list {
		var err error
		if ids[i], err = n.RowOf(values); err != nil {
			return err
		}
	}
	existing, err := c.sc.ReadExpected(ctx, c.table, n.Def.Reads, ids)
	if err != nil {
		return err
	}
	for i, values := range list {
		if read := existing[ids[i]]; read != nil {
			id, _, err := n.Entry(&c.sc.Env, projection.Expand(c.table, n.Def.Reads, read))
			if err != nil {
				return err
			}
			wanted, err := plan.KeyOf(n.EntryTable, values)
			if err != nil {
				return err
			}
			if id == wanted {
				continue
			}
		}
		if err := c.addProblem("index \"%s\" has an entry without its row: %s", n.Def.Name, n.Key(values, c.sc.Env.Format)); err != nil {
			return err
		}
	}
	return nil
}

// compareDirectory checks that a lookup by key finds each row.
func (c *tableCheck) compareDirectory(ctx context.Context) error {
	parts, _, err := c.sc.Snapshot.PartitionsOf(c.table)
	if err != nil {
		return err
	}
	for _, p := range parts {
		err := c.sc.CheckDirectory(ctx, c.table, p, func(id object.ID) error {
			return c.addProblem("row %s has no directory entry for partition %d", c.keyOf(c.table, id), p)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// compareLocal asks each partition to compare its local indexes of t with its rows. t is the checked table or its copy
// table.
func (c *tableCheck) compareLocal(ctx context.Context, t *catalog.Table) error {
	parts, _, err := c.sc.Snapshot.PartitionsOf(t)
	if err != nil {
		return err
	}
	for _, p := range parts {
		err := c.sc.CheckLocalIndexes(ctx, t, p, maxProblems, func(m command.IndexMismatch) error {
			name := ""
			if i := slices.IndexFunc(c.table.Indexes, func(x catalog.Index) bool { return x.OID == m.Index }); i >= 0 {
				name = c.table.Indexes[i].Name
			}
			if m.Missing {
				return c.addProblem("row %s has no entry in index \"%s\", in partition %d", c.keyOf(c.table, m.ID), name, p)
			}
			return c.addProblem("index \"%s\" has an entry without its row %s, in partition %d", name, c.keyOf(c.table, m.ID), p)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Run compares table t with the directory, its indexes, its parents and its copies. It reads the statement's snapshot, which
// must include all partitions. It returns one line per inconsistency, up to maxProblems.
func Run(ctx context.Context, sc *scans.Scanner, t *catalog.Table) ([]string, error) {
	sc.ReadOriginals()
	c := &tableCheck{sc: sc, table: t}
	if err := c.run(ctx); err != nil && !errors.Is(err, errTooManyProblems) {
		return nil, interrupt.Cause(ctx, err)
	}
	return c.problems, nil
}

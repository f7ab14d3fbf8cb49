package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A reference to a table with subtables is bound like a view, whose query is filled in once the whole statement is known. See
// ../subtable/DESIGN.md.

// Expansion is one such reference. Its rows are wide: they have the columns and the system columns of the named table, then
// tableoid, and then the columns that only some subtables have.
type Expansion struct {
	Named      *logical.Table // holds the lock and the filter of the row security policies, and is not a part of any query
	Rows       *logical.Subquery
	Relation   *ScopeRelation
	Tree       *subtable.Node
	Types      []datum.Type                // of a wide row
	conditions []restriction               // all hold for the rows that the statement needs
	Finish     func([]plan.StoredIn) error // completes a write, given the tables that it reads; may be nil
}

// TableOID returns the position of tableoid in the rows of the expansion.
func (x *Expansion) TableOID() int { return len(x.Named.Table.Columns) + len(catalog.SystemColumns) }

// ReachesSubtables reports whether a reference to t must be expanded. A query that is only stored or displayed needs no expansion.
func (b *QueryBinder) ReachesSubtables(t *catalog.Table, ref *ast.Table) bool {
	if ref.Only || b.names.IsForDefinition() {
		return false
	}
	return t.Division != nil || b.config.Catalog.HasSubtables(t)
}

// NewExpansion starts the expansion of a reference to t, and allocates its column ids.
func (b *QueryBinder) NewExpansion(t *catalog.Table, ref *ast.Table) (_ *Expansion, err error) {
	x := &Expansion{Named: &logical.Table{Table: t, Alias: ref.Alias}}
	if x.Tree, err = b.TreeOf(t); err != nil {
		return nil, err
	}
	for _, c := range slices.Concat(t.Columns, catalog.SystemColumns[:]) {
		x.Types = append(x.Types, c.Type)
	}
	x.Types = append(x.Types, datum.OID)
	for _, sub := range x.Tree.Tables() {
		x.layoutOf(sub)
	}
	x.Named.Base = b.optimizer.NewColumnIDs(len(x.Types) + 1) // the extra column is for isNullExtended
	x.Rows = &logical.Subquery{Base: x.Named.Base, Query: b.selectFrom(x, x.layoutOf(t), nil)}
	if x.Relation, err = b.columns.TableRelation(t, ref, x.Named.Base); err != nil {
		return nil, err
	}
	x.Relation.SetTableOID(x.Named.Base + x.TableOID())
	b.expansions = append(b.expansions, x)
	return x, nil
}

// TreeBytes is the approximate memory that a subtable.Node needs for each table. It counts only if the plan keeps the tree,
// so that the plan cache has room for a variant for each subtable.
const TreeBytes = 512

// TreeOf returns the tree below t. All references of a statement share it.
func (b *QueryBinder) TreeOf(t *catalog.Table) (*subtable.Node, error) {
	if i := slices.IndexFunc(b.expansions, func(x *Expansion) bool { return x.Tree.Table == t }); i >= 0 {
		return b.expansions[i].Tree, nil
	}
	return subtable.NewTree(b.config.Catalog, t)
}

// SetTableOID makes the system column tableoid read a column instead of being constant.
func (r *ScopeRelation) SetTableOID(id logical.ColumnID) {
	i := slices.IndexFunc(r.Columns, func(c ScopeColumn) bool { return c.ComputedFrom != nil && c.Name == "tableoid" })
	r.Columns[i].X = expr.NewColumn(id, datum.OID, "tableoid")
}

// layoutOf places the columns of t in the wide row. It widens the row if necessary, which it is only at the first call for t.
func (x *Expansion) layoutOf(t *catalog.Table) plan.StoredIn {
	positions := subtable.Columns(t, x.Named.Table)
	for i := range t.Columns {
		if positions[i] >= 0 || t.Columns[i].Dropped {
			continue
		}
		at := x.TableOID() + 1
		for at < len(x.Types) && (x.Types[at] != t.Columns[i].Type || slices.Contains(positions, at)) {
			at++
		}
		if positions[i] = at; at == len(x.Types) {
			x.Types = append(x.Types, t.Columns[i].Type)
		}
	}
	return plan.StoredIn{Table: t, Positions: positions}
}

// selectFrom returns the query for the wide rows of one table.
func (b *QueryBinder) selectFrom(x *Expansion, in plan.StoredIn, filter expr.Expr) *logical.Select {
	t, named := in.Table, x.Named.Table
	from := &logical.Table{Table: t, RowSecurityFilter: filter, Alias: x.Named.Alias}
	from.Base = b.optimizer.NewColumnIDs(len(t.Columns) + len(catalog.SystemColumns))
	q := &logical.Select{From: from, Output: make([]logical.Column, len(x.Types))}
	for at, typ := range x.Types {
		q.Output[at].Expr = expr.NewConst(datum.Null, typ)
	}
	output := func(at, column int, c *catalog.Column) {
		q.Output[at] = logical.Column{Expr: expr.NewColumn(from.Base+column, c.Type, c.Name), Name: c.Name}
	}
	for i, at := range in.Positions {
		if at >= 0 {
			output(at, i, &t.Columns[i])
		}
	}
	for i := range catalog.SystemColumns {
		output(len(named.Columns)+i, len(t.Columns)+i, &catalog.SystemColumns[i])
	}
	q.Output[x.TableOID()] = logical.Column{Expr: expr.NewConst(datum.NewInt(int64(t.OID)), datum.OID), Name: "tableoid"}
	return q
}

// expansionOf returns the expansion whose rows are r, or nil if there is none.
func (b *QueryBinder) expansionOf(r *logical.Subquery) *Expansion {
	if i := slices.IndexFunc(b.expansions, func(x *Expansion) bool { return x.Rows == r }); i >= 0 {
		return b.expansions[i]
	}
	return nil
}

// secure sets the row security filter of t. That of an expansion leaves out the tenant, because each subtable has its own
// condition for it. A locking clause replaces the filter.
func (b *QueryBinder) secure(t *logical.Table, commands ...catalog.RowSecurityCommand) (err error) {
	first := b.optimizer.SubqueryCount()
	if slices.ContainsFunc(b.expansions, func(x *Expansion) bool { return x.Named == t }) {
		t.RowSecurityFilter, err = b.security.PolicyFilter(t.Table, commands...)
	} else {
		t.RowSecurityFilter, err = b.security.VisibilityCondition(t.Table, commands...)
	}
	if end := b.optimizer.SubqueryCount(); end > first {
		replaced := b.security.noteSubqueries(t, subqueryRange{first, end})
		b.optimizer.DiscardSubqueries(replaced.from, replaced.to)
	}
	return err
}

// Restrict tells the expansions within r that only the rows that satisfy cond matter, and does the same for the conditions of
// the joins in r. cond may be nil.
func (b *QueryBinder) Restrict(r logical.Relation, cond expr.Expr) {
	if len(b.expansions) == 0 {
		return
	}
	b.restrictTo(r, cond, false)
	if j, ok := r.(*logical.Join); ok {
		onLeft, onRight := j.On, j.On
		if j.Kind != plan.InnerJoin {
			onLeft = nil
		}
		if j.Kind == plan.FullJoin {
			onRight = nil
		}
		b.Restrict(j.Left, onLeft)
		b.Restrict(j.Right, onRight)
	}
}

// restrictTo passes one condition down. nullable is true below an outer join.
func (b *QueryBinder) restrictTo(r logical.Relation, cond expr.Expr, nullable bool) {
	if cond == nil {
		return
	}
	switch r := r.(type) {
	case *logical.Join:
		b.restrictTo(r.Left, cond, nullable || r.Kind == plan.FullJoin)
		b.restrictTo(r.Right, cond, nullable || r.Kind != plan.InnerJoin)
	case *logical.Subquery:
		if x := b.expansionOf(r); x != nil {
			x.conditions = append(x.conditions, restriction{cond, nullable})
			return
		}
		q := r.Query
		if q.Grouped || q.Distinct || len(q.On) > 0 || q.Limit != nil {
			return
		}
		inner, err := expr.MapColumns(cond, func(id logical.ColumnID) int {
			if at := id - r.Base; at >= 0 && at < len(q.Output) {
				if c, ok := q.Output[at].Expr.(*expr.Column); ok {
					return c.Index
				}
			}
			return id
		})
		if err == nil {
			b.restrictTo(q.From, inner, nullable)
		}
	}
}

// restriction is a condition on the rows of an expansion. nullable means that it also sees rows that an outer join has filled
// with NULLs.
type restriction struct {
	cond     expr.Expr
	nullable bool
}

// expandSubtables fills in the queries of all expansions. If parameters or stable functions decide which tables they read,
// and p is a generic plan, it leaves that to the variants of p.
func (b *QueryBinder) expandSubtables(p *plan.Plan) error {
	for _, x := range b.expansions {
		if x.Relation.ReadsCTID && !x.Tree.SharesKey() {
			return pgerror.NotSupported("ctid of table %q, whose partitions or children have different keys", x.Named.Table.Name).
				WithHint("Identify the rows by their columns, or name a single table with ONLY.")
		}
		pruning := plan.Pruning{Tree: x.Tree, Test: subtable.Test{Op: subtable.And}}
		add := func(t subtable.Test) {
			if t.Op == subtable.And {
				pruning.Test.Args = append(pruning.Test.Args, t.Args...)
			} else {
				pruning.Test.Args = append(pruning.Test.Args, t)
			}
		}
		for _, r := range x.conditions {
			add(normalize.PruningTest(b.optimizer, x.Tree, x.Named.Base, r.cond, r.nullable))
		}
		if filter := x.Named.RowSecurityFilter; filter != nil {
			add(normalize.PruningTest(b.optimizer, x.Tree, 0, filter, false))
		}
		tables := []*catalog.Table{x.Named.Table}
		if b.config.Values != nil || !pruning.Test.HasParams() && !pruning.Test.NeedsSession() {
			tables = pruning.Tables(b.config.Values, plan.SessionValues{Format: b.config.Format, Functions: b.config.Session})
			p.PrunedBySession = p.PrunedBySession || pruning.Test.NeedsSession()
		} else {
			all := x.Tree.Tables()
			b.budget.CountMemory(len(all) * TreeBytes)
			p.Prunings = append(p.Prunings, pruning)
			p.Watched = append(p.Watched, slices.DeleteFunc(all, func(t *catalog.Table) bool { return t.Division == nil })...)
		}
		if err := b.expand(x, tables); err != nil {
			return err
		}
	}
	return nil
}

// expand makes x read the given tables.
func (b *QueryBinder) expand(x *Expansion, tables []*catalog.Table) error {
	named := x.Named.Table
	pushed, kept, err := transform.SplitFilter(x.Named.RowSecurityFilter)
	if err != nil {
		return err
	}
	var stored []plan.StoredIn
	var branches []*logical.Select
	for _, t := range tables {
		if err := b.budget.ReserveMemory(len(x.Types) * resolve.ColumnBytes); err != nil {
			return err
		}
		for above := t; above != nil && above != named; above = b.config.Catalog.ParentOf(above) {
			b.names.DependOnTable(above)
			if mode, ok := b.names.LockModes[named.ID]; ok {
				b.names.RequireLock(above, mode)
			}
		}
		filter := pushed
		if filter != nil {
			if len(tables) > 1 {
				b.exprs.Subqueries.MarkRepeated(filter)
			}
			if filter, err = subtable.Translate(filter, named, t); err != nil {
				return err
			}
		}
		if filter, err = b.security.Confine(t, filter); err != nil {
			return err
		}
		stored = append(stored, x.layoutOf(t))
		branches = append(branches, b.selectFrom(x, stored[len(stored)-1], filter))
	}
	q := b.unionOfSubtables(x.Tree, tables, branches)
	var locks *logical.RowLocks
	if x.Named.Lock != nil {
		locks = &logical.RowLocks{Lock: x.Named.Lock, Tables: stored, TableOID: x.TableOID(), Revision: len(named.Columns) + catalog.RevisionColumn}
	}
	if union, ok := q.From.(*logical.SetOperation); kept != nil { // one barrier serves all tables
		x.Rows.Locks, x.Rows.Query.SecurityBarrier = locks, true
		x.Rows.Query.Where, err = expr.MapColumns(kept, func(i int) int { return q.Output[i].Expr.(*expr.Column).Index })
		if err != nil {
			return err
		}
	} else if ok {
		union.Locks = locks
	} else {
		q.From.(*logical.Table).Lock = x.Named.Lock
	}
	x.Rows.Query.From = q.From
	copy(x.Rows.Query.Output, q.Output)
	if x.Finish != nil {
		return x.Finish(stored)
	}
	return nil
}

// unionOfSubtables returns the UNION ALL of the branches, which read the given result of pruning. If the tree is divided by ranges
// of a column, the unions between those ranges record that. A query for the first rows then need not read the later ranges.
func (b *QueryBinder) unionOfSubtables(tree *subtable.Node, tables []*catalog.Table, branches []*logical.Select) *logical.Select {
	d := tree.Table.Division
	if d == nil || d.Strategy != catalog.ByRange || len(d.Keys) > 1 || d.Keys[0].Column < 0 {
		return b.unionOf(branches, nil)
	}
	rangeOf := func(i int) *catalog.Table { // nil for the default subtable and for the divided table
		lineage := b.config.Catalog.Lineage(tables[i])
		if at := slices.IndexFunc(lineage, func(t *catalog.Table) bool { return t.OID == tree.Table.OID }); at > 0 && !lineage[at-1].Subtable.Bound.Default {
			return lineage[at-1]
		}
		return nil
	}
	var ranges []*logical.Select
	start := 0
	for start < len(tables) && rangeOf(start) != nil {
		end := start + 1
		for end < len(tables) && rangeOf(end) == rangeOf(start) {
			end++
		}
		ranges = append(ranges, b.unionOf(branches[start:end], nil))
		start = end
	}
	if len(ranges) < 2 {
		return b.unionOf(branches, nil)
	}
	// The remaining tables are read in any case. That also reveals a subtable that is newer than the plan.
	all := []*logical.Select{b.unionOf(ranges, &d.Keys[0].Column)}
	if start < len(tables) {
		all = append(all, b.unionOf(branches[start:], nil))
	}
	return b.unionOf(all, nil)
}

// unionOf returns the UNION ALL of the branches, as a balanced tree. ascending is as in logical.SetOperation.
func (b *QueryBinder) unionOf(branches []*logical.Select, ascending *int) *logical.Select {
	if len(branches) == 1 {
		return branches[0]
	}
	half, columns := len(branches)/2, branches[0].Output
	union := &logical.SetOperation{Op: plan.Union, All: true, Ascending: ascending,
		Left: b.unionOf(branches[:half], ascending), Right: b.unionOf(branches[half:], ascending)}
	union.Base = b.optimizer.NewColumnIDs(len(columns))
	q := &logical.Select{From: union}
	for i, c := range columns {
		q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(union.Base+i, c.Expr.Type(), c.Name), Name: c.Name})
	}
	return q
}

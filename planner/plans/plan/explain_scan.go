package plan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
)

// scan returns the nodes for a Scan: the work that the partitions do, and the Gather that combines their rows.
func (x *explainer) scan(s *Scan) *explainNode {
	p := &s.Program
	n := x.accessNode(s.Access, p, s.Reverse)
	if l := s.Access.Lookup; l != nil && l.Or == nil && s.Lock == nil && len(p.Joins) == 0 && index.Covers(s.Access.Table, l.Index, p.Reads()) {
		n.kind, n.title = "Index Only Scan", "Index Only"+strings.TrimPrefix(n.title, "Index")
	}
	if s.Batch != nil {
		n.addField("Batch Key", expr.Excerpt(s.Batch.keyOfRow()))
	}
	if s.KeyLimit != nil {
		n.addField("Rows per Key", expr.Excerpt(s.KeyLimit.Count))
	}
	for i := range p.Joins {
		n = x.pushedDownJoinNode(n, &Access{Table: s.Joined[i], Alias: s.Aliases[i], All: true}, &p.Joins[i])
	}
	x.applyEstimate(n, s)
	if len(p.GroupBy)+len(p.Aggregates) > 0 {
		n = parentNode("Aggregate", nil, n).addCost(n.rows, true)
		n.setGroupKeys(texts(p.GroupBy))
		n.title = "Partial " + n.displayTitle()
		n.addStructuredField("Partial Mode", "Partial")
	}
	if p.Distinct {
		n = parentNode("Unique", nil, n)
	}
	if len(p.OrderBy) > 0 && !p.KeyOrder {
		n = x.pushedDownSortNode(s, n)
	}
	if s.Lock != nil && s.LockedBy == nil {
		n = parentNode("LockRows", nil, n)
		n.addField("Lock", s.Lock.Mode.String()+s.Lock.waitText())
	}
	if s.Limit != nil && (!s.Access.IsSingleKey() || s.Joined != nil) {
		n = parentNode("Limit", nil, n)
	}
	if s.Goal != nil {
		n = parentNode("Limit", nil, n)
		n.addField("Fetch", "growing batches, on demand")
	}
	if x.verbose && s.TableOrder != nil {
		n.addStructuredField("Table Order", s.tableOrderLabels())
	}
	n.stage = s // the measurements are of the rows that partitions return
	if p := &s.Table.Placement; s.Access.IsPointLookup() || s.Access.SinglePartition() || p.IsAuto() && len(p.MovedTo) == 0 {
		return n
	}
	if s.Order != nil {
		n = parentNode("Gather Merge", s, n)
		n.addField("Merge Key", orderKeys(s.Order, s))
	} else {
		n = parentNode("Gather", s, n)
	}
	return n
}

// pushedDownJoinNode returns the node for a join that each partition performs on its own rows.
func (x *explainer) pushedDownJoinNode(left *explainNode, a *Access, j *command.Join) *explainNode {
	right := x.accessNode(a, &PushdownExpr{PushdownExpr: command.PushdownExpr{Filter: j.Filter}}, false)
	n := parentNode("Hash Join", nil, left, right).addCost(left.rows, false)
	if a.Table.Placement.Group.Columns+j.Keys < len(a.Table.PrimaryKey) { // a row can have several matches
		n.rows = max(left.rows, right.rows)
	}
	switch {
	case j.Keys > 0:
		right.addField("Access", "key lookups; a scan only if there are many outer rows")
	case a.Table.Grouped():
		right.addField("Access", "only the placement groups of the outer rows")
	}
	if len(j.Left) > 0 {
		n.addField("Hash Cond", equalityText(j.Left, j.Right))
	}
	n.setJoinType(j.Kind, j.Cond)
	if j.Where != nil {
		n.addField("Filter", expr.Excerpt(j.Where))
	}
	n.addField("Placement", "co-located join within each partition")
	return n
}

// equalityText formats the condition that left[i] = right[i] for all i.
func equalityText(left, right []expr.Expr) string {
	conds := make([]string, len(left))
	for i := range conds {
		conds[i] = "(" + formatExpr(left[i]) + " = " + formatExpr(right[i]) + ")"
	}
	if len(conds) == 1 {
		return conds[0]
	}
	return "(" + strings.Join(conds, " AND ") + ")"
}

// pushedDownSortNode returns the node for a sort in the partitions. If an index provides a prefix of the order, it
// is an incremental sort, which finds the first rows without reading all the others.
func (x *explainer) pushedDownSortNode(s *Scan, n *explainNode) *explainNode {
	l := s.Access.Lookup
	if l == nil || l.Presorted == 0 {
		n = parentNode("Sort", nil, n).addCost(2*n.rows, true)
		n.addField("Sort Key", orderKeys(s.Program.OrderBy, s))
		return n
	}
	n = parentNode("Incremental Sort", nil, n).addCost(n.rows, false)
	n.addField("Sort Key", orderKeys(s.Program.OrderBy, s))
	presorted := make([]string, l.Presorted)
	for i := range presorted {
		presorted[i] = l.Keys.column(i)
	}
	n.addField("Presorted Key", presorted)
	return n
}

// accessNode returns the node that shows a table's access path.
func (x *explainer) accessNode(a *Access, p *PushdownExpr, reverse bool) *explainNode {
	n := &explainNode{kind: "Seq Scan", on: expr.QuoteIdent(a.Table.Name)}
	switch {
	case len(a.Or) > 0:
		all := []*IndexLookup{{Index: a.Index, Keys: a.Entries}}
		for _, one := range a.Or {
			if one.Entries != nil {
				all = append(all, &IndexLookup{Index: one.Index, Keys: one.Entries})
			} else {
				all = append(all, &IndexLookup{Keys: one})
			}
		}
		n.byIndexes(all)
	case a.Entries != nil:
		n.byIndex(a.Index.Name, a.Entries, false)
	case a.Lookup != nil && a.Lookup.Or != nil:
		n.byIndexes(a.Lookup.Or)
	case a.Lookup != nil:
		n.byIndex(a.Lookup.Index.Name, a.Lookup.Keys, a.Lookup.Reverse)
		if a.Lookup.Terms != nil {
			n.addField("Index Cond", a.Lookup.condition())
		}
		if !a.All {
			n.addField("Primary Key Cond", a.condition())
		}
	case a.All && !p.KeyOrder:
	case !a.All && len(a.Alternatives) == 0:
		n.kind, n.on = "Result", ""
		n.addField("One-Time Filter", "false")
	default:
		n.byIndex(a.Table.KeyName, a, reverse)
	}
	if a.ParentKeys != nil {
		n.addField("Placement Group Of Parent", a.ParentKeys.condition())
	}
	if g := a.JoinedGroup; g != nil {
		n.addField("Placement Group Of Join", g.Anchor.Table.Name+" "+cmp.Or(g.Anchor.ParentKeys, g.Anchor).condition())
	}
	n.addStructuredField("Relation Name", a.Table.Name)
	if a.Alias != "" && a.Alias != a.Table.Name {
		if n.on != "" {
			n.on += " " + expr.QuoteIdent(a.Alias)
		}
		n.addStructuredField("Alias", a.Alias)
	} else {
		n.addStructuredField("Alias", a.Table.Name)
	}
	if x.verbose && len(p.Project) > 0 {
		n.addField("Output", formatExprs(p.Project))
	}
	all := x.execStats.tableRows(a.Table)
	n.rows = a.EstimateRows(all)
	looked := n.rows
	if a.Lookup != nil {
		looked = min(looked, a.Lookup.EstimateRows(all))
	}
	if p.Filter != nil {
		n.addField("Filter", expr.Excerpt(p.Filter))
		n.rows *= Selectivity(p.Filter)
	}
	n.rows = max(n.rows, 1)
	if n.width = widthOf(p.Project); len(p.Project) == 0 {
		n.width = float64(8 * len(a.Table.Columns))
	}
	n.startup = roundCost * rowCost
	n.cost = n.startup + looked*rowCost
	return n
}

// byIndex makes n an Index Scan of an index or of the primary key.
func (n *explainNode) byIndex(name string, keys *Access, reverse bool) {
	direction, title := "Forward", "Index Scan"
	if reverse {
		direction, title = "Backward", "Index Scan Backward"
	}
	n.kind, n.title = "Index Scan", title+" using "+expr.QuoteIdent(name)
	n.addStructuredField("Scan Direction", direction)
	n.addStructuredField("Index Name", name)
	if !keys.All {
		n.addField("Index Cond", keys.condition())
	}
}

// byIndexes makes n an Index Scan that unites lookups in several indexes.
func (n *explainNode) byIndexes(list []*IndexLookup) {
	var names, conditions []string
	for _, l := range list {
		name := l.Keys.Table.KeyName
		if l.Index != nil {
			name = l.Index.Name
		}
		if name = expr.QuoteIdent(name); !slices.Contains(names, name) {
			names = append(names, name)
		}
		conditions = append(conditions, l.condition())
	}
	using := strings.Join(names, ", ")
	n.kind, n.title = "Index Scan", "Index Scan using "+using
	n.addStructuredField("Scan Direction", "Forward")
	n.addStructuredField("Index Name", using)
	n.addField("Index Cond", strings.Join(conditions, " OR "))
}

package plan

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/index"
)

// scan returns the nodes for a Scan: the work that the partitions do, and the Gather that combines their rows.
func (x *explainer) scan(s *Scan) *node {
	p := &s.Program
	n := x.find(s.Access, p, s.Reverse)
	if l := s.Access.Lookup; l != nil && l.Or == nil && s.Lock == nil && len(p.Joins) == 0 && index.Covers(s.Access.Table, l.Index, p.Reads()) {
		n.kind, n.title = "Index Only Scan", "Index Only"+strings.TrimPrefix(n.title, "Index")
	}
	for i := range p.Joins {
		n = x.joinedThere(n, &Access{Table: s.Joined[i], Alias: s.Aliases[i], All: true}, &p.Joins[i])
	}
	x.estimated(n, s)
	if len(p.GroupBy)+len(p.Aggregates) > 0 {
		n = over("Aggregate", nil, n).works(n.rows, true)
		n.groups(texts(p.GroupBy))
		n.title = "Partial " + n.titled()
		n.tell("Partial Mode", "Partial")
	}
	if p.Distinct {
		n = over("Unique", nil, n)
	}
	if len(p.OrderBy) > 0 && !p.KeyOrder {
		n = x.sortFound(s, n)
	}
	if s.Lock != nil && s.Above == nil {
		n = over("LockRows", nil, n)
		n.say("Lock", s.Lock.Mode.String()+s.Lock.wait())
	}
	if s.Limit != nil && (!s.Access.Single() || s.Joined != nil) {
		n = over("Limit", nil, n)
	}
	n.stage = s // the measurements are of the rows that partitions return
	if s.Access.Keys() || s.Access.SinglePartition() {
		return n
	}
	if s.Order != nil {
		n = over("Gather Merge", s, n)
		n.say("Merge Key", orderKeys(s.Order, s))
	} else {
		n = over("Gather", s, n)
	}
	return n
}

// pushedDownJoinNode returns the node for a join that each partition performs on its own rows.
func (x *explainer) joinedThere(left *node, a *Access, j *command.Join) *node {
	right := x.find(a, &Program{Program: command.Program{Filter: j.Filter}}, false)
	n := over("Hash Join", nil, left, right).works(left.rows, false)
	n.rows = max(left.rows, right.rows)
	if len(j.Left) > 0 {
		n.say("Hash Cond", pairs(j.Left, j.Right))
	}
	n.joins(j.Kind, j.Cond)
	if j.Where != nil {
		n.say("Filter", expr.Excerpt(j.Where))
	}
	n.say("Placement", "co-located join within each partition")
	return n
}

// equalityText formats the condition that left[i] = right[i] for all i.
func pairs(left, right []expr.Expr) string {
	conds := make([]string, len(left))
	for i := range conds {
		conds[i] = "(" + show(left[i]) + " = " + show(right[i]) + ")"
	}
	if len(conds) == 1 {
		return conds[0]
	}
	return "(" + strings.Join(conds, " AND ") + ")"
}

// pushedDownSortNode returns the node for a sort in the partitions. If an index provides a prefix of the order, it
// is an incremental sort, which finds the first rows without reading all the others.
func (x *explainer) sortFound(s *Scan, n *node) *node {
	l := s.Access.Lookup
	if l == nil || l.Order == 0 {
		n = over("Sort", nil, n).works(2*n.rows, true)
		n.say("Sort Key", orderKeys(s.Program.OrderBy, s))
		return n
	}
	n = over("Incremental Sort", nil, n).works(n.rows, false)
	n.say("Sort Key", orderKeys(s.Program.OrderBy, s))
	presorted := make([]string, l.Order)
	for i := range presorted {
		presorted[i] = l.Keys.column(i)
	}
	n.say("Presorted Key", presorted)
	return n
}

// accessNode returns the node that shows a table's access path.
func (x *explainer) find(a *Access, p *Program, reverse bool) *node {
	n := &node{kind: "Seq Scan", on: expr.QuoteIdent(a.Table.Name)}
	switch {
	case len(a.Or) > 0:
		all := []*Lookup{{Index: a.Index, Keys: a.Entries}}
		for _, one := range a.Or {
			if one.Entries != nil {
				all = append(all, &Lookup{Index: one.Index, Keys: one.Entries})
			} else {
				all = append(all, &Lookup{Keys: one})
			}
		}
		n.byIndexes(all)
	case a.Entries != nil:
		n.byIndex(a.Index.Name, a.Entries, false)
	case a.Lookup != nil && a.Lookup.Or != nil:
		n.byIndexes(a.Lookup.Or)
	case a.Lookup != nil:
		n.byIndex(a.Lookup.Index.Name, a.Lookup.Keys, a.Lookup.Reverse)
		if !a.All {
			n.say("Primary Key Cond", a.condition())
		}
	case a.All && !p.KeyOrder:
	case !a.All && len(a.Alternatives) == 0:
		n.kind, n.on = "Result", ""
		n.say("One-Time Filter", "false")
	default:
		n.byIndex(a.Table.KeyName, a, reverse)
	}
	n.tell("Relation Name", a.Table.Name)
	if a.Alias != "" && a.Alias != a.Table.Name {
		if n.on != "" {
			n.on += " " + expr.QuoteIdent(a.Alias)
		}
		n.tell("Alias", a.Alias)
	} else {
		n.tell("Alias", a.Table.Name)
	}
	if x.verbose && len(p.Project) > 0 {
		n.say("Output", listed(p.Project))
	}
	all := x.facts.tableRows(a.Table)
	n.rows = a.FoundRows(all)
	looked := n.rows
	if a.Lookup != nil {
		looked = min(looked, a.Lookup.FoundRows(all))
	}
	if p.Filter != nil {
		n.say("Filter", expr.Excerpt(p.Filter))
		n.rows *= Passes(p.Filter)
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
func (n *node) byIndex(name string, keys *Access, reverse bool) {
	direction, title := "Forward", "Index Scan"
	if reverse {
		direction, title = "Backward", "Index Scan Backward"
	}
	n.kind, n.title = "Index Scan", title+" using "+expr.QuoteIdent(name)
	n.tell("Scan Direction", direction)
	n.tell("Index Name", name)
	if !keys.All {
		n.say("Index Cond", keys.condition())
	}
}

// byIndexes makes n an Index Scan that unites lookups in several indexes.
func (n *node) byIndexes(list []*Lookup) {
	var names, conditions []string
	for _, l := range list {
		name := l.Keys.Table.KeyName
		if l.Index != nil {
			name = l.Index.Name
		}
		if name = expr.QuoteIdent(name); !slices.Contains(names, name) {
			names = append(names, name)
		}
		conditions = append(conditions, l.Keys.condition())
	}
	using := strings.Join(names, ", ")
	n.kind, n.title = "Index Scan", "Index Scan using "+using
	n.tell("Scan Direction", "Forward")
	n.tell("Index Name", using)
	n.say("Index Cond", strings.Join(conditions, " OR "))
}

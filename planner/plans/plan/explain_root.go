package plan

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// root returns the EXPLAIN node for a plan's root.
func (x *explainer) root(root Root) *explainNode {
	switch r := root.(type) {
	case *Query:
		return x.stage(r.Stage)
	case *Insert:
		return x.insert(r)
	case *Modify:
		n := x.modifyTableNode(r.Kind, r.Table, x.accessNode(r.Access, &r.Program, false))
		if r.Kind == command.Update {
			n.addField("Set", setList(r.Program.Set, func(i int) string { return r.Table.Columns[i].Name }))
		}
		return n
	case *ModifyRows:
		return x.modifyTableNode(r.Kind, r.Table, x.stage(r.Source))
	case *Move:
		return x.move(r)
	case *ChangePlacementPolicy:
		return x.changePolicy(r)
	}
	return &explainNode{kind: "Result"}
}

// modifyTableNode returns the node for an INSERT, UPDATE or DELETE of the rows that input produces.
func (x *explainer) modifyTableNode(kind command.WriteKind, t *catalog.Table, input *explainNode) *explainNode {
	what := map[command.WriteKind]string{command.Create: "Insert", command.Update: "Update", command.Delete: "Delete"}[kind]
	n := parentNode("ModifyTable", nil, input).addCost(input.rows, false)
	n.title, n.on, n.rows, n.width = what, expr.QuoteIdent(t.Name), 0, 0
	n.addStructuredField("Operation", what)
	n.addStructuredField("Relation Name", t.Name)
	n.addStructuredField("Alias", t.Name)
	return n
}

func (x *explainer) insert(r *Insert) *explainNode {
	input := &explainNode{kind: "Result", rows: float64(len(r.Rows)), width: float64(8 * len(r.Table.Columns))}
	if r.Source != nil {
		input = x.stage(r.Source)
	} else if len(r.Rows) > 1 {
		input.kind, input.on = "Values Scan", "\"*VALUES*\""
	}
	n := x.modifyTableNode(command.Create, r.Table, input)
	switch {
	case r.Table.Placement.IsAuto():
		n.addField("Placement", "auto (static: the partition is that of the database)")
	case r.Table.Placement.Static:
		n.addField("Placement", r.Table.Placement.Policy+" (static: the partition is computed from the key)")
	default:
		n.addField("Placement", r.Table.Placement.Policy+" (dynamic: the oracle records the partition, in an extra round trip unless they share a Raft group)")
	}
	for i, row := range r.Rows[:min(len(r.Rows), 3)] {
		if x.verbose {
			n.addField(fmt.Sprintf("Row %d", i+1), rowText(r, row))
		}
	}
	switch r.Conflict {
	case command.ConflictSkips:
		n.addField("Conflict Resolution", "NOTHING")
	case command.ConflictUpdates:
		n.addField("Conflict Resolution", "UPDATE")
		set, where := r.Program.Set, r.Program.ConflictFilter
		if r.Updates != nil {
			set, where = r.Updates.Assign, r.Updates.Where
		}
		n.addField("Set", setList(set, func(i int) string { return r.Table.Columns[i].Name }))
		if where != nil {
			n.addField("Conflict Filter", expr.Excerpt(where))
		}
	}
	if r.Conflict != command.ConflictFails && !r.AnyKey {
		var names []string
		for _, x := range r.Arbiters {
			names = append(names, x.Name)
		}
		if names == nil {
			names = []string{r.Table.KeyName}
		}
		n.addField("Conflict Arbiter Indexes", names)
	}
	return n
}

func rowText(n *Insert, row []expr.Expr) string {
	var parts []string
	for i, x := range row {
		c := &n.Table.Columns[i]
		switch {
		case c.Dropped, c.GroupCopy, c.IndexValue:
		case x != nil:
			parts = append(parts, c.Name+" = "+formatExpr(x))
		case c.Serial:
			parts = append(parts, c.Name+" = next sequence value")
		}
	}
	return strings.Join(parts, ", ")
}

func setList(set []command.Assignment, name func(int) string) string {
	parts := make([]string, len(set))
	for i, s := range set {
		parts[i] = name(s.Column) + " = " + formatExpr(s.Value)
	}
	if len(parts) == 0 {
		return "nothing"
	}
	return strings.Join(parts, ", ")
}

func (x *explainer) move(m *Move) *explainNode {
	n := parentNode("Move", nil, x.accessNode(m.Access, &m.Program, false))
	to := "the partitions chosen by placement policy " + m.Table.Placement.Policy
	if m.Partition != nil {
		to = "partition " + formatExpr(m.Partition)
	} else if m.Node != "" {
		to = "node " + string(m.Node)
	}
	switch m.Pin {
	case catalog.Pin:
		to += ", pinned"
	case catalog.Unpin:
		to += ", unpinned"
	}
	n.on = expr.QuoteIdent(m.Table.Name)
	if m.Table.InSchemaGroup() {
		n.title, n.on = "Move Schema", ""
	} else if m.Groups {
		n.title = "Move Placement Groups"
		n.addField("Placement Group Name", m.Table.Placement.Group.Name)
	}
	n.addField("To", to)
	if x.execStats == nil || x.execStats.KeysUnknown || m.Partition != nil || m.Node != "" {
		return n
	}
	if len(x.execStats.Moves) == 0 && !x.execStats.Analyzed {
		n.addField("Moves", "none")
	}
	var moves []string
	for _, f := range x.execStats.Moves {
		what := fmt.Sprintf("%s, %d bytes", plural(int(f.Objects), "object"), f.Bytes)
		if m.Groups { // one row was read for each placement group
			what = plural(int(f.Objects), "placement group")
		}
		moves = append(moves, fmt.Sprintf("%s, from partition %d to %d", what, f.From, f.To))
	}
	if moves != nil {
		n.addField("Moves", moves)
	}
	return n
}

func (x *explainer) sharedName(number int) string {
	if names := x.plan.SharedNames; number < len(names) && names[number] != "" {
		return names[number]
	}
	return fmt.Sprintf("cte %d", number+1)
}

// subplanNodes returns the nodes of the CTEs and subqueries. PostgreSQL shows them under the root node.
func (x *explainer) subplanNodes() (list []*explainNode) {
	for i, s := range x.plan.Shared {
		n := x.stage(s)
		n.label = "CTE " + x.sharedName(i)
		n.neverExecuted = x.neverExecuted(s)
		list = append(list, n)
	}
	for i := range x.plan.Subqueries {
		s := &x.plan.Subqueries[i]
		if s.Stage == nil { // the optimizer turned it into a join
			continue
		}
		n := x.stage(s.Stage)
		if n.label = fmt.Sprintf("SubPlan %d", i+1); s.Outer == 0 {
			n.label = fmt.Sprintf("InitPlan %d", i+1)
		}
		n.neverExecuted = x.neverExecuted(s.Stage)
		if s.Test != nil {
			n.addField("Subquery Test", expr.Excerpt(s.Test))
		}
		list = append(list, n)
	}
	return list
}

// neverExecuted reports whether EXPLAIN ANALYZE has found that no row of a stage was requested.
func (x *explainer) neverExecuted(s Stage) bool {
	f := x.execStats
	if f == nil || !f.Analyzed || f.countsOmitted {
		return false
	}
	_, ran := f.Stages[s]
	return !ran
}

// condition formats the key conditions of the access.
func (a *Access) condition() string {
	const shown = 4
	var parts []string
	for i := range a.Alternatives {
		if i == shown {
			parts = append(parts, plural(len(a.Alternatives)-shown, "more alternative"))
			break
		}
		parts = append(parts, "("+strings.Join(a.alternative(&a.Alternatives[i]), " AND ")+")")
	}
	return strings.Join(parts, " OR ")
}

// column returns the name of the i-th key column.
func (a *Access) column(i int) string { return a.Table.Columns[a.Table.PrimaryKey[i]].Name }

func (a *Access) alternative(alt *KeyCondition) []string {
	name := a.column
	var parts []string
	for i := range alt.Prefix {
		v := &alt.Prefix[i]
		switch {
		case v.Null:
			parts = append(parts, name(i)+" IS NULL")
		case v.Array != nil:
			parts = append(parts, name(i)+" = ANY ("+formatExpr(v.Array)+")")
		case len(v.Exprs) == 1:
			parts = append(parts, name(i)+" = "+formatExpr(v.Exprs[0]))
		default:
			parts = append(parts, name(i)+" IN ("+exprList(v.Exprs)+")")
		}
		parts = append(parts, v.Range.texts(name(i))...)
	}
	if len(alt.Prefix) < len(a.Table.PrimaryKey) {
		parts = append(parts, alt.Range.texts(name(len(alt.Prefix)))...)
	}
	return parts
}

// texts formats the bounds as conditions on column.
func (r *Range) texts(column string) []string {
	var parts []string
	add := func(list []Bound, op string) {
		for _, b := range list {
			switch {
			case b.Pattern != NoPattern && op == "<", b.NotNull && len(r.Lower) > 0: // the lower bound already shows it
				continue
			case b.NotNull:
				parts = append(parts, column+" IS NOT NULL")
			case b.Pattern != NoPattern:
				parts = append(parts, column+" "+b.Pattern.operator()+" "+formatExpr(b.Expr))
			case b.Inclusive:
				parts = append(parts, column+" "+op+"= "+formatExpr(b.Expr))
			default:
				parts = append(parts, column+" "+op+" "+formatExpr(b.Expr))
			}
		}
	}
	add(r.Lower, ">")
	add(r.Upper, "<")
	return parts
}

// waitText returns the wait policy as SQL, with a leading space, or "" for the default.
func (l *Lock) waitText() string {
	switch l.Wait {
	case command.LockFails:
		return " NOWAIT"
	case command.LockSkips:
		return " SKIP LOCKED"
	}
	return ""
}

package plan

import (
	"cmp"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// explainNode is a plan node as EXPLAIN shows it, in PostgreSQL's terms. Work that partitions do appears below a
// Gather node.
type explainNode struct {
	kind    string // such as "Hash Join"
	title   string // overrides kind in text format: "Hash Left Join"
	on      string // the relation name shown in text format
	fields  []explainField
	counted int // number of fields already charged to the meter
	inputs  []*explainNode
	// label is printed above the node in text format, such as "SubPlan 1".
	label string
	stage Stage // the stage whose measurements are shown, or nil
	// neverExecuted marks a subquery or a WITH query that no row has needed.
	neverExecuted bool

	rows, width, startup, cost float64
}

// explainField is a property of an explainNode. If structured is set, it appears only in JSON, YAML and XML. If
// text is set, it appears only in text format.
type explainField struct {
	name       string
	value      any // string, []string, bool, int64, float64, fields or []any
	structured bool
	text       bool
}

func (n *explainNode) addField(name string, value any) {
	n.fields = append(n.fields, explainField{name: name, value: value})
}
func (n *explainNode) addStructuredField(name string, value any) {
	n.fields = append(n.fields, explainField{name: name, value: value, structured: true})
}

func (n *explainNode) has(name string) bool {
	for _, f := range n.fields {
		if f.name == name {
			return true
		}
	}
	return false
}

// explainer builds the EXPLAIN nodes for a plan.
type explainer struct {
	plan      *Plan
	execStats *ExecStats
	verbose   bool
	meter     *memoryMeter
}

// parentNode returns a new node above inputs. It starts with the first input's row estimate and the sum of the
// inputs' costs.
func parentNode(kind string, s Stage, inputs ...*explainNode) *explainNode {
	n := &explainNode{kind: kind, stage: s, inputs: inputs}
	for i, in := range inputs {
		if i == 0 {
			n.rows, n.width = in.rows, in.width
		}
		n.startup += in.startup
		n.cost += in.cost
	}
	return n
}

const (
	roundCost = 10.0 // a round trip to partitions, in multiples of rowCost
	rowCost   = 0.01
)

// addCost adds the cost of processing the given number of rows. The argument named first must be true if the node
// processes all rows before it returns any. The cost then also counts as startup cost.
func (n *explainNode) addCost(rows float64, first bool) *explainNode {
	if n.cost += rows * rowCost; first {
		n.startup = n.cost
	}
	return n
}

// stage returns the node for a stage and reserves memory for its text.
func (x *explainer) stage(s Stage) *explainNode {
	if x.meter.err != nil {
		return &explainNode{}
	}
	n := x.nodeOf(s)
	for _, f := range n.fields[n.counted:] {
		switch v := f.value.(type) {
		case string:
			x.meter.allows(len(v))
		case []string:
			for _, text := range v {
				x.meter.allows(len(text))
			}
		}
	}
	n.counted = len(n.fields)
	return n
}

// nodeOf builds the node for a stage, including the nodes of its inputs.
func (x *explainer) nodeOf(s Stage) *explainNode {
	switch s := s.(type) {
	case *Scan:
		return x.scan(s)
	case *Filter:
		n := x.stage(s.Input)
		if s.OneTime {
			n = parentNode("Result", s, n)
			n.addField("One-Time Filter", expr.Excerpt(s.Cond))
			return n
		}
		if n.has("Filter") {
			n = parentNode("Result", s, n)
		}
		n.addField("Filter", expr.Excerpt(s.Cond))
		n.rows, n.stage = max(n.rows*Selectivity(s.Cond), 1), s
		return n
	case *Project:
		n := x.stage(s.Input)
		n.stage, n.width = s, widthOf(s.Exprs)
		return n
	case *ReadAhead: // the scan that uses it shows its batch key
		return x.stage(s.Input)
	case *TrimColumns:
		n := x.stage(s.Input)
		n.stage = s
		return n
	case *Distinct:
		if s.Sorted() {
			return parentNode("Unique", s, x.stage(s.Input)).addCost(0, false)
		}
		n := parentNode("Aggregate", s, x.stage(s.Input)).addCost(0, false)
		n.title = "HashAggregate"
		n.addStructuredField("Strategy", "Hashed")
		n.addField("Group Key", x.labels(s.Input, s.Columns))
		x.addPresorted(n, s.Presorted, s.Input)
		x.addUsage(n, s)
		return n
	case *Sort:
		n := x.stage(s.Input)
		if s.Presorted > 0 {
			n = parentNode("Incremental Sort", s, n).addCost(n.rows, false)
		} else {
			n = parentNode("Sort", s, n).addCost(2*n.rows, true)
		}
		if x.meter.err == nil {
			n.addField("Sort Key", orderKeys(s.Order, s.Input))
		}
		x.addPresorted(n, s.Order[:s.Presorted], s.Input)
		x.addUsage(n, s)
		return n
	case *Limit:
		n := parentNode("Limit", s, x.stage(s.Input))
		if k, ok := s.Count.(*expr.Const); ok && !k.Value.IsNull() {
			n.rows = min(n.rows, max(float64(k.Value.Int()), 0))
		}
		return n
	case *LockRows:
		n := parentNode("LockRows", s, x.stage(s.Input))
		var locks []string
		for _, t := range s.Tables[:s.NumLocked()] {
			l := t.Scan.Lock
			locks = append(locks, l.Mode.String()+" OF "+cmp.Or(t.Scan.Access.Alias, t.Scan.Table.Name)+l.waitText())
		}
		n.addField("Lock", strings.Join(locks, "; "))
		return n
	case *Aggregate:
		return x.aggregate(s)
	case *Window:
		return x.window(s)
	case *Join:
		return x.join(s)
	case *Colocated:
		if x.execStats != nil {
			if _, ran := x.execStats.Stages[s.Separate]; ran {
				return x.stage(s.Separate)
			}
		}
		return x.stage(s.Joined)
	case *Apply:
		n := parentNode("Nested Loop", s, x.stage(s.Left), x.stage(s.Right))
		n.cost, n.rows = n.inputs[0].cost+n.inputs[0].rows*n.inputs[1].cost, n.inputs[0].rows*n.inputs[1].rows
		n.setJoinType(s.Kind, s.Cond)
		x.addHashJoinSwitch(n, s, s.Fallback)
		x.applyEstimate(n, s)
		return n
	}
	return x.otherStage(s)
}

// otherStage builds the node for a row source that is not a stored table. It also handles set operations, recursive CTEs
// and data-modifying CTEs.
func (x *explainer) otherStage(s Stage) *explainNode {
	n := &explainNode{stage: s, rows: 1, width: float64(8 * s.Width())}
	switch s := s.(type) {
	case *VirtualScan:
		n.kind, n.on, n.rows = "Seq Scan", s.Table.Name, 100
		n.addStructuredField("Relation Name", s.Table.Name)
		if x.applyEstimate(n, s); s.Lookup != nil {
			n.kind = "Index Scan"
			n.addField("Index Cond", s.Lookup.String())
		}
	case *Materialize:
		n = parentNode("Materialize", s, x.stage(s.Input))
		n.addField("Hash Cond", s.Lookup.String())
	case *PlacementHistory:
		n.kind, n.on = "Placement History", s.Table.Name
	case *CopyInput:
		n.kind = "Copy"
	case *Values:
		if n.kind = "Result"; s.Columns > 0 && len(s.Rows) > 1 {
			n.kind, n.on, n.rows = "Values Scan", "\"*VALUES*\"", float64(len(s.Rows))
			n.addStructuredField("Alias", "*VALUES*")
		}
	case *Series:
		n.kind, n.on, n.rows = "Function Scan", s.function(), 1000
		n.addStructuredField("Function Name", s.function())
		n.addField("Function Call", s.call())
	case *RowsFrom:
		n.kind, n.rows = "Function Scan", 1000
		calls := make([]string, len(s.Series))
		for i, series := range s.Series {
			calls[i] = series.call()
		}
		n.addField("Function Call", calls)
	case *SetOperation:
		return x.setOperation(s)
	case *SharedScan:
		n.kind, n.on, n.rows = "CTE Scan", x.sharedName(s.Number), 1000
		n.addStructuredField("CTE Name", x.sharedName(s.Number))
	case *WithScope:
		return x.stage(s.Input)
	case *WorkingTable:
		n.kind, n.rows = "WorkTable Scan", 100
	case *Recursive:
		n = parentNode("Recursive Union", s, x.stage(s.Base), x.stage(s.Step))
	case *ModifyingCTE:
		return x.root(s.Root)
	default:
		n.kind = "Result"
	}
	x.applyEstimate(n, s)
	return n.addCost(n.rows, false)
}

func (s *Series) function() string {
	switch s.Kind {
	case Unnest:
		return "unnest"
	case RoutineSet:
		return s.Routine.Name
	}
	return "generate_series"
}

func (s *Series) call() string {
	if s.Kind == SingleValue || s.Kind == EachRow {
		return exprList(s.Args)
	}
	return s.function() + "(" + exprList(s.Args) + ")"
}

func (x *explainer) setOperation(s *SetOperation) *explainNode {
	left, right := x.stage(s.Left), x.stage(s.Right)
	n := parentNode("Append", s, left, right)
	n.rows = left.rows + right.rows
	if s.Order != nil && !s.Sequential {
		n.kind = "Merge Append"
		n.addField("Sort Key", orderKeys(s.Order, s))
	}
	if s.Op == Union && s.All {
		return n
	}
	n.stage = nil
	if s.Op == Union {
		n = parentNode("Aggregate", s, n).addCost(n.rows, true)
		n.title = "HashAggregate"
		n.addStructuredField("Strategy", "Hashed")
		n.addField("Group Key", x.labels(s.Left, s.Width()))
		x.addUsage(n, s)
		return n
	}
	n = parentNode("SetOp", s, n).addCost(n.rows, true)
	command := s.Op.String()
	if s.All {
		command += " All"
	}
	n.title = "HashSetOp " + command
	n.addStructuredField("Strategy", "Hashed")
	n.addStructuredField("Command", command)
	return n
}

func (x *explainer) aggregate(s *Aggregate) *explainNode {
	in := x.stage(s.Input)
	n := parentNode("Aggregate", s, in).addCost(in.rows, s.Presorted == nil)
	keys := make([]string, s.GroupCount)
	for i := range keys {
		keys[i] = columnLabel(s, i)
	}
	n.setGroupKeys(keys)
	x.addPresorted(n, s.Presorted, s.Input)
	if s.Partial {
		n.title = "Finalize " + n.displayTitle()
		n.addStructuredField("Partial Mode", "Finalize")
	}
	if s.Sets != nil {
		n.addField("Grouping Set Count", int64(len(s.Sets)))
	}
	if s.GroupCount > 0 {
		x.addUsage(n, s)
	}
	return n
}

// setGroupKeys sets an aggregate node's strategy, GROUP BY keys and row estimate.
func (n *explainNode) setGroupKeys(keys []string) {
	if len(keys) == 0 {
		n.rows = 1
		n.addStructuredField("Strategy", "Plain")
		return
	}
	n.rows = max(n.rows/10, 1)
	n.title = "HashAggregate"
	n.addStructuredField("Strategy", "Hashed")
	n.addField("Group Key", keys)
}

// addPresorted shows the order of its input that lets a stage return rows early.
func (x *explainer) addPresorted(n *explainNode, order []command.SortKey, input Stage) {
	if len(order) > 0 && x.meter.err == nil {
		n.addField("Presorted Key", orderKeys(order, input))
	}
}

func (x *explainer) window(s *Window) *explainNode {
	in := x.stage(s.Input)
	n := parentNode("WindowAgg", s, in).addCost(in.rows, false)
	for i := range s.Functions {
		f := &s.Functions[i]
		n.addField("Window", f.text()+" over "+f.Frame.String())
	}
	if s.While != nil {
		n.addField("Run Condition", expr.Excerpt(s.While))
	}
	return n
}

func (x *explainer) join(s *Join) *explainNode {
	left, right := x.stage(s.Left), x.stage(s.Right)
	n := parentNode("Nested Loop", s, left, right)
	switch {
	case s.LookupParams != nil:
		n.rows = left.rows
		n.cost = left.cost + max(left.rows/200, 1)*right.cost
		x.addHashJoinSwitch(n, s, s.Fallback)
	case s.Sorted:
		n.kind, n.rows = "Merge Join", max(left.rows, right.rows)
		n.addCost(left.rows+right.rows, false)
		n.addField("Merge Cond", equalityText(s.LeftKeys, s.RightKeys))
	case len(s.LeftKeys) > 0:
		n.kind, n.rows = "Hash Join", max(left.rows, right.rows)
		hash := parentNode("Hash", nil, right)
		hash.startup = right.cost
		x.addUsage(hash, s)
		n.inputs[1], n.startup = hash, right.cost+left.startup
		n.addCost(left.rows+right.rows, false)
		n.addField("Hash Cond", equalityText(s.LeftKeys, s.RightKeys))
		if f := s.Filter; f != nil {
			n.addField("Bloom Filter", expr.Excerpt(f.Param)+" built from "+expr.Excerpt(s.RightKeys[f.Key]))
		}
	default:
		n.rows = left.rows * right.rows
		n.addCost(n.rows, false)
	}
	if f := s.RightFilter; f != nil {
		n.addField("Bloom Filter", expr.Excerpt(f.Param)+" built from "+expr.Excerpt(s.LeftKeys[f.Key]))
	}
	n.setJoinType(s.Kind, s.Cond)
	x.applyEstimate(n, s)
	return n
}

// applyEstimate sets a node's row count to the optimizer's estimate, if there is one.
func (x *explainer) applyEstimate(n *explainNode, s Stage) {
	if rows, ok := x.plan.Estimates[s]; ok {
		n.rows = max(rows, 1)
	}
}

// setJoinType adds the join type and join filter to a node.
func (n *explainNode) setJoinType(kind JoinKind, cond expr.Expr) {
	n.addStructuredField("Join Type", kind.String())
	if kind != InnerJoin {
		n.title = strings.TrimSuffix(n.kind, " Join") + " " + kind.String() + " Join"
	}
	if kind.LeftOnly() {
		n.rows = max(n.inputs[0].rows/2, 1)
	}
	if cond != nil {
		n.addField("Join Filter", expr.Excerpt(cond))
	}
}

func texts(list []expr.Expr) []string {
	out := make([]string, len(list))
	for i, x := range list {
		out[i] = formatExpr(x)
	}
	return out
}

func (x *explainer) labels(s Stage, columns int) []string {
	if x.meter.err != nil {
		return nil
	}
	out := make([]string, min(columns, maxListed))
	for i := range out {
		out[i] = columnLabel(s, i)
	}
	return out
}

func orderKeys(order []command.SortKey, input Stage) []string {
	out := make([]string, len(order))
	for i := range order {
		out[i] = orderList(order[i:i+1], input)
	}
	return out
}

// widthOf estimates the total size of the expressions' values in bytes.
func widthOf(list []expr.Expr) float64 {
	width := 0.0
	for _, x := range list {
		if n := x.Type().Len(); n > 0 {
			width += float64(n)
		} else {
			width += 32
		}
	}
	return width
}

func (n *explainNode) displayTitle() string {
	if n.title != "" {
		return n.title
	}
	return n.kind
}

func (f *WindowFunction) text() string {
	if f.Aggregate != nil {
		return expr.FormatAggregate(f.Aggregate)
	}
	return expr.FormatWindowCall(f.Call)
}

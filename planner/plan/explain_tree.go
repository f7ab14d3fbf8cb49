package plan

import (
	"cmp"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
)

// explainNode is a plan node as EXPLAIN shows it, in PostgreSQL's terms. Work that partitions do appears below a
// Gather node.
type node struct {
	kind    string // such as "Hash Join"
	title   string // overrides kind in text format: "Hash Left Join"
	on      string // the relation name shown in text format
	fields  []field
	counted int // number of fields already charged to the meter
	inputs  []*node
	// label is printed above the node in text format, such as "SubPlan 1".
	label string
	stage Stage // the stage whose measurements are shown, or nil

	rows, width, startup, cost float64
}

// explainField is a property of an explainNode. If structured is set, it appears only in JSON, YAML and XML. If
// text is set, it appears only in text format.
type field struct {
	name       string
	value      any // string, []string, bool, int64, float64, fields or []any
	structured bool
	text       bool
}

func (n *node) say(name string, value any) {
	n.fields = append(n.fields, field{name: name, value: value})
}
func (n *node) tell(name string, value any) {
	n.fields = append(n.fields, field{name: name, value: value, structured: true})
}

func (n *node) has(name string) bool {
	for _, f := range n.fields {
		if f.name == name {
			return true
		}
	}
	return false
}

// explainer builds the EXPLAIN nodes for a plan.
type explainer struct {
	plan    *Plan
	facts   *Facts
	verbose bool
	meter   *meter
}

// parentNode returns a new node above inputs. It starts with the first input's row estimate and the sum of the
// inputs' costs.
func over(kind string, s Stage, inputs ...*node) *node {
	n := &node{kind: kind, stage: s, inputs: inputs}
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

// addCost adds the cost of processing rows. first means that all rows must be processed before the first one is
// returned.
func (n *node) works(rows float64, first bool) *node {
	if n.cost += rows * rowCost; first {
		n.startup = n.cost
	}
	return n
}

// stage returns the node for a stage and reserves memory for its text.
func (x *explainer) stage(s Stage) *node {
	if x.meter.err != nil {
		return &node{}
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
func (x *explainer) nodeOf(s Stage) *node {
	switch s := s.(type) {
	case *Scan:
		return x.scan(s)
	case *Filter:
		n := x.stage(s.Input)
		if n.has("Filter") {
			n = over("Result", s, n)
		}
		n.say("Filter", expr.Excerpt(s.Cond))
		n.rows, n.stage = max(n.rows*Passes(s.Cond), 1), s
		return n
	case *Project:
		n := x.stage(s.Input)
		n.stage, n.width = s, widthOf(s.Exprs)
		return n
	case *Cut:
		n := x.stage(s.Input)
		n.stage = s
		return n
	case *Distinct:
		if s.Sorted() {
			return over("Unique", s, x.stage(s.Input)).works(0, false)
		}
		n := over("Aggregate", s, x.stage(s.Input)).works(0, false)
		n.title = "HashAggregate"
		n.tell("Strategy", "Hashed")
		n.say("Group Key", x.labels(s.Input, s.Columns))
		x.used(n, s)
		return n
	case *Sort:
		n := x.stage(s.Input)
		n = over("Sort", s, n).works(2*n.rows, true)
		if x.meter.err == nil {
			n.say("Sort Key", orderKeys(s.Order, s.Input))
		}
		x.used(n, s)
		return n
	case *Limit:
		n := over("Limit", s, x.stage(s.Input))
		if k, ok := s.Count.(*expr.Const); ok && !k.Value.IsNull() {
			n.rows = min(n.rows, max(float64(k.Value.Int()), 0))
		}
		return n
	case *LockRows:
		n := over("LockRows", s, x.stage(s.Input))
		var locks []string
		for _, t := range s.Tables[:s.Locked()] {
			l := t.Scan.Lock
			locks = append(locks, l.Mode.String()+" OF "+cmp.Or(t.Scan.Access.Alias, t.Scan.Table.Name)+l.wait())
		}
		n.say("Lock", strings.Join(locks, "; "))
		return n
	case *Aggregate:
		return x.aggregate(s)
	case *Window:
		return x.window(s)
	case *Join:
		return x.join(s)
	case *Colocated:
		if x.facts != nil {
			if _, ran := x.facts.Stages[s.Apart]; ran {
				return x.stage(s.Apart)
			}
		}
		return x.stage(s.Joined)
	case *Attempt:
		if x.facts != nil {
			if _, ran := x.facts.Stages[s.All]; ran {
				return x.stage(s.All)
			}
		}
		return x.stage(s.Few)
	case *Apply:
		n := over("Nested Loop", s, x.stage(s.Left), x.stage(s.Right))
		n.cost, n.rows = n.inputs[0].cost+n.inputs[0].rows*n.inputs[1].cost, n.inputs[0].rows*n.inputs[1].rows
		n.joins(s.Kind, s.Cond)
		return n
	}
	return x.leaf(s)
}

// leaf builds the node for a stage that does not scan a stored table, or that combines two queries.
func (x *explainer) leaf(s Stage) *node {
	n := &node{stage: s, rows: 1, width: float64(8 * s.Width())}
	switch s := s.(type) {
	case *Virtual:
		n.kind, n.on, n.rows = "Seq Scan", s.Table.Name, 100
		n.tell("Relation Name", s.Table.Name)
	case *PlacementHistory:
		n.kind, n.on = "Placement History", s.Table.Name
	case *CopyInput:
		n.kind = "Copy"
	case *Values:
		if n.kind = "Result"; s.Columns > 0 && len(s.Rows) > 1 {
			n.kind, n.on, n.rows = "Values Scan", "\"*VALUES*\"", float64(len(s.Rows))
			n.tell("Alias", "*VALUES*")
		}
	case *Series:
		n.kind, n.on, n.rows = "Function Scan", s.function(), 1000
		n.tell("Function Name", s.function())
		n.say("Function Call", s.call())
	case *RowsFrom:
		n.kind, n.rows = "Function Scan", 1000
		calls := make([]string, len(s.Series))
		for i, series := range s.Series {
			calls[i] = series.call()
		}
		n.say("Function Call", calls)
	case *SetOperation:
		return x.setOperation(s)
	case *Shared:
		n.kind, n.on, n.rows = "CTE Scan", x.sharedName(s.Number), 1000
		n.tell("CTE Name", x.sharedName(s.Number))
	case *WorkingTable:
		n.kind, n.rows = "WorkTable Scan", 100
	case *Recursive:
		n = over("Recursive Union", s, x.stage(s.Base), x.stage(s.Step))
	case *Changed:
		return x.root(s.Root)
	default:
		n.kind = "Result"
	}
	return n.works(n.rows, false)
}

func (s *Series) function() string {
	if s.Kind == Unnest {
		return "unnest"
	}
	return "generate_series"
}

func (s *Series) call() string {
	if s.Kind == Once {
		return exprList(s.Args)
	}
	return s.function() + "(" + exprList(s.Args) + ")"
}

func (x *explainer) setOperation(s *SetOperation) *node {
	left, right := x.stage(s.Left), x.stage(s.Right)
	n := over("Append", s, left, right)
	n.rows = left.rows + right.rows
	if s.Op == Union && s.All {
		return n
	}
	n.stage = nil
	if s.Op == Union {
		n = over("Aggregate", s, n).works(n.rows, true)
		n.title = "HashAggregate"
		n.tell("Strategy", "Hashed")
		n.say("Group Key", x.labels(s.Left, s.Width()))
		x.used(n, s)
		return n
	}
	n = over("SetOp", s, n).works(n.rows, true)
	command := s.Op.String()
	if s.All {
		command += " All"
	}
	n.title = "HashSetOp " + command
	n.tell("Strategy", "Hashed")
	n.tell("Command", command)
	return n
}

func (x *explainer) aggregate(s *Aggregate) *node {
	in := x.stage(s.Input)
	n := over("Aggregate", s, in).works(in.rows, true)
	keys := make([]string, s.GroupCount)
	for i := range keys {
		keys[i] = label(s, i)
	}
	n.groups(keys)
	if s.Partial {
		n.title = "Finalize " + n.titled()
		n.tell("Partial Mode", "Finalize")
	}
	if s.Sets != nil {
		n.say("Grouping Set Count", int64(len(s.Sets)))
	}
	if s.GroupCount > 0 {
		x.used(n, s)
	}
	return n
}

// setGroupKeys sets an aggregate node's strategy, GROUP BY keys and row estimate.
func (n *node) groups(keys []string) {
	if len(keys) == 0 {
		n.rows = 1
		n.tell("Strategy", "Plain")
		return
	}
	n.rows = max(n.rows/10, 1)
	n.title = "HashAggregate"
	n.tell("Strategy", "Hashed")
	n.say("Group Key", keys)
}

func (x *explainer) window(s *Window) *node {
	in := x.stage(s.Input)
	n := over("WindowAgg", s, in).works(in.rows, false)
	for i := range s.Functions {
		f := &s.Functions[i]
		n.say("Window", f.text()+" over "+f.Frame.String())
	}
	return n
}

func (x *explainer) join(s *Join) *node {
	left, right := x.stage(s.Left), x.stage(s.Right)
	n := over("Nested Loop", s, left, right)
	switch {
	case s.Arrays != nil:
		n.rows = left.rows
		n.cost = left.cost + max(left.rows/200, 1)*right.cost
		x.wentOver(n, s)
	case s.Sorted:
		n.kind, n.rows = "Merge Join", max(left.rows, right.rows)
		n.works(left.rows+right.rows, false)
		n.say("Merge Cond", pairs(s.LeftKeys, s.RightKeys))
	case len(s.LeftKeys) > 0:
		n.kind, n.rows = "Hash Join", max(left.rows, right.rows)
		hash := over("Hash", nil, right)
		hash.startup = right.cost
		x.used(hash, s)
		n.inputs[1], n.startup = hash, right.cost+left.startup
		n.works(left.rows+right.rows, false)
		n.say("Hash Cond", pairs(s.LeftKeys, s.RightKeys))
		if f := s.Filter; f != nil {
			n.say("Bloom Filter", expr.Excerpt(f.Param)+" built from "+expr.Excerpt(s.RightKeys[f.Key]))
		}
	default:
		n.rows = left.rows * right.rows
		n.works(n.rows, false)
	}
	if f := s.RightFilter; f != nil {
		n.say("Bloom Filter", expr.Excerpt(f.Param)+" built from "+expr.Excerpt(s.LeftKeys[f.Key]))
	}
	n.joins(s.Kind, s.Cond)
	x.estimated(n, s)
	return n
}

// applyEstimate sets a node's row count to the optimizer's estimate, if there is one.
func (x *explainer) estimated(n *node, s Stage) {
	if rows, ok := x.plan.Estimates[s]; ok {
		n.rows = max(rows, 1)
	}
}

// setJoinType adds the join type and join filter to a node.
func (n *node) joins(kind JoinKind, cond expr.Expr) {
	n.tell("Join Type", kind.String())
	if kind != InnerJoin {
		n.title = strings.TrimSuffix(n.kind, " Join") + " " + kind.String() + " Join"
	}
	if kind.LeftOnly() {
		n.rows = max(n.inputs[0].rows/2, 1)
	}
	if cond != nil {
		n.say("Join Filter", expr.Excerpt(cond))
	}
}

func texts(list []expr.Expr) []string {
	out := make([]string, len(list))
	for i, x := range list {
		out[i] = show(x)
	}
	return out
}

func (x *explainer) labels(s Stage, columns int) []string {
	if x.meter.err != nil {
		return nil
	}
	out := make([]string, min(columns, maxListed))
	for i := range out {
		out[i] = label(s, i)
	}
	return out
}

func orderKeys(order []command.Order, input Stage) []string {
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

func (n *node) titled() string {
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

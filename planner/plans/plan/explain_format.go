package plan

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ExplainFormat is the output format of EXPLAIN.
type ExplainFormat uint8

// The formats.
const (
	TextFormat ExplainFormat = iota
	JSONFormat
	YAMLFormat
	XMLFormat
)

// Text returns the EXPLAIN output: one string for each line in text format, or a single string in the structured
// formats. If stats is nil, the output has no run-time information.
func (e *Explain) Text(stats *ExecStats) []string {
	lines, _ := e.TextWithLimit(stats, func(int) error { return nil })
	return lines
}

// TextWithLimit is like Explain.Text, but reserves memory for the output through the take callback, and stops if the
// callback fails. The output can be far larger than the plan, because lines are indented by depth and each sort
// repeats its key expressions.
func (e *Explain) TextWithLimit(stats *ExecStats, take func(bytes int) error) ([]string, error) {
	m := &memoryMeter{take: take}
	x := &explainer{plan: e.Plan, execStats: stats, verbose: e.Verbose, meter: m}
	top := x.root(e.Plan.Root)
	top.inputs = append(top.inputs, x.subplanNodes()...)
	var summary explainFields
	if stats == nil || stats.Trial == nil { // a trial has no partitions or round trips of its own
		summary = e.Plan.summary(stats, e.Verbose, !e.NoSummary)
	}
	if e.Format == TextFormat {
		t := &textWriter{explain: e, execStats: stats, meter: m}
		t.node(top, 0)
		for _, f := range summary {
			t.field(f, 0)
		}
		return t.lines, m.err
	}
	query := append(explainFields{{name: "Plan", value: e.structuredNode(top, stats, "")}}, summary...)
	if e.Format == XMLFormat {
		w := &xmlWriter{structWriter{meter: m}}
		w.document(query)
		return []string{w.text.String()}, m.err
	}
	w := &structWriter{yaml: e.Format == YAMLFormat, meter: m}
	w.list([]any{query}, 0)
	return []string{strings.TrimPrefix(w.text.String(), "\n")}, m.err
}

// memoryMeter reserves memory for EXPLAIN output. After its first error, no more output is produced.
type memoryMeter struct {
	take func(bytes int) error
	err  error
}

func (m *memoryMeter) allows(bytes int) bool {
	if m.err == nil {
		m.err = m.take(bytes)
	}
	return m.err == nil
}

// nodeStats reports whether to show estimates and measurements for a node, and returns the measurements.
func (e *Explain) nodeStats(n *explainNode, stats *ExecStats) (estimates, measured bool, got StageStats) {
	if stats != nil && stats.Analyzed && n.stage != nil {
		got, measured = stats.Stages[n.stage]
	}
	return !e.NoCosts, measured, got
}

// textWriter writes the plan tree in text format.
type textWriter struct {
	explain   *Explain
	execStats *ExecStats
	lines     []string
	meter     *memoryMeter
}

func (t *textWriter) line(indent int, format string, args ...any) {
	if text := fmt.Sprintf(format, args...); t.meter.allows(indent + len(text)) {
		t.lines = append(t.lines, strings.Repeat(" ", indent)+text)
	}
}

// node writes a node at the given indent. All nodes except the root get an arrow.
func (t *textWriter) node(n *explainNode, indent int) {
	if t.meter.err != nil {
		return
	}
	arrow, below := "", indent+2
	if indent > 0 {
		arrow, below = "->  ", indent+6
	}
	head := n.displayTitle()
	if n.on != "" {
		head += " on " + n.on
	}
	estimates, measured, got := t.explain.nodeStats(n, t.execStats)
	if estimates {
		head += fmt.Sprintf("  (cost=%.2f..%.2f rows=%.0f width=%.0f)", n.startup, max(n.cost, n.startup), n.rows, n.width)
	}
	switch {
	case n.neverExecuted:
		head += " (never executed)"
	case measured && t.explain.NoTiming:
		head += fmt.Sprintf(" (actual rows=%d loops=1)", got.Rows)
	case measured:
		head += fmt.Sprintf(" (actual time=%.3f..%.3f rows=%d loops=1)", ms(got.First), ms(got.Time), got.Rows)
	}
	t.line(indent, "%s%s", arrow, head)
	for _, f := range n.fields {
		t.field(f, below)
	}
	for _, in := range n.inputs {
		if in.label != "" {
			t.line(below, "%s", in.label)
			t.node(in, below+2)
			continue
		}
		t.node(in, below)
	}
}

func (t *textWriter) field(f explainField, indent int) {
	if f.structured {
		return
	}
	switch v := f.value.(type) {
	case []string:
		t.line(indent, "%s: %s", f.name, strings.Join(v, ", "))
	case []any:
		parts := make([]string, len(v))
		for i := range v {
			parts[i] = fmt.Sprint(v[i])
		}
		t.line(indent, "%s: %s", f.name, strings.Join(parts, ", "))
	case float64: // a duration in milliseconds
		t.line(indent, "%s: %.3f ms", f.name, v)
	default:
		t.line(indent, "%s: %v", f.name, v)
	}
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// explainFields is an object in the structured formats (JSON, YAML and XML).
type explainFields []explainField

// structuredNode converts a node and its inputs to an object for the structured formats.
func (e *Explain) structuredNode(n *explainNode, stats *ExecStats, relationship string) explainFields {
	o := explainFields{{name: "Node Type", value: n.kind}}
	if relationship != "" {
		o = append(o, explainField{name: "Parent Relationship", value: relationship})
	}
	if n.label != "" {
		o = append(o, explainField{name: "Subplan Name", value: n.label})
	}
	o = append(o, explainField{name: "Parallel Aware", value: false}, explainField{name: "Async Capable", value: false})
	for _, f := range n.fields {
		if f.structured {
			o = append(o, f)
		}
	}
	estimates, measured, got := e.nodeStats(n, stats)
	if estimates {
		o = append(o, explainField{name: "Startup Cost", value: n.startup}, explainField{name: "Total Cost", value: max(n.cost, n.startup)},
			explainField{name: "Plan Rows", value: int64(n.rows)}, explainField{name: "Plan Width", value: int64(n.width)})
	}
	if measured && !e.NoTiming {
		o = append(o, explainField{name: "Actual Startup Time", value: ms(got.First)}, explainField{name: "Actual Total Time", value: ms(got.Time)})
	}
	if measured {
		o = append(o, explainField{name: "Actual Rows", value: got.Rows}, explainField{name: "Actual Loops", value: int64(1)})
	} else if n.neverExecuted {
		o = append(o, explainField{name: "Actual Rows", value: int64(0)}, explainField{name: "Actual Loops", value: int64(0)})
	}
	for _, f := range n.fields {
		if !f.structured && !f.text {
			o = append(o, f)
		}
	}
	var plans []any
	for i, in := range n.inputs {
		how := map[bool]string{true: "Outer", false: "Inner"}[i == 0]
		if in.label != "" {
			how = strings.SplitN(in.label, " ", 2)[0]
			if how == "CTE" {
				how = "InitPlan"
			}
		}
		plans = append(plans, e.structuredNode(in, stats, how))
	}
	if plans != nil {
		o = append(o, explainField{name: "Plans", value: plans})
	}
	return o
}

// structWriter writes JSON or YAML in PostgreSQL's layout.
type structWriter struct {
	text  strings.Builder
	yaml  bool
	meter *memoryMeter
}

func (w *structWriter) write(s string) {
	if w.meter.allows(2 * len(s)) { // the text is copied as it grows
		w.text.WriteString(s)
	}
}

func (w *structWriter) value(v any, depth int) {
	if w.meter.err != nil {
		return
	}
	switch v := v.(type) {
	case explainFields:
		w.object(v, depth)
	case []any:
		w.list(v, depth)
	case []string:
		list := make([]any, len(v))
		for i := range v {
			list[i] = v[i]
		}
		w.list(list, depth)
	case float64:
		w.write(strconv.FormatFloat(v, 'f', 3, 64))
	default:
		w.plain(v)
	}
}

// plain writes a string, a whole number or a boolean.
func (w *structWriter) plain(v any) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(v) == nil {
		w.write(strings.TrimSuffix(b.String(), "\n"))
	}
}

func (w *structWriter) object(o explainFields, depth int) {
	if w.yaml {
		for i, f := range o {
			if i > 0 {
				w.newline(depth)
			}
			w.write(f.name + ": ")
			w.below(f.value, depth+1)
		}
		return
	}
	w.write("{")
	for i, f := range o {
		if i > 0 {
			w.write(",")
		}
		w.newline(depth + 1)
		w.plain(f.name)
		w.write(": ")
		w.value(f.value, depth+1)
	}
	w.newline(depth)
	w.write("}")
}

// below writes a YAML value. A nested object starts on a new line.
func (w *structWriter) below(v any, depth int) {
	if _, ok := v.(explainFields); ok {
		w.newline(depth)
	}
	w.value(v, depth)
}

func (w *structWriter) list(list []any, depth int) {
	if w.yaml {
		for _, v := range list {
			w.newline(depth)
			w.write("- ")
			w.value(v, depth+1)
		}
		return
	}
	w.write("[")
	for i, v := range list {
		if i > 0 {
			w.write(",")
		}
		w.newline(depth + 1)
		w.value(v, depth+1)
	}
	w.newline(depth)
	w.write("]")
}

func (w *structWriter) newline(depth int) {
	if w.meter.err == nil {
		w.write("\n" + strings.Repeat("  ", depth))
	}
}

package plan

import "fmt"

// addUsage adds a stage's memory and disk usage to its node, in PostgreSQL's format.
func (x *explainer) addUsage(n *explainNode, s Stage) {
	if x.execStats == nil || !x.execStats.Analyzed {
		return
	}
	use := x.execStats.Stages[s].Use
	switch {
	case use.Method != "":
		kind, bytes := "Memory", use.Memory
		if use.Disk > 0 {
			kind, bytes = "Disk", use.Disk
		}
		n.addTextField("Sort Method", "%s  %s: %dkB", use.Method, kind, kilobytes(bytes))
		n.addStructuredField("Sort Method", use.Method)
		n.addStructuredField("Sort Space Used", kilobytes(bytes))
		n.addStructuredField("Sort Space Type", kind)
	case use.Buckets > 0:
		n.addTextField("Buckets", "%d  Batches: %d  Memory Usage: %dkB", use.Buckets, use.Batches, kilobytes(use.Memory))
		n.addStructuredField("Hash Buckets", int64(use.Buckets))
		n.addStructuredField("Hash Batches", int64(use.Batches))
		n.addStructuredField("Peak Memory Usage", kilobytes(use.Memory))
	case use.Batches > 0:
		disk := ""
		if use.Disk > 0 {
			disk = fmt.Sprintf("  Disk Usage: %dkB", kilobytes(use.Disk))
		}
		n.addTextField("Batches", "%d  Memory Usage: %dkB%s", use.Batches, kilobytes(use.Memory), disk)
		n.addStructuredField("HashAgg Batches", int64(use.Batches))
		n.addStructuredField("Peak Memory Usage", kilobytes(use.Memory))
		n.addStructuredField("Disk Usage", kilobytes(use.Disk))
	}
}

// addHashJoinSwitch extends the node of a lookup join or an Apply if it switched to its fallback at run time.
func (x *explainer) addHashJoinSwitch(n *explainNode, s Stage, fallback *FullScanFallback) {
	if x.execStats == nil || x.execStats.Stages[s].Use.SwitchedAfter == 0 {
		return
	}
	n.addField("Rows Before Switch To Hash Join", x.execStats.Stages[s].Use.SwitchedAfter)
	right := fallback.Stage
	if _, ok := s.(*Apply); ok {
		right = right.(*Join).Right
	}
	hash := parentNode("Hash", nil, x.stage(right))
	x.addUsage(hash, s)
	n.inputs = append(n.inputs, hash)
}

// addTextField adds a field that appears only in text format.
func (n *explainNode) addTextField(name, format string, args ...any) {
	n.fields = append(n.fields, explainField{name: name, value: fmt.Sprintf(format, args...), text: true})
}

func kilobytes(bytes int64) int64 { return (bytes + 1023) / 1024 }

package plan

import "fmt"

// addUsage adds a stage's memory and disk usage to its node, in PostgreSQL's format.
func (x *explainer) used(n *node, s Stage) {
	if x.facts == nil || !x.facts.Analyzed {
		return
	}
	use := x.facts.Stages[s].Use
	switch {
	case use.Method != "":
		kind, bytes := "Memory", use.Memory
		if use.Disk > 0 {
			kind, bytes = "Disk", use.Disk
		}
		n.write("Sort Method", "%s  %s: %dkB", use.Method, kind, kilobytes(bytes))
		n.tell("Sort Method", use.Method)
		n.tell("Sort Space Used", kilobytes(bytes))
		n.tell("Sort Space Type", kind)
	case use.Buckets > 0:
		n.write("Buckets", "%d  Batches: %d  Memory Usage: %dkB", use.Buckets, use.Batches, kilobytes(use.Memory))
		n.tell("Hash Buckets", int64(use.Buckets))
		n.tell("Hash Batches", int64(use.Batches))
		n.tell("Peak Memory Usage", kilobytes(use.Memory))
	case use.Batches > 0:
		disk := ""
		if use.Disk > 0 {
			disk = fmt.Sprintf("  Disk Usage: %dkB", kilobytes(use.Disk))
		}
		n.write("Batches", "%d  Memory Usage: %dkB%s", use.Batches, kilobytes(use.Memory), disk)
		n.tell("HashAgg Batches", int64(use.Batches))
		n.tell("Peak Memory Usage", kilobytes(use.Memory))
		n.tell("Disk Usage", kilobytes(use.Disk))
	}
}

// addHashJoinSwitch extends the node of a lookup join if it switched to a hash join at run time.
func (x *explainer) wentOver(n *node, s *Join) {
	if x.facts == nil || x.facts.Stages[s].Use.LookedUp == 0 {
		return
	}
	n.say("Rows Before Switch To Hash Join", x.facts.Stages[s].Use.LookedUp)
	hash := over("Hash", nil, x.stage(s.Whole.Stage))
	x.used(hash, s)
	n.inputs = append(n.inputs, hash)
}

// addTextField adds a field that appears only in text format.
func (n *node) write(name, format string, args ...any) {
	n.fields = append(n.fields, field{name: name, value: fmt.Sprintf(format, args...), text: true})
}

func kilobytes(bytes int64) int64 { return (bytes + 1023) / 1024 }

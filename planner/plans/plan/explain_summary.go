package plan

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// summary returns the fields that EXPLAIN shows for the whole statement: object locations and execution statistics.
func (p *Plan) summary(f *ExecStats, verbose, times bool) explainFields {
	var list explainFields
	add := func(name string, value any) { list = append(list, explainField{name: name, value: value}) }
	if verbose {
		p.describeTypes(add)
	}
	if f == nil {
		return list
	}
	if f.Keys > 0 {
		add("Key Count", fmt.Sprintf("%d (locations: %d computed, %d cached, %d from the oracle)", f.Keys, f.Home, f.Cached, f.Asked))
	}
	for _, o := range f.Objects {
		at := "no partition assigned"
		if !o.Location.IsZero() {
			at = fmt.Sprintf("partition %d", o.Location.Partition)
			if o.Location.Version > 0 {
				at += fmt.Sprintf(", location version %d", o.Location.Version)
			}
		}
		add("Key "+objectText(o), at+" ("+o.From.String()+")")
	}
	if f.Ranges > 0 {
		add("Key Range Count", int64(f.Ranges))
	}
	if f.HintedKeys+f.UnhintedKeys > 0 {
		add("Placement Group Lookups", fmt.Sprintf("%d by hint, %d in the global index", f.HintedKeys, f.UnhintedKeys))
	}
	if len(f.IndexPartitions) > 0 {
		add("Index Partition IDs", partitionList(f.IndexPartitions))
	}
	if len(f.LocalConstraints) > 0 {
		add("Enforced Within One Partition", f.LocalConstraints)
	}
	if len(f.CrossPartitionConstraints) > 0 {
		add("Enforced Across Partitions", f.CrossPartitionConstraints)
	}
	if len(f.Partitions) > 0 {
		add("Partition IDs", partitionList(f.Partitions))
		add("Atomicity", p.atomicity(f))
	}
	if !f.KeysUnknown {
		add("Round Trips", int64(f.Rounds))
	}
	if !f.Analyzed {
		return list
	}
	if f.Node != "" {
		add("Network Round Trips", int64(f.NetworkRounds))
		add("Executed On", string(f.Node))
	}
	add("Redirects", int64(f.Redirects))
	add("Retries", int64(f.Retries))
	add("Rows Scanned", f.Scanned)
	if f.countsOmitted {
		add("Row Counts", "omitted, because they may include hidden rows")
	} else {
		add("Rows Sent By Partitions", f.RowsReceived)
	}
	if !times {
		return list
	}
	add("Location Lookup Time", ms(f.Locating))
	add("Planning Time", ms(f.Planning))
	add("Execution Time", ms(f.Executing))
	return list
}

func partitionList(parts []object.PartitionID) []any {
	list := make([]any, len(parts))
	for i, p := range parts {
		list[i] = int64(p)
	}
	return list
}

// describeTypes passes the statement's parameters and result columns to add.
func (p *Plan) describeTypes(add func(name string, value any)) {
	if len(p.Params) > 0 {
		parts := make([]string, len(p.Params))
		for i, typ := range p.Params {
			parts[i] = fmt.Sprintf("$%d %s", i+1, typ)
		}
		add("Parameters", parts)
	}
	for i, t := range p.OuterParams {
		add(fmt.Sprintf("$%d", len(p.Params)+i+1), "set for each outer row, "+t.String())
	}
	for i, x := range p.LazyParams {
		add(fmt.Sprintf("$%d", p.FirstLazyParam+i+1), expr.Excerpt(x))
	}
	if p.Columns != nil {
		parts := make([]string, len(p.Columns))
		for i, c := range p.Columns {
			parts[i] = c.Name + " " + c.Type.String()
		}
		add("Output", parts)
	}
}

// atomicity describes how the statement's work in several partitions is made atomic.
func (p *Plan) atomicity(f *ExecStats) string {
	_, moves := p.Root.(*Move)
	// Prefix and ConcurrentPartitions describe only one step, so no other step may reach another partition.
	oneStep := !p.isMultiStep() && (len(f.IndexPartitions) == 0 || len(f.Partitions) == 1)
	staysLocal := (oneStep || f.TablesTogether && !moves && !f.Analyzed) && len(f.CrossPartitionConstraints) == 0
	if staysLocal || f.Analyzed && len(f.Partitions) == 1 {
		if f.Prefix {
			return "one partition, determined by the key prefix"
		}
		if f.ConcurrentPartitions <= 1 {
			return "one partition"
		}
	}
	switch r := p.Root.(type) {
	case *Move:
		return "consistent read, then one move per batch"
	case *Insert:
		if _, reads := FirstScan(r.Source); reads {
			return "consistent read and atomic write across partitions"
		}
		return "atomic write across partitions"
	case *ModifyRows:
		return "consistent read and atomic write across partitions"
	case *Modify:
		return "atomic write across partitions"
	}
	return "consistent read across partitions"
}

// isMultiStep reports whether a statement sends more than one scan or write to partitions.
func (p *Plan) isMultiStep() bool {
	var query Stage
	switch r := p.Root.(type) {
	case *Query:
		query = r.Stage
	case *ModifyRows:
		query = r.Source
	case *Insert:
		return len(p.Scans(r.Source)) > 0
	default:
		return len(p.Scans(nil)) > 0
	}
	if first, ok := FirstScan(query); ok && first.Joined != nil { // ignore the alternative plan, Colocated.Separate
		return len(p.Scans(nil)) > 0
	}
	return len(p.Scans(query)) > 1
}

func objectText(o ExplainedObject) string {
	if o.Key != "" {
		return "(" + strings.TrimSpace(o.Key) + ")"
	}
	return fmt.Sprintf("%x", string(o.ID))
}

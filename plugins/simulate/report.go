package simulate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Report compares the results of one workload under two policies.
type Report struct {
	Traces          []string      `json:"traces"`
	Tables          []string      `json:"tables"` // the tables that the candidate places
	Commands        int64         `json:"commands"`
	Duration        time.Duration `json:"-"`                // from the first command to the last
	Dropped         int64         `json:"commands_dropped"` // commands that the recorder dropped
	OmittedAccesses int64         `json:"touches_left_out"` // accesses cut from oversized commands
	// Outcomes holds the results for the candidate and for the baseline, in that order.
	Outcomes [2]Outcome `json:"outcomes"`
	// PlacedDifferently counts the objects that end up in different partitions under the two policies. These are
	// the objects that MOVE ... TO POLICY would move.
	PlacedDifferently int64    `json:"objects_elsewhere"`
	Notes             []string `json:"notes,omitempty"`
}

// Outcome holds the results of the workload under one policy.
type Outcome struct {
	Policy string `json:"policy"` // names and versions of the policies used
	// SinglePartitionCommands counts the commands that touched only one partition, and SinglePartitionShare is
	// their fraction of all commands. MeanPartitions is the mean number of partitions per command.
	SinglePartitionCommands int64   `json:"commands_one_partition"`
	SinglePartitionShare    float64 `json:"share_one_partition"`
	MeanPartitions          float64 `json:"partitions_of_a_command"`
	// Busiest is the command count of the busiest partition divided by the mean over all partitions.
	Busiest     float64 `json:"busiest_partition"`
	Created     int64   `json:"objects_created"` // objects created during the trace
	Preexisting int64   `json:"objects_before"`  // objects that predate the trace
	// FallBacks counts the new objects for which the policy failed or chose a partition that is not allowed.
	FallBacks int64 `json:"fall_backs"`
	// RelocationChecks counts the objects passed to Replace, and Moves counts those that it moved.
	RelocationChecks int64 `json:"replace_asked"`
	Moves            int64 `json:"replace_moved"`
	// Rebalanced counts the placement groups that Rebalance moved.
	Rebalanced int64 `json:"rebalance_moved"`
	// RebalanceStatus is the policy's explanation of its last call of Rebalance.
	RebalanceStatus string `json:"rebalance_status,omitempty"`
	// Calls counts the Place and Replace calls to plugins.
	Calls       int64           `json:"calls"`
	FailedCalls int64           `json:"calls_failed"`
	Mean        Latency         `json:"mean_latency"`
	Slowest     Latency         `json:"max_latency"`
	Failure     string          `json:"failure,omitempty"` // the first failure message
	Partitions  []PartitionLoad `json:"partitions"`
}

// PartitionLoad is the traffic and final size of one partition.
type PartitionLoad struct {
	ID       uint32 `json:"partition"`
	Commands int64  `json:"commands"`
	Objects  int64  `json:"objects"` // at the end of the trace
	Bytes    int64  `json:"bytes"`   // approximate
}

// Latency is a duration that is encoded in JSON as milliseconds.
type Latency time.Duration

// MarshalJSON encodes the latency as a number of milliseconds.
func (l Latency) MarshalJSON() ([]byte, error) {
	return json.Marshal(float64(l) / float64(time.Millisecond))
}

// WriteJSON writes the report as JSON.
func (r *Report) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(struct {
		*Report
		Seconds float64 `json:"seconds"`
	}{r, r.Duration.Seconds()})
}

func ratio(a, b int64) float64 {
	if b == 0 {
		return 0
	}
	return float64(a) / float64(b)
}

// appendUnique appends text to the list unless it is already there.
func (r *Report) appendUnique(list *[]string, text string) {
	if !slices.Contains(*list, text) {
		*list = append(*list, text)
	}
}

// labelWidth is the width of the report's first column, in characters.
const labelWidth = 38

// Print writes the report in human-readable form.
func (r *Report) Print(w io.Writer) {
	a, b := &r.Outcomes[0], &r.Outcomes[1]
	fmt.Fprintf(w, "%s in %s, %d partitions; %s: %s\n", plural(r.Commands, "command"), r.Duration.Round(time.Millisecond), len(a.Partitions),
		plural(int64(len(r.Tables)), "table"), strings.Join(r.Tables, ", "))
	if r.Dropped+r.OmittedAccesses > 0 {
		fmt.Fprintf(w, "missing from the trace: %d dropped commands, %d accesses cut from oversized commands\n", r.Dropped, r.OmittedAccesses)
	}
	for _, note := range r.Notes {
		fmt.Fprintln(w, "note:", note)
	}
	fmt.Fprintln(w)
	width := max(len(a.Policy), len(b.Policy), 8) + 3
	row := func(what string, cell func(*Outcome) string) {
		if one, other := cell(a), cell(b); one != "" || other != "" {
			fmt.Fprintf(w, "%-*s%*s%*s\n", labelWidth, what, width, cmp.Or(one, "-"), width, cmp.Or(other, "-"))
		}
	}
	count := func(what string, n func(*Outcome) int64) {
		row(what, func(o *Outcome) string {
			if n(o) == 0 {
				return ""
			}
			return fmt.Sprint(n(o))
		})
	}
	row("", func(o *Outcome) string { return o.Policy })
	row("single-partition commands", func(o *Outcome) string { return percent(o.SinglePartitionShare) })
	row("mean partitions per command", func(o *Outcome) string { return fmt.Sprintf("%.2f", o.MeanPartitions) })
	row("busiest partition, relative to mean", func(o *Outcome) string { return percent(o.Busiest) })
	count("objects created", func(o *Outcome) int64 { return o.Created })
	count("  placed by the fallback", func(o *Outcome) int64 { return o.FallBacks })
	count("pre-existing objects", func(o *Outcome) int64 { return o.Preexisting })
	count("objects passed to Replace", func(o *Outcome) int64 { return o.RelocationChecks })
	count("  moved", func(o *Outcome) int64 { return o.Moves })
	count("groups moved by Rebalance", func(o *Outcome) int64 { return o.Rebalanced })
	count("plugin calls", func(o *Outcome) int64 { return o.Calls })
	count("  failed", func(o *Outcome) int64 { return o.FailedCalls })
	row("  mean latency", func(o *Outcome) string { return o.formatLatency(o.Mean) })
	row("  max latency", func(o *Outcome) string { return o.formatLatency(o.Slowest) })

	for _, o := range r.Outcomes {
		fmt.Fprintf(w, "\n%s\n", o.Policy)
		t := tabwriter.NewWriter(w, 0, 0, 3, ' ', tabwriter.AlignRight)
		fmt.Fprintln(t, "partition\tcommands\tobjects\tbytes\t")
		for _, p := range o.Partitions {
			fmt.Fprintf(t, "%d\t%d\t%d\t%d\t\n", p.ID, p.Commands, p.Objects, p.Bytes)
		}
		_ = t.Flush()
		if o.RebalanceStatus != "" {
			fmt.Fprintln(w, "last rebalancing:", o.RebalanceStatus)
		}
		if o.Failure != "" {
			fmt.Fprintln(w, "first failure:", o.Failure)
		}
	}
	fmt.Fprintf(w, "\n%d objects are placed differently by %s and %s\n", r.PlacedDifferently, a.Policy, b.Policy)
}

func plural(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

func percent(fraction float64) string { return fmt.Sprintf("%.1f %%", 100*fraction) }

// formatLatency formats l, or returns "" if no calls were made.
func (o *Outcome) formatLatency(l Latency) string {
	if o.Calls == 0 {
		return ""
	}
	return time.Duration(l).Round(time.Microsecond).String()
}

package plan

import (
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/sql/expr"
)

// PolicyTrial compares the running version of a placement policy with a candidate. Both versions place the same
// sampled rows as if the rows were new. One row stands for each sampled placement group.
type PolicyTrial struct {
	Tables  []string // the tables that use the policy
	Rows    int      // the number of sampled rows
	Changed int      // the rows that the two versions place differently
	// Transactions is the number of sampled transactions behind the single-partition shares. SinglePartition is the
	// share of them that really used one partition.
	Transactions       int
	SinglePartition    float64
	Running, Candidate PolicyScore
}

// PolicyScore describes the answers of one version of a placement policy in a PolicyTrial.
type PolicyScore struct {
	Plugin, Version string
	// Errors counts the rows that the fallback would place, because the call failed or the answer was invalid.
	Errors     int
	FirstError string
	// Calls counts the requests to the policy. Total and Max are their combined and their longest duration.
	Calls      int
	Total, Max time.Duration
	// LargestPartition is the share of the sampled rows that the most frequently chosen partition gets.
	LargestPartition float64
	// SinglePartition is the share of the sampled transactions that would use one partition.
	SinglePartition float64
}

// changePolicy returns the node for EXPLAIN ALTER PLACEMENT POLICY.
func (x *explainer) changePolicy(c *ChangePlacementPolicy) *explainNode {
	n := &explainNode{kind: "Alter Placement Policy", on: expr.QuoteIdent(c.Change.Policy.Name)}
	n.addStructuredField("Policy Name", c.Change.Policy.Name)
	if x.execStats == nil || x.execStats.Trial == nil {
		return n
	}
	t := x.execStats.Trial
	if len(t.Tables) > 0 {
		n.addField("Tables", t.Tables)
	}
	n.addField("Sampled Rows", int64(t.Rows))
	n.addField("Changed Answers", int64(t.Changed))
	n.addField("Sampled Transactions", int64(t.Transactions))
	if t.Transactions > 0 {
		n.addField("Observed Single-Partition Share", percent(t.SinglePartition))
	}
	n.inputs = []*explainNode{t.scoreNode("Running Version", &t.Running), t.scoreNode("Candidate Version", &t.Candidate)}
	return n
}

func (t *PolicyTrial) scoreNode(kind string, s *PolicyScore) *explainNode {
	n := &explainNode{kind: kind}
	n.addField("Plugin", s.Plugin)
	if s.Version != "" {
		n.addField("Version", s.Version)
	}
	n.addField("Errors", int64(s.Errors))
	if s.FirstError != "" {
		n.addField("First Error", s.FirstError)
	}
	if s.Calls > 0 {
		milliseconds := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
		n.addField("Calls", int64(s.Calls))
		n.addField("Call Latency", fmt.Sprintf("mean %.3f ms, max %.3f ms", milliseconds(s.Total)/float64(s.Calls), milliseconds(s.Max)))
		n.addField("Rows in Largest Partition", percent(s.LargestPartition))
	}
	if t.Transactions > 0 {
		n.addField("Predicted Single-Partition Share", percent(s.SinglePartition))
	}
	return n
}

func percent(share float64) string { return fmt.Sprintf("%.1f%%", 100*share) }

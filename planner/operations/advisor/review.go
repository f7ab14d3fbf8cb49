package advisor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// maxLoss is the factor by which the busiest node's work may exceed its baseline. It allows for the error of the measurement.
const maxLoss = 1.1

// Review measures the result of Spread for the tables that have a catalog.AutoSpread.Baseline and are not in.Fixed. If the busiest
// node has more work than before, the changes undo the spreading. The prediction is nil if there are too few samples.
func Review(_ context.Context, in Input) (*Advice, error) {
	s := newSchema(&in)
	spread := s.tablesWhere(func(t *table) bool { return t.Spread.Baseline > 0 && !t.fixed })
	samples := workload.Current(in.Samples, s.catalog)
	if len(spread) == 0 || len(samples) < minSamples {
		return &Advice{Summary: "There are too few samples."}, nil
	}
	first := slices.MinFunc(spread, func(a, b *table) int { return cmp.Compare(a.Spread.At, b.Spread.At) })
	w := newWorkTally(s)
	for i := range samples {
		w.observe(&samples[i])
	}
	work := w.busiest()
	ratio := work / first.Spread.Baseline
	a := &Advice{
		Summary:    fmt.Sprintf("After spreading, the busiest node had %s of its earlier work for each statement.", percent(ratio)),
		Prediction: &Prediction{CurrentWork: work, PredictedWork: first.Spread.Baseline},
	}
	if ratio <= maxLoss {
		return a, nil
	}
	returning := s.tablesWhere(func(t *table) bool {
		sharesGroups := func(other *table) bool { return t.Grouped() && t.Placement.Group.ID == other.Placement.Group.ID }
		return slices.Contains(spread, t) || slices.ContainsFunc(spread, sharesGroups)
	})
	usage, _ := s.autoUsage()
	for _, t := range returning {
		usage.Bytes += t.size.Bytes
	}
	switch {
	case usage.Bytes >= s.catalog.Cluster.SplitThreshold().Bytes:
		a.Summary += " The tables stay spread, because they exceed split_size."
	case slices.ContainsFunc(returning, func(t *table) bool { return t.fixed || t.Spread.Reason == "" && !t.InSchemaGroup() }):
		a.Summary += " The tables stay spread, because a user has added tables to their placement groups."
	default:
		a.Summary += " The tables have therefore returned to the partition of their database."
		a.Changes = s.changesToAuto(returning)
	}
	return a, nil
}

// sortFollowersFirst puts following tables before their parents.
func (s *schema) sortFollowersFirst(tables []*table) {
	depth := func(t *table) (n int) {
		for ; t != nil && t.Follows(); n++ {
			t = s.byOID[t.FollowedKey().Parent]
		}
		return n
	}
	slices.SortStableFunc(tables, func(a, b *table) int { return depth(b) - depth(a) })
}

// groupingOption returns the option that gives t its placement groups.
func (t *table) groupingOption() string {
	if t.Follows() {
		return catalog.FollowOption
	}
	return catalog.GroupOption
}

// changesToAuto returns the statements that give tables the default placement.
func (s *schema) changesToAuto(tables []*table) (changes []Change) {
	s.sortFollowersFirst(tables)
	for _, t := range tables {
		c := Change{Kind: Auto, Statement: t.alter("RESET (placement)")}
		switch {
		case t.InSchemaGroup():
			c = Change{Kind: Schema, Statement: fmt.Sprintf("ALTER SCHEMA %s RESET (placement);", expr.QuoteIdent(t.schemaName))}
		case t.Grouped():
			c.Statement = t.alter("RESET ('" + t.groupingOption() + "', placement)")
		}
		if !slices.Contains(changes, c) {
			changes = append(changes, c)
		}
	}
	return changes
}

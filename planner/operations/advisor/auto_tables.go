package advisor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// maxSpreadingLoss is the share of an auto table's transactions that may begin to cross partitions if the table is placed
// after the search.
const maxSpreadingLoss = 0.02

func isAuto(t *table) bool { return t.auto }

func (tx *transaction) usesAutoTable() bool {
	return slices.ContainsFunc(tx.accesses, func(a access) bool { return a.row.table.auto })
}

// baseline returns the outcome that the search must beat. No layout has more single-partition transactions than auto
// tables do, so these count as spread by hash.
func baseline(s *schema, transactions []*transaction) outcome {
	if slices.ContainsFunc(transactions, (*transaction).usesAutoTable) {
		return predict(s, s.currentLayout(), transactions)
	}
	return observe(s, transactions)
}

// keepAutoTables returns a copy of l that spreads no auto table by hash.
func (s *schema) keepAutoTables(l layout) layout {
	l = slices.Clone(l)
	for _, t := range s.tables {
		l[t.position].stays = t.auto && !l.rewrites(t)
	}
	return l
}

// autoUsage returns the size and the sustained load of the auto tables, and whether they are too much for one Raft group.
func (s *schema) autoUsage() (u catalog.Usage, needsSpreading bool) {
	u.Load = s.catalog.Cluster.Weights.Databases[s.catalog.DatabaseSlot(s.catalog.Database)].Load
	for _, t := range s.tables {
		if t.Placement.IsAuto() && !t.fixed {
			u.Bytes += t.size.Bytes
		}
	}
	return u, s.catalog.Cluster.Pressure(u) >= 1
}

// placeAutoTables decides on the auto tables that the search has left alone. They share a partition with their related
// tables today, so even a rarely used one should go with them.
func (s *search) placeAutoTables(ctx context.Context, l layout) (layout, error) {
	l = s.schema.keepAutoTables(l)
	for changed := true; changed && s.work < maxWork; {
		changed = false
		for _, t := range s.schema.tables {
			if err := context.Cause(ctx); err != nil {
				return nil, err
			}
			if l[t.position].stays && s.adopt(l, t, s.followOptions(l, t), -maxSpreadingLoss) {
				changed = true
			}
		}
	}
	_, needsSpreading := s.schema.autoUsage()
	for _, t := range s.tables {
		switch {
		case !l[t.position].stays || ctx.Err() != nil:
		case s.worthReplicating(t) && s.adopt(l, t, []choice{{method: replicate}}, minGain):
		case needsSpreading && s.accessedByKey(t):
			s.adopt(l, t, []choice{t.current}, -maxSpreadingLoss)
		}
	}
	return l, context.Cause(ctx)
}

// followOptions returns the ways in which t can follow a table that has placement groups, the preferred one first.
func (s *search) followOptions(l layout, t *table) (options []choice) {
	s.work++
	for _, r := range t.references {
		tree := l[r.parent.position].tree
		if tree != nil && r.leadsInto(tree) && s.reassigned[r.OID] <= maxReassignments*s.usage[t.position].accessed {
			options = append(options, choice{method: follow, tree: tree, via: r, localIDs: t.sequence != nil})
		}
	}
	slices.SortStableFunc(options, func(a, b choice) int { return cmp.Compare(a.preference(), b.preference()) })
	return options
}

// adopt gives t the first option that raises the single-partition share of its transactions by at least gain, which may be
// negative. Without such transactions, any option will do. It reports whether it has changed l.
func (s *search) adopt(l layout, t *table, options []choice, gain float64) bool {
	present, transactions := l[t.position], s.byTable[t.position]
	shareWith := func(c choice) float64 {
		l[t.position] = c
		s.work += len(transactions) + len(l)
		return predict(s.schema, l, transactions).All.Share()
	}
	for _, option := range options {
		if len(transactions) == 0 || shareWith(option)-shareWith(present) >= gain {
			l[t.position] = option
			return true
		}
	}
	l[t.position] = present
	return false
}

// accessedByKey reports whether transactions use t, and hardly any of them searches it.
func (s *search) accessedByKey(t *table) bool {
	searched := 0.0
	for _, tx := range s.byTable[t.position] {
		if slices.ContainsFunc(tx.accesses, func(a access) bool { return a.row.table == t && a.Search && a.index == nil }) {
			searched += tx.Weight
		}
	}
	return searched < maxSpreadingLoss*s.usage[t.position].accessed
}

// explainSpreading describes advice that takes tables out of the partition of their database.
func (r *report) explainSpreading(a *Advice, l layout) {
	a.Summary = fmt.Sprintf("These statements spread tables over the partitions, and %s of the transactions are then single-partition. "+
		"Spreading by hash would give %s.", percent(a.Prediction.Predicted.All.Share()), percent(baseline(r.schema, r.history.transactions).All.Share()))
	if c := &r.schema.catalog.Cluster; c.ActiveNodes() > c.Settings.ReplicationFactor {
		a.Summary += fmt.Sprintf(" The busiest node would have about %s of its present work.", percent(a.Prediction.PredictedWork/a.Prediction.CurrentWork))
	}
	if left := slices.DeleteFunc(slices.Clone(r.schema.tables), func(t *table) bool { return !l[t.position].stays }); len(left) > 0 {
		a.Notes = append(a.Notes, "These tables stay in the partition of the database: "+listNames(left)+". "+
			"A transaction crosses partitions if it uses one of them and a spread table.")
	}
}

// reportNeedToSpread adds to the summary whether the auto tables have outgrown their partition.
func (s *schema) reportNeedToSpread(a *Advice) {
	if !slices.ContainsFunc(s.tables, isAuto) {
		return
	}
	u, needed := s.autoUsage()
	limit, verdict := s.catalog.Cluster.SplitThreshold(), "not needed yet"
	if needed {
		verdict = "needed"
	}
	a.Summary += fmt.Sprintf(" By size and load, spreading is %s: the tables with the placement auto have %s of the size (split_size) "+
		"and %s of the load (split_load) that one Raft group should carry.",
		verdict, percent(float64(u.Bytes)/float64(limit.Bytes)), percent(float64(u.Load)/float64(limit.Load)))
}

package advisor

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
)

// outcome describes a set of transactions under one layout. Shares are weighted, from 0 to 1.
type outcome struct {
	Figures
	cohesion float64 // see cohesion.share
	// crossings holds the shares of the transactions that use several partitions.
	crossings map[crossing]Crossing
}

// crossing is the reason why a transaction uses several partitions.
type crossing struct {
	cause cause
	table *table
	index *catalog.Index // for indexEntry
	// The following are set if a transaction of a placement group uses a table that has none.
	foreignKey object.OID // the key that makes it read the table, or 0
	written    bool
}

func newOutcome(s *schema, t *workload.Tally) outcome {
	return outcome{Figures: Figures{All: t.All(), Reads: t.Reads, Writes: t.Writes, Skew: t.Skew(len(s.catalog.Partitions))}}
}

// observe returns the outcome that the samples recorded.
func observe(s *schema, transactions []*transaction) outcome {
	var t workload.Tally
	for _, tx := range transactions {
		t.Observe(tx.Sample)
	}
	m, o := newModel(s, s.keepAutoTables(s.currentLayout())), newOutcome(s, &t)
	m.cold = true
	o.crossings = m.outcome(s, transactions).crossings
	return o
}

// predict returns the outcome that the transactions would have under a layout.
func predict(s *schema, l layout, transactions []*transaction) outcome {
	return newModel(s, l).outcome(s, transactions)
}

func (m *model) outcome(s *schema, transactions []*transaction) outcome {
	all := make([]object.PartitionID, len(s.catalog.Partitions))
	for i := range all {
		all[i] = s.catalog.Partitions[i].ID
	}
	var t workload.Tally
	together, crossings := cohesion{}, make(map[crossing]Crossing)
	for _, tx := range transactions {
		visits := m.trace(tx)
		used := usedPartitions(s.catalog, visits)
		if slices.Contains(used, 0) {
			used = all
		}
		if len(used) > 1 {
			why := blame(s.catalog, visits)
			weights := crossings[why]
			weights.Share += tx.Weight
			if tx.Writes() {
				weights.WriteShare += tx.Weight
			}
			crossings[why] = weights
		}
		if tx.Truncated && !slices.ContainsFunc(tx.accesses, func(a access) bool { return m.layout.relocates(a.row.table) }) {
			used = tx.Partitions // includes the accesses that the sample lacks
		}
		together.add(tx, spreadOf(tx, visits))
		t.Add(tx.Sample, used, roundTrips(tx, visits, func(v *visit) object.PartitionID { return v.partition(s.catalog) }))
	}
	o := newOutcome(s, &t)
	for why, weights := range crossings {
		crossings[why] = Crossing{Share: weights.Share / o.All.Transactions, WriteShare: weights.WriteShare / cmp.Or(o.Writes.Transactions, 1)}
	}
	o.cohesion, o.crossings = together.share(), crossings
	return o
}

func usedPartitions(snap *catalog.Snapshot, visits []visit) (used []object.PartitionID) {
	for i := range visits {
		if p := visits[i].partition(snap); !slices.Contains(used, p) {
			used = append(used, p)
		}
	}
	return used
}

// blame returns the reason why the visits use several partitions. The transaction's main partition is that of its
// first visit with the least cause.
func blame(snap *catalog.Snapshot, visits []visit) crossing {
	main := slices.MinFunc(visits, func(a, b visit) int { return int(a.cause) - int(b.cause) })
	var worst *visit
	for i := range visits {
		v := &visits[i]
		if (v.everywhere() || v.partition(snap) != main.partition(snap)) && (worst == nil || v.cause > worst.cause) {
			worst = v
		}
	}
	c := crossing{cause: worst.cause, table: worst.access.row.table}
	if c.cause == indexEntry {
		c.index = worst.access.index
	}
	if main.cause == groupedRow && (c.cause == autoRow || c.cause == individualRow) {
		c.foreignKey, c.written = worst.access.ForeignKey, worst.access.writes()
	}
	return c
}

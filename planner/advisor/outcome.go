package advisor

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// outcome describes a set of transactions under one layout. Shares are weighted, from 0 to 1.
type outcome struct {
	share    float64 // of the transactions that use one partition
	cohesion float64 // see cohesion.share
	skew     float64
	// crossings holds the shares of the transactions that use several partitions.
	crossings map[crossing]float64
}

// crossing is the reason why a transaction uses several partitions.
type crossing struct {
	cause cause
	table *table
	index *catalog.Index // for indexEntry
}

// tally accumulates an outcome.
type tally struct {
	partitions     []object.PartitionID // all partitions of the cluster
	load           map[object.PartitionID]float64
	weight, single float64
}

func newTally(snap *catalog.Snapshot) *tally {
	t := &tally{load: make(map[object.PartitionID]float64)}
	for i := range snap.Partitions {
		t.partitions = append(t.partitions, snap.Partitions[i].ID)
	}
	return t
}

// add counts a transaction, and divides its load among the partitions that it uses. A transaction that uses none has
// read only reference tables, which any partition can serve.
func (t *tally) add(weight float64, used []object.PartitionID) {
	t.weight += weight
	if len(used) <= 1 {
		t.single += weight
	}
	if len(used) == 0 {
		used = t.partitions
	}
	for _, p := range used {
		t.load[p] += weight / float64(len(used))
	}
}

func (t *tally) outcome() outcome {
	busiest := 0.0
	for _, load := range t.load {
		busiest = max(busiest, load)
	}
	return outcome{share: t.single / t.weight, skew: busiest / t.weight * float64(len(t.partitions))}
}

// observe returns the outcome that the samples recorded.
func observe(s *schema, transactions []*transaction) outcome {
	t := newTally(s.catalog)
	for _, tx := range transactions {
		t.add(tx.Weight, tx.Partitions)
	}
	m, o := newModel(s, s.keepAutoTables(s.currentLayout())), t.outcome()
	m.cold = true
	o.crossings = m.outcome(s, transactions).crossings
	return o
}

// predict returns the outcome that the transactions would have under a layout.
func predict(s *schema, l layout, transactions []*transaction) outcome {
	return newModel(s, l).outcome(s, transactions)
}

func (m *model) outcome(s *schema, transactions []*transaction) outcome {
	l, t := m.layout, newTally(s.catalog)
	together, crossings := cohesion{}, make(map[crossing]float64)
	for _, tx := range transactions {
		visits := m.trace(tx)
		used := usedPartitions(s.catalog, visits)
		if slices.Contains(used, 0) {
			used = t.partitions
		}
		if len(used) > 1 {
			crossings[blame(s.catalog, visits)] += tx.Weight
		}
		if tx.Truncated && !slices.ContainsFunc(tx.accesses, func(a access) bool { return l.relocates(a.row.table) }) {
			used = tx.Partitions // includes the accesses that the sample lacks
		}
		together.add(tx, spreadOf(visits))
		t.add(tx.Weight, used)
	}
	o := t.outcome()
	for c := range crossings {
		crossings[c] /= t.weight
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
	return c
}

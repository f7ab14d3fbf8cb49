package workload

import (
	"math/bits"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// Writes reports whether the transaction inserted, updated or deleted anything.
func (s *Sample) Writes() bool {
	return slices.ContainsFunc(s.Accesses, func(a Access) bool { return a.Kind != Read })
}

// Stage is a round of requests of a statement that uses several partitions. The requests of one stage are sent in
// parallel.
type Stage uint8

// The stages, as bits of a set.
const (
	RowStage Stage = 1 << iota
	IndexStage
	ForeignKeyStage
	snapshotStage
)

// Stage returns the stage in which a statement makes the access.
func (a *Access) Stage() Stage {
	switch {
	case a.Index != 0:
		return IndexStage
	case a.ForeignKey != 0:
		return ForeignKeyStage
	}
	return RowStage
}

// Request is a statement's use of a partition, or of a set of objects that is always in one partition.
type Request[P comparable] struct {
	Statement int // index into Sample.Statements
	Stage     Stage
	Partition P // the zero value means all partitions
}

// RoundTrips estimates the sequential round trips between nodes that the transaction of s takes if it makes the given
// requests. The client's node is assumed to lead none of the partitions, like a random node of a large cluster.
//
// A statement takes one round trip if it uses one partition. Otherwise it takes one for each stage, and one for the
// snapshot if it asks all partitions. The commit of a write takes one to reach the leaders and one for replication. A
// single statement in a single partition carries its commit with it.
func RoundTrips[P comparable](s *Sample, requests []Request[P]) (n int) {
	type statement struct {
		accesses, scattered bool
		stages              Stage
		first               P
	}
	statements := append(make([]statement, 0, 8), make([]statement, len(s.Statements))...)
	for i := range s.Accesses {
		statements[s.Accesses[i].Statement].accesses = true
	}
	var all P
	for _, r := range requests {
		st := &statements[r.Statement]
		if st.stages == 0 {
			st.first = r.Partition
		}
		if st.stages |= r.Stage; r.Partition == all {
			st.stages |= snapshotStage
		}
		st.scattered = st.scattered || r.Partition == all || r.Partition != st.first
	}
	scattered := false
	for _, st := range statements {
		if scattered = scattered || st.scattered; st.scattered {
			n += bits.OnesCount8(uint8(st.stages))
		} else if st.accesses {
			n++
		}
	}
	switch {
	case !s.Writes():
		return n
	case n == 1 && !scattered:
		return n + 1
	}
	return n + 2
}

// roundTrips estimates the round trips of the accesses as they were recorded.
func (s *Sample) roundTrips() int {
	requests := make([]Request[object.PartitionID], len(s.Accesses))
	for i := range s.Accesses {
		a := &s.Accesses[i]
		requests[i] = Request[object.PartitionID]{Statement: a.Statement, Stage: a.Stage(), Partition: a.Partition}
	}
	return RoundTrips(s, requests)
}

// Totals holds weighted sums over some transactions.
type Totals struct{ Transactions, SinglePartition, RoundTrips float64 }

// Share returns the share of single-partition transactions. It is NaN if there are no transactions.
func (t Totals) Share() float64 { return t.SinglePartition / t.Transactions }

// MeanRoundTrips returns the round trips of the mean transaction. It is NaN if there are no transactions.
func (t Totals) MeanRoundTrips() float64 { return t.RoundTrips / t.Transactions }

// Tally accumulates the cost of transactions. Measurements and predictions both use it, so that they can be compared.
type Tally struct {
	// Reads counts the transactions that write nothing, and Writes the others.
	Reads, Writes Totals
	load          map[object.PartitionID]float64 // the key 0 has the load that any partition can serve
}

// Observe counts a transaction as it was recorded.
func (t *Tally) Observe(s *Sample) { t.Add(s, s.Partitions, s.roundTrips()) }

// Add counts a transaction that uses the given distinct partitions, and divides its load among them. If it uses none,
// any partition can serve it.
func (t *Tally) Add(s *Sample, used []object.PartitionID, roundTrips int) {
	totals := &t.Reads
	if s.Writes() {
		totals = &t.Writes
	}
	totals.Transactions += s.Weight
	totals.RoundTrips += s.Weight * float64(roundTrips)
	if len(used) <= 1 {
		totals.SinglePartition += s.Weight
	}
	if t.load == nil {
		t.load = make(map[object.PartitionID]float64)
	}
	if len(used) == 0 {
		t.load[0] += s.Weight
	}
	for _, p := range used {
		t.load[p] += s.Weight / float64(len(used))
	}
}

// All returns the totals of reads and writes together.
func (t *Tally) All() Totals {
	r, w := t.Reads, t.Writes
	return Totals{r.Transactions + w.Transactions, r.SinglePartition + w.SinglePartition, r.RoundTrips + w.RoundTrips}
}

// Skew returns the load of the busiest partition divided by the mean load, given the number of partitions. It is NaN if
// there are no transactions.
func (t *Tally) Skew(partitions int) float64 {
	busiest := 0.0
	for p, load := range t.load {
		if p != 0 {
			busiest = max(busiest, load)
		}
	}
	return (busiest*float64(partitions) + t.load[0]) / t.All().Transactions
}

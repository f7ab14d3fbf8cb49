package recording

import (
	"slices"

	"github.com/ssmr/ssmr/internal/observe/workload"
)

// BeginDelegated starts recording a statement for a sampled transaction of another node. Commit does not report it.
func BeginDelegated() *Transaction { return new(Transaction) }

// Accesses returns the argument of Statement.Add. t may be nil.
func (t *Transaction) Accesses() workload.Sample {
	if t == nil {
		return workload.Sample{}
	}
	return t.sample
}

// Add records the accesses that the statement has made on another node. The transaction must not be traced.
func (s *Statement) Add(remote *workload.Sample) {
	if s == nil {
		return
	}
	for _, a := range remote.Accesses {
		a.Statement = s.index
		first := slices.Contains(remote.Partitions, a.Partition) && s.txn.usePartition(a.Partition)
		s.txn.add(&workload.TracedAccess{Access: a}, first)
	}
	for _, p := range remote.Partitions {
		s.txn.usePartition(p)
	}
	s.txn.sample.Truncated = s.txn.sample.Truncated || remote.Truncated
}

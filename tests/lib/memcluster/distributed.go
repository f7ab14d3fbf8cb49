package memcluster

import (
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// NewDistributed is New for tests of routing, commits, moves and consistency. Its DefaultPlacement is hash. Such a test would
// also pass on one partition, so the cluster fails the test unless its reads, writes and moves reach several partitions.
func NewDistributed(t testing.TB, count int) *Cluster {
	t.Helper()
	w := New(t, count)
	w.DefaultPlacement = catalog.HashPolicy
	t.Cleanup(func() {
		if n := w.reached.len(); n < 2 && !t.Failed() && !t.Skipped() {
			t.Errorf("memcluster: the reads, writes and moves of a distributed test reached %d partitions, want at least 2", n)
		}
	})
	return w
}

// partitionSet is safe for concurrent use.
type partitionSet struct{ members sync.Map }

func (s *partitionSet) add(p object.PartitionID) { s.members.LoadOrStore(p, nil) }

func (s *partitionSet) len() (n int) {
	for range s.members.Range {
		n++
	}
	return n
}

// Starter is New or NewDistributed.
type Starter func(t testing.TB, count int) *Cluster

// Placements yields each default placement with its Starter, for a test whose results must not depend on the placement.
func Placements(yield func(string, Starter) bool) {
	if yield(catalog.AutoPolicy, New) {
		yield(catalog.HashPolicy, NewDistributed)
	}
}

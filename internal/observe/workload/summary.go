package workload

import (
	"cmp"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// Scope is the smallest unit of the cluster that contains all partitions of a transaction.
type Scope uint8

// The scopes, from the cheapest to the most expensive.
const (
	PartitionScope Scope = iota
	RaftGroupScope
	ClusterScope
)

// ScopeOf returns the scope of a transaction that used the given distinct partitions.
func ScopeOf(partitions []object.PartitionID, snap *catalog.Snapshot) Scope {
	if len(partitions) <= 1 {
		return PartitionScope
	}
	first := raftGroupOf(partitions[0], snap)
	if slices.ContainsFunc(partitions[1:], func(p object.PartitionID) bool { return raftGroupOf(p, snap) != first }) {
		return ClusterScope
	}
	return RaftGroupScope
}

func raftGroupOf(id object.PartitionID, snap *catalog.Snapshot) object.RaftGroupID {
	if p := snap.Partition(id); p != nil {
		return p.RaftGroup
	}
	return 0
}

// Summary describes how local a workload is. Its numbers of transactions are sums of weights.
type Summary struct {
	Samples int
	Since   time.Time // time of the oldest sample; zero if there is none
	// SinglePartition and SingleRaftGroup count subsets of Transactions. The second includes the first.
	Transactions, SinglePartition, SingleRaftGroup float64
	// Crossings is sorted by descending frequency.
	Crossings []Crossing
}

// Cause is a kind of access that one statement makes.
type Cause struct {
	Statement                Statement
	Table, Index, ForeignKey object.OID // as in Access; Index is 0 if ForeignKey is set
	Search                   bool       // false if Index or ForeignKey is set
}

// Crossing tells how often an access went outside the main partition of its transaction.
type Crossing struct {
	Cause
	// Transactions is the number of transactions that ran the statement. In Partitions of them, the access left the
	// main partition. In RaftGroups of those, it also left the Raft group of the main partition.
	Transactions, Partitions, RaftGroups float64
}

// negligibleShare is the share of the transactions that Current may omit without distorting the rest.
const negligibleShare = 0.02

// Current returns the samples that describe the tables of snap as they are now. The samples must be sorted by time.
//
// It omits samples of other databases and of dropped tables. It also omits all samples up to the last one that used an
// earlier version of a table, because omitting only the outdated samples would give too much weight to the transactions
// on unchanged tables. If the outdated samples are rare, it omits only them. Otherwise a job that keeps truncating a
// staging table would hide the whole workload.
func Current(samples []Sample, snap *catalog.Snapshot) (current []Sample) {
	var weight, outdatedWeight float64
	first := 0 // index into current
	for _, s := range samples {
		visible, outdated := s.describes(snap)
		if !visible {
			continue
		}
		if weight += s.Weight; !outdated {
			current = append(current, s)
			continue
		}
		if outdatedWeight += s.Weight; outdatedWeight > negligibleShare*weight {
			first, weight, outdatedWeight = len(current), 0, 0
		}
	}
	return current[first:]
}

// describes reports whether the sample accessed a table of snap, and whether such a table has changed since. Changes to
// temporary tables do not count.
func (s *Sample) describes(snap *catalog.Snapshot) (visible, outdated bool) {
	for i := range s.Accesses {
		a := &s.Accesses[i]
		t := snap.TableByOID(a.Table)
		if t == nil {
			continue
		}
		if schema := snap.SchemaByID(t.Schema); schema != nil {
			changed := a.Storage != t.ID || a.Version != t.Version
			visible, outdated = true, outdated || changed && !catalog.IsOtherTempSchema(schema.Name, "")
		}
	}
	return visible, outdated
}

// Summarize computes the locality of samples that are sorted by time. The catalog maps partitions to Raft groups.
func Summarize(samples []Sample, snap *catalog.Snapshot) Summary {
	sum := Summary{Samples: len(samples)}
	if len(samples) > 0 {
		sum.Since = samples[0].At
	}
	runs := make(map[Statement]float64)
	positions := make(map[Cause]int)
	scopes := make(map[Cause]Scope) // of the current sample
	for i := range samples {
		s := &samples[i]
		sum.Transactions += s.Weight
		for _, st := range s.Statements {
			runs[st] += s.Weight
		}
		scope := ScopeOf(s.Partitions, snap)
		if scope <= RaftGroupScope {
			sum.SingleRaftGroup += s.Weight
		}
		if scope == PartitionScope {
			sum.SinglePartition += s.Weight
			continue
		}
		clear(scopes)
		s.findCauses(scope, snap, scopes)
		for cause, scope := range scopes {
			at, known := positions[cause]
			if !known {
				at = len(sum.Crossings)
				sum.Crossings, positions[cause] = append(sum.Crossings, Crossing{Cause: cause}), at
			}
			if sum.Crossings[at].Partitions += s.Weight; scope == ClusterScope {
				sum.Crossings[at].RaftGroups += s.Weight
			}
		}
	}
	for i := range sum.Crossings {
		sum.Crossings[i].Transactions = runs[sum.Crossings[i].Statement]
	}
	slices.SortFunc(sum.Crossings, func(a, b Crossing) int {
		return cmp.Or(cmp.Compare(b.Partitions, a.Partitions), cmp.Compare(a.Statement.Text, b.Statement.Text),
			cmp.Compare(a.Table, b.Table), cmp.Compare(a.Index, b.Index), cmp.Compare(a.ForeignKey, b.ForeignKey))
	})
	return sum
}

// findCauses adds the accesses outside the main partition to scopes, with how far they went. whole is the scope of the
// sample.
func (s *Sample) findCauses(whole Scope, snap *catalog.Snapshot, scopes map[Cause]Scope) {
	main := s.mainPartition()
	for i := range s.Accesses {
		a := &s.Accesses[i]
		scope := whole
		if a.Partition != 0 {
			if a.Partition == main {
				continue
			}
			scope = ScopeOf([]object.PartitionID{main, a.Partition}, snap)
		}
		cause := Cause{Statement: s.Statements[a.Statement], Table: a.Table, ForeignKey: a.ForeignKey}
		if a.ForeignKey == 0 {
			cause.Index, cause.Search = a.Index, a.Search && a.Index == 0
		}
		scopes[cause] = max(scopes[cause], scope)
	}
}

// mainPartition returns the partition that served most of the rows that the statements named themselves. Index entries
// and foreign key checks only break ties, so they are reported as the cause if they are apart from the rows. The
// earliest access breaks the remaining ties.
func (s *Sample) mainPartition() (main object.PartitionID) {
	scores := make(map[object.PartitionID]int, len(s.Partitions))
	for i := range s.Accesses {
		if a := &s.Accesses[i]; a.Index == 0 && a.ForeignKey == 0 {
			scores[a.Partition] += len(s.Accesses)
		} else {
			scores[a.Partition]++
		}
	}
	for i := range s.Accesses {
		if p := s.Accesses[i].Partition; p != 0 && (main == 0 || scores[p] > scores[main]) {
			main = p
		}
	}
	return main
}

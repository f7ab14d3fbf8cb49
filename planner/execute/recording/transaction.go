package recording

import (
	"bytes"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// The limits of a sample, and of a trace.
const (
	maxStatements      = 64
	maxSampledAccesses = 256
	maxSampledBytes    = 32 << 10
	maxTracedAccesses  = 1 << 16
	maxTracedBytes     = 16 << 20
)

// otherStatements is the text that stands for the statements beyond maxStatements.
const otherStatements = "(other statements)"

// Transaction collects the accesses of a transaction or a standalone statement.
type Transaction struct {
	sampler *workload.Sampler // nil if the transaction is not sampled
	tracer  workload.Tracer   // nil if it is not traced

	// sample has the first accesses, even if the transaction is only traced. They serve to detect repetitions.
	sample      workload.Sample
	sampleBytes int
	trace       workload.Trace
	traceBytes  int
	last        int // index of the latest statement
}

// Begin starts recording a transaction. It returns nil if there is no tracer and the sampler does not select the
// transaction. Both arguments may be nil.
func Begin(sampler *workload.Sampler, tracer workload.Tracer) *Transaction {
	weight := sampler.Select()
	if weight == 0 {
		if tracer == nil {
			return nil
		}
		sampler = nil
	}
	return &Transaction{sampler: sampler, tracer: tracer, sample: workload.Sample{Weight: weight}}
}

// Statement starts recording one execution of a statement.
func (t *Transaction) Statement(identity workload.Statement, p *plan.Plan, snap *catalog.Snapshot) *Statement {
	list := &t.sample.Statements
	if len(*list) >= maxStatements && !slices.Contains(*list, identity) {
		identity = workload.Statement{Text: otherStatements, Role: (*list)[0].Role, Database: identity.Database}
	}
	if t.last = slices.Index(*list, identity); t.last < 0 {
		t.last, *list = len(*list), append(*list, identity)
	}
	return t.Continue(p, snap)
}

// Continue is like Statement, but attributes the accesses to the latest statement.
func (t *Transaction) Continue(p *plan.Plan, snap *catalog.Snapshot) *Statement {
	return &Statement{txn: t, index: t.last, tables: p.Tables, snap: snap, joined: joinedTables(p)}
}

// Commit passes the accesses to the sampler and the tracer. Do not use t afterwards.
func (t *Transaction) Commit() {
	if len(t.sample.Accesses) == 0 || t.sampler == nil && t.tracer == nil {
		return
	}
	t.placeReadsOfCopies()
	if t.sampler != nil {
		t.sampler.Add(&t.sample)
	}
	if t.tracer != nil {
		t.trace.Partitions = t.sample.Partitions
		t.tracer.Trace(&t.trace)
	}
}

// placeReadsOfCopies attributes the reads that any copy of a reference table would have served to the first partition
// that the transaction used anyway. These are the only accesses whose partitions are not in Sample.Partitions.
func (t *Transaction) placeReadsOfCopies() {
	s := &t.sample
	used := func(a workload.Access) bool { return slices.Contains(s.Partitions, a.Partition) }
	place := func(a *workload.Access) {
		if a.Partition == 0 || used(*a) {
			return
		}
		if i := slices.IndexFunc(s.Accesses, used); i >= 0 {
			a.Partition = s.Accesses[i].Partition
		} else {
			t.usePartition(a.Partition)
		}
	}
	for i := range s.Accesses {
		place(&s.Accesses[i])
	}
	for i := range t.trace.Accesses {
		place(&t.trace.Accesses[i].Access)
	}
}

// usePartition records that the transaction used a partition, and reports whether it had not used it before.
func (t *Transaction) usePartition(p object.PartitionID) (first bool) {
	at, known := slices.BinarySearch(t.sample.Partitions, p)
	if !known {
		t.sample.Partitions = slices.Insert(t.sample.Partitions, at, p)
	}
	return !known
}

// full reports whether an access to a partition that was used before would be dropped.
func (t *Transaction) full() bool {
	return t.sample.Truncated && (t.tracer == nil || t.trace.Truncated)
}

// add records an access, unless it repeats one in the sample. newPartition exempts it from the limits.
func (t *Transaction) add(a *workload.TracedAccess, newPartition bool) {
	for i := range t.sample.Accesses {
		if sameAccess(&t.sample.Accesses[i], &a.Access) {
			return
		}
	}
	size := len(a.ID)
	for _, k := range a.Keys {
		size += len(k.Value)
	}
	t.sample.Truncated = t.sample.Truncated || len(t.sample.Accesses) >= maxSampledAccesses || t.sampleBytes >= maxSampledBytes
	if newPartition || !t.sample.Truncated {
		t.sample.Accesses, t.sampleBytes = append(t.sample.Accesses, a.Access), t.sampleBytes+size
	}
	if t.tracer == nil {
		return
	}
	t.trace.Truncated = t.trace.Truncated || len(t.trace.Accesses) >= maxTracedAccesses || t.traceBytes >= maxTracedBytes
	if newPartition || !t.trace.Truncated {
		t.trace.Accesses = append(t.trace.Accesses, *a)
		t.traceBytes += size + int(int64(len(a.Values))*datum.SlotBytes+datum.TupleBytes(a.Values))
	}
}

func sameAccess(a, b *workload.Access) bool {
	return a.Statement == b.Statement && a.Table == b.Table && a.Kind == b.Kind && a.Partition == b.Partition &&
		a.Index == b.Index && a.ForeignKey == b.ForeignKey && a.Search == b.Search && bytes.Equal(a.ID, b.ID) &&
		slices.EqualFunc(a.Keys, b.Keys, func(x, y workload.ColumnValue) bool { return x.Column == y.Column && bytes.Equal(x.Value, y.Value) })
}

// Statement records the commands of one execution of a statement. Its methods do nothing on a nil receiver.
type Statement struct {
	txn        *Transaction
	index      int // into Sample.Statements
	tables     []*catalog.Table
	snap       *catalog.Snapshot
	joined     map[object.OID][]object.OID
	foreignKey *catalog.ForeignKey // the constraint that is being enforced; nil if none
}

// ForForeignKey attributes the accesses to a foreign key, until the returned function is called.
func (s *Statement) ForForeignKey(k *catalog.ForeignKey) (end func()) {
	if s == nil {
		return func() {}
	}
	outer := s.foreignKey
	s.foreignKey = k
	return func() { s.foreignKey = outer }
}

// indexOf returns the global index whose entries are stored in the given table, and the indexed table. Both are nil if
// the index has been dropped.
func (s *Statement) indexOf(entries object.TableID) (*catalog.Table, *catalog.Index) {
	find := func(t *catalog.Table) *catalog.Index {
		for i := 0; t != nil && i < len(t.Indexes); i++ {
			if t.Indexes[i].Entries == entries {
				return &t.Indexes[i]
			}
		}
		return nil
	}
	for _, t := range s.tables {
		if x := find(t); x != nil {
			return t, x
		}
	}
	var t *catalog.Table
	if s.foreignKey != nil {
		t = s.snap.TableByOID(s.foreignKey.Parent)
	}
	if find(t) == nil {
		t = s.snap.RowTable(entries) // examines all tables
	}
	return t, find(t)
}

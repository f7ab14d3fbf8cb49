package sampling

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/trace"
	"github.com/ssmr/ssmr/internal/observe/workload"
)

// Tracer adapts a trace.Recorder to workload.Tracer.
type Tracer struct {
	Recorder *trace.Recorder
	Node     object.NodeID
	Catalog  func() *catalog.Snapshot
}

// Trace records the objects that a transaction accessed, except those that require another region than the node's.
func (t Tracer) Trace(traced *workload.Trace) {
	cluster := &t.Catalog().Cluster
	accesses := slices.DeleteFunc(traced.Accesses, func(a workload.TracedAccess) bool {
		id := cmp.Or(object.ID(a.ID), a.Span.Start)
		if x := tracedIndex(&a); x != nil && (!x.InGroup || mayMeanOtherRegion(cluster, &a)) { // the entry's key proves no region
			id = ""
		}
		return !cluster.MayRecord(t.Node, a.Descriptor, id)
	})
	t.Recorder.Record(len(accesses), func(i int) trace.Access {
		a := &accesses[i]
		known := slices.DeleteFunc(slices.Clone(a.Keys), workload.ColumnValue.Withheld)
		out := trace.Access{
			Table: a.Descriptor, Index: tracedIndex(a), Start: a.Span.Start, End: a.Span.End, Kind: traceKinds[a.Kind], Values: a.Values, Set: a.Set,
			Known: known, ForeignKey: a.ForeignKey != 0, Partition: a.Partition, All: a.Partition == 0,
		}
		if mayMeanOtherRegion(cluster, a) {
			out.Values, out.Set, out.Known = nil, nil, nil
			for _, k := range known {
				if slices.Contains(a.Descriptor.PrimaryKey, k.Column) {
					out.Known = append(out.Known, k)
				}
			}
		}
		if !a.Search {
			out.ID = object.ID(a.ID)
		}
		return out
	})
}

// mayMeanOtherRegion reports whether the values of an access may belong to a row of another region than its key names.
// Only a new row is known to have that key. Any other key may be a guess, one of several, or the start of a range.
func mayMeanOtherRegion(cluster *catalog.Cluster, a *workload.TracedAccess) bool {
	return a.Kind != workload.Create && a.Descriptor.Rules.RegionKey != 0 && cluster.HasRegions()
}

// tracedIndex returns the global index whose entries were accessed, or nil for an access to rows.
func tracedIndex(a *workload.TracedAccess) *catalog.Index {
	for i := range a.Descriptor.Indexes {
		if x := &a.Descriptor.Indexes[i]; a.Index != 0 && x.OID == a.Index {
			return x
		}
	}
	return nil
}

var traceKinds = [...]trace.AccessKind{
	workload.Read: trace.Read, workload.Create: trace.Create, workload.Update: trace.Update, workload.Delete: trace.Delete,
}

package server

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/trace"
	"github.com/ssmr/ssmr/internal/workload"
)

// traceAdapter adapts a trace.Recorder to workload.Tracer.
type traceAdapter struct {
	recorder *trace.Recorder
	node     object.NodeID
	catalog  func() *catalog.Snapshot
}

// Trace records the objects that a transaction accessed, except those that require another region than the node's.
func (t traceAdapter) Trace(traced *workload.Trace) {
	cluster := &t.catalog().Cluster
	accesses := slices.DeleteFunc(traced.Accesses, func(a workload.TracedAccess) bool {
		id := cmp.Or(object.ID(a.ID), a.Span.Start)
		if x := tracedIndex(&a); x != nil && !x.InGroup { // the entry's key does not name a region
			id = ""
		}
		return !cluster.MayRecord(t.node, a.Descriptor, id)
	})
	t.recorder.Record(len(accesses), func(i int) trace.Access {
		a := &accesses[i]
		out := trace.Access{
			Table: a.Descriptor, Index: tracedIndex(a), Start: a.Span.Start, End: a.Span.End, Kind: traceKinds[a.Kind], Values: a.Values, Set: a.Set,
			Known: a.Keys, ForeignKey: a.ForeignKey != 0, Partition: a.Partition, All: a.Partition == 0,
		}
		if !a.Search {
			out.ID = object.ID(a.ID)
		}
		return out
	})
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

// openTrace starts recording the objects that commands access. It returns nil if tracing is not configured.
func (n *Node) openTrace() (workload.Tracer, error) {
	if n.cfg.Trace.File == "" {
		return nil, nil
	}
	r, err := trace.NewRecorder(trace.Config{
		File: n.cfg.Trace.File, Size: n.cfg.Trace.SizeBytes, Node: n.cfg.Node, Region: n.cfg.Labels[catalog.RegionLabel],
		Catalog: n.cache.Catalog, Logger: n.log.With("part", "trace"),
	})
	if err != nil {
		return nil, fmt.Errorf("trace (setting \"trace.file\"): %w", err)
	}
	n.onClose("trace", func() error {
		if dropped := r.Dropped(); dropped > 0 {
			n.log.Warn("some commands were dropped from the trace", "file", n.cfg.Trace.File, "commands", dropped)
		}
		return r.Close()
	})
	return traceAdapter{r, n.cfg.Node, n.cache.Catalog}, nil
}

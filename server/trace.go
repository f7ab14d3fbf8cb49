package server

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/trace"
	"github.com/ssmr/ssmr/planner/execute"
)

// traceAdapter adapts a trace.Recorder to execute.AccessTracer.
type traceAdapter struct {
	recorder *trace.Recorder
	node     object.NodeID
	catalog  func() *catalog.Snapshot
}

// Touched records the objects that a command accessed, except those that require another region than the node's.
func (t traceAdapter) Touched(touches []execute.ObjectAccess) {
	cluster := &t.catalog().Cluster
	foreign := func(a execute.ObjectAccess) bool {
		return !cluster.MayRecord(t.node, a.Table, cmp.Or(a.ID, a.Span.Start))
	}
	if slices.ContainsFunc(touches, foreign) {
		touches = slices.DeleteFunc(slices.Clone(touches), foreign)
	}
	t.recorder.Record(len(touches), func(i int) trace.Access {
		touch := &touches[i]
		return trace.Access{
			Table: touch.Table, ID: touch.ID, Start: touch.Span.Start, End: touch.Span.End,
			Kind: traceKinds[touch.Kind], Values: touch.Values, Set: touch.Set,
		}
	})
}

var traceKinds = [...]trace.AccessKind{
	execute.AccessRead: trace.Read, execute.AccessCreate: trace.Create, execute.AccessUpdate: trace.Update, execute.AccessDelete: trace.Delete,
}

// openTrace starts recording the objects that commands access. It returns nil if tracing is not configured.
func (n *Node) openTrace() (execute.AccessTracer, error) {
	if n.cfg.Trace.File == "" {
		return nil, nil
	}
	r, err := trace.NewRecorder(trace.Config{
		File: n.cfg.Trace.File, Size: n.cfg.Trace.SizeBytes, Node: n.cfg.Node, Catalog: n.cache.Catalog, Logger: n.log.With("part", "trace"),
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

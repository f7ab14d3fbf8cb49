package execute

import (
	"cmp"
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/workload"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// txnRecording is the part of a Transaction that samples and traces it.
type txnRecording struct {
	accesses *recording.Transaction // nil if the transaction is not recorded
	// begun is true once a session's transaction has been offered to the sampler. It stays false in a statement's own
	// transaction, whose recording belongs to the Execution.
	begun bool
}

func (r *txnRecording) commit() {
	if r.begun && r.accesses != nil {
		r.accesses.Commit()
	}
}

// beginRecording starts recording the statement if it reads or writes rows and its transaction is sampled or traced.
func (e *Execution) beginRecording() {
	p := e.plan.ExecutedPlan()
	switch p.Root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows:
	default:
		return
	}
	if len(p.Tables) == 0 || e.settings.Untracked {
		return
	}
	var txn *recording.Transaction
	switch deps := &e.x.deps; {
	case e.tx == nil:
		e.recording = recording.Begin(deps.Sampler, deps.Trace)
		txn = e.recording
	case !e.tx.recording.begun:
		e.tx.recording = txnRecording{accesses: recording.Begin(deps.Sampler, deps.Trace), begun: true}
		fallthrough
	default:
		txn = e.tx.recording.accesses
	}
	if txn != nil {
		e.stats.SetRecording(txn.Statement(e.settings.statement(), p, e.catalog()))
	}
}

// recordDeferredCheck starts recording the check of a deferred constraint. In a session's transaction, the accesses are
// attributed to COMMIT.
func (e *Execution) recordDeferredCheck() {
	switch r := e.tx.recording; {
	case r.accesses == nil:
	case r.begun:
		commit := e.settings.statement()
		commit.Text = "COMMIT"
		e.stats.SetRecording(r.accesses.Statement(commit, e.plan, e.catalog()))
	default:
		e.stats.SetRecording(r.accesses.Continue(e.plan, e.catalog()))
	}
}

func (s *Settings) statement() workload.Statement {
	if s.Statement == nil {
		return workload.Statement{}
	}
	return s.Statement()
}

// record reports the objects that were read.
func (r *pointReadRows) record() {
	st := r.Stats.Recording()
	if st == nil {
		return
	}
	op := st.Begin(recording.Command{Table: r.Table, PushdownExpr: r.read.PushdownExpr, Params: r.read.Context.Params, Unbound: r.lock == nil && !r.tx.validatesReads()})
	for i := range r.Items {
		op.Object(r.Items[i].ID, nil, r.Items[i].Partition)
	}
}

// record reports the key ranges that are being read.
func (r *scanRows) record() {
	st := r.stats.Recording()
	if st == nil || len(r.streams) == 0 || r.streams[0].part == 0 {
		return
	}
	parts := make([]object.PartitionID, len(r.streams))
	for i, s := range r.streams {
		parts[i] = s.part
	}
	read := &r.streams[0].read
	c := recording.Command{Table: r.table, PushdownExpr: read.PushdownExpr, Params: read.Context.Params, Unbound: !r.tx.validatesReads()}
	st.Begin(c).Search(read.Spans, read.Lookup, parts)
}

// validatesReads reports whether the partitions that the transaction reads take part in its commit. t may be nil.
func (t *Transaction) validatesReads() bool { return t != nil && !t.opts.ReadCommitted }

// record reports the objects or key ranges that were written.
func (w *writeOperation) record() {
	st := w.Stats.Recording()
	if st == nil {
		return
	}
	c := recording.Command{Table: w.Table, Kind: workload.Create, PushdownExpr: w.cmd.PushdownExpr, Params: w.cmd.Context.Params}
	if w.cmd.Kind == command.Update || w.isUpdate {
		c.Kind = workload.Update
	} else if w.cmd.Kind == command.Delete {
		c.Kind = workload.Delete
	}
	op := st.Begin(c)
	switch {
	case w.ranges.spans == nil:
		for i := range w.Items {
			op.Object(w.Items[i].ID, w.Items[i].Row, w.Items[i].Partition)
		}
	case w.cmd.Home:
		op.Search(w.ranges.spans, w.cmd.Lookup, []object.PartitionID{w.ranges.home})
	default:
		parts := make([]object.PartitionID, len(w.Catalog.Partitions))
		for i := range parts {
			parts[i] = w.Catalog.Partitions[i].ID
		}
		op.Search(w.ranges.spans, w.cmd.Lookup, parts)
	}
}

// ssmr.crossings and ssmr.locality describe the last crossingsWindow. The other constants limit the samples that they
// read, and the encoded size of these.
const (
	crossingsWindow  = 5 * time.Minute
	crossingsSamples = 8192
	crossingsBytes   = 4 << 20
)

// RecentSamples returns the cluster's samples of the period that ssmr.crossings describes, oldest first. The arguments
// are described in workload.Query.
func (x *Executor) RecentSamples(ctx context.Context, database object.OID, reserve func(bytes int64) error) ([]workload.Sample, error) {
	if x.deps.Samples == nil {
		return nil, nil
	}
	return x.deps.Samples.Samples(ctx, workload.Query{
		Filter:     workload.Filter{Since: x.deps.Clock.Now().Add(-crossingsWindow), Database: database},
		MaxSamples: crossingsSamples, MaxBytes: crossingsBytes, Reserve: reserve,
	})
}

// sampledRows computes the rows of ssmr.crossings or ssmr.locality.
func (sc *scanner) sampledRows(ctx context.Context, t *plan.VirtualTable, snap *catalog.Snapshot) ([][]datum.Datum, error) {
	e := sc.e
	if e.x.deps.Samples == nil || e.settings.Catalog == nil {
		return nil, nil
	}
	held := memory.Reservation{Account: e.settings.Memory}
	defer held.Release()
	samples, err := e.x.RecentSamples(ctx, cmp.Or(snap.Database, catalog.Database), func(bytes int64) error { return held.Add(ctx, bytes) })
	if err != nil {
		return nil, err
	}
	summary := workload.Summarize(workload.Current(samples, snap), snap)
	if t.Kind == plan.LocalityTable {
		return [][]datum.Datum{status.LocalityRow(&summary)}, nil
	}
	return status.CrossingRows(&summary, snap, e.settings.Catalog()), nil
}

// ResetSamples discards the samples of all reachable nodes.
func (x *Executor) ResetSamples(ctx context.Context) error {
	if x.deps.ResetSamples == nil {
		return nil
	}
	return x.deps.ResetSamples(ctx)
}

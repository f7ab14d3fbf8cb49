package stmt

import (
	"github.com/ssmr/ssmr/planner/execute/recording"
)

// BeginRecording starts recording the statement if it reads or writes rows and its transaction is sampled or traced.
func (st *Statement) BeginRecording() {
	p := st.Plan.ExecutedPlan()
	usesRows := len(p.Tables) > 0 || st.Settings.Calls.Redirect != nil // a delegate reports the accesses of the routines
	if !p.IsQueryOrDML() || !usesRows || st.Settings.Untracked || st.Settings.Unsampled {
		return
	}
	var record *recording.Transaction
	if st.Tx == nil {
		st.recording = st.txns.BeginRecording()
		record = st.recording
	} else {
		record = st.Tx.BeginRecording()
	}
	if record != nil {
		st.Stats.SetRecording(record.Statement(st.Settings.describe(), p, st.Catalog()))
	}
}

// RecordInto is BeginRecording for a delegated statement. r may be nil.
func (st *Statement) RecordInto(r *recording.Transaction) {
	if st.recording = r; r != nil {
		st.Stats.SetRecording(r.Continue(st.Plan.ExecutedPlan(), st.Catalog()))
	}
}

// RecordDeferredCheck starts recording the check of a deferred constraint. In a session's transaction, the accesses are
// attributed to COMMIT.
func (st *Statement) RecordDeferredCheck() {
	switch r := st.Tx.Recording(); {
	case r == nil:
	case st.Tx.OfClient() && !st.Settings.IsDelegated():
		st.Stats.SetRecording(r.Statement(st.Settings.DescribeCommit(), st.Plan, st.Catalog()))
	default:
		st.Stats.SetRecording(r.Continue(st.Plan, st.Catalog()))
	}
}

// DiscardRecording keeps a statement that has failed out of the samples and the trace.
func (st *Statement) DiscardRecording() { st.recording = nil }

package command

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

var (
	exampleID    = object.TransactionID{Node: "n1", Incarnation: 4, Sequence: 1 << 33}
	exampleOwner = object.TransactionID{Node: "n2", Incarnation: 1, Sequence: 7}
	examplePrint = Fingerprint{Count: 12, Sum: 1<<64 - 1, Index: 77}
)

func examplePart() *TransactionPart {
	return &TransactionPart{
		Tables: []TableVersion{{Table: 3, Schema: 9}, {Table: 4, Schema: 1 << 40}},
		Ranges: []ReadRange{
			{Table: 3, Spans: []Span{{"a", "b"}}, PushdownExpr: []byte{1}, Context: EvalContext{Params: []datum.Datum{datum.NewInt(1)}}, Fingerprint: examplePrint},
			{Table: 4, PushdownExpr: []byte{}},
		},
		Effects: []Effect{
			{Target: Target{ID: "a", Version: 3, MaybeStale: true}, Revision: 5},
			{Target: Target{ID: "b", Arriving: true, MaybeStale: true, Row: []byte("row")}, Kind: EffectPut, Revision: 1 << 63},
			{Target: Target{ID: "c"}, Kind: EffectDelete},
			{Target: Target{ID: "d"}, Revision: 6, Used: UsedColumns{Columns: datum.ColumnSet{}, Sum: 1}},
			{Target: Target{ID: "e"}, Revision: 6, Used: UsedColumns{Columns: datum.ColumnSet{0, 1 << 63}, Sum: 1 << 63}},
		},
		Writes: []*Write{
			{Kind: Update, Table: 3, Schema: 9, Targets: []Target{{ID: "d", MaybeStale: true}}, PushdownExpr: []byte{2}, Context: EvalContext{Format: "UTC"}},
			{Kind: Delete, Table: 4, Schema: 9, Spans: []Span{{"a", "b"}}, PushdownExpr: []byte{}},
		},
	}
}

func transactionBodies() []Body {
	return []Body{
		&Prepare{
			Transaction: exampleID, Participants: []object.PartitionID{1, 5, 1<<32 - 1}, Wait: true, Owner: exampleOwner, Grant: LockGrant{Term: 3, Number: 1 << 40},
			More: true, Continues: true, Part: *examplePart(),
		},
		&Prepare{Transaction: exampleID, Participants: []object.PartitionID{2}},
		&Prepare{
			Transaction: exampleID, Participants: []object.PartitionID{2, 3}, Owner: exampleOwner, Grant: LockGrant{Term: 3, Number: 1},
			DependentLocks: []RowLocks{{Mode: ForKeyShare, IDs: []object.ID{"a", "b"}}, {Mode: ForUpdate, Spans: []Span{TableSpan(7)}}},
		},
		&Prepare{Transaction: exampleID, Participants: []object.PartitionID{2}, More: true, Bulk: BulkPart{Spans: []Span{TableSpan(7)}}},
		&Prepare{
			Transaction: exampleID, Participants: []object.PartitionID{2}, Part: *examplePart(),
			Evaluated: &LeaderEvaluation{Term: 7, Results: []*Result{{Affected: 3, Rows: [][]byte{{1}}}, {}}, RowsOmitted: true, Exclusive: true},
		},
		&Prepare{Participants: []object.PartitionID{2}, Evaluated: &LeaderEvaluation{SingleWrite: true, Compared: true}},
		&Finalize{Commit: []object.TransactionID{exampleID, exampleOwner}, Forget: []object.TransactionID{exampleOwner}},
		&Finalize{Abort: []object.TransactionID{exampleID}},
		&Finalize{},
		&Finalize{Commit: []object.TransactionID{exampleID}, Objects: 77},
		&Resolve{Transaction: exampleID},
		&CancelCommand{Command: object.CommandID{Node: "n", Incarnation: 1, Sequence: 3}},
		&CancelCommand{Command: object.CommandID{Node: "n", Incarnation: 1, Sequence: 3}, OnlyIfWaiting: true},
	}
}

func transactionOutcomes() []any {
	return []any{
		&Vote{},
		&Vote{Results: []*Result{{Affected: 1, Rows: [][]byte{{1}}}, {Affected: 2, Rest: []Span{{"a", "b"}}}, {}}},
		&Vote{Rejection: &Rejection{Reason: Locked}, Conflict: &Conflict{ID: "a", Table: 3}},
		&Vote{Err: pgerror.New("23505", "no")},
		&Vote{Conflict: &Conflict{Table: 3}},
		&FinalizeResult{Rest: []object.TransactionID{exampleID}},
		&FinalizeResult{},
		&ResolveResult{State: TransactionAborted},
		&ResolveResult{},
	}
}

func exampleView() StateView {
	return StateView{
		Pin: SnapshotPin{Node: "n", ID: 1 << 40}, Include: []object.TransactionID{exampleID}, Outgoing: []object.LocationVersion{3, 1 << 50},
		Overlay: []OverlayObject{{ID: "a", Row: []byte("r"), Version: 7}, {ID: "b"}}, Track: true, Checks: examplePart(),
		Since: ChangeQuery{Index: 1 << 40, MaxObjects: 100},
	}
}

func TestViewRoundTrip(t *testing.T) {
	q := exampleRead()
	for _, v := range []StateView{exampleView(), {}, {Track: true}, {Pin: SnapshotPin{Node: "n", ID: 1}}, {Checks: &TransactionPart{}}} {
		q.View = v
		b := AppendRead(nil, nil, q)
		if got, err := DecodeRead(b); err != nil || !equal(got, q) {
			t.Errorf("%v\n%+v\n%+v", err, got, q)
		}
		if _, err := DecodeRead(append(b, 1)); !errors.Is(err, ErrMalformed) {
			t.Errorf("with a trailing byte: %v", err)
		}
		e := &EvaluateRequest{Write: examplePart().Writes[0], View: v}
		if got, err := DecodeEvaluateRequest(AppendEvaluateRequest(nil, nil, e)); err != nil || !equal(got, e) {
			t.Errorf("%v\n%+v\n%+v", err, got, e)
		}
	}
	c := exampleChunk()
	c.Conflict, c.Revisions, c.Fingerprint, c.StoppedAt = &Conflict{ID: "a", Table: 3}, []object.Revision{0, 9}, examplePrint, "z"
	c.Changes = exampleChanges
	if got, err := DecodeChunk(AppendChunk(nil, c)); err != nil || !equal(got, c) {
		t.Errorf("%v\n%+v\n%+v", err, got, c)
	}
}

var exampleChanges = ChangeList{Index: 7, Objects: []object.ID{"a", "b"}}

func TestUnloggedResponseRoundTrip(t *testing.T) {
	for _, e := range []*EvaluateResult{
		{}, {Rejection: &Rejection{Reason: WrongPartition}}, {Err: pgerror.New("22012", "no")}, {Conflict: &Conflict{ID: "a"}},
		{Result: &Result{Affected: 1, Rest: []Span{{"a", "b"}}}, Effects: examplePart().Effects, Fingerprint: examplePrint, Changes: exampleChanges},
	} {
		if got, err := DecodeEvaluateResult(AppendEvaluateResult(nil, e)); err != nil || !equal(got, e) {
			t.Errorf("%v\n%+v\n%+v", err, got, e)
		}
	}
	question := &ValidateRequest{Part: *examplePart(), Since: ChangeQuery{Index: 3, MaxObjects: 4}}
	if got, err := DecodeValidateRequest(AppendValidateRequest(nil, nil, question)); err != nil || !equal(got, question) {
		t.Errorf("%v %+v", err, got)
	}
	answer := &ValidateResult{Vote: Vote{Conflict: &Conflict{ID: "a"}}, Changes: ChangeList{Index: 1, All: true}}
	if got, err := DecodeValidateResult(AppendValidateResult(nil, answer)); err != nil || !equal(got, answer) {
		t.Errorf("%v %+v", err, got)
	}
	p := examplePinned()
	if got, err := DecodePinnedSnapshot(AppendPinnedSnapshot(nil, p)); err != nil || !equal(got, p) {
		t.Errorf("%v %+v", err, got)
	}
}

func examplePinned() *PinnedSnapshot {
	return &PinnedSnapshot{
		Pin: SnapshotPin{Node: "n", ID: 5}, Index: 99,
		Transactions: []PinnedTransaction{{ID: exampleID, State: TransactionPrepared, Participants: []object.PartitionID{1, 2}}, {ID: exampleOwner}},
		Outgoing:     []PinnedMove{{Move: 7, To: 2}},
	}
}

// The decoder rejects a Prepare that a replica could not apply.
func TestDecodeRejectsInvalidPrepare(t *testing.T) {
	for _, p := range []*Prepare{
		{Participants: []object.PartitionID{1}},
		{Transaction: exampleID},
		{Transaction: exampleID, Participants: []object.PartitionID{0, 1}},
		{Transaction: exampleID, Participants: []object.PartitionID{2, 1}},
		{Transaction: exampleID, Participants: []object.PartitionID{1, 1}},
		{Transaction: exampleID, Participants: []object.PartitionID{1}, Part: TransactionPart{Effects: []Effect{{Kind: 9}}}},
		{Transaction: exampleID, Participants: []object.PartitionID{1}, Part: TransactionPart{Writes: []*Write{{}}}},
	} {
		if _, err := DecodeBody(AppendBody(nil, p)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%+v: %v", p, err)
		}
	}
}

// The numbers of command and outcome kinds that are no longer used must not be reassigned.
func TestRetiredKinds(t *testing.T) {
	const lock, granted, locking = 12, 6, 5
	if _, err := DecodeBody([]byte{lock}); !errors.Is(err, ErrMalformed) || kindCancelCommand != lock+1 {
		t.Errorf("a command: %v", err)
	}
	for _, b := range [][]byte{{granted}, {outcomeResolution, locking}} {
		if _, err := DecodeOutcome(b); !errors.Is(err, ErrMalformed) || outcomeAssigned != granted+1 {
			t.Errorf("outcome %v: %v", b, err)
		}
	}
}

// FuzzDecodeView checks that the requests and responses that bypass the Raft log survive a round trip through their
// decoders and encoders.
func FuzzDecodeView(f *testing.F) {
	v := exampleView()
	f.Add(AppendEvaluateRequest(nil, nil, &EvaluateRequest{Write: examplePart().Writes[0], View: v}),
		AppendEvaluateResult(nil, &EvaluateResult{Effects: examplePart().Effects, Result: &Result{}}),
		AppendPinnedSnapshot(nil, examplePinned()), AppendValidateRequest(nil, nil, &ValidateRequest{Part: *examplePart()}))
	f.Fuzz(func(t *testing.T, evaluate, evaluation, pinned, validate []byte) {
		checkRoundTrip(t, evaluate, DecodeEvaluateRequest, func(dst []byte, e *EvaluateRequest) []byte { return AppendEvaluateRequest(nil, dst, e) })
		checkRoundTrip(t, evaluation, DecodeEvaluateResult, AppendEvaluateResult)
		checkRoundTrip(t, pinned, DecodePinnedSnapshot, AppendPinnedSnapshot)
		checkRoundTrip(t, validate, DecodeValidateRequest, func(dst []byte, v *ValidateRequest) []byte { return AppendValidateRequest(nil, dst, v) })
	})
}

func checkRoundTrip[T any](t *testing.T, b []byte, decode func([]byte) (*T, error), encode func([]byte, *T) []byte) {
	t.Helper()
	v, err := decode(b)
	if err != nil {
		return
	}
	again, err := decode(encode(nil, v))
	if err != nil || !bytes.Equal(encode(nil, v), encode(nil, again)) {
		t.Fatalf("%v: %+v, again %+v", err, v, again)
	}
}

func TestLockCodec(t *testing.T) {
	requests := []*LockRequest{
		{Owner: exampleOwner, Mode: ForUpdate, Wait: LockSkips, IDs: []object.ID{"a", "b"}},
		{Owner: exampleOwner, Mode: ForKeyShare, Spans: []Span{{Start: "a", End: "b"}}},
	}
	for _, want := range requests {
		if got, err := DecodeLockRequest(AppendLockRequest(nil, want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, want %+v (%v)", got, want, err)
		}
	}
	for _, want := range []*LockResponse{{}, {Skipped: []int{3}, Grant: LockGrant{Term: 2, Number: 9}}, {Err: pgerror.New(pgerror.DeadlockDetected, "no")}} {
		if got, err := DecodeLockResponse(AppendLockResponse(nil, want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, want %+v (%v)", got, want, err)
		}
	}
	for _, bad := range []*LockRequest{{Mode: ForUpdate}, {Owner: exampleOwner}, {Owner: exampleOwner, Mode: BlockWrites + 1},
		{Owner: exampleOwner, Mode: BlockWrites | LockOnly}, {Owner: exampleOwner, Mode: ForUpdate, Wait: 9}} {
		if _, err := DecodeLockRequest(AppendLockRequest(nil, bad)); err == nil {
			t.Errorf("%+v was accepted", bad)
		}
	}
}

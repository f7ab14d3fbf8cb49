package command

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

var (
	exampleID    = object.TransactionID{Node: "n1", Incarnation: 4, Sequence: 1 << 33}
	exampleOwner = object.TransactionID{Node: "n2", Incarnation: 1, Sequence: 7}
	examplePrint = Fingerprint{Count: 12, Sum: 1<<64 - 1, Index: 77}
)

func examplePart() *Part {
	return &Part{
		Tables: []TableVersion{{Table: 3, Schema: 9}, {Table: 4, Schema: 1 << 40}},
		Ranges: []Range{
			{Table: 3, Spans: []Span{{"a", "b"}}, Program: []byte{1}, Context: Context{Params: []datum.Datum{datum.NewInt(1)}}, Print: examplePrint},
			{Table: 4, Program: []byte{}},
		},
		Effects: []Effect{
			{Target: Target{ID: "a", Version: 3, Unsure: true}, Revision: 5},
			{Target: Target{ID: "b", Arriving: true, Unsure: true, Row: []byte("row")}, Kind: EffectPut, Revision: 1 << 63},
			{Target: Target{ID: "c"}, Kind: EffectDelete},
			{Target: Target{ID: "d"}, Revision: 6, Used: Used{Columns: datum.Columns{}, Sum: 1}},
			{Target: Target{ID: "e"}, Revision: 6, Used: Used{Columns: datum.Columns{0, 1 << 63}, Sum: 1 << 63}},
		},
		Writes: []*Write{
			{Kind: Update, Table: 3, Schema: 9, Targets: []Target{{ID: "d", Unsure: true}}, Program: []byte{2}, Context: Context{Format: "UTC"}},
			{Kind: Delete, Table: 4, Schema: 9, Spans: []Span{{"a", "b"}}, Program: []byte{}},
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
			Relied: []RowLocks{{Mode: ForKeyShare, IDs: []object.ID{"a", "b"}}, {Mode: ForUpdate, Spans: []Span{TableSpan(7)}}},
		},
		&Prepare{Transaction: exampleID, Participants: []object.PartitionID{2}, More: true, Loaded: []Span{TableSpan(7)}},
		&Prepare{
			Transaction: exampleID, Participants: []object.PartitionID{2}, Part: *examplePart(),
			Evaluated: &Evaluated{Term: 7, Results: []*Result{{Affected: 3, Rows: [][]byte{{1}}}, {}}, Large: true, Exclusive: true},
		},
		&Prepare{Participants: []object.PartitionID{2}, Evaluated: &Evaluated{Single: true, Compared: true}},
		&Conclude{Commit: []object.TransactionID{exampleID, exampleOwner}, Forget: []object.TransactionID{exampleOwner}},
		&Conclude{Abort: []object.TransactionID{exampleID}},
		&Conclude{},
		&Conclude{Commit: []object.TransactionID{exampleID}, Objects: 77},
		&Resolve{Transaction: exampleID},
		&Withdraw{Command: object.CommandID{Node: "n", Incarnation: 1, Sequence: 3}},
		&Withdraw{Command: object.CommandID{Node: "n", Incarnation: 1, Sequence: 3}, Waiting: true},
	}
}

func transactionOutcomes() []any {
	return []any{
		&Vote{},
		&Vote{Results: []*Result{{Affected: 1, Rows: [][]byte{{1}}}, {Affected: 2, Rest: []Span{{"a", "b"}}}, {}}},
		&Vote{Refusal: &Refusal{Reason: Locked}, Conflict: &Conflict{ID: "a", Table: 3}},
		&Vote{Err: pgerror.New("23505", "no")},
		&Vote{Conflict: &Conflict{Table: 3}},
		&Concluded{Rest: []object.TransactionID{exampleID}},
		&Concluded{},
		&Resolution{State: TransactionAborted},
		&Resolution{},
	}
}

func exampleView() View {
	return View{
		Pin: Pin{Node: "n", ID: 1 << 40}, Include: []object.TransactionID{exampleID}, Outgoing: []object.LocationVersion{3, 1 << 50},
		Overlay: []Overlaid{{ID: "a", Row: []byte("r"), Version: 7}, {ID: "b"}}, Track: true, Checks: examplePart(),
		Since: Since{Index: 1 << 40, Most: 100},
	}
}

func TestViewsComeBack(t *testing.T) {
	q := exampleRead()
	for _, v := range []View{exampleView(), {}, {Track: true}, {Pin: Pin{Node: "n", ID: 1}}, {Checks: &Part{}}} {
		q.View = v
		b := AppendRead(nil, nil, q)
		if got, err := DecodeRead(b); err != nil || !equal(got, q) {
			t.Errorf("%v\n%+v\n%+v", err, got, q)
		}
		if _, err := DecodeRead(append(b, 1)); !errors.Is(err, ErrMalformed) {
			t.Errorf("a byte more: %v", err)
		}
		e := &Evaluate{Write: examplePart().Writes[0], View: v}
		if got, err := DecodeEvaluate(AppendEvaluate(nil, nil, e)); err != nil || !equal(got, e) {
			t.Errorf("%v\n%+v\n%+v", err, got, e)
		}
	}
	c := exampleChunk()
	c.Conflict, c.Revisions, c.Print, c.Upto = &Conflict{ID: "a", Table: 3}, []object.Revision{0, 9}, examplePrint, "z"
	c.Changes = exampleChanges
	if got, err := DecodeChunk(AppendChunk(nil, c)); err != nil || !equal(got, c) {
		t.Errorf("%v\n%+v\n%+v", err, got, c)
	}
}

var exampleChanges = Changes{Index: 7, Objects: []object.ID{"a", "b"}}

func TestAnswersOutsideTheLogComeBack(t *testing.T) {
	for _, e := range []*Evaluation{
		{}, {Refusal: &Refusal{Reason: Elsewhere}}, {Err: pgerror.New("22012", "no")}, {Conflict: &Conflict{ID: "a"}},
		{Result: &Result{Affected: 1, Rest: []Span{{"a", "b"}}}, Effects: examplePart().Effects, Print: examplePrint, Changes: exampleChanges},
	} {
		if got, err := DecodeEvaluation(AppendEvaluation(nil, e)); err != nil || !equal(got, e) {
			t.Errorf("%v\n%+v\n%+v", err, got, e)
		}
	}
	question := &Validate{Part: *examplePart(), Since: Since{Index: 3, Most: 4}}
	if got, err := DecodeValidate(AppendValidate(nil, nil, question)); err != nil || !equal(got, question) {
		t.Errorf("%v %+v", err, got)
	}
	answer := &Validation{Vote: Vote{Conflict: &Conflict{ID: "a"}}, Changes: Changes{Index: 1, All: true}}
	if got, err := DecodeValidation(AppendValidation(nil, answer)); err != nil || !equal(got, answer) {
		t.Errorf("%v %+v", err, got)
	}
	p := examplePinned()
	if got, err := DecodePinned(AppendPinned(nil, p)); err != nil || !equal(got, p) {
		t.Errorf("%v %+v", err, got)
	}
}

func examplePinned() *Pinned {
	return &Pinned{
		Pin: Pin{Node: "n", ID: 5}, Index: 99,
		Transactions: []PinnedTransaction{{ID: exampleID, State: TransactionPrepared, Participants: []object.PartitionID{1, 2}}, {ID: exampleOwner}},
		Outgoing:     []PinnedMove{{Move: 7, To: 2}},
	}
}

// Targets and moves of before there were transactions are read as they were
// written.
func TestOldEncodingsAreRead(t *testing.T) {
	old := []byte{1, 'n', 2, 3, 1, 1, 2, 0, 1, 2, 1, 2, 'a', 'b', 5, 1, 0, 0, 1, 7, 0, 0, 0}
	c, err := DecodeCommand(old)
	if err != nil {
		t.Fatal(err)
	}
	if target := c.Body.(*Write).Targets[0]; !target.Arriving || target.Unsure {
		t.Errorf("%+v", target)
	}
	old = []byte{1, 'n', 2, 3, 1, 3, 5, 1, 1, 'a', 2, 'r'}
	if c, err = DecodeCommand(old); err != nil {
		t.Fatal(err)
	}
	if a := c.Body.(*Arrive).Objects[0]; a.ID != "a" || a.Revision != 0 {
		t.Errorf("%+v", a)
	}
}

// A prepare that no replica could make sense of is not decoded.
func TestPreparesAreChecked(t *testing.T) {
	for _, p := range []*Prepare{
		{Participants: []object.PartitionID{1}},
		{Transaction: exampleID},
		{Transaction: exampleID, Participants: []object.PartitionID{0, 1}},
		{Transaction: exampleID, Participants: []object.PartitionID{2, 1}},
		{Transaction: exampleID, Participants: []object.PartitionID{1, 1}},
		{Transaction: exampleID, Participants: []object.PartitionID{1}, Part: Part{Effects: []Effect{{Kind: 9}}}},
		{Transaction: exampleID, Participants: []object.PartitionID{1}, Part: Part{Writes: []*Write{{}}}},
	} {
		if _, err := DecodeBody(AppendBody(nil, p)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%+v: %v", p, err)
		}
	}
}

// The numbers of what logs and states had once are not given to anything else.
func TestRetiredKinds(t *testing.T) {
	const lock, granted, locking = 12, 6, 5
	if _, err := DecodeBody([]byte{lock}); !errors.Is(err, ErrMalformed) || kindWithdraw != lock+1 {
		t.Errorf("a command: %v", err)
	}
	for _, b := range [][]byte{{granted}, {outcomeResolution, locking}} {
		if _, err := DecodeOutcome(b); !errors.Is(err, ErrMalformed) || outcomeAssigned != granted+1 {
			t.Errorf("outcome %v: %v", b, err)
		}
	}
}

// FuzzDecodeView holds the decoders of what is answered outside the log to their
// encoders.
func FuzzDecodeView(f *testing.F) {
	v := exampleView()
	f.Add(AppendEvaluate(nil, nil, &Evaluate{Write: examplePart().Writes[0], View: v}),
		AppendEvaluation(nil, &Evaluation{Effects: examplePart().Effects, Result: &Result{}}),
		AppendPinned(nil, examplePinned()), AppendValidate(nil, nil, &Validate{Part: *examplePart()}))
	f.Fuzz(func(t *testing.T, evaluate, evaluation, pinned, validate []byte) {
		comesBack(t, evaluate, DecodeEvaluate, func(dst []byte, e *Evaluate) []byte { return AppendEvaluate(nil, dst, e) })
		comesBack(t, evaluation, DecodeEvaluation, AppendEvaluation)
		comesBack(t, pinned, DecodePinned, AppendPinned)
		comesBack(t, validate, DecodeValidate, func(dst []byte, v *Validate) []byte { return AppendValidate(nil, dst, v) })
	})
}

func comesBack[T any](t *testing.T, b []byte, decode func([]byte) (*T, error), encode func([]byte, *T) []byte) {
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
	for _, want := range []*LockAnswer{{}, {Skipped: []int{3}, Grant: LockGrant{Term: 2, Number: 9}}, {Err: pgerror.New(pgerror.DeadlockDetected, "no")}} {
		if got, err := DecodeLockAnswer(AppendLockAnswer(nil, want)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, want %+v (%v)", got, want, err)
		}
	}
	for _, bad := range []*LockRequest{{Mode: ForUpdate}, {Owner: exampleOwner}, {Owner: exampleOwner, Mode: ForUpdate + 1}, {Owner: exampleOwner, Mode: ForUpdate, Wait: 9}} {
		if _, err := DecodeLockRequest(AppendLockRequest(nil, bad)); err == nil {
			t.Errorf("%+v was taken", bad)
		}
	}
}

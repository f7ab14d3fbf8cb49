package execute

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// Per-row loops must check for cancellation, even if they never block.
func TestRowLoopsAreCancelable(t *testing.T) {
	cause := errors.New("cancelled")
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	table := &catalog.Table{OID: 1, Columns: make([]catalog.Column, 1), PrimaryKey: []int{0}}
	w := &writeOperation{}
	w.cmd.Kind, w.output.constraintColumns = command.Delete, 1
	for range 1000 {
		w.output.rows = append(w.output.rows, returnedRow{row: datum.AppendTuple(nil, []datum.Datum{datum.NewInt(1)})})
	}
	if _, err := (&multiRowConstraints{table: table, columns: []int{0}}).changes(ctx, w); !errors.Is(err, cause) {
		t.Errorf("reading the changes: %v", err)
	}
	e := &Execution{}
	e.constraints.e = e
	if err := e.constraints.findParents(ctx, table, &catalog.ForeignKey{Parent: 1, ParentColumns: []int{0}}, make([]rowChange, 1000)); !errors.Is(err, cause) {
		t.Errorf("looking for parents: %v", err)
	}
}

// A COMMIT of many rows must check for cancellation while it prepares its requests.
func TestCommitIsCancelable(t *testing.T) {
	cause := errors.New("cancelled")
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	objects := make([]*rwset.TrackedObject, 1000)
	for i := range objects {
		objects[i] = &rwset.TrackedObject{ID: object.NewID(1, []byte{byte(i)})}
	}
	if _, err := (&Transaction{x: &Executor{router: &routing.Router{}}}).newRouter(ctx, nil, objects, nil, true); !errors.Is(err, cause) {
		t.Errorf("building a proposal: %v", err)
	}
	p := &txnRouter{t: &Transaction{readWriteSet: rwset.New(0)}, tables: []*txnTableRouter{{objects: objects}}}
	p.tables[0].Items = make([]routing.Item, len(objects))
	if _, err := p.buildParts(ctx); !errors.Is(err, cause) {
		t.Errorf("building the participants' parts: %v", err)
	}
	if _, err := (&Transaction{}).locks.lockIn(ctx, 1, nil); !errors.Is(err, cause) {
		t.Errorf("locking rows: %v", err)
	}
	read := pointReadRows{answers: []readResponse{{batch: routing.Batch{Items: make([]int, len(objects))}, chunk: &command.ReadChunk{Revisions: make([]object.Revision, len(objects))}}}}
	read.tx, read.Items = &Transaction{readWriteSet: rwset.New(0)}, []routing.Item{{OwnWrite: true}}
	read.tx.reads.tx = read.tx
	if err := read.noteReads(ctx); !errors.Is(err, cause) {
		t.Errorf("recording reads: %v", err)
	}
	if _, err := interrupt.Sorted(ctx, slices.Values(objects), func(a, b *rwset.TrackedObject) int { return cmp.Compare(a.ID, b.ID) }); !errors.Is(err, cause) {
		t.Errorf("sorting: %v", err)
	}
}

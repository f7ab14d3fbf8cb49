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
	"github.com/ssmr/ssmr/planner/execute/footprint"
)

// What is done for each of many rows heeds the end of its statement, also where it waits for nothing.
func TestLoopsOverRowsEndWithTheirContext(t *testing.T) {
	cause := errors.New("cancelled")
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	table := &catalog.Table{OID: 1, Columns: make([]catalog.Column, 1), PrimaryKey: []int{0}}
	w := &writing{}
	w.cmd.Kind, w.output.told = command.Delete, 1
	for range 1000 {
		w.output.rows = append(w.output.rows, returned{row: datum.AppendTuple(nil, []datum.Datum{datum.NewInt(1)})})
	}
	if _, err := (&constraints{table: table, columns: []int{0}}).changes(ctx, w); !errors.Is(err, cause) {
		t.Errorf("reading the changes: %v", err)
	}
	e := &Execution{}
	if err := e.findParents(ctx, table, &catalog.ForeignKey{Parent: 1, To: []int{0}}, make([]rowChange, 1000)); !errors.Is(err, cause) {
		t.Errorf("looking for parents: %v", err)
	}
}

// A COMMIT of many rows heeds the end of its context before anything is sent.
func TestCommitsEndWithTheirContext(t *testing.T) {
	cause := errors.New("cancelled")
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	objects := make([]*footprint.Object, 1000)
	for i := range objects {
		objects[i] = &footprint.Object{ID: object.NewID(1, []byte{byte(i)})}
	}
	if _, err := (&Transaction{x: &Executor{}}).propose(ctx, nil, objects, nil, true); !errors.Is(err, cause) {
		t.Errorf("making a proposal: %v", err)
	}
	p := &proposal{t: &Transaction{print: footprint.New(0)}, tables: []*proposed{{objects: objects}}}
	p.tables[0].items = make([]item, len(objects))
	if _, err := p.shares(ctx); !errors.Is(err, cause) {
		t.Errorf("making the parts of partitions: %v", err)
	}
	if _, err := (&Transaction{}).lockIn(ctx, 1, nil); !errors.Is(err, cause) {
		t.Errorf("locking rows: %v", err)
	}
	read := keyRows{answers: []answer{{group: group{at: make([]int, len(objects))}, chunk: &command.Chunk{Revisions: make([]object.Revision, len(objects))}}}}
	read.tx, read.items = &Transaction{print: footprint.New(0)}, []item{{own: true}}
	if err := read.noteReads(ctx); !errors.Is(err, cause) {
		t.Errorf("noting what was read: %v", err)
	}
	if _, err := sorted(ctx, slices.Values(objects), func(a, b *footprint.Object) int { return cmp.Compare(a.ID, b.ID) }); !errors.Is(err, cause) {
		t.Errorf("sorting: %v", err)
	}
}

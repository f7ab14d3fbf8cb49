package txn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// A COMMIT of many rows must check for cancellation while it prepares its requests.
func TestCommitIsCancelable(t *testing.T) {
	cause := errors.New("canceled")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	objects := make([]*rwset.TrackedObject, 1000)
	for i := range objects {
		objects[i] = &rwset.TrackedObject{ID: object.NewID(1, []byte{byte(i)})}
	}
	if _, err := (&Buffer{mgr: &Manager{router: &routing.Router{}}}).newRouter(ctx, nil, objects, nil, true); !errors.Is(err, cause) {
		t.Errorf("building a proposal: %v", err)
	}
	p := &rwsetRouter{buffer: &Buffer{state: &txnstate.State{Set: rwset.New(0)}}, tables: []*tableRouter{{objects: objects}}}
	p.tables[0].Items = make([]routing.Item, len(objects))
	if _, err := p.buildParts(ctx); !errors.Is(err, cause) {
		t.Errorf("building the participants' parts: %v", err)
	}
	if _, err := interrupt.Sorted(ctx, slices.Values(objects), func(a, b *rwset.TrackedObject) int { return cmp.Compare(a.ID, b.ID) }); !errors.Is(err, cause) {
		t.Errorf("sorting: %v", err)
	}
}

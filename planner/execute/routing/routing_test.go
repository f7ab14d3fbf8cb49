package routing_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// cluster is a directory that knows one location for all objects, and partitions that give one answer to all
// writes. Calling any other method panics.
type cluster struct {
	routing.Directory
	routing.Partitions
	location object.Location
	result   *command.Result
	err      error
	writes   int
}

func (c *cluster) Lookup(object.ID) (catalog.LocationInfo, bool) {
	return catalog.LocationInfo{Location: c.location, Cached: true}, true
}

func (c *cluster) Learn([]command.Redirect) {}

func (c *cluster) Write(context.Context, object.PartitionID, *command.Write) (*command.Result, error) {
	c.writes++
	return c.result, c.err
}

type emptyCatalog struct{}

func (emptyCatalog) Catalog() *catalog.Snapshot          { return &catalog.Snapshot{} }
func (emptyCatalog) RefreshPlaces(context.Context) error { return nil }
func (emptyCatalog) AwaitInstalled(context.Context)      {}

var table = &catalog.Table{ID: 1, Name: "t"}

func (c *cluster) router() *routing.Router {
	return routing.New(routing.Config{
		Logger: slog.New(slog.DiscardHandler), Rand: func() uint64 { return 0 },
	}, emptyCatalog{}, c, c)
}

func sqlState(err error) string {
	if e := pgerror.As(err); e != nil {
		return string(e.Code)
	}
	return ""
}

func TestTrackerFollowsRedirectsUntilMaxRounds(t *testing.T) {
	bubble.Test(t, testTrackerFollowsRedirectsUntilMaxRounds)
}

func testTrackerFollowsRedirectsUntilMaxRounds(t *testing.T) {
	ctx, id := t.Context(), object.NewID(table.ID, []byte{1})
	c := &cluster{location: object.Location{Partition: 1, Version: 1}}
	var tr routing.Tracker
	if err := tr.Begin(ctx, c.router(), nil, nil, table, []object.ID{id}); err != nil {
		t.Fatal(err)
	}
	for round, at := 1, c.location; ; round++ {
		if err := tr.Locate(ctx); err != nil {
			t.Fatal(err)
		}
		batches, err := tr.Batches(ctx, nil, routing.MaxReadTargets())
		if err != nil || len(batches) != 1 || batches[0].Partition != at.Partition {
			t.Fatalf("round %d: got batches %v and error %v, want one batch for partition %d", round, batches, err, at.Partition)
		}
		at = object.Location{Partition: at.Partition + 1, Version: at.Version + 1}
		tr.HandleRejection(batches[0], &command.Rejection{Reason: command.WrongPartition, Objects: []command.Redirect{{ID: id, Location: at}}})
		err = tr.NextRound(ctx)
		if round > retry.Rounds {
			if !routing.IsSerializationFailure(err) {
				t.Fatalf("round %d: got %v, want SQLSTATE 40001", round, err)
			}
			return
		}
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
}

func TestWriteErrorsShowWhetherTheWriteTookEffect(t *testing.T) {
	bubble.Test(t, testWriteErrorsShowWhetherTheWriteTookEffect)
}

func testWriteErrorsShowWhetherTheWriteTookEffect(t *testing.T) {
	rejected := func(reason command.RejectionReason) *command.Result {
		return &command.Result{Rejection: &command.Rejection{Reason: reason}}
	}
	for name, test := range map[string]struct {
		cluster cluster
		state   string
		retried bool
	}{
		"always busy":   {cluster{result: rejected(command.Busy)}, "40001", true},
		"always locked": {cluster{result: rejected(command.Locked)}, "40001", true},
		"expired":       {cluster{result: rejected(command.Expired)}, "40003", false},
		"no answer":     {cluster{err: errors.New("connection reset")}, "40003", false},
		"no leader":     {cluster{err: pgerror.New(pgerror.CannotConnectNow, "no leader")}, "57P03", false},
	} {
		c := &test.cluster
		_, err := c.router().Write(t.Context(), 1, table, &command.Write{}, nil)
		if sqlState(err) != test.state || (c.writes > 1) != test.retried {
			t.Errorf("%s: got %v after %d writes, want SQLSTATE %s", name, err, c.writes, test.state)
		}
	}
	c := &cluster{result: rejected(command.SchemaOld)}
	if _, err := c.router().Write(t.Context(), 1, table, &command.Write{}, nil); !errors.Is(err, routing.ErrReplan) {
		t.Errorf("old descriptor: got %v, want ErrReplan", err)
	}
}

// splittingCluster is a catalog and a directory in which partition 1 has given its slots to partition 2. The catalog
// shows that only after some refreshes.
type splittingCluster struct {
	emptyCatalog
	routing.Directory
	refreshesLeft int
}

func (c *splittingCluster) Catalog() *catalog.Snapshot {
	snap := &catalog.Snapshot{Partitions: []catalog.Partition{{ID: 1}, {ID: 2}}}
	if c.refreshesLeft > 0 {
		snap.Partitions, snap.Cluster.SlotSplit = snap.Partitions[:1], &catalog.SlotSplit{Source: 1, New: 2, Phase: catalog.SplitCopying}
	}
	snap.Slots = slices.Repeat([]object.Location{{Partition: snap.Layout(), Version: 1}}, object.NumHashSlots)
	return snap
}

func (c *splittingCluster) RefreshPlaces(context.Context) error {
	c.refreshesLeft--
	return nil
}

func (*splittingCluster) Lookup(object.ID) (catalog.LocationInfo, bool) {
	return catalog.LocationInfo{}, false
}

func (*splittingCluster) Learn([]command.Redirect) {}

func (*splittingCluster) Confirm(_ context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	return make([]catalog.LocationInfo, len(ids)), nil
}

// Between the switch of a slot split and its publication, requests wait for up to the retry budget.
func TestRequestsWaitForNewPartition(t *testing.T) {
	bubble.Test(t, testRequestsWaitForNewPartition)
}

func testRequestsWaitForNewPartition(t *testing.T) {
	ctx, static := t.Context(), &catalog.Table{ID: 1, Name: "t", Placement: catalog.Placement{Static: true}}
	for refreshes, state := range map[int]string{2 * retry.Rounds: "", 10_000: "40001"} {
		c := &splittingCluster{refreshesLeft: refreshes}
		router := routing.New(routing.Config{Rand: func() uint64 { return 0 }}, c, c, nil)
		var tr routing.Tracker
		err := tr.Begin(ctx, router, nil, nil, static, []object.ID{object.NewID(static.ID, []byte{1})})
		for err == nil {
			if err = tr.Locate(ctx); err != nil || tr.Items[0].Partition == 2 {
				break
			}
			tr.HandleRejection(routing.Batch{Partition: 1, Items: []int{0}}, &command.Rejection{Reason: command.WrongPartition})
			err = tr.NextRound(ctx)
		}
		if sqlState(err) != state {
			t.Errorf("request by key, %d refreshes: %v", refreshes, err)
		}
		c.refreshesLeft = refreshes
		err = router.HandleRejection(ctx, 1, static, &command.Rejection{Reason: command.LayoutOld, Layout: 2}, nil)
		if sqlState(err) != state || errors.Is(err, routing.ErrReplan) != (c.refreshesLeft <= 0) {
			t.Errorf("request for a range, %d refreshes: %v", refreshes, err)
		}
	}
}

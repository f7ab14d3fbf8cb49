package service

import (
	"context"
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// An expensive command waits for the in-flight commands on its own table, but not for those on other tables.
func TestBacklog(t *testing.T) {
	ended, end := context.WithCancel(context.Background())
	end()
	var b lockQueueBacklog
	if err := errors.Join(b.add(ended, 1, maxBacklog/2), b.add(ended, 1, 2*maxBacklog), b.add(ended, 2, maxBacklog)); err != nil {
		t.Fatal(err)
	}
	if err := b.add(ended, 1, minStepCost); !errors.Is(err, context.Canceled) {
		t.Errorf("with a large backlog: %v", err)
	}
	next := make(chan error)
	go func() { next <- b.add(t.Context(), 1, minStepCost) }()
	b.remove(1, 2*maxBacklog)
	if err := <-next; err != nil {
		t.Error(err)
	}
	part := command.TransactionPart{Writes: []*command.Write{{Table: 1}}}
	for name, c := range map[string]struct {
		body command.Body
		want object.TableID
	}{
		"a write":                           {part.Writes[0], 1},
		"a part that waits":                 {&command.Prepare{Wait: true, Part: part}, 1},
		"a part that does not wait":         {&command.Prepare{Part: part}, 0},
		"a part that has locks":             {&command.Prepare{Wait: true, Continues: true, Part: part}, 0},
		"a command that releases the locks": {&command.Finalize{}, 0},
	} {
		if backlogTable(c.body, minStepCost) != c.want || backlogTable(c.body, minStepCost/2) != 0 {
			t.Errorf("%s counts for table %d", name, backlogTable(c.body, minStepCost))
		}
	}
}

// However many ranges a transaction reads or a statement writes, the logged command locks only a few ranges per
// table, which cover all of them.
func TestRangeLocksAreCoalesced(t *testing.T) { bubble.Test(t, testRangeLocksAreCoalesced) }

func testRangeLocksAreCoalesced(t *testing.T) {
	var part command.TransactionPart
	for i := range 10000 {
		id := object.NewID(TestTable+object.TableID(i%2), []byte(IDOf(2*i).Key()))
		part.Ranges = append(part.Ranges, command.ReadRange{Table: id.Table(), Spans: []command.Span{{Start: id, End: id + "\x00"}}})
	}
	r, _ := NewCluster(t, New, 1, nil)[0].Service.replica(TestPartition)
	v, err := newEvaluation(t.Context(), r, &command.Prepare{Participants: []object.PartitionID{TestPartition}, Part: part}, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer v.close()
	body, _ := v.next(1)
	locked := body.Part.Ranges
	if len(locked) != 2 || len(locked[0].Spans)+len(locked[1].Spans) > 2*maxLockedSpans {
		t.Fatalf("%d ranges are locked", len(locked))
	}
	for i, r := range part.Ranges {
		if l := locked[i%2]; l.Table != r.Table || !command.SpanSet(l.Spans).Has(r.Spans[0].Start) {
			t.Fatalf("range %d is not locked", i)
		}
	}
}

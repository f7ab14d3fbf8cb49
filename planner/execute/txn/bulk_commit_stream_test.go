package txn

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/spilled"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

func TestBulkLoadPausesForOtherClients(t *testing.T) {
	const batch = 10 * time.Millisecond
	for _, c := range []struct {
		name       string
		statements uint64 // of other clients, per sample
		revision   object.Revision
		want       time.Duration
	}{
		{"an idle cluster", 0, 0, 2 * batch},
		{"a busy cluster", 100, 0, (2 + loadPause) * batch},
		{"existing rows", 100, 7, 2 * batch},
	} {
		synctest.Test(t, func(t *testing.T) {
			foreground, count := throttle.New(), uint64(0)
			go foreground.Run(t.Context(), func(context.Context) map[object.NodeID]uint64 {
				count += c.statements
				return map[object.NodeID]uint64{"n1": count}
			})
			foreground.Busy()
			time.Sleep(time.Second)
			stage := withPauses(t.Context(), foreground, func([]command.ParticipantPart) ([]*command.Vote, error) {
				time.Sleep(batch)
				return nil, nil
			})
			began := time.Now()
			for range 2 {
				stage([]command.ParticipantPart{{Part: command.TransactionPart{Effects: []command.Effect{{Revision: c.revision}}}}})
			}
			if took := time.Since(began); took != c.want {
				t.Errorf("with %s, two batches took %v, want %v", c.name, took, c.want)
			}
		})
	}
}

// A write that a partition has rejected is sent again. It must keep its position in the change stream.
func TestRedirectedWriteKeepsItsEffect(t *testing.T) {
	state := txnstate.State{}
	effectOf := func(r spilled.Row) command.Effect {
		o := rwset.ObjectOf(&r)
		return state.Effect(&o, command.Target{ID: r.ID, Version: r.At.Version}, true)
	}
	for _, row := range [][]byte{[]byte("new"), nil} {
		first := effectOf(spilled.Row{ID: "id", At: object.Location{Partition: 2, Version: 3}, Row: row, Revision: 5, Seq: 7})
		if again := effectOf(rowOfEffect(2, &first)); first.Order != 7 || !reflect.DeepEqual(again, first) {
			t.Errorf("the write was sent as %+v and then as %+v; want the same effect, with the order 7", first, again)
		}
	}
}

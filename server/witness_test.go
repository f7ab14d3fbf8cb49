package server

import (
	"errors"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server/membership"
)

// Node a shares Raft groups with b and c, but not with d.
func TestWitnessExchangeSchedule(t *testing.T) {
	record := &catalog.Cluster{RaftGroups: []catalog.RaftGroup{
		{ID: 0, Replicas: []catalog.Replica{{Node: "b"}, {Node: "d"}}},
		{ID: 1, Replicas: []catalog.Replica{{Node: "a"}, {Node: "b"}}},
		{ID: 2, Replicas: []catalog.Replica{{Node: "a"}, {Node: "c", State: catalog.ReplicaAdding}}},
	}}
	now, failure := time.Now(), errors.New("unreachable")
	for name, c := range map[string]struct {
		change func(w *historyWitness)
		want   bool // whether d is due
	}{
		"all neighbors respond":     {func(*historyWitness) {}, false},
		"the slow interval is over": {func(w *historyWitness) { w.recordExchange("d", now.Add(-slowWitnessInterval), nil) }, true},
		"the last exchange failed":  {func(w *historyWitness) { w.recordExchange("d", now, failure) }, true},
		"the peer is not admitted":  {func(w *historyWitness) { w.admitted.Delete(object.NodeID("d")) }, true},
		"a neighbor has failed":     {func(w *historyWitness) { w.recordExchange("b", now, failure) }, true},
		"a neighbor hangs":          {func(w *historyWitness) { w.recordExchange("c", now.Add(-2*neighborTimeout), nil) }, true},
	} {
		w := &historyWitness{self: "a", members: membership.NewList("a", record), exchanged: make(map[object.NodeID]time.Time)}
		for _, peer := range []object.NodeID{"b", "c", "d"} {
			w.admitted.Store(peer, true)
			w.recordExchange(peer, now.Add(-witnessInterval), nil)
		}
		c.change(w)
		if !w.isDue("b", now) || !w.isDue("c", now) {
			t.Errorf("%s: a neighbor is not due", name)
		}
		if got := w.isDue("d", now); got != c.want {
			t.Errorf("%s: d is due: %t, want %t", name, got, c.want)
		}
	}
}

func TestDetectsForgottenWrites(t *testing.T) {
	history := []historyPosition{{"dir", 5, "five", 10}, {"dir", 6, "six", 3}, {"dir", 7, "seven", 0}}
	for name, c := range map[string]struct {
		seen historyPosition
		want bool
	}{
		"nothing was seen":                {historyPosition{}, false},
		"the current start":               {historyPosition{"dir", 7, "seven", 0}, false},
		"the end of an earlier start":     {historyPosition{"dir", 6, "six", 3}, false},
		"the middle of an earlier start":  {historyPosition{"dir", 5, "five", 4}, false},
		"a start before the history":      {historyPosition{"dir", 4, "four", 99}, false},
		"a member that this one replaces": {historyPosition{"other", 9, "nine", 1}, false},
		"progress that the copy lacks":    {historyPosition{"dir", 6, "six", 4}, true},
		"a start with the same number":    {historyPosition{"dir", 7, "other", 0}, true},
		"a later start":                   {historyPosition{"dir", 9, "nine", 0}, true},
	} {
		if got := hasForgotten(history, c.seen); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

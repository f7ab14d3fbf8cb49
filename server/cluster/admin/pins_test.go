package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// watchedRecord calls onPoll whenever a statement looks for the end of its move.
type watchedRecord struct {
	*fakeRecord
	onPoll func()
}

func (r watchedRecord) Catalog() *catalog.Snapshot {
	r.onPoll()
	return &r.snap
}

func describePins(pins []catalog.NodePin) string {
	var list []string
	for _, p := range pins {
		list = append(list, fmt.Sprintf("{%d %s %t}", p.Database, p.Node, p.Moving))
	}
	return fmt.Sprint(list)
}

func TestMoveDatabase(t *testing.T) {
	const unchanged = "[{0 n1 false}]"
	for name, test := range map[string]struct {
		node           object.NodeID
		before, during func(*catalog.Snapshot)
		interruption   string // a SQLSTATE
		want, pins     string
	}{
		"arrival":  {node: "n2", during: func(s *catalog.Snapshot) { s.Cluster.DatabasePins[0].Moving = false }, pins: "[{0 n2 false}]"},
		"failure":  {node: "n2", during: func(s *catalog.Snapshot) { s.Cluster.Unpin(catalog.NodePin{Database: 0}) }, want: "was canceled", pins: "[]"},
		"cancel":   {node: "n2", interruption: pgerror.QueryCanceled, want: "57014", pins: unchanged},
		"shutdown": {node: "n2", interruption: pgerror.AdminShutdown, want: "40003", pins: "[{0 n2 true}]"},
		"unknown":  {node: "n9", want: "42704", pins: unchanged},
		"silent":   {node: "n4", want: "does not respond", pins: unchanged},
		"draining": {node: "n2", before: func(s *catalog.Snapshot) { s.Cluster.Nodes[1].State = catalog.NodeDraining }, want: "draining", pins: unchanged},
		"paused":   {node: "n2", before: func(s *catalog.Snapshot) { s.Cluster.Settings.AllocatorPaused = true }, want: "paused", pins: unchanged},
		"region": {
			node: "n2", before: func(s *catalog.Snapshot) { s.Partitions[0].Require = map[string]string{"region": "eu"} }, want: "region=eu", pins: unchanged,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			a, r := newAdmin(4)
			r.snap.Slots, r.snap.Cluster.DatabasePins = []object.Location{{Partition: 1}}, []catalog.NodePin{{Node: "n1"}}
			a.Ping = func(_ context.Context, node object.NodeID) error {
				return map[object.NodeID]error{"n4": errors.New("silent")}[node]
			}
			a.Record = watchedRecord{r, func() {
				if test.during != nil {
					test.during(&r.snap)
				} else {
					cancel(pgerror.New(test.interruption, "interrupted"))
				}
			}}
			if test.before != nil {
				test.before(&r.snap)
			}
			got := outcome(nil, a.MoveDatabase(ctx, 0, test.node))
			if pins := describePins(r.snap.Cluster.DatabasePins); !strings.Contains(got, test.want) || (got == "") != (test.want == "") || pins != test.pins {
				t.Errorf("%s: got %q and the pins %s, want %q and %s", name, got, pins, test.want, test.pins)
			}
		})
	}
}

func TestMoveGroup(t *testing.T) {
	const withdrawn = "[{0  false}]"
	lead := func(s *catalog.Snapshot) { s.Cluster.GroupPins[0].Moving = false }
	for name, test := range map[string]struct {
		key            string
		before, during func(*catalog.Snapshot)
		want, pins     string
	}{
		"arrival":           {during: func(s *catalog.Snapshot) { lead(s); s.Cluster.GroupPins[0].Arrived = true }, pins: "[{0 n2 false}]"},
		"cancel":            {during: func(*catalog.Snapshot) {}, want: "57014", pins: withdrawn},
		"cancel with rows":  {during: lead, want: "40003", pins: withdrawn},
		"dropped":           {before: func(s *catalog.Snapshot) { s.Groups.Delete(1) }, want: "42704", pins: "[]"},
		"long key":          {key: strings.Repeat("x", maxPinnedKey+1), want: "54000", pins: "[]"},
		"table requirement": {before: func(s *catalog.Snapshot) { s.Groups.Get(1).Rules.Require = map[string]string{"disk": "ssd"} }, want: "55000", pins: "[]"},
		"node labels":       {before: func(s *catalog.Snapshot) { s.Partitions[0].Require = map[string]string{"disk": "ssd"} }, want: "55000", pins: "[]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			a, r := newAdmin(3)
			r.snap.Cluster.Version = format.Version
			r.snap.Groups.Set(1, &catalog.Table{})
			a.Ping = func(context.Context, object.NodeID) error { return nil }
			a.Record = watchedRecord{r, func() {
				if len(r.snap.Cluster.GroupPins) > 0 {
					test.during(&r.snap)
					cancel(pgerror.New(pgerror.QueryCanceled, "interrupted"))
				}
			}}
			if test.before != nil {
				test.before(&r.snap)
			}
			got := outcome(nil, a.MoveGroup(ctx, object.NewID(1, []byte(test.key)), "n2"))
			if pins := describePins(r.snap.Cluster.GroupPins); !strings.Contains(got, test.want) || (got == "") != (test.want == "") || pins != test.pins {
				t.Errorf("%s: got %q and the pins %s, want %q and %s", name, got, pins, test.want, test.pins)
			}
		})
	}
}

func TestGiveNode(t *testing.T) {
	a, r := newAdmin(5)
	c := &r.snap.Cluster
	c.Version = format.Version
	r.snap.Groups.Set(1, &catalog.Table{})
	c.Nodes[0].Labels = map[string]string{"region": "us"}
	for i := 1; i < len(c.Nodes); i++ {
		c.Nodes[i].Labels = map[string]string{"region": "eu"}
	}
	r.snap.Partitions[0].Require = c.Nodes[1].Labels
	a.Ping = func(_ context.Context, node object.NodeID) error {
		return map[object.NodeID]error{"n5": errors.New("silent")}[node]
	}
	c.SetPin(catalog.NewGroupPin(object.NewID(1, []byte("user's")), "n2"))
	for _, step := range []struct {
		group string
		node  object.NodeID
		want  string // a part of the error, or the placement group's node
	}{
		{"a", "n9", "42704"}, {"a", "n1", "labels that the node lacks"}, {"a", "n5", "does not respond"}, {"a", "n2", "has the node"},
		{"user's", "n3", "n2"}, {"a", "", "n4"}, {"a", "n3", "n3"}, {"b", "", "n4"}, {"c", "", "no free node"}, {"c", "n5", "last free node"},
	} {
		group, before := object.NewID(1, []byte(step.group)), describePins(c.GroupPins)
		got := outcome(nil, a.GiveNode(t.Context(), group, step.node))
		if after := describePins(c.GroupPins); got == "" {
			got = string(c.GroupPin(group).Node)
		} else if after != before {
			t.Errorf("%+v has failed, but has changed the pins from %s to %s", step, before, after)
		}
		if !strings.Contains(got, step.want) {
			t.Errorf("%+v: got %q", step, got)
		}
	}
}

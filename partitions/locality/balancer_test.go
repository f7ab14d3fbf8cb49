package locality

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// even is a window of seconds in which all was alike: commands of a, b and c in each.
func even(seconds int, a, b, c uint64) trafficWindow {
	var w trafficWindow
	for range seconds {
		w = append(w, oneSecond(a, b, c))
	}
	return w
}

func oneSecond(a, b, c uint64) trafficSample {
	return trafficSample{took: time.Second, counts: []nodeCount{{"a", a}, {"b", b}, {"c", c}}}
}

// a leads, b and c follow; each case changes one thing about a group that should go to b.
func TestLocalityTransferDecision(t *testing.T) {
	now := time.Unix(1000, 0)
	for name, test := range map[string]struct {
		change func(o *transferInputs)
		goes   object.NodeID
	}{
		"most come from b":         {func(*transferInputs) {}, "b"},
		"all come from b":          {func(o *transferInputs) { o.window = even(3, 0, 300, 0) }, "b"},
		"exactly two thirds":       {func(o *transferInputs) { o.window = even(3, 100, 200, 0) }, "b"},
		"less than two thirds":     {func(o *transferInputs) { o.window = even(3, 101, 200, 0) }, ""},
		"evenly from all nodes":    {func(o *transferInputs) { o.window = even(3, 100, 100, 100) }, ""},
		"from the leader's node":   {func(o *transferInputs) { o.window = even(3, 300, 0, 0) }, ""},
		"no traffic":               {func(o *transferInputs) { o.window = even(3, 0, 0, 0) }, ""},
		"just often enough":        {func(o *transferInputs) { o.window = even(3, 0, minRate, 0) }, "b"},
		"too seldom":               {func(o *transferInputs) { o.window = even(3, 0, minRate-1, 0) }, ""},
		"observed too briefly":     {func(o *transferInputs) { o.window = even(2, 0, 300, 0) }, ""},
		"nothing seen":             {func(o *transferInputs) { o.window = nil }, ""},
		"a burst":                  {func(o *transferInputs) { o.window[0], o.window[1] = oneSecond(9, 5, 0), oneSecond(0, 9999, 0) }, ""},
		"a second without traffic": {func(o *transferInputs) { o.window[1] = oneSecond(0, 0, 0) }, "b"},
		"led long enough":          {func(o *transferInputs) { o.since = now.Add(-minTenure) }, "b"},
		"led too briefly":          {func(o *transferInputs) { o.since = now.Add(1 - minTenure) }, ""},
		"transferred recently": {func(o *transferInputs) {
			o.cooldown = transferCooldown{now.Add(-time.Minute), pauseOf(2 * time.Minute)}
		}, ""},
		"transferred long ago":                  {func(o *transferInputs) { o.cooldown = transferCooldown{now.Add(-time.Minute), pauseOf(time.Minute)} }, "b"},
		"b does not vote":                       {func(o *transferInputs) { o.status.Replicas[1].Voter = false }, ""},
		"b has no replica":                      {func(o *transferInputs) { o.status.Replicas[1].Node = "d" }, ""},
		"b is not known to be alive":            {func(o *transferInputs) { o.status.Replicas[1].LastContact = time.Time{} }, ""},
		"b is unresponsive":                     {func(o *transferInputs) { o.status.Replicas[1].LastContact = now.Add(-maxAckAge - 1) }, ""},
		"b acknowledged after the current time": {func(o *transferInputs) { o.status.Replicas[1].LastContact = now.Add(1) }, "b"},
		"b is a little behind":                  {func(o *transferInputs) { o.status.Replicas[1].Match -= lagAllowance }, "b"},
		"b is behind":                           {func(o *transferInputs) { o.status.Replicas[1].Match -= lagAllowance + 1 }, ""},
		"b is behind briefly":                   {func(o *transferInputs) { o.newEntries, o.status.Replicas[1].Match = 4000, 600 }, "b"},
		"b is behind for longer":                {func(o *transferInputs) { o.newEntries, o.status.Replicas[1].Match = 4000, 599 }, ""},
		"too many nodes to tell apart":          {func(o *transferInputs) { o.window = trafficWindow{{3 * time.Second, []nodeCount{{"", 900}}}} }, ""},
	} {
		o := transferInputs{self: "a", now: now, since: now.Add(-time.Minute), window: even(3, 20, 200, 20),
			status: statusOf("a", 1, now, "b", "c")}
		test.change(&o)
		p, hands := chooseTransfer(o)
		if hands != (test.goes != "") || hands && p.node != test.goes {
			t.Errorf("%s: leadership goes to %q (%v), want %q", name, p.node, hands, test.goes)
		}
	}
}

// statusOf is the status of a leader whose followers have everything.
func statusOf(self object.NodeID, term uint64, now time.Time, followers ...object.NodeID) replication.Status {
	s := replication.Status{Role: replication.Role{Leading: true, Leader: self, Term: term}, LastIndex: 1000}
	s.Replicas = []replication.Replica{{Node: self, Voter: true}}
	for _, f := range followers {
		s.Replicas = append(s.Replicas, replication.Replica{Node: f, Voter: true, LastContact: now, Match: 1000})
	}
	return s
}

func TestLocalitySlidingWindow(t *testing.T) {
	var w trafficWindow
	for i := range 10 {
		w = w.with(trafficSample{took: time.Second, counts: []nodeCount{{"a", uint64(i)}, {"b", 1}}})
	}
	if len(w) != 3 || w.took() != windowLength {
		t.Fatalf("%d seconds, %s", len(w), w.took())
	}
	if p := w.busiestNode(); p.node != "a" || p.share != 24.0/27 || p.perSecond != 8 {
		t.Errorf("%+v", p)
	}
	w = w.with(trafficSample{took: 500 * time.Millisecond})
	if len(w) != 4 { // three of them are not enough
		t.Errorf("%d seconds", len(w))
	}
}

func TestLocalityCooldown(t *testing.T) {
	var c transferCooldown
	now := time.Unix(1000, 0)
	if !c.over(now) {
		t.Error("the first transfer had to wait")
	}
	for _, pause := range []time.Duration{30, 60, 120, 240, 300, 300} {
		c.begin(now)
		now = now.Add(pause*time.Second - 1)
		if c.over(now) {
			t.Fatalf("the cooldown ended before %d s", pause)
		}
		if now = now.Add(1); !c.over(now) {
			t.Fatalf("not over after %d s", pause)
		}
	}
	now = c.last.Add(cooldownResetAfter)
	if c.begin(now); c.pause.Last() != minCooldown {
		t.Errorf("%s after a long time", c.pause.Last())
	}
}

func TestLocalityOrigins(t *testing.T) {
	var o Counters
	var all sync.WaitGroup
	const each = 1000
	for g := range 4 {
		all.Go(func() {
			for i := range each * (maxOrigins + 2) {
				o.Record(object.NodeID(fmt.Sprintf("n%d", (i+g)%(maxOrigins+2))))
			}
		})
	}
	all.Wait()
	counts := o.take()
	if len(counts) != maxOrigins+1 || counts[0] != (nodeCount{"", 2 * 4 * each}) {
		t.Fatalf("%d counts, %v", len(counts), counts[0])
	}
	for _, c := range counts[1:] {
		if c.n != 4*each {
			t.Errorf("%v", c)
		}
	}
	for _, c := range o.take() {
		if c.n != 0 {
			t.Errorf("counted twice: %v", c)
		}
	}
	o.Record("n1")
	o.reset()
	if counts := o.take(); len(counts) != 1 || counts[0].n != 0 {
		t.Errorf("remembered: %v", counts)
	}
}

// What a command pays, beside what a plain counter costs.
func BenchmarkLocalityNote(b *testing.B) {
	b.Run("plain", func(b *testing.B) {
		var n atomic.Uint64
		for b.Loop() {
			n.Add(1)
		}
	})
	var o Counters
	for _, n := range []object.NodeID{"node-1", "node-2", "node-3"} {
		o.Record(n)
	}
	for _, n := range []object.NodeID{"node-1", "node-3"} {
		b.Run(string(n), func(b *testing.B) {
			for b.Loop() {
				o.Record(n)
			}
		})
	}
}

// fakeGroup is one node's replica of a group.
type fakeGroup struct {
	self   object.NodeID
	now    func() time.Time
	others []object.NodeID
	term   atomic.Uint64 // that this node leads; 0 for none
	calls  atomic.Int32
	hand   func(ctx context.Context, to object.NodeID) error
}

func (g *fakeGroup) Role() replication.Role {
	term := g.term.Load()
	return replication.Role{Leading: term != 0, Term: term}
}

func (g *fakeGroup) Status() replication.Status {
	return statusOf(g.self, g.term.Load(), g.now(), g.others...)
}

func (g *fakeGroup) TransferLeadership(ctx context.Context, to object.NodeID) error {
	g.calls.Add(1)
	return g.hand(ctx, to)
}

// bench is a locality with one group that this node, a, leads.
type bench struct {
	*Balancer
	g    *fakeGroup
	o    *Counters
	t    *rowlocks.Table
	time time.Time
	out  bytes.Buffer
}

func newBench(hand func(context.Context, object.NodeID) error) *bench {
	b := &bench{time: time.Unix(1000, 0), t: new(rowlocks.Table)}
	b.g = &fakeGroup{self: "a", others: []object.NodeID{"b", "c"}, now: func() time.Time { return b.time }, hand: hand}
	b.g.term.Store(1)
	b.Balancer = NewBalancer(Config{Self: "a", Logger: slog.New(slog.NewTextHandler(&b.out, nil))})
	b.o = b.Add(7, b.g, b.t)
	return b
}

// pass lets seconds go by, with so many commands of a and b in each.
func (b *bench) pass(seconds, fromA, fromB int) {
	for range seconds {
		for range fromA {
			b.o.Record("a")
		}
		for range fromB {
			b.o.Record("b")
		}
		b.time = b.time.Add(time.Second)
		b.Tick(b.time)
		synctest.Wait()
	}
}

func (b *bench) calls(t *testing.T, want int32, when string) {
	t.Helper()
	if got := b.g.calls.Load(); got != want {
		t.Fatalf("%s: leadership was transferred %d times, want %d", when, got, want)
	}
}

func TestLocalityTransfersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b *bench
		b = newBench(func(_ context.Context, to object.NodeID) error {
			if to != "b" {
				t.Errorf("to %s", to)
			}
			b.g.term.Store(0)
			return nil
		})
		defer b.Close()
		if b.Add(7, b.g, b.t) != b.o {
			t.Error("a re-added Raft group has different origins")
		}
		b.pass(20, 60, 40)
		b.calls(t, 0, "both send")
		b.pass(2, 10, 100)
		b.calls(t, 0, "too early")
		b.pass(2, 10, 100)
		b.calls(t, 1, "b sends")
		b.pass(20, 10, 100)
		b.calls(t, 1, "b leads")
		b.Close()
		out := b.out.String()
		if strings.Count(out, "\n") != 1 || !strings.Contains(out, "level=INFO") || !strings.Contains(out, "group=7 to=b share=0.") {
			t.Errorf("logged: %s", out)
		}
	})
}

// Leadership stays while transactions have locks, which would be lost.
func TestLocalityWaitsForLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(func(context.Context, object.NodeID) error { return nil })
		defer b.Close()
		long := &rowlocks.Request{Owner: object.TransactionID{Node: "b", Sequence: 1}, Mode: command.ForUpdate, IDs: []object.ID{"x"}}
		b.t.Acquire(long)
		b.pass(6, 0, 100)
		time.Sleep(LockDrainTimeout)
		b.calls(t, 0, "a transaction has locks")
		b.pass(30, 0, 100)
		time.Sleep(LockDrainTimeout / 2)
		b.t.Release(long.Owner)
		synctest.Wait()
		b.calls(t, 1, "the transaction ended in time")
	})
}

func TestLocalityResetsCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(func(context.Context, object.NodeID) error { return nil })
		defer b.Close()
		b.pass(5, 0, 100)
		b.calls(t, 0, "the node has just begun to lead")
		b.g.term.Store(5)
		b.pass(5, 0, 100)
		b.calls(t, 0, "the node leads again")
		b.time = b.time.Add(10 * time.Second)
		b.pass(3, 0, 100) // the first one comes late
		b.calls(t, 0, "the node was suspended")
		b.pass(1, 0, 100)
		b.calls(t, 1, "it goes on")
	})
}

// One that fails is not tried again for a while, and for longer each time.
func TestLocalityBacksOffAfterFailedTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(func(context.Context, object.NodeID) error { return errors.New("it does not want to") })
		b.pass(6, 0, 100)
		b.calls(t, 1, "first")
		for i, pause := range []int{30, 60, 120, 240, 300, 300} {
			b.pass(pause-1, 0, 100)
			b.calls(t, int32(i+1), "during the backoff")
			b.pass(1, 0, 100)
			b.calls(t, int32(i+2), "after the backoff")
		}
		b.Close()
		if out := b.out.String(); strings.Count(out, "it does not want to") != 7 {
			t.Errorf("logged: %s", out)
		}
	})
}

// There is one hand-over of a group at a time; it has a limit, and ends with Close,
// after which there is none.
func TestLocalityHungTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(func(ctx context.Context, _ object.NodeID) error {
			<-ctx.Done()
			return ctx.Err()
		})
		b.pass(100, 0, 100) // the clock of the limit stands still
		b.calls(t, 1, "a transfer is in flight")
		time.Sleep(leaderTransferTimeout)
		synctest.Wait()
		b.pass(1, 0, 100)
		b.calls(t, 2, "the timeout has expired")
		began := time.Now()
		b.Close()
		b.Close()
		if time.Since(began) != 0 {
			t.Error("Close waited for the transfer timeout")
		}
		b.pass(1000, 0, 100)
		b.calls(t, 2, "closed")
	})
}

// pauseOf returns a backoff whose last delay is d.
func pauseOf(d time.Duration) (e backoff.Exponential) {
	e.Next(d, d)
	return e
}

package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

type handler = func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error)

// network delivers calls in memory between nodes that are not disconnected. If fail is not 0, every fail-th
// response is lost.
type network struct {
	mu       sync.Mutex // guards the fields below
	handlers map[object.NodeID]handler
	cut      map[object.NodeID]bool
	fail     int
	calls    int
	ended    map[uint32]bool
}

func (n *network) setCut(node object.NodeID, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[node] = cut
}

func (n *network) hasEnded(pid uint32) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ended[pid]
}

type testTransport struct {
	n    *network
	node object.NodeID
}

func (t testTransport) Node() object.NodeID { return t.node }

func (t testTransport) Handle(_ uint16, h handler) { t.n.handlers[t.node] = h }

func (t testTransport) Call(ctx context.Context, to object.NodeID, _ uint16, req []byte) ([]byte, error) {
	t.n.mu.Lock()
	t.n.calls++
	h, cut, lost := t.n.handlers[to], t.n.cut[to], t.n.fail > 0 && t.n.calls%t.n.fail == 0
	t.n.mu.Unlock()
	if cut {
		return nil, transport.ErrUnreachable
	}
	answer, err := h(ctx, t.node, req)
	if lost {
		return nil, transport.ErrInterrupted
	}
	return answer, err
}

func start(t *testing.T, nodes ...object.NodeID) (*network, map[object.NodeID]*Broker) {
	t.Helper()
	n := &network{handlers: make(map[object.NodeID]handler), cut: make(map[object.NodeID]bool), ended: make(map[uint32]bool)}
	all := make(map[object.NodeID]*Broker)
	for _, node := range nodes {
		c, err := New(Config{Transport: testTransport{n, node}, Incarnation: 1, Nodes: nodes, Terminate: func(pid uint32, _ *pgerror.Error) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.ended[pid] = true
		}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		all[node] = c
	}
	return n, all
}

// take waits for count notifications and returns their payloads.
func take(t *testing.T, l *Listener, count int) (list []string) {
	t.Helper()
	poll.NoError(t, "all notifications arrive", func() error {
		l.Take(func(n Notification) { list = append(list, n.Payload) })
		if len(list) < count {
			return fmt.Errorf("%d of %d arrived", len(list), count)
		}
		return nil
	})
	return list
}

// Sessions on all nodes receive each notification exactly once and in order, even if responses between nodes are
// lost.
func TestOrder(t *testing.T) {
	n, all := start(t, "n1", "n2", "n3")
	n.fail = 3
	var listeners []*Listener
	for i, node := range []object.NodeID{"n1", "n2", "n3"} {
		l := all[node].Open(uint32(i+1), 0, nil, func() {})
		defer l.Close()
		l.Listen("c")
		listeners = append(listeners, l)
	}
	var want []string
	for i := range 50 {
		text := fmt.Sprint(i)
		want = append(want, text, text+"b")
		all["n1"].Send([]Notification{{Channel: "c", Payload: text}, {Channel: "d", Payload: text}, {Channel: "c", Payload: text + "b"}})
	}
	for i, l := range listeners {
		if got := take(t, l, len(want)); strings.Join(got, " ") != strings.Join(want, " ") {
			t.Errorf("listener %d: %v", i, got)
		}
	}
}

// A disconnected node receives the missed notifications after it reconnects. If it has missed too many, its
// listening sessions are terminated.
func TestDisconnectedNodeCatchesUp(t *testing.T) {
	n, all := start(t, "n1", "n2")
	l := all["n2"].Open(2, 0, nil, func() {})
	defer l.Close()
	l.Listen("c")
	all["n1"].Send([]Notification{{Channel: "c", Payload: "before"}})
	n.setCut("n2", true)
	all["n1"].Send([]Notification{{Channel: "c", Payload: "meanwhile"}})
	n.setCut("n2", false)
	if got := take(t, l, 2); strings.Join(got, " ") != "before meanwhile" {
		t.Errorf("got %v", got)
	}
	n.setCut("n2", true)
	large := Notification{Channel: "c", Payload: strings.Repeat("x", 8000)}
	all["n1"].queueLimit = 1 << 20
	for range all["n1"].queueLimit/8000 + 2 {
		all["n1"].Send([]Notification{large})
	}
	n.setCut("n2", false)
	all["n1"].Send([]Notification{{Channel: "c", Payload: "after"}})
	poll.Until(t, "the session that missed notifications is terminated", func() bool { return n.hasEnded(2) })
}

// Concurrent senders that together exceed the queue limit wait for each other, so that no listener misses a
// notification.
func TestSendersGetBackpressure(t *testing.T) {
	n, all := start(t, "n1", "n2")
	all["n1"].queueLimit = 1 << 20
	l := all["n2"].Open(2, 0, nil, func() {})
	defer l.Close()
	l.Listen("c")
	var loud []Notification
	for i := range 100 {
		loud = append(loud, Notification{Channel: "d", Payload: fmt.Sprint(i, strings.Repeat("x", 7900))})
	}
	var senders sync.WaitGroup
	for range 4 {
		senders.Go(func() { all["n1"].Send(loud) })
	}
	senders.Wait()
	all["n1"].Send([]Notification{{Channel: "c", Payload: "after"}})
	if got := take(t, l, 1); got[0] != "after" {
		t.Errorf("got %v", got)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ended[2] {
		t.Error("a session that listens on another channel was terminated")
	}
}

// The number of channels that a session can listen on is limited by its memory account. Other sessions still
// receive their notifications when memory is exhausted.
func TestChannelMemoryAccounting(t *testing.T) {
	n, all := start(t, "n1")
	budget := memory.New(memory.Config{Bytes: 2 << 20})
	greedy := all["n1"].Open(1, 0, budget.Open(), func() {})
	for i := 0; !n.hasEnded(1); i++ {
		if greedy.Listen(fmt.Sprint(i)); i > 1<<20 {
			t.Fatal("a session listens to a million channels")
		}
	}
	l := all["n1"].Open(2, 0, budget.Open(), func() {})
	l.Listen("c")
	l.Listen("d")
	l.Listen("c")
	if got := l.Channels(); !slices.Equal(got, []string{"c", "d"}) {
		t.Errorf("channels: %v", got)
	}
	all["n1"].Send([]Notification{{Channel: "c", Payload: "quiet"}})
	if take(t, l, 1); n.hasEnded(2) {
		t.Error("a session that listens on two channels was terminated")
	}
	greedy.Close()
	l.Close()
	if taken := budget.Taken(); taken != 0 {
		t.Errorf("%d bytes are still reserved", taken)
	}
}

// TestEvents checks which events a transaction delivers at commit, given duplicates, savepoints and the limit on
// their number.
func TestEvents(t *testing.T) {
	var e EventBuffer
	add := func(payloads ...string) {
		for _, p := range payloads {
			if err := e.Add(t.Context(), Event{Channel: "c", Payload: p}); err != nil {
				t.Fatal(err)
			}
		}
	}
	add("a", "b", "a")
	e.Savepoint()
	add("c")
	e.Savepoint()
	add("d")
	e.RollbackTo(2)
	add("e")
	e.RollbackTo(1)
	add("f")
	e.Savepoint()
	add("g")
	e.Release(1)
	var got []string
	for _, event := range e.Take() {
		got = append(got, event.Payload)
	}
	if strings.Join(got, "") != "abfg" {
		t.Errorf("got %v", got)
	}
	for i := range maxEvents {
		if e.Add(t.Context(), Event{Channel: "c", Payload: fmt.Sprint(i)}) != nil {
			t.Fatalf("event %d was rejected", i)
		}
	}
	if err := e.Add(t.Context(), Event{Channel: "c"}); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.ProgramLimitExceeded {
		t.Errorf("too many: %v", err)
	}
}

// Notifications that a client has not read remain charged to its memory account. Notifications on different
// channels keep their order.
func TestUnreadNotificationsStayCharged(t *testing.T) {
	_, all := start(t, "n1")
	budget := memory.New(memory.Config{Bytes: 16 << 20})
	l := all["n1"].Open(1, 0, budget.Open(), func() {})
	defer l.Close()
	l.Listen("0")
	l.Listen("1")
	list := make([]Notification, 200)
	for i := range list {
		list[i] = Notification{PID: uint32(i), Channel: fmt.Sprint(i % 2), Payload: strings.Repeat("x", 7000)}
	}
	all["n1"].Send(list)
	var got []Notification
	l.Take(func(n Notification) {
		if got = append(got, n); budget.Taken() < 200*7000 {
			t.Fatalf("%d bytes are reserved", budget.Taken())
		}
	})
	if !slices.Equal(got, list) || budget.Taken() >= 200*7000 {
		t.Errorf("%d notifications arrived, and %d bytes are still reserved", len(got), budget.Taken())
	}
}

// The cost of delivery grows with the sum of the numbers of notifications and listeners, not with their product.
func TestListenersShareNotifications(t *testing.T) {
	const listeners = 100
	_, all := start(t, "n1")
	for pid := range uint32(listeners) {
		l := all["n1"].Open(pid, 0, nil, func() {})
		defer l.Close()
		l.Listen("c")
	}
	list := slices.Repeat([]Notification{{Channel: "c"}}, 1000)
	if n := testing.AllocsPerRun(1, func() { all["n1"].Send(list) }); n > 3*listeners {
		t.Errorf("%v allocations", n)
	}
}

// A node that joins receives the later notifications. If the sender has not learned of it before its sessions began to
// listen, they are terminated.
func TestNodeJoinsAndLeaves(t *testing.T) {
	for _, informed := range [][]object.NodeID{{"n1"}, nil} {
		synctest.Test(t, func(t *testing.T) {
			n, all := start(t, "n1", "n2")
			sender, joiner := all["n1"], all["n2"]
			joiner.cfg.Informed = informed
			l := joiner.Open(2, 0, nil, func() {})
			defer l.Close()
			l.Listen("c")
			sender.SetNodes([]object.NodeID{"n1"})
			sender.Send([]Notification{{Channel: "c", Payload: "missed"}})
			sender.SetNodes([]object.NodeID{"n1", "n2"})
			synctest.Wait()
			if n.ended[2] != (informed == nil) {
				t.Fatalf("informed %v, terminated %t", informed, n.ended[2])
			} else if informed == nil {
				return
			}
			sender.Send([]Notification{{Channel: "c", Payload: "joined"}})
			if got := take(t, l, 1); !slices.Equal(got, []string{"joined"}) {
				t.Errorf("got %v", got)
			}

			n.cut["n2"] = true
			sender.Send([]Notification{{Channel: "c", Payload: "queued"}})
			sender.SetNodes([]object.NodeID{"n1"})
			sender.running.Wait() // it stops retrying
		})
	}
}

func TestOverflowSparesOtherDatabases(t *testing.T) {
	const quiet, loud = 0, 20000
	n, all := start(t, "n1", "n2")
	sender := all["n1"]
	sender.queueLimit = 1 << 20
	spared, flooded := all["n2"].Open(1, quiet, nil, func() {}), all["n2"].Open(2, loud, nil, func() {})
	for _, l := range []*Listener{spared, flooded} {
		defer l.Close()
		l.Listen("c")
	}
	for i := range 4 {
		sender.Send([]Notification{{Channel: "c", Payload: fmt.Sprint(i), Database: quiet}})
		n.setCut("n2", true)
		for range 100 {
			sender.Send([]Notification{{Channel: "c", Payload: strings.Repeat("x", 8000), Database: loud}})
		}
	}
	n.setCut("n2", false)
	if got := strings.Join(take(t, spared, 4), " "); got != "0 1 2 3" {
		t.Errorf("the quiet database got %q", got)
	}
	poll.Until(t, "only the session of the loud database is terminated", func() bool { return n.hasEnded(2) && !n.hasEnded(1) })
}

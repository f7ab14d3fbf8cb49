package transport

import (
	"context"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/memnet"
)

// startMesh starts the nodes a to d, which answer method 1 and the stream "name" with the caller's name.
func startMesh(t *testing.T) (*memnet.Network, map[string]*Transport) {
	network, nodes := memnet.New(), make(map[string]*Transport)
	network.SetDefaultDelay(time.Millisecond)
	peers := map[object.NodeID]string{"a": "127.0.0.1:1", "b": "127.0.0.1:2", "c": "127.0.0.1:3", "d": "127.0.0.1:4"}
	for name, address := range peers {
		host := network.Host(string(name))
		listener, err := host.Listen(address)
		if err != nil {
			t.Fatal(err)
		}
		node, err := Listen(listener, Config{Node: name, Peers: peers, Dial: host.Dial})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		node.Handle(1, func(_ context.Context, from object.NodeID, _ []byte) ([]byte, error) { return []byte(from), nil })
		node.HandleStream("name", func(_ context.Context, from object.NodeID, conn net.Conn) { _, _ = conn.Write([]byte(from)) })
		nodes[string(name)] = node
	}
	return network, nodes
}

// answersWithin reports whether b answers a call of a within the limit.
func answersWithin(t *testing.T, a *Transport, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		if answer, err := a.Call(ctx, "b", 1, nil); err == nil && string(answer) == "a" {
			return true
		}
	}
	return false
}

func TestRelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network, nodes := startMesh(t)
		a := nodes["a"]
		expect := func(what string, limit time.Duration, relayed ...object.NodeID) {
			t.Helper()
			if !answersWithin(t, a, limit) || !slices.Equal(a.Relayed(), relayed) {
				t.Fatalf("%s: b has not answered within %s, or %v are relayed instead of %v", what, limit, a.Relayed(), relayed)
			}
		}
		expect("a healthy network", time.Second)
		network.Cut("a", "b")
		network.Cut("d", "b")
		expect("a cut", 6*time.Second, "b")
		stream, err := a.DialStream(t.Context(), "b", "name")
		if err != nil {
			t.Fatal(err)
		}
		if text, _ := io.ReadAll(stream); string(text) != "a" {
			t.Errorf("the stream came from %q, want a", text)
		}
		_ = stream.Close()

		network.Cut("c", "b")
		network.Heal("d", "b")
		expect("the loss of the relay", 10*time.Second, "b")

		network.Heal("a", "b")
		time.Sleep(4 * time.Second)
		expect("the repair", time.Second)
	})
}

func TestRelayTakesOneHopToMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network, nodes := startMesh(t)
		network.Cut("a", "b")
		network.Cut("a", "d")
		network.Cut("c", "b")
		if answersWithin(t, nodes["a"], 20*time.Second) {
			t.Error("b has answered through two relays")
		}
		stranger := &peerClient{t: nodes["a"], node: "127.0.0.1:4"}
		if _, err := stranger.dialThrough("c")(t.Context(), ""); err == nil {
			t.Error("the relay has connected to a name that is no member's")
		}
	})
}

// The dial of a stream finds the relay before any probe has timed out on the old connections.
func TestRelayReplacesHungConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network, nodes := startMesh(t)
		a := nodes["a"]
		if !answersWithin(t, a, time.Second) {
			t.Fatal("b has not answered on a healthy network")
		}
		network.Cut("a", "b")
		if _, err := a.DialStream(t.Context(), "b", "name"); err == nil {
			t.Fatal("a stream has crossed the cut")
		}
		time.Sleep(time.Second)
		if !answersWithin(t, a, 10*time.Second) {
			t.Errorf("b has not answered, although %v are relayed", a.Relayed())
		}
	})
}

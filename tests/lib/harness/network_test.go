package harness

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// startTransports connects nodes through proxies. The channel receives the sender of each call.
func startTransports(t *testing.T, names ...string) (*Network, []*transport.Transport, chan object.NodeID) {
	n := newNetwork(names)
	t.Cleanup(n.close)
	var listeners []net.Listener
	var addresses []string
	for range names {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners, addresses = append(listeners, l), append(addresses, l.Addr().String())
	}
	proxied, err := n.startProxies(names, addresses)
	if err != nil {
		t.Fatal(err)
	}
	peers := make(map[object.NodeID]string)
	for i, address := range proxied {
		name := names[i]
		peers[object.NodeID(name)] = address
	}
	var nodes []*transport.Transport
	heard := make(chan object.NodeID, 10)
	for i, name := range names {
		node, err := transport.Listen(listeners[i], transport.Config{Node: object.NodeID(name), Cluster: "test", Peers: peers})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Close() })
		node.Handle(1, func(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
			heard <- from
			return req, nil
		})
		nodes = append(nodes, node)
	}
	return n, nodes, heard
}

func call(t *testing.T, from *transport.Transport, to object.NodeID, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	_, err := from.Call(ctx, to, 1, []byte("x"))
	return err
}

// A relayed connection uses the links of the relay, although its handshake names the two ends.
func TestRelayedConnection(t *testing.T) {
	n, nodes, heard := startTransports(t, "a", "b", "c")
	n.Cut("a", "b")
	if err := poll.Retry(time.Minute, func() error { return call(t, nodes[0], "b", time.Second) }); err != nil {
		t.Fatal(err)
	}
	if from := <-heard; from != "a" {
		t.Errorf("received %s, want a", from)
	}
	n.Cut("c", "b")
	if err := call(t, nodes[0], "b", 50*time.Millisecond); err == nil {
		t.Error("a call has passed the cut link of its relay")
	}
}

// TestNetsplitsInOneDirection checks that a proxy identifies the node that opened a connection, and can block
// traffic between two nodes in one direction only.
func TestNetsplitsInOneDirection(t *testing.T) {
	names := []string{"a", "b"}
	n, nodes, heard := startTransports(t, names...)
	for i := range 4 { // a transport opens two connections to a peer
		from := i % 2
		if err := call(t, nodes[from], object.NodeID(names[1-from]), 10*time.Second); err != nil {
			t.Fatal(err)
		}
		<-heard
	}
	n.Cut("a", "b")
	if err := call(t, nodes[0], "b", 50*time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a call through a cut link: %v", err)
	}
	select {
	case from := <-heard:
		t.Errorf("%s was received through a cut link", from)
	default:
	}
	if err := call(t, nodes[1], "a", 50*time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a call whose response is blocked: %v", err)
	}
	select {
	case from := <-heard:
		if from != "b" {
			t.Errorf("received %s, want b, whose link is intact", from)
		}
	case <-time.After(60 * time.Second):
		t.Error("b was not received although its link is intact")
	}
	n.Heal(false)
	if err := call(t, nodes[0], "b", 10*time.Second); err != nil {
		t.Errorf("a call through a restored link: %v", err)
	}
}

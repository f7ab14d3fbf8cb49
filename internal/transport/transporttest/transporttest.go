// Package transporttest connects the transports of a test's nodes.
package transporttest

import (
	"net"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/memnet"
	"github.com/ssmr/ssmr/internal/transport"
)

// latency is the one-way delay of a message. Without it, a loop of calls would stop virtual time.
const latency = 100 * time.Microsecond

// Connect returns a transport for each node, with the others as its peers. They are closed when the test ends.
// A test gets an in-memory network, which works in a synctest bubble. A benchmark gets TCP, whose cost it must include.
func Connect(t testing.TB, nodes ...object.NodeID) []*transport.Transport {
	t.Helper()
	network := memnet.New()
	network.SetDefaultDelay(latency)
	var transports []*transport.Transport
	addresses := make(map[object.NodeID]string)
	for _, node := range nodes {
		host := network.Host(string(node))
		listen, dial := host.Listen, host.Dial
		if _, ok := t.(*testing.B); ok {
			listen, dial = listenTCP, nil
		}
		listener, err := listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		tr, err := transport.Listen(listener, transport.Config{Node: node, Cluster: "test", Dial: dial})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = tr.Close() })
		transports = append(transports, tr)
		addresses[node] = listener.Addr().String()
	}
	for _, tr := range transports {
		tr.SetPeers(addresses)
	}
	return transports
}

func listenTCP(address string) (net.Listener, error) { return net.Listen("tcp", address) }

package harness

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// Server ports lie below the ephemeral port range, so that an outgoing connection cannot take the port of a node
// that is down. Test processes run concurrently, so each reserves its own ranges of ports. A process reserves a
// range by listening on its first port until the process exits.
const (
	minPort, maxPort = 12_000, 32_000
	portsPerRange    = 100
)

var ports struct {
	sync.Mutex
	guards    []net.Listener // listeners on the first port of each reserved range
	next, end int            // the unused ports of the most recent range
}

// FreePorts returns n loopback addresses. No other test receives them, even while nothing listens on them.
func FreePorts(t Reporter, n int) []string {
	t.Helper()
	ports.Lock()
	defer ports.Unlock()
	var out []string
	for len(out) < n {
		if ports.next == ports.end && !reservePortRange() {
			t.Fatalf("no free ports from %d to %d", minPort, maxPort)
		}
		address := loopback(ports.next)
		ports.next++
		if l, err := net.Listen("tcp", address); err == nil { // the port is not in use by another program
			_ = l.Close()
			out = append(out, address)
		}
	}
	return out
}

// reservePortRange reserves a range of ports that no other process has reserved. It returns false if there is none.
func reservePortRange() bool {
	const ranges = (maxPort - minPort) / portsPerRange
	for i, first := 0, rand.IntN(ranges); i < ranges; i++ {
		port := minPort + (first+i)%ranges*portsPerRange
		if guard, err := net.Listen("tcp", loopback(port)); err == nil {
			ports.guards = append(ports.guards, guard)
			ports.next, ports.end = port+1, port+portsPerRange
			return true
		}
	}
	return false
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

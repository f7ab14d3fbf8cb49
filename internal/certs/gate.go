package certs

import (
	"context"
	"crypto/tls"
	"runtime"
	"time"
)

// Gate bounds the handshakes of TLS that begin in a second, so that a flood of them leaves most of
// the processor to those who are in. It is made by NewGate.
type Gate struct{ slots chan struct{} }

// handshakeEvery is for how long a handshake keeps the others of its slot waiting. It takes about a
// quarter of that on a processor.
const handshakeEvery = 2 * time.Millisecond

// processors are those that the process has begun with. It may have more threads later.
var processors = runtime.GOMAXPROCS(0)

// NewGate makes a gate with a slot for each processor.
func NewGate() *Gate { return &Gate{make(chan struct{}, processors)} }

// Guard has the called side of a new connection wait for its turn before it computes anything. The
// end of ctx ends the handshake.
func (g *Gate) Guard(ctx context.Context, config *tls.Config) {
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		select {
		case g.slots <- struct{}{}:
			time.AfterFunc(handshakeEvery, func() { <-g.slots })
			return nil, nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

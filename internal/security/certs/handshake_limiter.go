package certs

import (
	"context"
	"crypto/tls"
	"runtime"
	"time"
)

// HandshakeLimiter limits the rate of TLS handshakes, so that a flood of new connections leaves most of the CPU to
// established ones. Create it with NewHandshakeLimiter.
type HandshakeLimiter struct{ slots chan struct{} }

// handshakeInterval is how long a handshake occupies a slot. A handshake needs about a quarter of that in CPU time.
const handshakeInterval = 2 * time.Millisecond

// processors is GOMAXPROCS at process start. It is saved because the server may later raise GOMAXPROCS above the
// number of CPUs.
var processors = runtime.GOMAXPROCS(0)

// NewHandshakeLimiter returns a limiter with one slot per CPU.
func NewHandshakeLimiter() *HandshakeLimiter {
	return &HandshakeLimiter{make(chan struct{}, processors)}
}

// Apply modifies a server's config so that the handshake waits for a free slot before doing any cryptography. The
// handshake fails if ctx is done first.
func (g *HandshakeLimiter) Apply(ctx context.Context, config *tls.Config) {
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		select {
		case g.slots <- struct{}{}:
			time.AfterFunc(handshakeInterval, func() { <-g.slots })
			return nil, nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

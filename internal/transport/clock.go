package transport

import "github.com/ssmr/ssmr/internal/hlc"

// Clock returns the node's hybrid logical clock. Each request and response raises the receiver's clock to the sender's. Streams
// do not.
func (t *Transport) Clock() *hlc.Clock { return &t.clock }

// ClockOf returns the clock of a network that has one, such as a Transport. Otherwise it returns nil, which always shows 0.
func ClockOf(network any) *hlc.Clock {
	if n, ok := network.(interface{ Clock() *hlc.Clock }); ok {
		return n.Clock()
	}
	return nil
}

// queueClock queues a frameClock if the clock has advanced since the connection last carried it. The caller holds mu.
func (o *frameWriter) queueClock() {
	if now := o.clock.Latest(); now > o.sentClock {
		o.pending, o.sentClock = appendFrame(o.pending, frameClock, uint64(now)), now
	}
}

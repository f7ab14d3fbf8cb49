package notify

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/broadcast"
	"github.com/ssmr/ssmr/internal/object"
)

// methodDeliver is the ID of the RPC that sends notifications to another node. It is part of the wire format and
// must not change.
const methodDeliver uint16 = 0x0601

// delivery is a batch of consecutive notifications from one node. First is the sequence number of the first one.
type delivery struct {
	Incarnation uint64         `json:"incarnation"`
	First       uint64         `json:"first"`
	List        []Notification `json:"list"`
	// Late means that the sender had sent notifications before it learned that the receiver is a member. List may then
	// be empty.
	Late bool `json:"late,omitempty"`
}

const (
	// maxDeliveryBytes limits the size of one delivery. maxQueued limits the bytes that are queued for one node, and
	// is large enough for the largest possible transaction plus concurrent small sends.
	maxDeliveryBytes  = 1 << 20
	maxQueued         = 16 << 20
	deliverTimeout    = 2 * time.Second
	deliverRetryDelay = 200 * time.Millisecond
)

// peer holds the queue of outgoing notifications for another node.
type peer struct {
	node object.NodeID

	mu           sync.Mutex // guards the fields below
	queue        []Notification
	bytes        int
	last         uint64           // sequence number of the last queued notification
	acknowledged broadcast.Signal // woken after each delivery attempt
	unreachable  bool
	running      bool
	late         bool // the node has not acknowledged a delivery with Late yet
	removed      bool // the node is no longer a member
}

func size(n *Notification) int { return eventBytes + len(n.Channel) + len(n.Payload) }

// add queues notifications. If the queue overflows, add drops all of it. The receiver detects that from the gap in the
// sequence numbers.
func (p *peer) add(c *Broker, list []Notification) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range list {
		p.bytes += size(&list[i])
	}
	p.queue, p.last = append(p.queue, list...), p.last+uint64(len(list))
	if p.bytes > c.queueLimit {
		p.queue, p.bytes = nil, 0
	}
	if !p.running && c.ctx.Err() == nil {
		p.running = true
		c.running.Go(func() { p.run(c) })
	}
}

// remove stops the deliveries to a node that has left the cluster.
func (p *peer) remove() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removed = true
	p.acknowledged.Wake()
}

// run sends the queued notifications until the queue is empty.
func (p *peer) run(c *Broker) {
	for {
		p.mu.Lock()
		if len(p.queue) == 0 && !p.late || p.removed || c.ctx.Err() != nil {
			p.running = false
			p.mu.Unlock()
			return
		}
		n, bytes := 0, 0
		for n < len(p.queue) && (n == 0 || bytes < maxDeliveryBytes) {
			bytes += size(&p.queue[n])
			n++
		}
		d := delivery{Incarnation: c.cfg.Incarnation, First: p.last - uint64(len(p.queue)) + 1, List: p.queue[:n:n], Late: p.late}
		p.mu.Unlock()

		err := p.deliver(c, &d)
		p.mu.Lock()
		p.unreachable, p.late = err != nil, p.late && err != nil
		if first := p.last - uint64(len(p.queue)) + 1; err == nil && first == d.First { // otherwise the queue has overflowed in the meantime
			p.queue, p.bytes = p.queue[n:], p.bytes-bytes
		}
		p.acknowledged.Wake()
		p.mu.Unlock()
		if err != nil {
			backoff.Sleep(c.ctx, deliverRetryDelay)
		}
	}
}

func (p *peer) deliver(c *Broker, d *delivery) error {
	req, err := json.Marshal(d)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, deliverTimeout)
	defer cancel()
	_, err = c.cfg.Transport.Call(ctx, p.node, methodDeliver, req)
	return err
}

// wait blocks until the node has received all notifications up to number, the node is unreachable, or ctx is done.
func (p *peer) wait(ctx context.Context, number uint64) {
	for {
		p.mu.Lock()
		done := p.unreachable || p.removed || p.last-uint64(len(p.queue)) >= number
		next := p.acknowledged.Wait()
		p.mu.Unlock()
		if done {
			return
		}
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

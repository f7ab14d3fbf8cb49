package notify

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// methodDeliver brings notifications to another node. On the wire: append only.
const methodDeliver uint16 = 0x0601

// delivery is some notifications of a node, of which the first has the number First.
type delivery struct {
	Incarnation uint64         `json:"incarnation"`
	First       uint64         `json:"first"`
	List        []Notification `json:"list"`
}

const (
	// deliverAtOnce bounds the bytes of one delivery, maxQueued those that wait for a node: it has room for the
	// largest transaction, and for what little others say.
	deliverAtOnce  = 1 << 20
	maxQueued      = 16 << 20
	deliverTimeout = 2 * time.Second
	deliverAgain   = 200 * time.Millisecond
)

// peer is another node, with what it has to be told.
type peer struct {
	node object.NodeID

	mu           sync.Mutex // guards what follows
	queue        []Notification
	bytes        int
	last         uint64        // number of the last one in the queue
	acknowledged chan struct{} // closed, and made anew, when some are acknowledged or the node is found silent
	silent       bool
	running      bool
}

func size(n *Notification) int { return eventBytes + len(n.Channel) + len(n.Payload) }

// add queues notifications. It returns the number of the last. What there is no room for is dropped: the node will
// see that by the numbers.
func (p *peer) add(c *Channels, list []Notification) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range list {
		p.bytes += size(&list[i])
	}
	p.queue, p.last = append(p.queue, list...), p.last+uint64(len(list))
	if p.bytes > c.queued {
		p.queue, p.bytes = nil, 0
	}
	if !p.running && c.ctx.Err() == nil {
		p.running = true
		c.running.Go(func() { p.run(c) })
	}
	return p.last
}

// run delivers what is queued until nothing is left.
func (p *peer) run(c *Channels) {
	for {
		p.mu.Lock()
		if len(p.queue) == 0 || c.ctx.Err() != nil {
			p.running = false
			p.mu.Unlock()
			return
		}
		n, bytes := 0, 0
		for n < len(p.queue) && (n == 0 || bytes < deliverAtOnce) {
			bytes += size(&p.queue[n])
			n++
		}
		d := delivery{Incarnation: c.cfg.Incarnation, First: p.last - uint64(len(p.queue)) + 1, List: p.queue[:n:n]}
		p.mu.Unlock()

		err := p.deliver(c, &d)
		p.mu.Lock()
		p.silent = err != nil
		if first := p.last - uint64(len(p.queue)) + 1; err == nil && first == d.First { // else they were dropped
			p.queue, p.bytes = p.queue[n:], p.bytes-bytes
		}
		close(p.acknowledged)
		p.acknowledged = make(chan struct{})
		p.mu.Unlock()
		if err != nil {
			select {
			case <-time.After(deliverAgain):
			case <-c.ctx.Done():
			}
		}
	}
}

func (p *peer) deliver(c *Channels, d *delivery) error {
	req, err := json.Marshal(d)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, deliverTimeout)
	defer cancel()
	_, err = c.cfg.Transport.Call(ctx, p.node, methodDeliver, req)
	return err
}

// wait waits until the node has all up to a number, unless it does not answer.
func (p *peer) wait(ctx context.Context, number uint64) {
	for {
		p.mu.Lock()
		done := p.silent || p.last-uint64(len(p.queue)) >= number
		next := p.acknowledged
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

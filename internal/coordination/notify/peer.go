package notify

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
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
	// Overflowed lists the databases whose notifications may be missing before First. If it is empty, a gap concerns all.
	Overflowed []object.OID `json:"overflowed,omitempty"`
	// Active lists the databases for which the sender may commit notifications. It needs format.WatchedSenders.
	Active []object.OID `json:"active,omitempty"`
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
	queue        []numberedNotification
	dropped      map[object.OID]uint64 // the last dropped number of each database, until the node has acknowledged a later one
	bytes        int
	last         uint64           // sequence number of the last queued notification
	acknowledged broadcast.Signal // woken after each delivery attempt
	unreachable  bool
	running      bool
	late         bool // the node has not acknowledged a delivery with Late yet
	removed      bool // the node is no longer a member

	active []object.OID // see delivery.Active
	// announced is the number of the announcement that has set active, and confirmed that of the last one that the node has received.
	announced, confirmed uint64
}

func size(n *Notification) int { return eventBytes + len(n.Channel) + len(n.Payload) }

// add queues notifications. If the queue overflows, add drops those of the database that has filled it. The receiver
// detects that from the gap in the sequence numbers.
func (p *peer) add(c *Broker, list []Notification) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range list {
		p.bytes += size(&list[i])
		p.last++
		p.queue = append(p.queue, numberedNotification{list[i], p.last})
	}
	for p.bytes > c.queueLimit {
		p.dropLargestDatabase()
	}
	p.start(c)
}

// announce makes the node learn the active databases, even if no notification is queued.
func (p *peer) announce(c *Broker, active []object.OID, number uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.active = active
	p.announced = number
	p.start(c)
}

// skip treats the next number as a dropped notification of a database.
func (p *peer) skip(c *Broker, database object.OID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last++
	p.dropped[database] = p.last
	p.start(c)
}

// start makes sure that run is running. The caller must hold mu.
func (p *peer) start(c *Broker) {
	if !p.running && c.ctx.Err() == nil {
		p.running = true
		c.running.Go(func() { p.run(c) })
	}
}

// isInformed reports whether the node has received all that it must know. The caller must hold mu.
func (p *peer) isInformed() bool {
	return len(p.queue) == 0 && len(p.dropped) == 0 && !p.late && p.confirmed == p.announced
}

// dropLargestDatabase removes the notifications of the database that has the most bytes in the queue. The caller must hold mu.
func (p *peer) dropLargestDatabase() {
	bytes, largest := make(map[object.OID]int), object.OID(0)
	for _, n := range p.queue {
		bytes[n.Database] += size(&n.Notification)
		if bytes[n.Database] > bytes[largest] {
			largest = n.Database
		}
	}
	p.queue = slices.DeleteFunc(p.queue, func(n numberedNotification) bool { return n.Database == largest })
	p.bytes -= bytes[largest]
	p.dropped[largest] = p.last
}

// first returns the number of the next notification to deliver. The caller must hold mu.
func (p *peer) first() uint64 {
	if len(p.queue) == 0 {
		return p.last + 1
	}
	return p.queue[0].number
}

// nextDelivery returns the first consecutive notifications of the queue. The caller must hold mu.
func (p *peer) nextDelivery(c *Broker) delivery {
	d, bytes := delivery{Incarnation: c.cfg.Incarnation, First: p.first(), Late: p.late, Active: p.active}, 0
	for i, n := range p.queue {
		if n.number != d.First+uint64(i) || bytes >= maxDeliveryBytes {
			break
		}
		d.List = append(d.List, n.Notification)
		bytes += size(&n.Notification)
	}
	if len(p.dropped) > 0 && !p.late {
		d.Overflowed = slices.Sorted(maps.Keys(p.dropped))
	}
	return d
}

// acknowledge removes a delivery from the queue, which may have overflowed in the meantime. The caller must hold mu.
func (p *peer) acknowledge(d *delivery) {
	end := d.First + uint64(len(d.List))
	for p.first() < end {
		p.bytes -= size(&p.queue[0].Notification)
		p.queue = p.queue[1:]
	}
	maps.DeleteFunc(p.dropped, func(_ object.OID, last uint64) bool { return last < end })
}

// remove stops the deliveries to a node that has left the cluster.
func (p *peer) remove() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removed = true
	p.acknowledged.Wake()
}

// run sends deliveries until the node is informed.
func (p *peer) run(c *Broker) {
	for {
		p.mu.Lock()
		if p.isInformed() || p.removed || c.ctx.Err() != nil {
			p.running = false
			p.mu.Unlock()
			return
		}
		d, announced := p.nextDelivery(c), p.announced
		p.mu.Unlock()

		err := p.deliver(c, &d)
		p.mu.Lock()
		p.unreachable, p.late = err != nil, p.late && err != nil
		if err == nil {
			p.acknowledge(&d)
			p.confirmed = announced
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

// waitUntil blocks until received is true, the node is unreachable, or ctx is done. It calls received while it holds mu.
func (p *peer) waitUntil(ctx context.Context, received func() bool) {
	for {
		p.mu.Lock()
		done := p.unreachable || p.removed || received()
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

package notify

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A node that crashes after a commit takes the transaction's notifications with it. Listeners must then be terminated, so that they
// read the tables again, as they would after a crash of PostgreSQL.
//
//  1. Before a node commits notifications, the others learn that it is active for their database.
//  2. It repeats that as a heartbeat, until the database has had no such commit for activePeriod, or the node stops cleanly.
//  3. If an active node falls silent or restarts, the others terminate the listeners of its databases.
const (
	heartbeatInterval = time.Second
	activePeriod      = 5 * time.Second
	silenceLimit      = 5 * time.Second
)

var errSenderLost = pgerror.New(pgerror.AdminShutdown, "terminating connection because notifications may have been lost").
	WithDetail("A node that was sending notifications has failed or cannot be reached.")

// activity describes a database for which this node is active.
type activity struct {
	commits   int       // in flight
	last      time.Time // when the latest one ended
	announced uint64    // the first announcement that has listed the database
}

// BeginCommit must be called before a transaction with notifications commits. It waits for other nodes only if the database has had
// no such commit recently. The caller must call end after Send, or after the commit has failed. unknown means that the transaction
// may have committed although its notifications were not sent.
func (c *Broker) BeginCommit(database object.OID) (end func(unknown bool)) {
	if c.cfg.Has == nil || !c.cfg.Has(format.WatchedSenders) {
		return func(bool) {}
	}
	c.sendMu.Lock()
	a := c.active[database]
	if a == nil {
		a = new(activity)
		c.active[database] = a
		a.announced = c.announce()
	}
	if !c.beating && c.ctx.Err() == nil {
		c.beating = true
		c.running.Go(c.sendHeartbeats)
	}
	a.commits++
	peers := c.peers
	c.sendMu.Unlock()
	c.awaitAnnouncement(peers, a.announced)

	return func(unknown bool) {
		c.sendMu.Lock()
		defer c.sendMu.Unlock()
		a.commits--
		a.last = time.Now()
		if unknown {
			c.reportLoss(database)
		}
	}
}

// announce sends the active databases to all nodes, and returns the announcement's number. The caller must hold sendMu.
func (c *Broker) announce() uint64 {
	c.announcements++
	databases := slices.Sorted(maps.Keys(c.active))
	for _, p := range c.peers {
		p.announce(c, databases, c.announcements)
	}
	return c.announcements
}

// awaitAnnouncement waits until the reachable nodes have received an announcement, for at most smallSendTimeout.
func (c *Broker) awaitAnnouncement(peers []*peer, number uint64) {
	ctx, cancel := context.WithTimeout(c.ctx, smallSendTimeout)
	defer cancel()
	for _, p := range peers {
		p.waitUntil(ctx, func() bool { return p.confirmed >= min(number, p.announced) })
	}
}

// sendHeartbeats runs until the node is active for no database.
func (c *Broker) sendHeartbeats() {
	for beating := true; beating && backoff.Sleep(c.ctx, heartbeatInterval); {
		c.sendMu.Lock()
		maps.DeleteFunc(c.active, func(_ object.OID, a *activity) bool { return a.commits == 0 && time.Since(a.last) >= activePeriod })
		c.announce()
		beating = len(c.active) > 0
		c.beating = beating
		c.sendMu.Unlock()
	}
}

// resign tells the other nodes that this one stops without losing a notification.
func (c *Broker) resign() {
	c.sendMu.Lock()
	if len(c.active) == 0 {
		c.sendMu.Unlock()
		return
	}
	maps.DeleteFunc(c.active, func(_ object.OID, a *activity) bool { return a.commits == 0 })
	peers, number := c.peers, c.announce()
	c.sendMu.Unlock()
	c.awaitAnnouncement(peers, number)
}

// reportLoss terminates the listeners of a database on all nodes, by leaving a gap in the numbers. The caller must hold sendMu.
func (c *Broker) reportLoss(database object.OID) {
	c.mu.Lock()
	c.terminateListeners(errMissed, database)
	c.mu.Unlock()
	c.sent++
	for _, p := range c.peers {
		p.skip(c, database)
	}
}

// watchedSender is another node that is active.
type watchedSender struct {
	incarnation uint64
	databases   []object.OID
	silence     *time.Timer
}

// watch records the active databases of a delivery's sender. The caller must hold mu.
func (c *Broker) watch(from object.NodeID, d *delivery) {
	if old := c.watched[from]; old != nil {
		old.silence.Stop()
		delete(c.watched, from)
		if old.incarnation != d.Incarnation {
			c.terminateListeners(errSenderLost, old.databases...)
		}
	}
	if len(d.Active) == 0 || c.ctx.Err() != nil {
		return
	}
	w := &watchedSender{incarnation: d.Incarnation, databases: d.Active}
	c.watched[from] = w
	w.silence = time.AfterFunc(silenceLimit, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.watched[from] == w {
			delete(c.watched, from)
			c.terminateListeners(errSenderLost, w.databases...)
		}
	})
}

// stopWatching ends the timers of all senders.
func (c *Broker) stopWatching() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.watched {
		w.silence.Stop()
	}
	clear(c.watched)
}

package statistics

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// catchUpInterval is the time between two comparisons with the other nodes. The first ones follow each other sooner.
	catchUpInterval = 30 * time.Second
	fetchTimeout    = 10 * time.Second
)

// Peers calls Cache.Handle on other nodes.
type Peers interface {
	Call(ctx context.Context, node object.NodeID, req Request) ([]Report, error)
	// CallAll returns the reports of the other nodes that respond soon, and sets their Node.
	CallAll(ctx context.Context, req Request) []Report
}

// RequestKind selects the operation of a Request. Nodes exchange these numbers, so add new ones only at the end.
type RequestKind uint8

// The kinds of requests.
const (
	BeginSample    RequestKind = iota + 1 // announces a sample of Table, and asks for Report.Taken
	Install                               // delivers the Statistics of Table
	Fetch                                 // asks for the statistics of Table
	ListStatistics                        // asks for Report.Taken of all tables, unless they have the given Checksum
	ListChanges                           // asks for the changes since each table's last sample
)

// Request is a call to the cache of another node.
type Request struct {
	Kind       RequestKind `json:"kind"`
	Table      object.OID  `json:"table,omitempty"`
	Statistics *Table      `json:"statistics,omitempty"`
	Checksum   uint64      `json:"checksum,omitempty"`
}

// Report is a node's answer about one table. Only the requested fields are set.
type Report struct {
	Node       object.NodeID `json:"node,omitempty"`
	Table      object.OID    `json:"table"`
	Taken      int64         `json:"taken,omitempty"`
	Statistics *Table        `json:"statistics,omitempty"`
	// Changes counts inserted, updated and deleted rows.
	Changes int64 `json:"changes,omitempty"`
	// Wanted means that the optimizer needs a new sample, and Emptied that TRUNCATE has removed the statistics.
	Wanted  bool `json:"wanted,omitempty"`
	Emptied bool `json:"emptied,omitempty"`
}

// Handle executes a request.
func (c *Cache) Handle(req Request) []Report {
	switch req.Kind {
	case BeginSample:
		now := c.cfg.Now()
		c.update(req.Table, func(e *cacheEntry) { e.begun, e.begunAt = e.changes.Load(), now })
		if s := c.lookUp(req.Table, false); s != nil {
			return []Report{{Table: req.Table, Taken: s.Taken}}
		}
	case Install:
		if req.Statistics != nil && req.Statistics.unpack() == nil {
			c.install(req.Table, req.Statistics, true)
		}
	case Fetch:
		if s := c.lookUp(req.Table, true); s != nil {
			return []Report{{Table: req.Table, Statistics: s.pack()}}
		}
	case ListStatistics:
		if list, checksum := c.listStatistics(); checksum != req.Checksum {
			return list
		}
	case ListChanges:
		return c.listChanges()
	}
	return nil
}

func (c *Cache) listStatistics() (list []Report, checksum uint64) {
	for _, table := range c.knownTables() {
		if s := c.lookUp(table, false); s != nil {
			list = append(list, Report{Table: table, Taken: s.Taken})
			checksum += rand.NewPCG(uint64(table), uint64(s.Taken)).Uint64()
		}
	}
	return list, checksum
}

func (c *Cache) listChanges() (list []Report) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for table, e := range c.tables {
		if n := e.changes.Load() - e.covered; n > 0 || e.wanted || e.emptied {
			list = append(list, Report{Table: table, Changes: n, Wanted: e.wanted, Emptied: e.emptied})
		}
	}
	return list
}

func (c *Cache) callPeers(ctx context.Context, req Request) []Report {
	if c.cfg.Peers == nil {
		return nil
	}
	return c.cfg.Peers.CallAll(ctx, req)
}

// callAll is like callPeers, but includes this node.
func (c *Cache) callAll(ctx context.Context, req Request) []Report {
	return append(c.Handle(req), c.callPeers(ctx, req)...)
}

// Run periodically calls Purge and fetches the statistics that this node has missed, until ctx ends.
func (c *Cache) Run(ctx context.Context) {
	for delay := new(backoff.Exponential); ; {
		c.purgeUntil(ctx)
		if ctx.Err() == nil {
			c.catchUp(ctx)
		}
		if !backoff.Sleep(ctx, delay.Next(time.Second, catchUpInterval)) {
			return
		}
	}
}

// catchUp fetches the statistics of which another node has a newer version.
func (c *Cache) catchUp(ctx context.Context) {
	_, checksum := c.listStatistics()
	offers := c.callPeers(ctx, Request{Kind: ListStatistics, Checksum: checksum})
	slices.SortStableFunc(offers, func(a, b Report) int { return cmp.Compare(b.Taken, a.Taken) })
	failed := make(map[object.NodeID]bool)
	for _, offer := range offers {
		own := c.lookUp(offer.Table, false)
		if own != nil && own.Taken >= offer.Taken || failed[offer.Node] || c.cfg.Catalog().TableByOID(offer.Table) == nil {
			continue
		}
		ctx, stop := context.WithTimeout(ctx, fetchTimeout)
		reports, err := c.cfg.Peers.Call(ctx, offer.Node, Request{Kind: Fetch, Table: offer.Table})
		stop()
		failed[offer.Node] = err != nil
		if err == nil && len(reports) == 1 && reports[0].Statistics != nil && reports[0].Statistics.unpack() == nil {
			c.install(offer.Table, reports[0].Statistics, false)
		}
	}
}

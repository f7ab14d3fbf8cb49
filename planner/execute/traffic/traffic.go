package traffic

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

const (
	// maxCounted limits the number of placement groups that are counted at a time.
	maxCounted = 2048
	// maxCountedKey is the maximum length of a placement group's id. Groups with longer ids are not counted.
	maxCountedKey = 1 << 10
	// trafficWindow is the length of one counting window.
	trafficWindow = 5 * time.Second
)

// Counter counts this node's commands for the busiest placement groups, using the heavy hitters algorithm of Misra
// and Gries (1982). When the map is full, a command for an untracked group decrements all counts. A group's count
// is therefore too low by at most 1/maxCounted of all commands.
type Counter struct {
	clock func() time.Time

	mu                sync.Mutex // guards the fields below
	current, previous map[object.ID]counts
	began             time.Time     // start of the current window
	took              time.Duration // length of the previous window
}

// counts holds the commands of a placement group, and the catalog.RowLoad of its statements.
type counts struct{ commands, rowLoad int64 }

// New returns a Counter that reads the time from clock.
func New(clock func() time.Time) *Counter { return &Counter{clock: clock} }

// Record counts a command once for each placement group that its objects or key ranges belong to.
func (c *Counter) Record(t *catalog.Table, objects *plan.ResolvedKeys) {
	if !t.Grouped() {
		return
	}
	if objects.Home && len(objects.Spans) > 0 {
		c.count(t.DirectoryID(objects.Spans[0].Start))
	}
	c.RecordIDs(t, objects.IDs)
}

// RecordIDs counts a command that accesses ids. Consecutive ids in the same placement group count once.
func (c *Counter) RecordIDs(t *catalog.Table, ids []object.ID) {
	if !t.Grouped() {
		return
	}
	group := object.ID("")
	for _, id := range ids {
		if group == "" || !strings.HasPrefix(id.Key(), group.Key()) {
			group = t.DirectoryID(id)
			c.count(group)
		}
	}
}

func (c *Counter) count(group object.ID) {
	if len(group) > maxCountedKey {
		return
	}
	now := c.clock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rotateWindow(now)
	if _, known := c.current[group]; !known && len(c.current) >= maxCounted {
		for id, n := range c.current {
			if n.rowLoad > 0 {
				n.rowLoad--
			} else {
				n.commands--
			}
			if c.current[id] = n; n.commands == 0 {
				delete(c.current, id)
			}
		}
		return
	}
	n := c.current[group]
	n.commands++
	c.current[group] = n
}

// countRows adds the rows of a statement to a placement group whose commands are being counted. c may be nil.
func (c *Counter) countRows(group object.ID, w status.Work) {
	load := catalog.RowLoad(w.RowsRead, w.RowsWritten)
	if c == nil || load == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if n, known := c.current[group]; known {
		n.rowLoad += load
		c.current[group] = n
	}
}

// rotateWindow starts a new window if the current one has ended. The caller must hold mu.
func (c *Counter) rotateWindow(now time.Time) {
	if took := now.Sub(c.began); c.current == nil || took >= trafficWindow {
		c.previous, c.took = c.current, took
		c.current, c.began = make(map[object.ID]counts), now
	}
}

// Group is the command rate of one placement group.
type Group struct {
	Group             []byte  `json:"group"` // the group's id (catalog.Table.DirectoryID)
	CommandsPerSecond float64 `json:"commands_per_second"`
	// RowLoad is the catalog.RowLoad per second.
	RowLoad float64 `json:"row_load,omitempty"`
}

// Groups returns the rates of the busiest placement groups, in no particular order.
func (c *Counter) Groups() []Group {
	now := c.clock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		return nil
	}
	c.rotateWindow(now)
	seconds := max(now.Sub(c.began), 0).Seconds()
	if c.previous != nil {
		seconds += c.took.Seconds()
	}
	seconds = max(seconds, 1)
	out := make([]Group, 0, len(c.current)+len(c.previous))
	add := func(id object.ID) {
		a, b := c.current[id], c.previous[id]
		out = append(out, Group{[]byte(id), float64(a.commands+b.commands) / seconds, float64(a.rowLoad+b.rowLoad) / seconds})
	}
	for id := range c.current {
		add(id)
	}
	for id := range c.previous {
		if _, both := c.current[id]; !both {
			add(id)
		}
	}
	return out
}

// Busiest is like Groups, but returns at most n placement groups, those with the most commands.
func (c *Counter) Busiest(n int) []Group {
	groups := c.Groups()
	slices.SortFunc(groups, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.CommandsPerSecond, a.CommandsPerSecond), bytes.Compare(a.Group, b.Group))
	})
	return groups[:min(len(groups), n)]
}

package traffic

import (
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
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

	mu        sync.Mutex // guards the fields below
	now, last map[object.ID]int64
	began     time.Time     // start of the current window
	took      time.Duration // length of the previous window
}

// New returns a Counter that reads the time from clock.
func New(clock func() time.Time) *Counter { return &Counter{clock: clock} }

// Record counts a command once for each placement group that its objects or key ranges belong to.
func (c *Counter) Note(t *catalog.Table, objects *plan.Objects) {
	if !t.Grouped() {
		return
	}
	if objects.Home && len(objects.Spans) > 0 {
		c.count(t.DirectoryID(objects.Spans[0].Start))
	}
	c.NoteIDs(t, objects.IDs)
}

// RecordIDs counts a command that accesses ids. Consecutive ids in the same placement group count once.
func (c *Counter) NoteIDs(t *catalog.Table, ids []object.ID) {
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
	c.turn(now)
	if _, known := c.now[group]; !known && len(c.now) >= maxCounted {
		for id, n := range c.now {
			if c.now[id] = n - 1; n == 1 {
				delete(c.now, id)
			}
		}
		return
	}
	c.now[group]++
}

// rotateWindow starts a new window if the current one has ended. The caller must hold mu.
func (c *Counter) turn(now time.Time) {
	if took := now.Sub(c.began); c.now == nil || took >= trafficWindow {
		c.last, c.took = c.now, took
		c.now, c.began = make(map[object.ID]int64), now
	}
}

// Group is the command rate of one placement group.
type Group struct {
	Group             []byte  `json:"group"` // the group's id (catalog.Table.DirectoryID)
	CommandsPerSecond float64 `json:"commands_per_second"`
}

// Groups returns the rates of the busiest placement groups, in no particular order.
func (c *Counter) Groups() []Group {
	now := c.clock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now == nil {
		return nil
	}
	c.turn(now)
	seconds := max(now.Sub(c.began), 0).Seconds()
	if c.last != nil {
		seconds += c.took.Seconds()
	}
	seconds = max(seconds, 1)
	out := make([]Group, 0, len(c.now)+len(c.last))
	for id, n := range c.now {
		out = append(out, Group{[]byte(id), float64(n+c.last[id]) / seconds})
	}
	for id, n := range c.last {
		if _, both := c.now[id]; !both {
			out = append(out, Group{[]byte(id), float64(n) / seconds})
		}
	}
	return out
}

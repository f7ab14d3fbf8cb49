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
	// maxCounted bounds the groups whose commands are counted at a time.
	maxCounted = 2048
	// maxCountedKey bounds their keys: longer ones are not counted.
	maxCountedKey = 1 << 10
	// trafficWindow is the time that commands are counted for.
	trafficWindow = 5 * time.Second
)

// Counter counts the commands of this node by group, those of the busiest groups: where there are more than it
// can count, each of the others takes one from all (Misra and Gries, 1982). So a group is counted short
// by at most one in maxCounted of all commands.
type Counter struct {
	clock func() time.Time

	mu        sync.Mutex // guards what follows
	now, last map[object.ID]int64
	began     time.Time     // now
	took      time.Duration // last
}

// New makes a counter by a clock.
func New(clock func() time.Time) *Counter { return &Counter{clock: clock} }

// Note counts a command that names objects of a table, or ranges of it, for each group that it names.
func (c *Counter) Note(t *catalog.Table, objects *plan.Objects) {
	if !t.Grouped() {
		return
	}
	if objects.Home && len(objects.Spans) > 0 {
		c.count(t.DirectoryID(objects.Spans[0].Start))
	}
	c.NoteIDs(t, objects.IDs)
}

// NoteIDs counts a command that names objects. Neighbours of one group are one.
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

// turn begins another window when this one is over. The caller holds mu.
func (c *Counter) turn(now time.Time) {
	if took := now.Sub(c.began); c.now == nil || took >= trafficWindow {
		c.last, c.took = c.now, took
		c.now, c.began = make(map[object.ID]int64), now
	}
}

// Group is how many commands a second a group gets.
type Group struct {
	Group             []byte  `json:"group"` // its id (catalog.Table.DirectoryID)
	CommandsPerSecond float64 `json:"commands_per_second"`
}

// Groups tells of the groups that get the most commands, in no order.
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

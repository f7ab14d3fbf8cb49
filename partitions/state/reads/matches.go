package reads

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// maxMatchBytes limits the total size of the ids in a command.MatchList.
const maxMatchBytes = 2 << 20

// matchCollector collects the ids that command.StateView.MaxMatches asks for.
type matchCollector struct {
	max, bytes int
	ids        []object.ID
	overflowed bool
	resume     command.ResumePoint
	skipped    int64 // number of objects that were examined to advance resume
}

// add records a stored object that has matched and is not in the overlay. It returns false if there are too many, so
// that the request is pointless.
func (c *matchCollector) add(id []byte) bool {
	if c.max == 0 {
		return true
	}
	c.bytes += len(id)
	if c.overflowed = len(c.ids) == c.max || c.bytes > maxMatchBytes; !c.overflowed {
		c.ids = append(c.ids, object.ID(id))
	}
	return !c.overflowed
}

// list returns the result for a request that has finished.
func (c *matchCollector) list() command.MatchList {
	if c.max == 0 || c.overflowed {
		return command.MatchList{}
	}
	return command.MatchList{Complete: true, Objects: c.ids, Resume: c.resume}
}

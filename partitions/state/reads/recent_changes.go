package reads

import (
	"github.com/ssmr/ssmr/internal/command"
)

// changes lists the objects that have changed after the log entry v.Since.Index, for reporting to the sender of the
// request. Call it after the read has finished. Objects with staged changes are included, because their transaction
// may already have been acknowledged as committed.
func (c *readView) changes(v *command.StateView) command.ChangeList {
	list := command.ChangeList{Index: c.index()}
	if len(v.Outgoing) > 0 {
		list.Index = 0 // the objects that were read may now be in another partition
	}
	if v.Since.Index == 0 {
		return list
	}
	staged, few := c.m.intents.List(v.Since.MaxObjects) // read first: an intent that commits in between is then in RecentChanges
	changed, known := c.m.Changes.ChangesAfter(v.Since.Index, v.Since.MaxObjects)
	if list.All = !few || !known; !list.All {
		list.Objects = append(changed, staged...)
	}
	return list
}

package executetest

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// maxPastStates limits the past states that a partition remembers in order to report changes.
const maxPastStates = 256

// changes returns the objects of a partition that have changed since the applied index in the query. base is the
// state that the request reads, which is either the live state or a snapshot.
func (w *FakeCluster) changes(base *partition, since command.ChangeQuery) command.ChangeList {
	live := w.partition(base.id)
	list := command.ChangeList{Index: base.applied}
	if base.outgoing {
		list.Index = 0
	}
	if live.pastStates[base.applied] == nil {
		if live.pastStates == nil || len(live.pastStates) > maxPastStates {
			live.pastStates = make(map[uint64]*partition)
		}
		live.pastStates[base.applied] = base.clone()
	}
	if since.Index == 0 {
		return list
	}
	was := live.pastStates[since.Index]
	if list.All = was == nil; !list.All {
		list.Objects = live.changedSince(was)
	}
	if list.All = list.All || len(list.Objects) > since.MaxObjects; list.All {
		list.Objects = nil
	}
	return list
}

// changedSince returns the ids of the objects that differ between p and the given earlier state.
func (p *partition) changedSince(was *partition) []object.ID {
	changed := make(map[object.ID]bool)
	for id, o := range p.objects {
		changed[id] = o.revision != was.objects[id].revision
	}
	for id := range was.objects {
		if _, exists := p.objects[id]; !exists {
			changed[id] = true
		}
	}
	for id, to := range p.departed {
		changed[id] = changed[id] || to != was.departed[id]
	}
	for id, t := range p.tables {
		changed[object.NewID(id, nil)] = t != was.tables[id]
	}
	for id := range p.dropped {
		changed[object.NewID(id, nil)] = !was.dropped[id]
	}
	var ids []object.ID
	for id, yes := range changed {
		if yes {
			ids = append(ids, id)
		}
	}
	return ids
}

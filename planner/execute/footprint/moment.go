package footprint

import (
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// All that a transaction has read was so at one moment. To find a later one, every partition in which it has read is asked. That
// is needless where what it reads now was the same at the moment that it has: its partition tells what has changed since, and
// the object is not among that. (So the lazy snapshot algorithm of Riegel, Felber and Fetzer, 2006, extends a snapshot only when
// it meets a newer version.)

// history is what has changed in a partition, from a state that is not later than the moment to that of its last answer.
type history struct {
	known   bool
	changed []uint64 // hashes of ids
}

const (
	// maxHistory bounds the changes that are kept of a partition.
	maxHistory = 256
	// maxJudged bounds the objects of one answer that are looked for among them, and those that may vouch for a group.
	maxJudged = 32
)

// add takes the changes since the answer before.
func (h *history) add(changes *command.Changes) {
	h.known = h.known && changes.Index != 0 && !changes.All && len(h.changed)+len(changes.Objects) <= maxHistory
	for _, id := range changes.Objects {
		if h.known = h.known && id.Key() != ""; !h.known {
			return
		}
		h.changed = append(h.changed, xxhash.Sum64String(string(id)))
	}
}

// untouched reports whether it is known that an object has not changed.
func (h *history) untouched(id object.ID) bool {
	return h.known && (len(h.changed) == 0 || !slices.Contains(h.changed, xxhash.Sum64String(string(id))))
}

// judge notes whether an object of the last answer was at the moment as it was read.
func (f *Footprint) judge(id object.ID, at Place, revision object.Revision) {
	in := f.answered
	f.judged++
	f.held = f.held && in != nil && in.partition == at.Partition && !at.Doubt && f.judged <= maxJudged &&
		in.history.untouched(id) && (revision != 0 || f.owned(in, id, at))
}

// owned reports whether an id without an object has been the partition's all the time, so that there was none elsewhere. The home
// of a static object tells when it comes back, and a group is where one of its rows has stayed.
func (f *Footprint) owned(in *reads, id object.ID, at Place) bool {
	t := f.tables[id.Table()]
	if t == nil {
		return false
	}
	if !t.Grouped() {
		return t.Placement.Static && at.Version == 0
	}
	start := t.GroupStart(id)
	return start != "" && slices.ContainsFunc(in.objects[:min(len(in.objects), maxJudged)], func(o *Object) bool {
		of := f.tables[o.ID.Table()]
		return o.Revision != 0 && !o.due && of != nil && of.Grouped() && of.Placement.Group.ID == t.Placement.Group.ID &&
			strings.HasPrefix(o.ID.Key(), start.Key()) && in.history.untouched(o.ID)
	})
}

// Holds reports whether all that was read is known to have been so at the moment. It is called when the objects of a partition's
// answer were noted, behind Told. catalog is the version of the newest one: a schema change is committed together with rows, and
// the partition that has answered need not have heard of it since.
func (f *Footprint) Holds(catalog uint64) bool {
	f.answered = nil
	return f.held && catalog == f.catalog
}

// Advance gives the moment up for one that is not before any answer so far. Proven says that such a one was found.
func (f *Footprint) Advance() {
	f.held, f.answered = false, nil
	for _, p := range f.parts {
		in := f.in[p]
		in.history = history{known: in.since != 0, changed: in.history.changed[:0]}
	}
}

// Proven says that there was a moment, since Advance, at which all that was read was so. catalog is the version of one that was
// published before it.
func (f *Footprint) Proven(catalog uint64) { f.held, f.catalog = true, catalog }

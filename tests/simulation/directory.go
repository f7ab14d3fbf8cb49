package main

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
)

// locationSource records how a location was obtained. It determines whether a partition's report that an object
// does not exist can be trusted.
type locationSource uint8

const (
	fromNowhere locationSource = iota
	fromCache                  // may be stale, so the oracle must confirm it
	fromOracle
	fromHome // static placement: the home partition is authoritative
)

// objectRef is an object that a statement uses, together with its presumed location.
type objectRef struct {
	key         int
	part        object.PartitionID // 0 if unknown
	version     object.LocationVersion
	arriving    bool
	from        locationSource
	needsLookup bool // the location must be fetched from the oracle
	unassigned  bool // the object has no location and so does not exist
	tries       int  // how often the oracle confirmed a location that the partition rejected
}

func (r *objectRef) follow(l object.Location, from locationSource, arriving bool) {
	r.part, r.version, r.arriving, r.from, r.needsLookup, r.unassigned = l.Partition, l.Version, arriving, from, false, false
}

func (r *objectRef) target(w *world) command.Target {
	return command.Target{ID: w.id(r.key), Version: r.version, Arriving: r.arriving}
}

// askOracle sends a command to the oracle's leader. Retries may execute the command more than once.
func (n *node) askOracle(t *task, what string, c oraclestate.Command) (any, error) {
	t.w.tracef("%s -> oracle: %s", n, what)
	outcome, _, err := callLeader(t, n, t.w.oracleGroup(), what, commandTimeout, func(s *task, r *replica, _ bool) (any, error) {
		answer := newFuture[any](s.w)
		r.propose(oraclestate.EncodeCommand(c), answer.resolve)
		return answer.wait(s, 1000*millisecond)
	})
	return outcome, err
}

// lookUpLocation asks the oracle's leader for an object's location. It returns the zero location if there is no
// directory entry.
func (n *node) lookUpLocation(t *task, k int) (object.Location, error) {
	id := t.w.directoryID(k)
	var snap *catalog.Snapshot
	l, _, err := callLeader(t, n, t.w.oracleGroup(), "confirm", commandTimeout, func(s *task, r *replica, _ bool) (l object.Location, err error) {
		err = r.read(func() error {
			list, _, err := r.machine.(*oraclestate.Machine).Locate([]object.ID{id})
			if err == nil {
				l, snap = list[0], oracleCatalog(r)
			}
			return err
		})
		return l, err
	})
	if err == nil {
		t.w.tracef("%s: the oracle says that x%d is at %s", n, k, l)
		n.learn(id, l, false)
		n.learnCatalog(snap)
	}
	return l, err
}

// locate determines the location of the object r. It does nothing if r already has a location and r.needsLookup is
// false.
func (n *node) locate(t *task, r *objectRef) error {
	w := t.w
	static := w.keys[r.key].Static
	switch {
	case r.needsLookup:
		return n.resolveDoubt(t, r)
	case r.part != 0:
		return nil
	}
	if c, known := n.cache[w.directoryID(r.key)]; known && c.Partition != 0 {
		r.follow(c.Location, fromCache, c.arriving)
		return nil
	}
	if static {
		r.follow(object.Location{Partition: n.home(r.key)}, fromHome, false)
		return nil
	}
	return n.resolveDoubt(t, r)
}

func (n *node) resolveDoubt(t *task, r *objectRef) error {
	l, err := n.lookUpLocation(t, r.key)
	if err != nil {
		return err
	}
	n.applyLookup(t, r, l)
	return nil
}

// applyLookup updates r with the location that the oracle returned.
func (n *node) applyLookup(t *task, r *objectRef, l object.Location) {
	switch {
	case l.Partition != 0:
		r.follow(l, fromOracle, false)
	case t.w.keys[r.key].Static:
		r.follow(object.Location{Partition: n.home(r.key)}, fromHome, false)
	default:
		*r = objectRef{key: r.key, unassigned: true, from: fromOracle}
	}
}

// assign asks the oracle to assign a location to an object that has none.
func (n *node) assign(t *task, r *objectRef, to int) error {
	items := []catalog.LocationAssignment{{ID: t.w.directoryID(r.key), Partition: object.PartitionID(to)}}
	for range 50 {
		outcome, err := n.askOracle(t, "assign", &oraclestate.AssignLocations{Items: items})
		if err != nil {
			return err
		}
		answer := outcome.([]oraclestate.AssignResult)[0]
		if l := answer.Location; !answer.Busy && l.Partition != 0 {
			n.learn(items[0].ID, l, false)
			r.follow(l, fromOracle, false)
			return nil
		}
		t.sleep(between(t.rng, 500, 3000))
	}
	return errGivenUp
}

// handleRedirects updates refs and the location cache from a partition's rejection of objects that it does not own.
func (n *node) handleRedirects(t *task, refs []*objectRef, rejection *command.Rejection) {
	found := false
	for _, o := range rejection.Objects {
		n.learnRedirect(o)
		for _, r := range refs {
			if t.w.id(r.key) != o.ID {
				continue
			}
			found = true
			if o.Location.Partition == 0 || o.Location.Version <= r.version {
				r.needsLookup = true
			} else {
				r.follow(o.Location, fromCache, true)
			}
		}
	}
	if !found {
		for _, r := range refs {
			r.needsLookup = true
		}
	}
}

// learnRedirect updates the location cache from a redirect. If the row belongs to a placement group, the group's
// cache entry is invalidated rather than updated, because the group's other rows may not have moved yet.
func (n *node) learnRedirect(r command.Redirect) {
	t := n.w.tables.static
	if r.ID.Table() == n.w.tables.directory.ID {
		t = n.w.tables.directory
	}
	id := t.DirectoryID(r.ID)
	if t.Grouped() && !t.Placement.Static {
		if n.cache[id].Version < r.Location.Version {
			delete(n.cache, id)
		}
		return
	}
	n.learn(id, r.Location, true)
}

// confirmAbsent handles a partition's report that an object does not exist. It returns true if the report is final.
// Otherwise the caller must request the object again.
//
// The report alone is not enough, because even a location that came from the oracle may be stale by the time it is
// used, and the partition may have forgotten that the object moved away. The report is final if a new lookup at the
// oracle returns the location that was used. It is also final if the location that was used is newer than the
// oracle's. Such a location belongs to an unfinished move, and the object cannot leave the destination until that
// move finishes.
func (n *node) confirmAbsent(t *task, r *objectRef) (final bool, err error) {
	if r.from == fromHome {
		return true, nil
	}
	l, err := n.lookUpLocation(t, r.key)
	if err != nil {
		return false, err
	}
	if l.Partition == r.part && l.Version == r.version || l.Partition != 0 && l.Version < r.version {
		return true, nil
	}
	n.applyLookup(t, r, l)
	return r.unassigned, nil
}

func releaseCommand(id object.ID) oraclestate.Command {
	return &oraclestate.BeginReleases{IDs: []object.ID{id}}
}

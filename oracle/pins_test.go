package oracle

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/oracle/state"
)

// ask sends a move request through the cache and returns the results.
func (o *oracleUnderTest) ask(request catalog.MoveRequest) []catalog.MoveResult {
	o.t.Helper()
	results, err := o.cache.Move(o.ctx(), request)
	if err != nil {
		o.t.Fatal(err)
	}
	return results
}

func (o *oracleUnderTest) history(id object.ID) []catalog.PlacementEvent {
	o.t.Helper()
	places, err := o.cache.History(o.ctx(), id)
	if err != nil {
		o.t.Fatal(err)
	}
	for i, p := range places {
		if p.At.IsZero() || time.Since(p.At) > time.Minute || time.Since(p.At) < -time.Minute {
			o.t.Errorf("place %d is of %v", i, p.At)
		}
		places[i].At = time.Time{}
	}
	return places
}

func (o *oracleUnderTest) wantHistory(id object.ID, want ...catalog.PlacementEvent) {
	o.t.Helper()
	if got := o.history(id); !slices.Equal(got, want) {
		o.t.Errorf("history of %x:\n got %+v\nwant %+v", id, got, want)
	}
}

func all(results []catalog.MoveResult, r catalog.MoveResult) bool {
	return !slices.ContainsFunc(results, func(got catalog.MoveResult) bool { return got != r })
}

var (
	byAnn = catalog.PlacementOrigin{User: "ann"}
	byGeo = catalog.PlacementOrigin{Policy: "geo", Version: "1.0", Reason: "it is asked again"}
)

// A placement policy cannot move an object that a user has pinned until it is unpinned.
func TestPinnedObjectsStay(t *testing.T) {
	for _, static := range []bool{true, false} {
		bubble.Run(t, fmt.Sprintf("static %v", static), func(t *testing.T) {
			o := startOracle(t)
			ids := o.fill(o.createTable("t", static))
			o.ask(catalog.MoveRequest{To: 3, IDs: ids, Pin: catalog.Pin, Origin: byAnn})
			if got := o.ask(catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo}); !all(got, catalog.Pinned) {
				t.Errorf("a policy moves a pinned object: %v", got)
			}
			if got := o.ask(catalog.MoveRequest{To: 3, IDs: ids, Origin: byGeo}); !all(got, catalog.AlreadyThere) {
				t.Errorf("a policy moves a pinned object to its current partition: %v", got)
			}
			o.changeLeader()
			if got := o.ask(catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo}); !all(got, catalog.Pinned) {
				t.Errorf("after a leader change: %v", got)
			}
			if got := o.ask(catalog.MoveRequest{To: 4, IDs: ids, Pin: catalog.Pin, Origin: byAnn}); !all(got, catalog.Moved) {
				t.Errorf("a user moves a pinned object: %v", got)
			}
			if got := o.ask(catalog.MoveRequest{To: 4, IDs: ids[:1], Pin: catalog.Unpin, Origin: byAnn}); !all(got, catalog.AlreadyThere) {
				t.Errorf("unpinned in place: %v", got)
			}
			if got := o.ask(catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo}); got[0] != catalog.Moved && o.home(ids[0]) != 2 || got[1] != catalog.Pinned || got[2] != catalog.Pinned {
				t.Errorf("after one object was unpinned: %v", got)
			}
			if got := o.partitions.copies(ids[0]); !slices.Equal(got, []object.PartitionID{2}) {
				t.Errorf("the object lives in %v", got)
			}
			if got := o.ask(catalog.MoveRequest{To: 1, IDs: ids[1:], Pin: catalog.Unpin, Origin: byAnn}); !all(got, catalog.Moved) {
				t.Errorf("moved and unpinned: %v", got)
			}
			if got := o.ask(catalog.MoveRequest{To: 2, IDs: ids[1:], Origin: byGeo}); !all(got, catalog.Moved) {
				t.Errorf("no longer pinned: %v", got)
			}
		})
	}
}

func (o *oracleUnderTest) home(id object.ID) object.PartitionID {
	snap := o.cache.Catalog()
	return snap.Home(snap.Tables.Get(id.Table()), id).Partition
}

// An object of a statically placed table can be pinned in its home partition. It then gets a directory entry that
// every node learns of, so that deleting the object removes the pin.
func TestPinInHomePartition(t *testing.T) { bubble.Test(t, testPinInHomePartition) }

func testPinInHomePartition(t *testing.T) {
	o := startOracle(t)
	id := o.fill(o.createTable("t", true))[0]
	home := o.home(id)
	o.wantHistory(id)
	if got := o.ask(catalog.MoveRequest{To: home, IDs: []object.ID{id}, Pin: catalog.Pin, Origin: byAnn}); !all(got, catalog.AlreadyThere) {
		t.Fatalf("pinned at home: %v", got)
	}
	o.wantHistory(id, catalog.PlacementEvent{From: home, To: home, PlacementOrigin: byAnn, Pinned: true})
	poll.Until(t, "the node knows of the entry", func() bool {
		known, ok := o.cache.Lookup(id)
		return ok && known.Partition == home && known.Version != 0
	})
	o.quiet()
	if got := o.ask(catalog.MoveRequest{To: home%4 + 1, IDs: []object.ID{id}, Origin: byGeo}); !all(got, catalog.Pinned) {
		t.Errorf("a policy moves the object: %v", got)
	}
	// If a user moves the object away and back, it keeps its directory entry until it is unpinned in its home
	// partition.
	o.ask(catalog.MoveRequest{To: home%4 + 1, IDs: []object.ID{id}, Pin: catalog.Pin, Origin: byAnn})
	o.ask(catalog.MoveRequest{To: home, IDs: []object.ID{id}, Pin: catalog.Pin, Origin: byAnn})
	if got := o.history(id); len(got) != 3 || !got[2].Pinned || got[2].To != home {
		t.Errorf("history after the object returned home: %+v", got)
	}
	o.ask(catalog.MoveRequest{To: home, IDs: []object.ID{id}, Pin: catalog.Unpin, Origin: byAnn})
	o.wantHistory(id)
	o.checkNoLeftovers(t)
	if got := o.ask(catalog.MoveRequest{To: home%4 + 1, IDs: []object.ID{id}, Origin: byGeo}); !all(got, catalog.Moved) {
		t.Errorf("unpinned at home: %v", got)
	}
}

// quiet waits until the leader has no pending batches, cleanups or jobs.
func (o *oracleUnderTest) quiet() {
	o.t.Helper()
	poll.Until(o.t, "the leader is idle", func() bool {
		w := o.group.machine.Work()
		return len(w.Batches)+len(w.Cleanups)+len(w.Jobs) == 0
	})
}

// checkNoLeftovers checks that no directory entries or placement histories are stored.
func (o *oracleUnderTest) checkNoLeftovers(t *testing.T) {
	t.Helper()
	for _, prefix := range []byte{directoryPrefix, placementHistoryPrefix} {
		o.group.scan(prefix, func(key, _ []byte) { t.Errorf("key %q is left", key) })
	}
}

// Deleting an object removes its pin, in whichever partition it is. A pin on a nonexistent object is removed
// immediately.
func TestDeleteRemovesPin(t *testing.T) {
	for _, static := range []bool{true, false} {
		for _, away := range []bool{true, false} {
			bubble.Run(t, fmt.Sprintf("static %v, away %v", static, away), func(t *testing.T) {
				o := startOracle(t)
				id := o.fill(o.createTable("t", static))[0]
				to := o.home(id)
				if away {
					to = to%4 + 1
				}
				for range 3 { // build up a placement history
					o.ask(catalog.MoveRequest{To: to%4 + 1, IDs: []object.ID{id}, Pin: catalog.Pin, Origin: byAnn})
					o.ask(catalog.MoveRequest{To: to, IDs: []object.ID{id}, Pin: catalog.Pin, Origin: byAnn})
				}
				o.cache.Release([]object.ID{id})
				time.Sleep(3 * releaseBatchDelay)
				o.quiet()
				if got := o.history(id); len(got) < 6 {
					t.Fatalf("an existing object was released: %+v", got)
				}
				o.partitions.mu.Lock()
				delete(o.partitions.all[to].objects, id)
				o.partitions.mu.Unlock()
				o.cache.Release([]object.ID{id})
				poll.Until(t, "the id is released", func() bool { return len(o.history(id)) == 0 })
				if entries, _, err := o.group.machine.ScanDirectory("", 10); err != nil || slices.ContainsFunc(entries, func(e state.DirectoryItem) bool { return e.ID == id }) {
					t.Errorf("entries %v, %v", entries, err)
				}
				if static && !o.partitions.owns(o.home(id), command.Target{ID: id}) {
					t.Error("the object cannot be created in its home partition again")
				}
			})
		}
	}
}

func TestPinNonexistentObject(t *testing.T) { bubble.Test(t, testPinNonexistentObject) }

func testPinNonexistentObject(t *testing.T) {
	o := startOracle(t)
	d := o.createTable("t", true)
	id := idOf(t, d.ID, 7)
	if got := o.ask(catalog.MoveRequest{To: o.home(id), IDs: []object.ID{id}, Pin: catalog.Pin, Origin: byAnn}); !all(got, catalog.AlreadyThere) {
		t.Errorf("pinned: %v", got)
	}
	poll.Until(t, "the directory entry is gone", func() bool { return len(o.history(id)) == 0 })
	o.checkNoLeftovers(t)
	if got := o.ask(catalog.MoveRequest{To: 2, IDs: []object.ID{idOf(t, o.createTable("u", false).ID, 7)}, Pin: catalog.Pin}); !all(got, catalog.NotFound) {
		t.Errorf("for a table without static placement: %v", got)
	}
}

// The directory sweep keeps the entry of an existing object that is pinned in its home partition.
func TestSweepKeepsPins(t *testing.T) {
	w := newWorld(t)
	lives, not := w.ids[0], w.ids[1]
	w.put(lives, w.home(lives))
	for _, id := range []object.ID{lives, not} {
		c := &state.BeginMoves{To: w.home(id).Partition, IDs: []object.ID{id}, Pin: catalog.Pin, Origin: byAnn}
		if got := w.group.apply(c)[0].([]state.BeginMoveResult)[0]; got.Result != catalog.AlreadyThere || !got.EntryCreated {
			t.Fatalf("pinned: %+v", got)
		}
		w.pinned[id], w.placed[id] = true, byAnn
	}
	s := &directorySweeper{driver: w.driver}
	s.sweep()
	s.sweep()
	batches := w.group.machine.Work().Batches
	if len(batches) != 1 || !slices.Equal(batches[0].IDs, []object.ID{not}) {
		t.Fatalf("released %+v, want only %x", batches, not)
	}
	for k := (&task{b: batches[0]}); w.advance(k); {
	}
	if places, err := w.group.machine.History(lives); err != nil || len(places) != 1 || !places[0].Pinned {
		t.Errorf("history of an existing object: %+v, %v", places, err)
	}
	if places, err := w.group.machine.History(not); err != nil || len(places) != 0 {
		t.Errorf("history of a nonexistent object: %+v, %v", places, err)
	}
	w.command("create", not)
	w.command("read", not)
	w.command("delete", lives)
	w.check()
}

// If a user pins an object in the partition to which a placement policy is moving it, the pin takes effect after it
// arrives. A policy's request that arrives while the object is being moved and pinned elsewhere finds it pinned.
func TestRacePinAndPolicyMove(t *testing.T) {
	w := newWorld(t)
	id := w.directoryID()
	w.put(id, w.assign(id, 1).Location)
	begin := func(to object.PartitionID, pin catalog.PinMode, origin catalog.PlacementOrigin) state.BeginMoveResult {
		return w.group.apply(&state.BeginMoves{To: to, IDs: []object.ID{id}, Pin: pin, Origin: origin, At: 1})[0].([]state.BeginMoveResult)[0]
	}
	moves := begin(2, catalog.KeepPins, byGeo)
	if got := begin(2, catalog.Pin, byAnn); !got.Busy || got.Move != moves.Move {
		t.Errorf("pinned in transit: %+v, want busy", got)
	}
	w.group.restart()
	w.newDriver()
	for k := w.task(moves.Move); w.advance(k); {
	}
	if got := begin(2, catalog.Pin, byAnn); got.Result != catalog.AlreadyThere {
		t.Errorf("pinned in place: %+v", got)
	}
	if got := begin(3, catalog.KeepPins, byGeo); got.Result != catalog.Pinned {
		t.Errorf("a later policy move: %+v", got)
	}
	away := begin(3, catalog.Pin, byAnn)
	if got := begin(1, catalog.KeepPins, byGeo); !got.Busy {
		t.Errorf("a policy move while the object is in transit: %+v", got)
	}
	if got := begin(3, catalog.KeepPins, byGeo); got.Busy || got.Move != away.Move {
		t.Errorf("a policy move to the same partition: %+v", got)
	}
	w.group.restart()
	w.newDriver()
	for k := w.task(away.Move); w.advance(k); {
	}
	if got := begin(1, catalog.KeepPins, byGeo); got.Result != catalog.Pinned {
		t.Errorf("a policy move after the arrival: %+v", got)
	}
	w.check()
}

// A move carries its requester, reason and pin mode. Each move is recorded in the history exactly once, regardless
// of the step at which the leader fails.
func TestLeaderLostAtEveryStepOfAPin(t *testing.T) {
	var ids []object.ID
	var from []object.PartitionID
	reasons := []string{"one", "two", "three"}
	atEveryStep(t, func(o *oracleUnderTest) {
		o.changeLeaderTo(2)
		ids, from = o.fill(o.createTable("t", true)), nil
		for _, id := range ids {
			from = append(from, o.home(id))
		}
	}, func(o *oracleUnderTest) error {
		_, err := o.cache.Move(o.ctx(), catalog.MoveRequest{To: 3, IDs: ids, Pin: catalog.Pin, Origin: byAnn, Reasons: reasons})
		return err
	}, func(o *oracleUnderTest) {
		for i, id := range ids {
			if got := o.partitions.copies(id); !slices.Equal(got, []object.PartitionID{3}) {
				o.t.Errorf("object %d lives in %v", i, got)
			}
			o.wantHistory(id, catalog.PlacementEvent{From: from[i], To: 3, PlacementOrigin: catalog.PlacementOrigin{User: "ann", Reason: reasons[i]}, Pinned: true})
		}
		if got := o.ask(catalog.MoveRequest{To: 2, IDs: ids, Origin: byGeo}); !all(got, catalog.Pinned) {
			o.t.Errorf("a policy moves the objects: %v", got)
		}
	})
}

// Objects that do not fit into one departure move in a follow-up batch with the same pin mode, origin and reasons.
func TestFollowUpBatchKeepsPins(t *testing.T) {
	w := newWorld(t)
	w.parts.maximum = 1
	ids := w.directory(1, 1, 1)
	reasons := []string{"one", "two", "three"}
	w.group.apply(&state.BeginMoves{To: 2, IDs: ids, Pin: catalog.Pin, Origin: byAnn, Reasons: reasons})
	rounds := 0
	for ; len(w.group.machine.Work().Batches) > 0; rounds++ {
		w.group.restart()
		w.newDriver()
		k := &task{b: w.group.machine.Work().Batches[0]}
		for k.stage < 2 {
			w.advance(k)
		}
		w.driver.finish("", &k.b, k.departed, "")
	}
	if rounds != len(ids) {
		t.Errorf("moved in %d batches, want %d", rounds, len(ids))
	}
	for i, id := range ids {
		places, err := w.group.machine.History(id)
		want := catalog.PlacementOrigin{User: "ann", Reason: reasons[i]}
		if err != nil || len(places) == 0 || places[len(places)-1].PlacementOrigin != want || !places[len(places)-1].Pinned {
			t.Errorf("object %d: %+v, %v", i, places, err)
		}
	}
}

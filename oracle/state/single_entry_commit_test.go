package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
)

// applySingleEntry applies a log entry in which the encoded assignment is part of a single-entry commit. others is the vote
// of the other participants. If the commit aborts and again is true, the same assignment is then executed as an
// ordinary command in the same entry.
func (g *memoryGroup) applySingleEntry(encoded []byte, others, again bool) *command.AssignResult {
	g.t.Helper()
	g.index++
	b := g.space.NewBatch()
	defer b.Close()
	g.machine.BeginEntry(replication.Entry{Index: g.index, Term: 1}, b)
	considered, agreed, err := g.machine.Consider(encoded, nil)
	if err != nil {
		g.t.Fatal(err)
	}
	if version := considered.(*command.AssignResult).Version; agreed != (version != 0) {
		g.t.Fatalf("agreed = %v, version %d", agreed, version)
	}
	result, err := g.machine.Decide(agreed && others, nil)
	if err != nil {
		g.t.Fatal(err)
	}
	decided := result.(*command.AssignResult)
	if agreed && others && decided.Version != considered.(*command.AssignResult).Version || decided.Version != 0 && !(agreed && others) {
		g.t.Fatalf("considered %+v (%v), decided %+v", considered, agreed, decided)
	}
	if decided.Version == 0 && again {
		if _, err := g.machine.Execute(encoded); err != nil {
			g.t.Fatal(err)
		}
	}
	g.machine.FinishEntry()
	if err := b.Commit(storage.NoSync); err != nil {
		g.t.Fatal(err)
	}
	g.machine.Committed(g.index)
	return decided
}

// An assignment in a single-entry commit leaves the same state as an ordinary assignment if it commits, and changes
// nothing if it aborts.
func TestSingleEntryAssignmentMatchesOrdinary(t *testing.T) {
	ours, theirs := newWorld(t), newWorld(t)
	random := newRand(5)
	carried, rejected := 0, 0
	for round := range 300 {
		at := time.UnixMicro(int64(1000 + round))
		var items []catalog.LocationAssignment
		for range 1 + random.IntN(20) {
			items = append(items, catalog.LocationAssignment{
				ID: ours.numbered(uint64(random.IntN(20000))), Partition: object.PartitionID(1 + random.IntN(4)), Origin: someone("x"),
			})
		}
		slices.SortFunc(items, func(a, b catalog.LocationAssignment) int { return slices.Compare([]byte(a.ID), []byte(b.ID)) })
		if round%3 > 0 { // in the other rounds, an ID may appear twice
			items = slices.CompactFunc(items, func(a, b catalog.LocationAssignment) bool { return a.ID == b.ID })
		}
		encoded := SingleEntryAssignment(items, at)
		if err := CheckSingleEntryAssignment(encoded); err != nil {
			t.Fatal(err)
		}
		if round%7 == 0 { // the other participants vote no
			before := dump(t, ours.group)
			if ours.group.applySingleEntry(encoded, false, false); !slices.Equal(dump(t, ours.group), before) {
				t.Fatalf("round %d: an aborted commit changed the state", round)
			}
			theirs.group.apply()
			continue
		}
		if ours.group.applySingleEntry(encoded, true, true).Version != 0 {
			carried++
		} else {
			rejected++
		}
		theirs.group.apply(&AssignLocations{Items: items, At: at.UnixMicro()})
		if got, want := dump(t, ours.group), dump(t, theirs.group); !slices.Equal(got, want) {
			t.Fatalf("round %d: the stored state differs", round)
		}
	}
	if carried < 20 || rejected < 20 {
		t.Errorf("%d committed, %d aborted; the test has little coverage", carried, rejected)
	}
}

// The oracle votes against a single-entry commit if an ID cannot be assigned a location immediately.
func TestSingleEntryAssignmentIsRejected(t *testing.T) {
	w := newWorld(t)
	one := func(id object.ID, p object.PartitionID) object.LocationVersion {
		return w.group.applySingleEntry(SingleEntryAssignment([]catalog.LocationAssignment{{ID: id, Partition: p}}, time.Now()), true, false).Version
	}
	id := w.numbered(1)
	if one(id, 1) == 0 {
		t.Fatal("a new id was not given a location")
	}
	request := RequestID{200}
	limits := func(l catalog.PartitionLimits) {
		request[1]++
		w.group.apply(&changePartition{Request: request, Change: catalog.PartitionChange{Partition: 2, Limits: l}})
	}
	limits(catalog.PartitionLimits{Closed: true})
	for name, version := range map[string]object.LocationVersion{
		"an id that has a location":       one(id, 1),
		"a table that is static":          one(w.staticID(), 1),
		"no partition":                    one(w.numbered(2), 0),
		"a partition that does not exist": one(w.numbered(2), 99),
		"a table that does not exist":     one(object.NewID(9999, []byte("x")), 1),
		"a closed partition":              one(w.numbered(2), 2),
		"no ids":                          w.group.applySingleEntry(SingleEntryAssignment(nil, time.Now()), true, false).Version,
	} {
		if version != 0 {
			t.Errorf("%s was given location version %d", name, version)
		}
	}
	limits(catalog.PartitionLimits{})
	if one(w.numbered(2), 2) == 0 {
		t.Error("a new id was not given a location afterwards")
	}
	for _, bad := range [][]byte{nil, {0xff}, (&RaiseFloor{}).append(nil), SingleEntryAssignment(nil, time.Now())[:1]} {
		if CheckSingleEntryAssignment(bad) == nil {
			t.Errorf("%x was accepted as an assignment", bad)
		}
	}
}

// dump returns all keys and values of a replica.
func dump(t *testing.T, g *memoryGroup) (lines []string) {
	t.Helper()
	for kind := byte('a'); kind <= 'z'; kind++ {
		if err := scanPrefix(g.space, kind, func(key, v []byte) error {
			lines = append(lines, fmt.Sprintf("%c%x=%x", kind, key, v))
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	return lines
}

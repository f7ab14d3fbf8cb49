package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// TestFormatOfTheState records what commands write to a partition's store. Replicas must write the
// same bytes, so a change here needs a new format version even if old bytes can still be read.
func TestFormatOfTheState(t *testing.T) {
	g := formattest.Open(t, "partition-state")
	f := fixtureOf(t, 1)
	var before map[string]string
	prefixes := map[byte]bool{}
	record := func(name string) {
		after := content(t, f.space)
		g.Changes("partition state after: "+name, before, after)
		for key := range after {
			prefixes[key[0]] = true
		}
		before = after
	}
	step := func(name string, bodies ...command.Body) {
		for _, body := range bodies {
			if w, ok := body.(*command.Write); ok {
				w.Schema = schemaVersion
			}
			f.do(body)
		}
		record(name)
		f.reopen() // decodes what was stored
	}
	const table = directoryTable
	participants := []object.PartitionID{1, 2}

	step("install", &command.InstallTable{Table: testTable(t, table)}, &command.InstallTable{Table: testTable(t, staticTable)},
		&command.InstallSlots{Slots: []object.HashSlot{0, 65}, Version: 2})
	step("build indexes", &command.BuildIndex{Table: table, Index: indexN}, &command.BuildIndex{Table: table, Index: indexLower})
	step("create", create(table, 1, 10, 5), create(table, 2, 20, 5), create(table, 3, 30, 5))
	large := create(table, 4, 40, 5)
	large.Targets[0].Row = rowOf(4, 40, strings.Repeat("x", indexes.MinSummarizedRowBytes))
	step("create a large row", large)
	step("update", increment(table, 1, 5))
	step("delete", remove(table, 2, 5), remove(table, 4, 5))
	step("depart", &command.Depart{Move: 10, To: 2, Objects: []object.ID{idOf(table, 3)}})
	step("arrived elsewhere", &command.CleanUpMove{Moves: []object.LocationVersion{10}, Arrived: true})
	step("settle", &command.CleanUpMove{Moves: []object.LocationVersion{10}})
	step("arrive", &command.Arrive{Move: 11, Objects: []command.ArrivingObject{{ID: idOf(table, 5), Row: rowOf(5, 50, "e"), Revision: 7}}})

	first, second := prep(tx(1), participants, increment(table, 1, 5)), prep(tx(1), participants, increment(table, 5, 11))
	first.More, second.Continues = true, true
	step("prepare in two commands", first, second)
	step("wait for a lock", waitingPrepare(prep(tx(2), participants, increment(table, 1, 5))))
	step("commit", commits(tx(1)))
	step("abort", aborts(tx(2)), &command.Resolve{Transaction: tx(3)}, &command.Finalize{Forget: []object.TransactionID{tx(1)}})
	step("raise the floor", &command.RaiseVersionFloor{Floor: 12})
	step("drop the table", &command.DropTable{Table: table})

	// Exceed the limit on abort records, so that the oldest ones are replaced by an abort floor.
	for n := range maxAborted {
		f.do(&command.Resolve{Transaction: tx(10 + n)})
	}
	key := string(stored.AppendObjectKey(nil, stored.PrefixAbortFloors, object.ID(tx(1).Node)))
	floor, found := content(t, f.space)[key]
	prefixes[stored.PrefixAbortFloors] = found
	g.Changes("partition state after: many aborts", nil, map[string]string{key: floor})

	f = newFixture(t, 1).allSlots(1)
	f.do(&command.InstallTable{Table: baselineGroupedTable(t, groupTable, false)})
	f.do(&command.InstallTable{Table: baselineGroupedTable(t, groupSibling, false)})
	f.m.limits.PlacementGroupObjects = 1
	for n := range 4 {
		f.createMember(groupTable, 7, n, 10)
	}
	before = content(t, f.space)
	depart := departure(t, 20, 2, 7)
	depart.Rows = 1
	step("copy a part of a placement group", depart)
	f.write(&command.Write{Kind: command.Delete, Table: groupTable, Targets: []command.Target{{ID: memberID(t, groupTable, 7, 0), Version: 10}}})
	record("write a row that was copied")
	step("count placement groups", &command.CountGroups{})

	s := newSplit(t, 8)
	f = s.source
	before = content(t, f.space)
	s.step(command.SplitBegin)
	s.copyUntil(command.SplitCaughtUp)
	f.write(increment(staticTable, s.key(true), 0))
	record("write a row that a slot split has copied")
	s.step(command.SplitSwitch)
	record("switch slots")

	f = newFixture(t, 1).allSlots(1)
	f.write(create(staticTable, 1, 10, 0))
	before = content(t, f.space)
	step("begin to load an index", &command.LoadIndex{Table: staticTable, Index: indexN})
	load := f.snapshotEntries(indexN, 1)[0]
	step("write a row during the load", create(staticTable, 2, 20, 0))
	step("load the index", load)
	f.beginSparse(1, f.updates(1, 11), f.updates(2, 20))
	record("stage index entries")

	f = newFixture(t, 1).allSlots(1)
	before = content(t, f.space)
	f.startCapture(1 << 20)
	step("capture changes", create(staticTable, 1, 10, 0), increment(staticTable, 1, 0), remove(staticTable, 1, 0))

	f = newTwoDatabases(t).startCapture(1 << 20)
	before = content(t, f.space)
	step("capture changes by database", &command.RetainChanges{Generation: 1, MaxBytes: 1 << 20, ByDatabase: true}, create(staticTable, 1, 10, 0))

	for prefix := stored.PrefixSlots; prefix <= stored.PrefixGroupSizes; prefix++ {
		if !prefixes[prefix] {
			t.Errorf("no step writes a key with prefix %d", prefix)
		}
	}

	var sum conflicts.Fingerprint
	sum.Add([]byte("id"), object.NewRevision(2, 300, true))
	g.Lines("fingerprint of a range", fmt.Sprintf("%x", sum.Summary(0).Sum))
}

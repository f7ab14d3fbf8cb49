package oracle

import (
	"bufio"
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// someone returns a sample PlacementOrigin with the given reason.
func someone(reason string) catalog.PlacementOrigin {
	return catalog.PlacementOrigin{User: "ann", Policy: "geo", Version: "1.0", Reason: reason}
}

func sampleCommands() []logCommand {
	spec := tableSpec("t", true)
	spec.Table.OID, spec.Table.Schema = 16384, catalog.PublicSchema
	ref := catalog.TableRef{ID: 16384, Version: 7, Name: "t"}
	return []logCommand{
		&initialiseCluster{Partitions: fourPartitions()},
		&assignLocations{items: []catalog.LocationAssignment{{ID: "\x00\x00\x40\x00a", Partition: 3}, {ID: "b"}}},
		&beginMoves{to: 2, ids: []object.ID{"a", "b"}, at: -5},
		&beginMoves{to: 2, ids: []object.ID{"a", "b"}, at: -5, allOrNothing: true, batchSize: 77},
		&beginReleases{ids: []object.ID{"a"}},
		&finishBatch{move: 300, outcomes: []moveOutcome{outcomeDeparted, outcomeStayed, outcomeDeferred, outcomeNextBatch, outcomeCopying, outcomeSwitched}, reason: "some", at: 1 << 50},
		&removeCleanedUpMoves{moves: []object.LocationVersion{1, 2}},
		&allocateSequence{sequence: 16384, state: 16385, count: 32},
		&createTable{Request: RequestID{1}, Spec: spec},
		&alterTable{Request: RequestID{2}, Change: catalog.TableChange{Base: ref, Table: spec.Table, NotNull: []int{1}}},
		&dropTables{Request: RequestID{3}, Drop: catalog.DropRequest{Tables: []catalog.TableRef{ref}}},
		&truncateTables{Request: RequestID{4}, Truncate: catalog.TruncateRequest{Tables: []catalog.TableRef{ref}, RestartIdentity: true}},
		&advanceJob{Job: 5, From: phaseVerify, Err: pgerror.New(pgerror.CheckViolation, "no")},
		&backfillDirectory{job: 6, partition: 1, ids: []object.ID{"a"}},
		&purgeDirectory{job: 7, limit: 100},
		&purgeDirectory{job: 7, limit: 100, from: 300, tables: 64},
		&raiseFloor{},
		&changePolicy{Request: RequestID{5}, Change: catalog.PlacementPolicyChange{Base: 3, Policy: geoPolicy(), Drop: true}},
		&changePartition{Request: RequestID{6}, Change: catalog.PartitionChange{Partition: 2, Limits: catalog.PartitionLimits{Capacity: 5}}},
		&assignLocations{at: 1 << 50, items: []catalog.LocationAssignment{{ID: "a", Partition: 3, Origin: someone("x")}, {ID: "b", Partition: 1}, {ID: "c", Partition: 2, Origin: someone("x")}}},
		&beginMoves{to: 2, ids: []object.ID{"a", "b"}, at: 5, allOrNothing: true, batchSize: 77, pin: catalog.Unpin, origin: someone("x"), reasons: []string{"x", "y"}, overBudget: 1},
		&cancelMoves{to: 2, ids: []object.ID{"a", "b"}},
		&unfenceTables{},
	}
}

func TestCommandsComeBack(t *testing.T) {
	for _, c := range sampleCommands() {
		b := c.append(nil)
		got, err := decodeCommand(b)
		if err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%T: %+v, %v; want %+v", c, got, err, c)
		}
		for n := range b {
			if _, err := decodeCommand(b[:n]); err == nil {
				t.Errorf("%T: the first %d of %d bytes are a command too", c, n, len(b))
			}
		}
	}
	if n := len(sampleCommands()); n != int(kindBeginMovesWithOrigin)+3 { // plus kindPurgeDirectoryRange, kindCancelMoves and kindUnfence
		t.Errorf("%d samples of %d kinds", n, kindBeginMovesWithOrigin+3)
	}
}

func FuzzDecodeCommand(f *testing.F) {
	for _, c := range sampleCommands() {
		f.Add(c.append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeCommand(b)
		if err != nil {
			return
		}
		// Empty fields may be omitted, so compare the encodings instead of the commands.
		first := c.append(nil)
		again, err := decodeCommand(first)
		if err != nil || !bytes.Equal(again.append(nil), first) {
			t.Errorf("%T does not come back: %v", c, err)
		}
	})
}

func FuzzDecodeMessages(f *testing.F) {
	f.Add((&locateRequest{confirm: true, ids: []object.ID{"a", "b"}}).append(nil))
	f.Add((&locateAnswer{clock: 9, locations: []object.Location{{Partition: 1, Version: 2}}}).append(nil))
	f.Add(appendAssigned(nil, []assignResult{{location: object.Location{Partition: 1, Version: 2}, busy: true}}))
	f.Add(appendMoveRequest(nil, &catalog.MoveRequest{To: 1, IDs: []object.ID{"a"}}))
	f.Add(appendMoveRequest(nil, &catalog.MoveRequest{To: 1, IDs: []object.ID{"a", "b"}, Pin: catalog.Pin, Origin: someone("x"), Reasons: []string{"x", "y"}, Bytes: []int64{1, 300}}))
	f.Add(appendAssignRequest(nil, []catalog.LocationAssignment{{ID: "a", Partition: 3, Origin: someone("x")}, {ID: "b", Partition: 3, Origin: someone("y")}}))
	f.Add(somePage(newRand(1)).append(nil))
	f.Add(somePage(newRand(2)).append(nil))
	f.Add(appendPlacements(nil, []catalog.PlacementEvent{somePlaced(), {To: 3}}))
	f.Add((&moveBatch{move: 1, table: 2, from: 3, to: 4, ids: []object.ID{"a"}, pin: catalog.Pin, origin: someone("x"), reasons: []string{"y"}}).append(nil))
	f.Add((&moveBatch{move: 1, table: 2, from: 3, to: 4, ids: []object.ID{"a"}, step: copyStep}).append(nil))
	f.Add(appendUpdates(nil, []LocationUpdate{{ID: "a", Location: object.Location{Partition: 1, Version: 2}, PinnedAtHome: true}}))
	f.Add(appendUpdates(nil, []LocationUpdate{{ID: "a", Location: object.Location{Partition: 1, Version: 2}, Released: true}}))
	f.Add((&moveBatch{move: 1, table: 2, from: 3, to: 4, ids: []object.ID{"a"}}).append(nil))
	f.Add((&counters{Clock: 1, NextOID: 2}).append(nil))
	f.Add(appendCluster(nil, fourPartitions(), make([]object.Location, 3)))
	f.Add([]byte(`{"version":1,"full":true}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := decodeLocateRequest(b); err == nil {
			roundTrip(t, m, m.append(nil), decodeLocateRequest)
		}
		if m, err := decodeLocateAnswer(b); err == nil {
			roundTrip(t, m, m.append(nil), decodeLocateAnswer)
		}
		if m, err := decodeAssigned(b); err == nil {
			roundTrip(t, m, appendAssigned(nil, m), decodeAssigned)
		}
		if m, err := decodeMoveRequest(b); err == nil {
			roundTrip(t, m, appendMoveRequest(nil, m), decodeMoveRequest)
		}
		if m, err := decodeAssignRequest(b); err == nil {
			roundTrip(t, m, appendAssignRequest(nil, m), decodeAssignRequest)
		}
		if m, err := decodePage(b); err == nil && m.occupancy() != 0 {
			roundTrip(t, m, m.append(nil), decodePage)
			checkPlaces(t, m, b)
		}
		if m, err := decodePlacements(b); err == nil {
			roundTrip(t, m, appendPlacements(nil, m), decodePlacements)
		}
		if m, err := decodeUpdates(b); err == nil {
			roundTrip(t, m, appendUpdates(nil, m), decodeUpdates)
		}
		if m, err := decodeBatch(b); err == nil {
			roundTrip(t, m, m.append(nil), decodeBatch)
		}
		if m, err := decodeCounters(b); err == nil {
			roundTrip(t, m, m.append(nil), decodeCounters)
		}
		_, _, _ = decodeCluster(b)
		_ = decodeMoveResults(b)
		_, _, _ = readStreamFrame(bufio.NewReader(bytes.NewReader(b)))
		if d, err := decodeDelta(b); err == nil {
			_, _ = d.apply(&catalog.Snapshot{})
		}
	})
}

// somePlaced returns a sample placement history event.
func somePlaced() catalog.PlacementEvent {
	return catalog.PlacementEvent{At: time.UnixMicro(1 << 50).UTC(), From: 1, To: 2, PlacementOrigin: someone("x"), Pinned: true}
}

func roundTrip[M any](t *testing.T, m M, b []byte, decode func([]byte) (M, error)) {
	t.Helper()
	again, err := decode(b)
	if err != nil || !reflect.DeepEqual(again, m) {
		t.Errorf("%T does not come back: %v", m, err)
	}
}

func TestFeedSaysWhatWasMissed(t *testing.T) {
	f := newUpdateFeed()
	for i := range feedLength + 10 {
		f.publish([]LocationUpdate{{Location: object.Location{Version: object.LocationVersion(i)}}})
	}
	got, next, missed := f.since(5, 3, nil)
	if !missed || next != 13 || len(got) != 3 || got[0].Location.Version != 10 {
		t.Errorf("from 5: %v, next %d, missed %v", got, next, missed)
	}
	got, next, missed = f.since(f.position()-1, 3, nil)
	if missed || len(got) != 1 || next != f.position() {
		t.Errorf("the last: %v, next %d, missed %v", got, next, missed)
	}
}

package oracle

import (
	"bufio"
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

// someone returns a sample PlacementOrigin with the given reason.
func someone(reason string) catalog.PlacementOrigin {
	return catalog.PlacementOrigin{User: "ann", Policy: "geo", Version: "1.0", Reason: reason}
}

func FuzzDecodeMessages(f *testing.F) {
	f.Add((&locateRequest{confirm: true, ids: []object.ID{"a", "b"}}).append(nil))
	f.Add((&locateAnswer{clock: 9, locations: []object.Location{{Partition: 1, Version: 2}}}).append(nil))
	f.Add(appendAssigned(nil, []state.AssignResult{{Location: object.Location{Partition: 1, Version: 2}, Busy: true}}))
	f.Add(appendMoveRequest(nil, &catalog.MoveRequest{To: 1, IDs: []object.ID{"a"}}))
	f.Add(appendMoveRequest(nil, &catalog.MoveRequest{To: 1, IDs: []object.ID{"a", "b"}, Pin: catalog.Pin, Origin: someone("x"), Reasons: []string{"x", "y"}, Bytes: []int64{1, 300}}))
	f.Add(appendAssignRequest(nil, []catalog.LocationAssignment{{ID: "a", Partition: 3, Origin: someone("x")}, {ID: "b", Partition: 3, Origin: someone("y")}}))
	f.Add(codec.AppendPlacements(nil, []catalog.PlacementEvent{somePlaced(), {To: 3}}))
	f.Add(appendUpdates(nil, []state.LocationUpdate{{ID: "a", Location: object.Location{Partition: 1, Version: 2}, PinnedAtHome: true}}))
	f.Add(appendUpdates(nil, []state.LocationUpdate{{ID: "a", Location: object.Location{Partition: 1, Version: 2}, Released: true}}))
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
		if m, err := codec.DecodePlacements(b); err == nil {
			roundTrip(t, m, codec.AppendPlacements(nil, m), codec.DecodePlacements)
		}
		if m, err := decodeUpdates(b); err == nil {
			roundTrip(t, m, appendUpdates(nil, m), decodeUpdates)
		}
		_ = decodeMoveResults(b)
		_, _, _ = readStreamFrame(bufio.NewReader(bytes.NewReader(b)))
		if d, err := state.DecodeDelta(b); err == nil {
			_, _ = d.Apply(&catalog.Snapshot{})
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
		t.Errorf("%T does not round-trip: %v", m, err)
	}
}

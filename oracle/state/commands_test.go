package state

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/codec"
)

func sampleCommands() []Command {
	spec := tableSpec("t", true)
	spec.Table.OID, spec.Table.Schema = 16384, catalog.PublicSchema
	ref := catalog.TableRef{ID: 16384, Version: 7, Name: "t"}
	return []Command{
		&InitialiseCluster{Partitions: fourPartitions()},
		&AssignLocations{Items: []catalog.LocationAssignment{{ID: "\x00\x00\x40\x00a", Partition: 3}, {ID: "b"}}},
		&BeginMoves{To: 2, IDs: []object.ID{"a", "b"}, At: -5, BatchSize: 77},
		&BeginReleases{IDs: []object.ID{"a"}},
		&FinishBatch{Move: 300, Outcomes: []MoveOutcome{OutcomeDeparted, OutcomeStayed, OutcomeDeferred, OutcomeNextBatch, OutcomeCopying, OutcomeSwitched}, reason: "some", at: 1 << 50},
		&RemoveCleanedUpMoves{Moves: []object.LocationVersion{1, 2}},
		&AllocateSequence{Sequence: 16384, State: 16385, Count: 32},
		&ReturnSequenceValues{Sequence: 16384, State: 16385, Epoch: 2, Reserved: -32, Used: -7},
		&CreateTable{Request: RequestID{1}, Spec: spec},
		&alterTable{Request: RequestID{2}, Change: catalog.TableChange{Base: ref, Table: spec.Table, NotNull: []int{1}}},
		&dropTables{Request: RequestID{3}, Drop: catalog.DropRequest{Tables: []catalog.TableRef{ref}}},
		&truncateTables{Request: RequestID{4}, Truncate: catalog.TruncateRequest{Tables: []catalog.TableRef{ref}, RestartIdentity: true}},
		&AdvanceJob{Job: 5, From: PhaseVerify, Err: pgerror.New(pgerror.CheckViolation, "no")},
		&BackfillDirectory{Job: 6, Partition: 1, IDs: []object.ID{"a"}},
		&PurgeDirectory{Job: 7, Limit: 100, From: 300, Tables: 64},
		&RaiseFloor{},
		&changePolicy{Request: RequestID{5}, Change: catalog.PlacementPolicyChange{Base: 3, Policy: geoPolicy(), Drop: true}},
		&changePartition{Request: RequestID{6}, Change: catalog.PartitionChange{Partition: 2, Limits: catalog.PartitionLimits{Capacity: 5}}},
		&AssignLocations{At: 1 << 50, Items: []catalog.LocationAssignment{{ID: "a", Partition: 3, Origin: someone("x")}, {ID: "b", Partition: 1}, {ID: "c", Partition: 2, Origin: someone("x")}}},
		&BeginMoves{To: 2, IDs: []object.ID{"a", "b"}, At: 5, BatchSize: 77, Pin: catalog.Unpin, Origin: someone("x"), Reasons: []string{"x", "y"}, OverBudget: 1},
		&CancelMoves{To: 2, IDs: []object.ID{"a", "b"}},
		&MovePinned{New: 5, Back: true, IDs: []object.ID{"a", "b"}, At: 7},
		&BeginSlotSplit{Source: 1, New: 5},
		&AdvanceSlotSplit{New: 5, From: catalog.SplitDraining, Slots: []object.HashSlot{4}},
		&SwapCluster{Next: catalog.Cluster{Revision: 2}},
		&SwapBackupStatus{Next: BackupStatus{Version: 1, Runner: "a"}},
	}
}

func TestCommandRoundTrip(t *testing.T) {
	for _, c := range sampleCommands() {
		b := c.append(nil)
		got, err := DecodeCommand(b)
		if err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%T: %+v, %v; want %+v", c, got, err, c)
		}
		for n := range b {
			if _, err := DecodeCommand(b[:n]); err == nil {
				t.Errorf("%T: the first %d of %d bytes also decode as a command", c, n, len(b))
			}
		}
	}
	kinds := make(map[byte]bool)
	for _, c := range sampleCommands() {
		kinds[c.append(nil)[0]] = true
	}
	for kind := range byte(255) {
		d := codec.NewDecoder(nil)
		if _, err := decodeBinary(kind, &d); err == nil && !kinds[kind] {
			t.Errorf("binary command kind %d has no sample", kind)
		}
	}
}

func FuzzDecodeCommand(f *testing.F) {
	for _, c := range sampleCommands() {
		f.Add(c.append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCommand(b)
		if err != nil {
			return
		}
		// Empty fields may be omitted, so compare the encodings instead of the commands.
		first := c.append(nil)
		again, err := DecodeCommand(first)
		if err != nil || !bytes.Equal(again.append(nil), first) {
			t.Errorf("%T does not round-trip: %v", c, err)
		}
	})
}

package rpc

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// PinTime selects the instant at which a leader pins its partitions. The zero value means now.
type PinTime struct {
	// Hold is how long the partitions may withhold writes afterwards.
	Hold time.Duration
	// At and Wait, if they are set, are the arguments of replication.RaftGroup.ReadAt. Hold is then 0.
	At   hlc.Timestamp
	Wait time.Duration
}

// PinResponse is a node's response to a request to pin one partition.
type PinResponse struct {
	Leads  bool
	Pin    command.SnapshotPin
	Leader object.NodeID // leader hint; set only if Leads is false
}

// Pin implements Service.
func (r Remote) Pin(ctx context.Context, list []object.PartitionID, when PinTime) ([]PinResponse, error) {
	millis := uint64(when.Hold.Milliseconds())
	req := wire.AppendUvarints(binary.AppendUvarint(nil, millis), list)
	if when.At != 0 {
		req = binary.AppendUvarint(binary.AppendUvarint(req, uint64(when.At)), uint64(when.Wait.Milliseconds()))
	}
	b, err := r.Call(ctx, r.Node, MethodPin, req)
	if err != nil {
		return nil, err
	}
	in := newWireDecoder(b)
	answers := make([]PinResponse, len(list))
	for i := range answers {
		a := &answers[i]
		a.Leads = in.flag()
		if a.Leads {
			a.Pin = in.pin()
		} else {
			a.Leader = object.NodeID(in.Bytes())
		}
	}
	return answers, in.Done()
}

func (s handlers) handlePin(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	when := PinTime{Hold: time.Duration(in.Uvarint32()) * time.Millisecond}
	list := in.partitions()
	if in.Len() > 0 {
		when = PinTime{At: hlc.Timestamp(in.Uvarint()), Wait: time.Duration(in.Uvarint32()) * time.Millisecond}
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	answers, err := s.Pin(ctx, list, when)
	if err != nil {
		return nil, err
	}
	var out []byte
	for i := range answers {
		out = wire.AppendBool(out, answers[i].Leads)
		if answers[i].Leads {
			out = appendPin(out, answers[i].Pin)
		} else {
			out = wire.AppendBytes(out, answers[i].Leader)
		}
	}
	return out, nil
}

// Release implements Service.
func (r Remote) Release(ctx context.Context, parts []object.PartitionID, pins []command.SnapshotPin) ([]*command.PinnedSnapshot, error) {
	req := binary.AppendUvarint(nil, uint64(len(parts)))
	for i, p := range parts {
		req = appendPin(binary.AppendUvarint(req, uint64(p)), pins[i])
	}
	b, err := r.Call(ctx, r.Node, MethodRelease, req)
	if err != nil {
		return nil, err
	}
	in := newWireDecoder(b)
	out := make([]*command.PinnedSnapshot, len(parts))
	for i := range out {
		if !in.flag() {
			continue
		}
		if out[i], err = command.DecodePinnedSnapshot(in.Bytes()); err != nil {
			return nil, err
		}
	}
	return out, in.Done()
}

func (s handlers) handleRelease(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	n := in.Count(1)
	parts, pins := make([]object.PartitionID, n), make([]command.SnapshotPin, n)
	for i := range parts {
		parts[i], pins[i] = in.partition(), in.pin()
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	pinned, err := s.Release(ctx, parts, pins)
	var out []byte
	for _, p := range pinned {
		out = wire.AppendBool(out, p != nil)
		if p != nil {
			out = wire.AppendBytes(out, command.AppendPinnedSnapshot(nil, p))
		}
	}
	return out, err
}

// PinTogether implements Service.
func (r Remote) PinTogether(ctx context.Context, parts []object.PartitionID) ([]*command.PinnedSnapshot, error) {
	b, err := r.Call(ctx, r.Node, MethodPinTogether, wire.AppendUvarints(nil, parts))
	if err != nil || len(b) == 0 {
		return nil, err
	}
	in := newWireDecoder(b)
	pinned := make([]*command.PinnedSnapshot, len(parts))
	for i := range pinned {
		if pinned[i], err = command.DecodePinnedSnapshot(in.Bytes()); err != nil {
			return nil, err
		}
	}
	return pinned, in.Done()
}

func (s handlers) handlePinTogether(ctx context.Context, _ object.NodeID, req []byte) (out []byte, err error) {
	in := newWireDecoder(req)
	parts := in.partitions()
	if err := in.Done(); err != nil {
		return nil, err
	}
	list, err := s.PinTogether(ctx, parts)
	for _, pinned := range list {
		out = wire.AppendBytes(out, command.AppendPinnedSnapshot(nil, pinned))
	}
	return out, err
}

// MovesArrived implements Service.
func (r Remote) MovesArrived(ctx context.Context, p object.PartitionID, pin command.SnapshotPin, moves []object.LocationVersion) ([]bool, error) {
	req := appendPin(partitionRequest(p), pin)
	req = wire.AppendUvarints(req, moves)
	b, err := r.Call(ctx, r.Node, MethodArrived, req)
	if err != nil {
		return nil, err
	}
	in := newWireDecoder(b)
	arrived := make([]bool, len(moves))
	for i := range arrived {
		arrived[i] = in.flag()
	}
	return arrived, in.Done()
}

func (s handlers) handleArrived(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, pin, moves := in.partition(), in.pin(), in.moves()
	if err := in.Done(); err != nil {
		return nil, err
	}
	arrived, err := s.MovesArrived(ctx, p, pin, moves)
	if err != nil {
		return nil, err
	}
	var out []byte
	for _, a := range arrived {
		out = wire.AppendBool(out, a)
	}
	return out, nil
}

// UndecidedTables implements Service.
func (r Remote) UndecidedTables(ctx context.Context, p object.PartitionID, pin command.SnapshotPin, transactions []object.TransactionID, moves []object.LocationVersion) ([]object.TableID, error) {
	req := binary.AppendUvarint(appendPin(partitionRequest(p), pin), uint64(len(transactions)))
	for _, id := range transactions {
		req = appendTransaction(req, id)
	}
	b, err := r.Call(ctx, r.Node, MethodUndecidedTables, wire.AppendUvarints(req, moves))
	if err != nil {
		return nil, err
	}
	in := newWireDecoder(b)
	return in.tables(), in.Done()
}

func (s handlers) handleUndecidedTables(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, pin := in.partition(), in.pin()
	transactions, moves := in.transactions(), in.moves()
	if err := in.Done(); err != nil {
		return nil, err
	}
	tables, err := s.UndecidedTables(ctx, p, pin, transactions, moves)
	return wire.AppendUvarints(nil, tables), err
}

// Unpin implements Service.
func (r Remote) Unpin(ctx context.Context, pins []command.SnapshotPin) error {
	req := binary.AppendUvarint(nil, uint64(len(pins)))
	for _, p := range pins {
		req = appendPin(req, p)
	}
	_, err := r.Call(ctx, r.Node, MethodUnpin, req)
	return err
}

func (s handlers) handleUnpin(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	pins := make([]command.SnapshotPin, in.Count(2))
	for i := range pins {
		pins[i] = in.pin()
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	return nil, s.Unpin(ctx, pins)
}

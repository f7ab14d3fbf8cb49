package partitions

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// pinAt asks a node to pin partitions. The responses are in the order of list.
func (c *Client) pinAt(ctx context.Context, node object.NodeID, list []object.PartitionID, when pinTime) ([]pinResponse, error) {
	if node == c.node && c.service != nil {
		return c.service.pinLocally(ctx, list, when)
	}
	millis := uint64(when.hold.Milliseconds())
	req := wire.AppendUvarints(binary.AppendUvarint(nil, millis), list)
	if when.at != 0 {
		req = binary.AppendUvarint(binary.AppendUvarint(req, uint64(when.at)), uint64(when.wait.Milliseconds()))
	}
	b, err := c.call(ctx, node, methodPin, req)
	if err != nil {
		return nil, err
	}
	in := newWireDecoder(b)
	answers := make([]pinResponse, len(list))
	for i := range answers {
		a := &answers[i]
		if a.leads = in.flag(); a.leads {
			a.pin = in.pin()
		} else {
			a.leader = object.NodeID(in.Bytes())
		}
	}
	return answers, in.Done()
}

func (s *Service) handlePin(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	when := pinTime{hold: time.Duration(in.Uvarint32()) * time.Millisecond}
	list := in.partitions()
	if in.Len() > 0 {
		when = pinTime{at: hlc.Timestamp(in.Uvarint()), wait: time.Duration(in.Uvarint32()) * time.Millisecond}
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	answers, err := s.pinLocally(ctx, list, when)
	if err != nil {
		return nil, err
	}
	var out []byte
	for i := range answers {
		if out = wire.AppendBool(out, answers[i].leads); answers[i].leads {
			out = appendPin(out, answers[i].pin)
		} else {
			out = wire.AppendBytes(out, answers[i].leader)
		}
	}
	return out, nil
}

// releaseAt asks a node to resume writes on pinned partitions and to describe their pinned states. An element is
// nil if its partition did not withhold writes for the whole round.
func (c *Client) releaseAt(ctx context.Context, node object.NodeID, parts []object.PartitionID, pins []command.SnapshotPin) ([]*command.PinnedSnapshot, error) {
	if node == c.node && c.service != nil {
		return c.service.releaseLocally(ctx, parts, pins), nil
	}
	b, err := c.call(ctx, node, methodRelease, releaseRequest(parts, pins))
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

func releaseRequest(parts []object.PartitionID, pins []command.SnapshotPin) []byte {
	req := binary.AppendUvarint(nil, uint64(len(parts)))
	for i, p := range parts {
		req = appendPin(binary.AppendUvarint(req, uint64(p)), pins[i])
	}
	return req
}

func (s *Service) handleRelease(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	n := in.Count(1)
	parts, pins := make([]object.PartitionID, n), make([]command.SnapshotPin, n)
	for i := range parts {
		parts[i], pins[i] = in.partition(), in.pin()
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	var out []byte
	for _, p := range s.releaseLocally(ctx, parts, pins) {
		if out = wire.AppendBool(out, p != nil); p != nil {
			out = wire.AppendBytes(out, command.AppendPinnedSnapshot(nil, p))
		}
	}
	return out, nil
}

// movesArrived reports, for each move, whether its objects are present in a pinned state of the destination.
func (c *Client) movesArrived(ctx context.Context, p object.PartitionID, pin command.SnapshotPin, moves []object.LocationVersion) ([]bool, error) {
	if pin.Node == c.node && c.service != nil {
		return c.service.movesArrived(p, pin, moves)
	}
	req := appendPin(partitionRequest(p), pin)
	req = wire.AppendUvarints(req, moves)
	b, err := c.call(ctx, pin.Node, methodArrived, req)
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

func (s *Service) handleArrived(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, pin, moves := in.partition(), in.pin(), in.moves()
	if err := in.Done(); err != nil {
		return nil, err
	}
	arrived, err := s.movesArrived(p, pin, moves)
	if err != nil {
		return nil, err
	}
	var out []byte
	for _, a := range arrived {
		out = wire.AppendBool(out, a)
	}
	return out, nil
}

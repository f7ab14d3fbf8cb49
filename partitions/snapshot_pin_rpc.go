package partitions

import (
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// pinAt asks a node to pin partitions. The responses are in the order of list.
func (c *Client) pinAt(ctx context.Context, node object.NodeID, list []object.PartitionID, held bool) ([]pinResponse, error) {
	if node == c.node && c.service != nil {
		return c.service.pinLocally(ctx, list, held)
	}
	req := wire.AppendUvarints(wire.AppendBool(nil, held), list)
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
	held := in.flag()
	list := make([]object.PartitionID, in.Count(1))
	for i := range list {
		list[i] = in.partition()
	}
	if err := in.Done(); err != nil || len(list) == 0 {
		return nil, errMalformed
	}
	answers, err := s.pinLocally(ctx, list, held)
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
	req := binary.AppendUvarint(nil, uint64(len(parts)))
	for i, p := range parts {
		req = appendPin(binary.AppendUvarint(req, uint64(p)), pins[i])
	}
	b, err := c.call(ctx, node, methodRelease, req)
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

// unpin asks a node to drop pinned states. It does not block. If the node stays unreachable, the pins expire
// after Config.PinIdle.
func (c *Client) unpin(node object.NodeID, pins []command.SnapshotPin) {
	if node == c.node && c.service != nil {
		for _, p := range pins {
			c.service.pins.end(p)
		}
		return
	}
	req := binary.AppendUvarint(nil, uint64(len(pins)))
	for _, p := range pins {
		req = appendPin(req, p)
	}
	c.cleanUp(node, methodUnpin, req)
}

func (s *Service) handleUnpin(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	for range in.Count(1) {
		s.pins.end(in.pin())
	}
	return nil, in.Done()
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
	p, pin := in.partition(), in.pin()
	moves := make([]object.LocationVersion, in.Count(1))
	for i := range moves {
		moves[i] = object.LocationVersion(in.Uvarint())
	}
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

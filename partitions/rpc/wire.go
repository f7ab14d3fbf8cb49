package rpc

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// wireDecoder adds the types of this package's RPC messages to a wire.Reader.
type wireDecoder struct{ wire.Reader }

func newWireDecoder(b []byte) wireDecoder { return wireDecoder{wire.NewReader(b, ErrMalformed)} }

func (p *wireDecoder) flag() bool { return p.Uvarint() != 0 }

func (p *wireDecoder) partition() object.PartitionID {
	id := object.PartitionID(p.Uvarint32())
	if id == 0 {
		p.Reject("partition ID is zero")
	}
	return id
}

// partitions decodes a list that is not empty.
func (p *wireDecoder) partitions() []object.PartitionID {
	list := make([]object.PartitionID, p.Count(1))
	for i := range list {
		list[i] = p.partition()
	}
	if len(list) == 0 {
		p.Reject("no partitions")
	}
	return list
}

func (p *wireDecoder) tables() []object.TableID {
	list := make([]object.TableID, p.Count(1))
	for i := range list {
		list[i] = object.TableID(p.Uvarint32())
	}
	return list
}

func (p *wireDecoder) moves() []object.LocationVersion {
	list := make([]object.LocationVersion, p.Count(1))
	for i := range list {
		list[i] = object.LocationVersion(p.Uvarint())
	}
	return list
}

func (p *wireDecoder) pin() command.SnapshotPin {
	return command.SnapshotPin{Node: object.NodeID(p.Bytes()), ID: p.Uvarint()}
}

func (p *wireDecoder) transaction() object.TransactionID {
	return object.TransactionID{Node: object.NodeID(p.Bytes()), Incarnation: p.Uvarint(), Sequence: p.Uvarint()}
}

func appendPin(dst []byte, p command.SnapshotPin) []byte {
	return binary.AppendUvarint(wire.AppendBytes(dst, p.Node), p.ID)
}

func appendTransaction(dst []byte, t object.TransactionID) []byte {
	dst = wire.AppendBytes(dst, t.Node)
	dst = binary.AppendUvarint(dst, t.Incarnation)
	return binary.AppendUvarint(dst, t.Sequence)
}

func appendGrant(dst []byte, g command.LockGrant) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, g.Term), g.Number)
}

func (p *wireDecoder) grant() command.LockGrant {
	return command.LockGrant{Term: p.Uvarint(), Number: p.Uvarint()}
}

func (p *wireDecoder) transactions() []object.TransactionID {
	list := make([]object.TransactionID, p.Count(3))
	for i := range list {
		list[i] = p.transaction()
	}
	return list
}

func partitionRequest(p object.PartitionID) []byte {
	return binary.AppendUvarint(make([]byte, 0, 256), uint64(p))
}

// decodePartition decodes the partition ID at the start of a request and returns the remaining bytes.
func decodePartition(b []byte) (object.PartitionID, []byte, error) {
	in := newWireDecoder(b)
	p := in.partition()
	return p, in.Rest(), in.Err()
}

package partitions

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// wireDecoder decodes this package's RPC messages. After the first error its methods return zero values. Call err
// at the end to check for errors.
type wireDecoder struct {
	b   []byte
	bad bool
}

func (p *wireDecoder) err() error {
	if p.bad || len(p.b) > 0 {
		return errMalformed
	}
	return nil
}

func (p *wireDecoder) uint() uint64 {
	v, n := binary.Uvarint(p.b)
	if n <= 0 {
		p.b, p.bad = nil, true
		return 0
	}
	p.b = p.b[n:]
	return v
}

// count reads the number of elements that follow, each of at least one byte.
func (p *wireDecoder) count() int {
	n := p.uint()
	if n > uint64(len(p.b)) {
		p.b, p.bad = nil, true
		return 0
	}
	return int(n)
}

func (p *wireDecoder) bytes() []byte {
	n := p.count()
	v := p.b[:n:n]
	p.b = p.b[n:]
	return v
}

func (p *wireDecoder) flag() bool { return p.uint() != 0 }

func (p *wireDecoder) partition() object.PartitionID {
	v := p.uint()
	if v == 0 || v > 1<<32-1 {
		p.b, p.bad = nil, true
	}
	return object.PartitionID(v)
}

func (p *wireDecoder) pin() command.SnapshotPin {
	return command.SnapshotPin{Node: object.NodeID(p.bytes()), ID: p.uint()}
}

func (p *wireDecoder) transaction() object.TransactionID {
	return object.TransactionID{Node: object.NodeID(p.bytes()), Incarnation: p.uint(), Sequence: p.uint()}
}

func appendFlag(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendBytes[S ~string | ~[]byte](dst []byte, s S) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

func appendPin(dst []byte, p command.SnapshotPin) []byte {
	return binary.AppendUvarint(appendBytes(dst, p.Node), p.ID)
}

func appendTransaction(dst []byte, t object.TransactionID) []byte {
	dst = appendBytes(dst, t.Node)
	dst = binary.AppendUvarint(dst, t.Incarnation)
	return binary.AppendUvarint(dst, t.Sequence)
}

package workload

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

var errMalformed = errors.New("workload: malformed sample")

// AppendSample appends the encoding of a sample, which is its time followed by a length-prefixed body. The statements
// are encoded as the given indexes into Page.Statements. The node is not encoded, and the weight is rounded down.
func AppendSample(dst []byte, s *Sample, statements []int) []byte {
	var buf [512]byte
	b := binary.AppendUvarint(buf[:0], uint64(s.Weight))
	b = wire.AppendBool(b, s.Truncated)
	b = wire.AppendUvarints(b, statements)
	b = wire.AppendUvarints(b, s.Partitions)
	b = binary.AppendUvarint(b, uint64(len(s.Accesses)))
	for i := range s.Accesses {
		b = appendAccess(b, &s.Accesses[i])
	}
	return wire.AppendBytes(binary.AppendVarint(dst, s.At.UnixMicro()), b)
}

func appendAccess(b []byte, a *Access) []byte {
	for _, n := range [...]uint64{
		uint64(a.Statement), uint64(a.Table), uint64(a.Storage), uint64(a.Version), uint64(a.Kind), uint64(a.Index),
		uint64(a.ForeignKey), uint64(a.Partition),
	} {
		b = binary.AppendUvarint(b, n)
	}
	b = wire.AppendBool(wire.AppendBytes(b, a.ID), a.Search)
	b = binary.AppendUvarint(b, uint64(len(a.Keys)))
	for _, k := range a.Keys {
		b = wire.AppendBytes(binary.AppendUvarint(b, uint64(k.Column)), k.Value)
	}
	return wire.AppendUvarints(b, a.Joined)
}

// eachEncoded calls visit with the time, the body and the whole encoding of each sample in data.
func eachEncoded(data []byte, visit func(at time.Time, body, whole []byte) error) error {
	for r := wire.NewReader(data, errMalformed); r.Len() > 0; {
		start := r.Rest()
		at, body := time.UnixMicro(r.Varint()), r.Bytes()
		if r.Err() != nil {
			return r.Err()
		}
		if err := visit(at, body, start[:len(start)-r.Len()]); err != nil {
			return err
		}
	}
	return nil
}

// appendStatementIndexes appends the indexes of a sample's statements to dst. This node must have encoded the body.
func appendStatementIndexes(dst []int, body []byte) []int {
	r := wire.NewReader(body, errMalformed)
	_, _ = r.Uvarint(), r.Bool() // Weight and Truncated
	for range r.Count(1) {
		dst = append(dst, int(r.Uvarint()))
	}
	return dst
}

// decode appends the samples of a page to dst. They share memory with the page.
func (p *Page) decode(dst []Sample) ([]Sample, error) {
	err := eachEncoded(p.Data, func(at time.Time, body, _ []byte) error {
		r := wire.NewReader(body, errMalformed)
		s := Sample{At: at, Node: p.Node, Weight: float64(r.Uvarint()), Truncated: r.Bool()}
		s.Statements = readList(&r, 1, func() Statement {
			if i := r.Uvarint(); i < uint64(len(p.Statements)) {
				return p.Statements[i]
			}
			r.Reject("unknown statement")
			return Statement{}
		})
		s.Partitions = readList(&r, 1, func() object.PartitionID { return object.PartitionID(r.Uvarint32()) })
		s.Accesses = readList(&r, minAccessBytes, func() Access { return readAccess(&r, len(s.Statements)) })
		if s.Weight < 1 || len(s.Partitions) == 0 {
			r.Reject("no weight or no partition")
		}
		dst = append(dst, s)
		return r.Done()
	})
	return dst, err
}

// AppendAccesses encodes the fields Accesses, Partitions and Truncated of a sample that has one statement.
func AppendAccesses(dst []byte, s *Sample) []byte {
	dst = wire.AppendUvarints(wire.AppendBool(dst, s.Truncated), s.Partitions)
	dst = binary.AppendUvarint(dst, uint64(len(s.Accesses)))
	for i := range s.Accesses {
		dst = appendAccess(dst, &s.Accesses[i])
	}
	return dst
}

// ReadAccesses is the inverse of AppendAccesses. The result shares memory with the input.
func ReadAccesses(r *wire.Reader) (s Sample) {
	s.Truncated = r.Bool()
	s.Partitions = readList(r, 1, func() object.PartitionID { return object.PartitionID(r.Uvarint32()) })
	s.Accesses = readList(r, minAccessBytes, func() Access { return readAccess(r, 1) })
	return s
}

// minAccessBytes is the length of the shortest encoding of an access.
const minAccessBytes = 12

func readAccess(r *wire.Reader, statements int) Access {
	a := Access{
		Statement: int(r.UvarintAtMost(math.MaxInt32)), Table: object.OID(r.Uvarint32()), Storage: object.TableID(r.Uvarint32()),
		Version: object.SchemaVersion(r.Uvarint()), Kind: Kind(r.UvarintAtMost(uint64(Delete))), Index: object.OID(r.Uvarint32()),
		ForeignKey: object.OID(r.Uvarint32()), Partition: object.PartitionID(r.Uvarint32()),
	}
	if a.Statement >= statements {
		r.Reject("unknown statement")
	}
	if id := r.Bytes(); len(id) > 0 {
		a.ID = id
	}
	a.Search = r.Bool()
	a.Keys = readList(r, 2, func() ColumnValue { return ColumnValue{Column: int(r.UvarintAtMost(math.MaxInt16)), Value: r.Bytes()} })
	a.Joined = readList(r, 1, func() object.OID { return object.OID(r.Uvarint32()) })
	return a
}

// readList reads a count and that many elements, each of which has at least minBytes. It returns nil for an empty list.
func readList[T any](r *wire.Reader, minBytes int, element func() T) []T {
	n := r.Count(minBytes)
	if n == 0 {
		return nil
	}
	list := make([]T, n)
	for i := range list {
		list[i] = element()
	}
	return list
}

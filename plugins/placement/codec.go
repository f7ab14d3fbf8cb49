package placement

import (
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	protobuf "google.golang.org/protobuf/proto"

	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// placeRequestCodec wraps gRPC's protobuf codec with a faster decoder for the objects of a PlaceRequest. Adjacent
// column values are sliced from one shared string instead of being allocated separately. Without this, allocating
// the values is half of a plugin's work for a hundred rows.
type placeRequestCodec struct{ encoding.CodecV2 }

func newCodec() placeRequestCodec { return placeRequestCodec{encoding.GetCodecV2(proto.Name)} }

// Unmarshal decodes data into v, using the fast path if v is a PlaceRequest.
func (c placeRequestCodec) Unmarshal(data mem.BufferSlice, v any) error {
	r, ok := v.(*placementpb.PlaceRequest)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	return unmarshalPlaceRequest(buffer.ReadOnlyData(), r)
}

// Field numbers from placement.proto that the hand-written decoder needs.
const (
	requestObjects   = 3
	objectHomes      = 1
	objectCurrent    = 2
	objectBytes      = 3
	objectValues     = 4
	objectNear       = 5
	placesPartitions = 1
	valuesColumn     = 1
	valuesTexts      = 2
	valuesNulls      = 3
)

// unmarshalPlaceRequest works like protobuf.Unmarshal, except that it discards unknown fields and does not check
// that column values are valid UTF-8.
func unmarshalPlaceRequest(b []byte, r *placementpb.PlaceRequest) error {
	m := messageDecoder{bytes: b}
	var others []byte
	var objects []wireField
	err := m.fields(0, len(b), func(f wireField) error {
		if f.number == requestObjects && f.kind == protowire.BytesType {
			objects = append(objects, f)
		} else {
			others = append(others, b[f.begin:f.to]...)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := (protobuf.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(others, r); err != nil {
		return err
	}
	for _, f := range objects { // protobuf merges repeated occurrences of a message field
		if r.Objects == nil {
			r.Objects = new(placementpb.Objects)
		}
		if err := m.objects(f, r.Objects); err != nil {
			return err
		}
	}
	return nil
}

// messageDecoder is an encoded protobuf message that is being decoded.
type messageDecoder struct {
	bytes []byte
	// chunk is a string copy of bytes[begin:end], from which column values are sliced.
	chunk      string
	begin, end int
}

// chunkBytes is the size of a shared string. It limits how much memory stays reachable if a policy retains one
// short value.
const chunkBytes = 1 << 10

// text returns bytes[from:to] as a string, sliced from the current chunk if possible.
func (m *messageDecoder) text(from, to int) string {
	if from < m.begin || to > m.end {
		m.begin, m.end = from, max(to, min(from+chunkBytes, len(m.bytes)))
		m.chunk = string(m.bytes[m.begin:m.end])
	}
	return m.chunk[from-m.begin : to-m.begin]
}

// wireField locates a field in an encoded message. Its tag starts at offset begin, and its value is bytes[from:to].
type wireField struct {
	number          protowire.Number
	kind            protowire.Type
	begin, from, to int
}

// fields calls read for each field in bytes[from:to].
func (m *messageDecoder) fields(from, to int, read func(wireField) error) error {
	for from < to {
		f := wireField{begin: from}
		var n int
		if f.number, f.kind, n = protowire.ConsumeTag(m.bytes[from:to]); n < 0 {
			return protowire.ParseError(n)
		}
		f.from = from + n
		if n = protowire.ConsumeFieldValue(f.number, f.kind, m.bytes[f.from:to]); n < 0 {
			return protowire.ParseError(n)
		}
		f.to = f.from + n
		if f.kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(m.bytes[f.from:f.to])
			f.from = f.to - len(value)
		}
		if err := read(f); err != nil {
			return err
		}
		from = f.to
	}
	return nil
}

func (m *messageDecoder) objects(of wireField, o *placementpb.Objects) error {
	return m.fields(of.from, of.to, func(f wireField) error {
		switch {
		case f.number == objectHomes:
			return m.numbers(f, func(n uint64) { o.Homes = append(o.Homes, uint32(n)) })
		case f.number == objectCurrent:
			return m.numbers(f, func(n uint64) { o.Current = append(o.Current, uint32(n)) })
		case f.number == objectBytes:
			return m.numbers(f, func(n uint64) { o.Bytes = append(o.Bytes, int64(n)) })
		case f.number == objectValues && f.kind == protowire.BytesType:
			v := &placementpb.Values{Texts: make([]string, 0, len(o.Homes))}
			o.Values = append(o.Values, v)
			return m.values(f, v)
		case f.number == objectNear && f.kind == protowire.BytesType:
			places := &placementpb.Places{Partitions: make([]uint32, 0, len(o.Homes))}
			o.Near = append(o.Near, places)
			return m.fields(f.from, f.to, func(f wireField) error {
				if f.number != placesPartitions {
					return nil
				}
				return m.numbers(f, func(n uint64) { places.Partitions = append(places.Partitions, uint32(n)) })
			})
		}
		return nil
	})
}

func (m *messageDecoder) values(of wireField, v *placementpb.Values) error {
	return m.fields(of.from, of.to, func(f wireField) error {
		switch {
		case f.number == valuesColumn && f.kind == protowire.VarintType:
			return m.numbers(f, func(n uint64) { v.Column = uint32(n) })
		case f.number == valuesTexts && f.kind == protowire.BytesType:
			v.Texts = append(v.Texts, m.text(f.from, f.to))
		case f.number == valuesNulls:
			return m.numbers(f, func(n uint64) { v.Nulls = append(v.Nulls, protowire.DecodeBool(n)) })
		}
		return nil
	})
}

// numbers decodes a single varint or a packed list of varints, and calls add for each.
func (m *messageDecoder) numbers(f wireField, add func(uint64)) error {
	if f.kind != protowire.VarintType && f.kind != protowire.BytesType {
		return nil
	}
	for at := f.from; at < f.to; {
		v, n := protowire.ConsumeVarint(m.bytes[at:f.to])
		if n < 0 {
			return protowire.ParseError(n)
		}
		add(v)
		at += n
	}
	return nil
}

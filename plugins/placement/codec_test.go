package placement

import (
	"strings"
	"testing"

	protobuf "google.golang.org/protobuf/proto"

	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// FuzzPlaceRequest checks that unmarshalPlaceRequest never panics and agrees with the protobuf library, except for
// unknown fields and invalid UTF-8.
func FuzzPlaceRequest(f *testing.F) {
	whole := &placementpb.PlaceRequest{
		Table:   &placementpb.Table{Name: "t", Columns: []*placementpb.Column{{Name: "id", Type: "bigint"}}, Key: []string{"id"}},
		Options: map[string]string{"a": "b"}, Hint: "h", DryRun: true,
		Partitions: []*placementpb.Partition{{Id: 1, Objects: 2, Bytes: 3, CommandsPerSecond: 1.5, Labels: map[string]string{"x": "y"}, Closed: true}},
		Objects: &placementpb.Objects{
			Homes: []uint32{1, 2, 1 << 31}, Current: []uint32{3, 2, 1}, Bytes: []int64{-1, 0, 1 << 40},
			Near:   []*placementpb.Places{{Partitions: []uint32{1, 0, 3}}, {}},
			Values: []*placementpb.Values{{Column: 0, Texts: []string{"1", "", "é"}, Nulls: []bool{false, true, false}}, {Column: 7, Texts: []string{"x"}}},
		},
	}
	for _, m := range []*placementpb.PlaceRequest{whole, {}, {Objects: &placementpb.Objects{}}, {Objects: whole.Objects},
		{Objects: &placementpb.Objects{Values: []*placementpb.Values{{Texts: []string{"a", strings.Repeat("b", 3*chunkBytes), strings.Repeat("c", chunkBytes), "d"}}}}},
	} {
		b, err := protobuf.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
		f.Add(append(b, b...))                            // concatenated messages are merged
		f.Add(append(b, 0x98, 0x06, 0x01))                // unknown field
		f.Add(append(b, 0x1a, 0x04, 0x08, 0x05, 0x08))    // truncated objects message
		f.Add(append(b, 0x1a, 0x04, 0x08, 5, 0x10, 6))    // unpacked repeated numbers
		f.Add(append(b, 0x18, 0x01))                      // objects field with the varint wire type
		f.Add(append(b, 0x1a, 0x05, 0x22, 3, 0x12, 1))    // truncated string
		f.Add(append(b, 0x1a, 0x05, 0x22, 3, 0x0d, 1, 1)) // column field with the wrong wire type
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var want, got placementpb.PlaceRequest
		wrong := protobuf.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, &want)
		err := unmarshalPlaceRequest(b, &got)
		switch {
		case wrong != nil: // only protobuf rejects invalid UTF-8
			return
		case err != nil:
			t.Fatalf("%x: %v", b, err)
		}
		if !protobuf.Equal(&got, &want) {
			t.Fatalf("%x is\n%v, not\n%v", b, &got, &want)
		}
	})
}

package placement

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

var people = Table{Schema: "public", Name: "people", Key: []string{"id"}, Columns: []Column{{"id", "bigint"}, {"country", "text"}, {"payload", "text"}}}

func sample(objects int, living bool) *Batch {
	b := &Batch{
		Table: &people, Hint: "hint", DryRun: true,
		Partitions: []Partition{{ID: 1, Objects: 2, Bytes: 3, CommandsPerSecond: 4.5, Labels: map[string]string{"region": "eu"}}, {ID: 7, Closed: true, Leader: "n1", RaftGroup: 2, Capacity: 9}},
	}
	for i := range objects {
		o := Object{Values: []Value{{Text: fmt.Sprint(i)}, {Text: "de"}, {Text: "ä"}}, Home: uint32(i%2*6 + 1)}
		if i%3 == 1 {
			o.Values[1] = Value{Null: true}
		}
		if living && i > 0 {
			o.Current, o.Bytes = 7, int64(i)
		}
		if living {
			o.Near = []uint32{uint32(i), 0}
		}
		b.Objects = append(b.Objects, o)
	}
	return b
}

// sent encodes and decodes a batch, and returns it as a plugin would receive it.
func sent(t *testing.T, b *Batch, columns []int) *Batch {
	t.Helper()
	text, err := proto.Marshal(b.Message(Options{"a": "b"}, columns))
	if err != nil {
		t.Fatal(err)
	}
	var r placementpb.PlaceRequest
	if err := proto.Unmarshal(text, &r); err != nil {
		t.Fatal(err)
	}
	if r.Options["a"] != "b" {
		t.Errorf("options %v", r.Options)
	}
	return BatchOf(&r)
}

// A batch survives encoding and decoding. Columns that were not sent are NULL.
func TestBatch(t *testing.T) {
	for _, objects := range []int{0, 1, 7} {
		for _, living := range []bool{false, true} {
			for _, columns := range [][]int{nil, {}, {1}, {0, 2}} {
				b := sample(objects, living)
				got := sent(t, b, columns)
				for i := range b.Objects {
					for c := range b.Objects[i].Values {
						if columns != nil && !slices.Contains(columns, c) {
							b.Objects[i].Values[c] = Value{Null: true}
						}
					}
				}
				if len(got.Objects) == 0 {
					got.Objects = b.Objects
				}
				if !reflect.DeepEqual(got, b) {
					t.Errorf("%d objects, columns %v: %+v\nsent %+v", objects, columns, got, b)
				}
			}
		}
	}
}

// Values that do not match the table's columns or the number of objects are ignored safely.
func TestMalformedBatch(t *testing.T) {
	r := sample(2, true).Message(nil, nil)
	r.Objects.Current, r.Objects.Bytes = r.Objects.Current[:1], nil
	r.Objects.Values = []*placementpb.Values{
		{Column: 99, Texts: []string{"a", "b"}}, {Column: 1<<32 - 1, Texts: []string{"a"}}, {Column: 0, Texts: []string{"a", "b", "c"}},
		{Column: 1, Texts: []string{"a"}, Nulls: []bool{false, true, true}}, {},
	}
	b := BatchOf(r)
	if len(b.Objects) != 2 || !b.Objects[0].Values[0].Null || b.Objects[0].Values[1].Text != "a" || !b.Objects[1].Values[1].Null {
		t.Errorf("objects %+v", b.Objects)
	}
	if b := BatchOf(nil); len(b.Objects) != 0 || len(b.Partitions) != 0 {
		t.Errorf("of nothing: %+v", b)
	}
}

// A response survives encoding and decoding, and each distinct reason is sent only once.
func TestResponseRoundTrip(t *testing.T) {
	placed := []Placement{{1, "de"}, {2, "us"}, {2, "us"}, {3, "de"}, {4, ""}}
	m := encodePlacements(placed)
	if len(m.Reasons) != 3 {
		t.Errorf("the reasons are sent as %q", m.Reasons)
	}
	got, ok := PlacementsOf(m, len(placed), func(s string) string { return s })
	if !ok || !slices.Equal(got, placed) {
		t.Errorf("got %v", got)
	}
}

func TestMismatchedResponses(t *testing.T) {
	for name, c := range map[string]struct {
		m  *placementpb.PlaceResponse
		ok bool
	}{
		"too few":                         {&placementpb.PlaceResponse{Partitions: []uint32{1}}, false},
		"too many":                        {&placementpb.PlaceResponse{Partitions: []uint32{1, 2, 3}}, false},
		"no reasons":                      {&placementpb.PlaceResponse{Partitions: []uint32{1, 2}}, true},
		"a reason each":                   {&placementpb.PlaceResponse{Partitions: []uint32{1, 2}, Reasons: []string{"a", "b"}}, true},
		"one reason too few":              {&placementpb.PlaceResponse{Partitions: []uint32{1, 2}, Reasons: []string{"a"}}, false},
		"a reason shared":                 {&placementpb.PlaceResponse{Partitions: []uint32{1, 2}, Reasons: []string{"a"}, ReasonOf: []uint32{0, 0}}, true},
		"no such reason":                  {&placementpb.PlaceResponse{Partitions: []uint32{1, 2}, Reasons: []string{"a"}, ReasonOf: []uint32{0, 1}}, false},
		"of too few":                      {&placementpb.PlaceResponse{Partitions: []uint32{1, 2}, Reasons: []string{"a"}, ReasonOf: []uint32{0}}, false},
		"a reason index far out of range": {&placementpb.PlaceResponse{Partitions: []uint32{1, 2}, Reasons: []string{"a"}, ReasonOf: []uint32{0, 1<<32 - 1}}, false},
		"nothing":                         {nil, false},
	} {
		if placed, ok := PlacementsOf(c.m, 2, func(s string) string { return s }); ok != c.ok || ok && (placed[0].Partition != 1 || placed[1].Partition != 2) {
			t.Errorf("%s: %v, %t", name, placed, ok)
		}
	}
}

// Rebalance requests and responses survive encoding and decoding.
func TestRebalanceRoundTrip(t *testing.T) {
	table := people
	table.Group, table.GroupName = []string{"id"}, "person"
	b := &Balance{Table: &table, TenantTable: &table, Partitions: sample(0, false).Partitions, Groups: []Group{
		{Key: []string{"1"}, Partition: 7, Objects: 3, Bytes: 4, CommandsPerSecond: 1.5, Pinned: true, Row: []Value{{Text: "1"}, {Null: true}}},
		{Key: []string{"2"}, Partition: 1, Regions: map[string]float64{"eu": 2}, InCooldown: true},
		{Key: []string{"3"}, Partition: 1, RowsRead: 5, RowsWritten: 6, ExecutionTime: 7 * time.Millisecond},
	}, Samples: []Sample{{Groups: []int{1, 0}, Weight: 1}, {Groups: []int{0}, OtherPartitions: []uint32{7}, Weight: 2.5}}}
	if got := balanceOf(b.Message(Options{"a": "b"})); !reflect.DeepEqual(got, b) {
		t.Errorf("%+v\nis not\n%+v", got, b)
	}
	s := &policyServer{policy: mover{}, tables: make(map[string]Policy)}
	answer, err := s.Rebalance(context.Background(), b.Message(nil))
	if err != nil {
		t.Fatal(err)
	}
	if got := MovesOf(answer, strings.ToUpper); !reflect.DeepEqual(got, []Move{{Group: 1, Partition: 7, Reason: "BUSY"}}) {
		t.Errorf("%+v", got)
	}
	if got := TermsOf(answer, strings.ToUpper); !reflect.DeepEqual(got, []Terms{{Group: 2, SizeLimit: 3, RateLimit: NoLimit, Node: "N1"}}) {
		t.Errorf("%+v", got)
	}
	if answer.Status != "2 samples" {
		t.Errorf("status %q", answer.Status)
	}
	if _, err := s.Rebalance(context.Background(), (&Balance{Table: &table}).Message(nil)); err == nil {
		t.Error("a placement group that was not in the request was moved")
	}
}

// mover is a policy whose Rebalance always moves the second placement group.
type mover struct{}

func (mover) Name() string                                       { return "mover" }
func (mover) Version() string                                    { return "1" }
func (mover) Place(context.Context, *Batch) ([]Placement, error) { return nil, nil }
func (mover) Rebalance(_ context.Context, b *Balance) ([]Move, error) {
	b.Status = fmt.Sprint(len(b.Samples), " samples")
	return []Move{{Group: 1, Partition: 7, Reason: "busy"}}, nil
}

func (mover) Govern(_ context.Context, b *Balance) ([]Terms, error) {
	if len(b.Groups) == 0 {
		return nil, nil
	}
	return []Terms{{Group: 2, SizeLimit: 3, RateLimit: NoLimit, Node: "n" + b.TenantValue(0, "id").Text}}, nil
}

package workload

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

func TestRoundTrips(t *testing.T) {
	for _, c := range []struct {
		name     string
		accesses []Access
		want     int
	}{
		{"a read in one partition", []Access{{Index: 1, Partition: 1}, {Partition: 1}}, 1},
		{"a read through a remote index entry", []Access{{Index: 1, Partition: 2}, {Partition: 1}}, 2},
		{"a read of two keys", []Access{{Partition: 1}, {Partition: 2}}, 1},
		{"a search of all partitions", []Access{{Search: true}}, 2},
		{"a single write", []Access{{Kind: Create, Partition: 1}, {ForeignKey: 1, Partition: 1}}, 2},
		{"a write with a remote parent", []Access{{Kind: Create, Partition: 1}, {ForeignKey: 1, Partition: 2}}, 4},
		{"four statements in one partition", []Access{
			{Partition: 1}, {Statement: 1, Kind: Update, Partition: 1}, {Statement: 2, Partition: 1}, {Statement: 3, Partition: 1},
		}, 6},
	} {
		s := Sample{Statements: make([]Statement, 5), Accesses: c.accesses}
		if got := s.roundTrips(); got != c.want {
			t.Errorf("%s: got %d round trips, want %d", c.name, got, c.want)
		}
	}
}

func TestTally(t *testing.T) {
	read, write := &Sample{Weight: 2, Accesses: []Access{{}}}, &Sample{Weight: 4, Accesses: []Access{{}, {Kind: Delete}}}
	var tally Tally
	tally.Add(read, []object.PartitionID{1}, 1)
	tally.Add(read, nil, 1)
	tally.Add(write, []object.PartitionID{1, 2}, 5)
	if tally.Reads != (Totals{4, 4, 4}) || tally.Writes != (Totals{4, 0, 20}) || tally.All().MeanRoundTrips() != 3 || tally.Skew(4) != 2.25 {
		t.Errorf("got %+v and the skew %v", tally, tally.Skew(4))
	}
}

package command

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

// A row that moves among the partitions of a Raft group must not get an earlier xmin again.
func TestXIDsDoNotRepeat(t *testing.T) {
	seen := make(map[uint32]object.Revision)
	for index := range uint64(10000) {
		for p := object.PartitionID(1); p <= 20; p++ {
			for _, staged := range []bool{false, true} {
				r := object.NewRevision(p, index, staged)
				if earlier, ok := seen[XID(r)]; ok {
					t.Fatalf("revisions %#x and %#x have the same xmin", earlier, r)
				}
				seen[XID(r)] = r
			}
		}
	}
}

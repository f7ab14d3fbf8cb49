package changelist

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func TestPiecesAreBoundedAndStayInTheirPartitions(t *testing.T) {
	encodings := [][]byte{[]byte("a"), bytes.Repeat([]byte("b"), 5*maxBufferBytes), bytes.Repeat([]byte("c"), maxBufferBytes-1), []byte("d")}
	joined, ended := make([][]byte, len(encodings)), 0
	for p, pieces := range pack(t, encodings...) {
		for _, piece := range pieces {
			if len(piece) > 2*maxBufferBytes+64 {
				t.Errorf("a piece has %d bytes", len(piece))
			}
			err := EachFragment(piece, func(f Fragment) error {
				if object.PartitionID(1+f.Seq%2) != p || int(f.Number) != len(joined[f.Seq])/maxBufferBytes {
					t.Errorf("partition %d has fragment %d of entry %d", p, f.Number, f.Seq)
				}
				if joined[f.Seq] = append(joined[f.Seq], f.Data...); f.Last {
					ended++
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if !reflect.DeepEqual(joined, encodings) || ended != len(encodings) {
		t.Errorf("the fragments do not add up to the %d entries; %d have ended", len(encodings), ended)
	}
}

func TestIDNamesPartitionAndDatabase(t *testing.T) {
	id := catalog.MessageIDIn(7, 16400, []byte("k\x00\x01y"))
	home := (&catalog.Snapshot{}).Home(catalog.MessageTable(), id).Partition
	if home != 7 || catalog.MessageDatabase(id) != 16400 || catalog.MessagePartition(catalog.MessageID(16400, []byte("k\x00\x01y"))) != 0 {
		t.Errorf("%q has home %d and database %d, or a hashed ID names a partition", id, home, catalog.MessageDatabase(id))
	}
}

package object

import "testing"

func TestCopyIDs(t *testing.T) {
	original := NewID(70000, []byte("key"))
	id := original.CopyIn(3)
	if id.Table() != TableID(70000).Copies() || !id.Table().HoldsCopies() || id.Key() != "key" || id.CopyPartition() != 3 || id.Original() != original {
		t.Errorf("the copy in partition 3 is %x", string(id))
	}
	if next := id.CopyIn(4); next != original.CopyIn(4) || next <= NewID(70000, []byte{0xff}).CopyIn(3) {
		t.Errorf("the copy in partition 4 is %x", string(next))
	}
	if original.Table().HoldsCopies() || original.CopyPartition() != 0 || original.Original() != original {
		t.Error("the original counts as a copy")
	}
}

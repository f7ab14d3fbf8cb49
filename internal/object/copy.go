package object

import "encoding/binary"

// Every partition has a copy of each row of a reference table. A copy is an object of its own, in a hidden table whose
// ID is that of the reference table with copyBit set. OIDs never reach that bit. In the ID of a copy, the partition
// comes between the table and the key.
const (
	copyBit         TableID = 1 << 31
	copyPrefixBytes         = 8
)

// Copies returns the ID of the hidden table that holds the copies of a reference table's rows.
func (t TableID) Copies() TableID { return t | copyBit }

// HoldsCopies reports whether t is a result of Copies.
func (t TableID) HoldsCopies() bool { return t&copyBit != 0 }

// Original is the inverse of Copies. It returns other table IDs unchanged.
func (t TableID) Original() TableID { return t &^ copyBit }

// CopyIn returns the ID of an object's copy in partition p. id may be that of the original or of another copy.
func (id ID) CopyIn(p PartitionID) ID {
	key := id.Key()
	b := binary.BigEndian.AppendUint32(make([]byte, 0, copyPrefixBytes+len(key)), uint32(id.Table().Copies()))
	return ID(append(binary.BigEndian.AppendUint32(b, uint32(p)), key...))
}

// CopyPartition returns the partition that stores a copy, or 0 if id is not the ID of a copy.
func (id ID) CopyPartition() PartitionID {
	if len(id) < copyPrefixBytes || !id.Table().HoldsCopies() {
		return 0
	}
	return PartitionID(binary.BigEndian.Uint32([]byte(id[4:copyPrefixBytes])))
}

// Original is the inverse of CopyIn. It returns other IDs unchanged.
func (id ID) Original() ID {
	if !id.Table().HoldsCopies() {
		return id
	}
	return NewID(id.Table().Original(), []byte(id.Key()))
}

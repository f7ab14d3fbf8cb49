// Package object defines the identifiers and version numbers that all other packages share: those of objects
// (rows), tables, partitions, nodes, Raft groups, commands and transactions.
//
// It contains only types and their encodings.
package object

import (
	"encoding/binary"
	"fmt"
)

// OID is PostgreSQL's object identifier, by which clients refer to catalog entries such as tables, schemas and
// policies. OIDs, TableIDs and RoleIDs all come from one sequence that the oracle maintains in its log, and are
// never reused.
type OID uint32

// TableID identifies a table's contents, like PostgreSQL's relfilenode. TRUNCATE assigns a new TableID but keeps
// the OID.
type TableID uint32

// RoleID is the OID of a role.
type RoleID uint32

// ID identifies an object (a row). It consists of a 4-byte big-endian table ID followed by the primary key in the
// order-preserving encoding of internal/sql/datum, so IDs sort in key order. An ID is immutable and can be used as a
// map key. The copy of a reference table's row also has a partition in its ID; see CopyIn.
type ID string

// NewID builds an ID from a table and an encoded primary key.
func NewID(table TableID, key []byte) ID {
	b := make([]byte, 4+len(key))
	binary.BigEndian.PutUint32(b, uint32(table))
	copy(b[4:], key)
	return ID(b)
}

// Table returns the object's table, or 0 if the ID is malformed.
func (id ID) Table() TableID {
	if len(id) < 4 {
		return 0
	}
	return TableID(id[0])<<24 | TableID(id[1])<<16 | TableID(id[2])<<8 | TableID(id[3])
}

// Key returns the encoded primary key, or "" if the ID is malformed.
func (id ID) Key() string {
	prefix := 4
	if id.Table().HoldsCopies() {
		prefix = copyPrefixBytes
	}
	if len(id) < prefix {
		return ""
	}
	return string(id[prefix:])
}

// PartitionID identifies a partition. IDs start at 1, and 0 means no partition.
type PartitionID uint32

// NodeID is the name of a node, as set in its configuration.
type NodeID string

// HashSlot is a hash bucket for static placement. An object's key hashes to a slot, and the slot maps to the
// object's home partition.
type HashSlot uint16

// NumHashSlots is the number of hash slots. It is part of the on-disk format.
const NumHashSlots = 4096

// LocationVersion orders the successive locations of an object. It is the index of the oracle log entry that
// assigned the location, or 0 if unknown.
type LocationVersion uint64

// Revision identifies one written value of an object. Every write creates a new revision, a move preserves it, and
// it never repeats for the same ID. It encodes the partition and log index of the write (see NewRevision), unless the
// transaction has chosen it (see command.ChosenRevision). 0 means no revision.
type Revision uint64

// AnyRevision takes the place of the revision that a transaction has read, if it writes an object without reading it.
const AnyRevision Revision = 1<<64 - 1

// NewRevision returns the revision of a value written by the given log entry of a partition. staged is true if the
// entry prepared a transaction that staged the value. The flag is needed because the same log entry may also have
// written the object directly.
//
// From the least significant bit, a revision has 20 bits for the partition, 1 for staged and 43 for the index. This
// limits a cluster to 2^20 partitions.
func NewRevision(p PartitionID, index uint64, staged bool) Revision {
	r := Revision(index)<<21 | Revision(p)&(1<<20-1)
	if staged {
		r |= 1 << 20
	}
	return r
}

// SchemaVersion orders the versions of a table descriptor. It is the index of the oracle log entry that created the
// version.
type SchemaVersion uint64

// Location is the partition that owns an object, together with the version of that assignment.
type Location struct {
	Partition PartitionID
	Version   LocationVersion
}

// IsZero reports whether the location is unknown.
func (l Location) IsZero() bool { return l == Location{} }

// String formats the location as partition and version, for example "p3@17".
func (l Location) String() string { return fmt.Sprintf("p%d@%d", l.Partition, l.Version) }

// RaftGroupID identifies a Raft group. A Raft group has one log, which orders the commands of one or more state
// machines.
type RaftGroupID uint32

// OracleRaftGroup is the Raft group that orders the oracle's commands.
const OracleRaftGroup RaftGroupID = 0

// StateMachineID identifies a replicated state machine independently of its Raft group. ID 0 is the oracle, which
// owns the location directory and the catalog. A partition's state machine uses the partition's ID.
type StateMachineID uint32

// OracleMachine is the ID of the oracle's state machine.
const OracleMachine StateMachineID = 0

// Machine returns the ID of the partition's state machine.
func (p PartitionID) Machine() StateMachineID { return StateMachineID(p) }

// CommandID identifies one attempt of a command, so that a Raft group executes it at most once, however often it is
// resent. Sequence is counted per sending node and Raft group. Incarnation increases each time the node starts.
type CommandID struct {
	Node        NodeID
	Incarnation uint64
	Sequence    uint64
}

// String formats the ID as "node/incarnation/sequence".
func (c CommandID) String() string {
	return fmt.Sprintf("%s/%d/%d", c.Node, c.Incarnation, c.Sequence)
}

// TransactionID identifies one attempt of a transaction; a retry gets a new ID. Sequence is counted by the
// coordinating node.
type TransactionID struct {
	Node        NodeID `json:"node"`
	Incarnation uint64 `json:"incarnation"`
	Sequence    uint64 `json:"sequence"`
}

// IsZero reports whether the ID is unset.
func (t TransactionID) IsZero() bool { return t == TransactionID{} }

// String formats the ID as "node/incarnation/sequence".
func (t TransactionID) String() string {
	return fmt.Sprintf("%s/%d/%d", t.Node, t.Incarnation, t.Sequence)
}

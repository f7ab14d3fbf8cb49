package command

import (
	"encoding/binary"
	"math"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// RetainChanges starts, trims or stops a partition's change log. It is idempotent.
type RetainChanges struct {
	// Generation grows whenever the oracle starts or stops the change log. A command with a lower one has no effect.
	Generation uint64
	// MaxBytes is the size at which the partition discards records. 0 stops the change log and deletes it.
	MaxBytes int64
	// After lets the partition delete the records up to this timestamp.
	After hlc.Timestamp
	// ByDatabase makes the partition keep the new records of each database separately. It needs format.DatabaseIsolation.
	ByDatabase bool
	// Databases lists the databases whose records can be trimmed further than After. It needs ByDatabase.
	Databases []DatabaseFloor
}

// DatabaseFloor is the timestamp after which a partition keeps all records of a database.
type DatabaseFloor struct {
	Database object.OID
	Floor    hlc.Timestamp
}

// DatabaseChanges describes the records of one database in a partition. ChangeLogStatus.Floor applies to them too.
type DatabaseChanges struct {
	DatabaseFloor
	Bytes int64
	// EntryTooLarge means that the records up to Floor were discarded because those of one log entry did not fit into memory.
	EntryTooLarge bool
}

func appendRetainChanges(dst []byte, b *RetainChanges) []byte {
	if b.ByDatabase {
		dst = appendUint(append(dst, kindRetainByDatabase), uint64(len(b.Databases)))
		for _, d := range b.Databases {
			dst = appendDatabaseFloor(dst, d)
		}
	} else {
		dst = append(dst, kindRetainChanges)
	}
	return appendUint(binary.AppendVarint(appendUint(dst, b.Generation), b.MaxBytes), uint64(b.After))
}

func (r *reader) retainChanges(byDatabase bool) *RetainChanges {
	var databases []DatabaseFloor
	if byDatabase {
		for range r.Count(2) {
			databases = append(databases, r.databaseFloor())
		}
	}
	return &RetainChanges{Generation: r.Uvarint(), MaxBytes: r.Varint(), After: r.timestamp(), ByDatabase: byDatabase, Databases: databases}
}

func appendDatabaseFloor(dst []byte, d DatabaseFloor) []byte {
	return appendUint(appendUint(dst, uint64(d.Database)), uint64(d.Floor))
}

func (r *reader) databaseFloor() DatabaseFloor {
	return DatabaseFloor{Database: object.OID(r.Uvarint32()), Floor: r.timestamp()}
}

func (*RetainChanges) body() {}

// Change is the net effect of one committed transaction on one object.
type Change struct {
	Timestamp hlc.Timestamp // of the commit
	ID        object.ID
	// Old and New are encoded by datum.AppendRow. Old is nil for an insert, and New is nil for a delete.
	Old, New []byte
	// Order ranks the change among those of its transaction: by the write that created the object, or else by its last write. It is 0
	// if that is unknown, as for a single command or a bulk load that was written in place.
	Order uint32
}

// InChangeList is the Change.Order of an object whose table is in its transaction's change list, which replication streams send
// instead. It needs format.EveryChange. All other orders are lower.
const InChangeList = math.MaxUint32

// ChangeRequest asks a partition for the next records of its change log, in the order of their timestamps and IDs.
type ChangeRequest struct {
	// After and AfterID identify the last record that the sender has. An empty AfterID stands for all records with that timestamp.
	After   hlc.Timestamp
	AfterID object.ID
	// MaxBytes is the size at which the page ends. 0 requests only the status.
	MaxBytes int
	// Advance makes an idle Raft group advance its clock to this timestamp first.
	Advance hlc.Timestamp
	// Unresolved also requests the records after ChangePage.Resolved, between which others may still appear.
	Unresolved bool
	// Database, if not 0, omits the records that are known to belong to other databases. It needs format.DatabaseIsolation.
	Database object.OID
}

// ChangeLogStatus describes a partition's change log.
type ChangeLogStatus struct {
	Generation uint64
	Capturing  bool
	// Floor is the timestamp after which the partition has all requested records, if it is capturing.
	Floor hlc.Timestamp
	Bytes int64 // approximate size of the records
	// BulkLoading means that a bulk load which began before the capture has not ended. Its commit raises Floor.
	BulkLoading bool
	// Databases is set if only the status was requested. Their floors may be higher than Floor. Bytes includes them.
	Databases []DatabaseChanges
}

// ChangePage is the response to a ChangeRequest.
type ChangePage struct {
	ChangeLogStatus
	Changes []Change
	// More means that the page has reached its size.
	More bool
	// Resolved is the timestamp up to which the partition will get no more records. If it is held back by a transaction that is
	// prepared or partly applied, Blocker is that transaction.
	Resolved hlc.Timestamp
	Blocker  object.TransactionID
}

// AppendChangeRequest encodes a request.
func AppendChangeRequest(dst []byte, q *ChangeRequest) []byte {
	dst = wire.AppendBytes(appendUint(dst, uint64(q.After)), q.AfterID)
	dst = wire.AppendBool(appendUint(appendUint(dst, uint64(q.MaxBytes)), uint64(q.Advance)), q.Unresolved)
	if q.Database != 0 {
		dst = appendUint(dst, uint64(q.Database))
	}
	return dst
}

// DecodeChangeRequest is the inverse of AppendChangeRequest.
func DecodeChangeRequest(b []byte) (*ChangeRequest, error) {
	r := newReader(b)
	q := &ChangeRequest{After: r.timestamp(), AfterID: object.ID(r.Text()), MaxBytes: r.int(), Advance: r.timestamp(), Unresolved: r.Bool()}
	if r.Len() > 0 {
		q.Database = object.OID(r.Uvarint32())
		if q.Database == 0 {
			r.Reject("database is zero")
		}
	}
	return q, r.Done()
}

// AppendChangePage encodes a page.
func AppendChangePage(dst []byte, p *ChangePage) []byte {
	dst = appendUint(wire.AppendBool(appendUint(dst, p.Generation), p.Capturing), uint64(p.Floor))
	dst = wire.AppendBool(binary.AppendVarint(dst, p.Bytes), p.BulkLoading)
	dst = appendTransaction(appendUint(wire.AppendBool(dst, p.More), uint64(p.Resolved)), p.Blocker)
	dst = appendUint(dst, uint64(len(p.Changes)))
	for i := range p.Changes {
		c := &p.Changes[i]
		dst = appendUint(dst, uint64(c.Timestamp))
		if c.Order != 0 { // an empty ID announces it
			dst = appendUint(wire.AppendBytes(dst, ""), uint64(c.Order))
		}
		dst = appendNullableBytes(appendNullableBytes(wire.AppendBytes(dst, c.ID), c.Old), c.New)
	}
	for _, d := range p.Databases {
		dst = wire.AppendBool(binary.AppendVarint(appendDatabaseFloor(dst, d.DatabaseFloor), d.Bytes), d.EntryTooLarge)
	}
	return dst
}

// DecodeChangePage is the inverse of AppendChangePage. Rows in the result alias b.
func DecodeChangePage(b []byte) (*ChangePage, error) {
	r := newReader(b)
	p := &ChangePage{
		ChangeLogStatus: ChangeLogStatus{Generation: r.Uvarint(), Capturing: r.Bool(), Floor: r.timestamp(), Bytes: r.Varint(), BulkLoading: r.Bool()},
		More:            r.Bool(), Resolved: r.timestamp(), Blocker: r.transaction(),
	}
	if n := r.Count(4); n > 0 {
		p.Changes = make([]Change, n)
	}
	for i := range p.Changes {
		c := &p.Changes[i]
		*c = Change{Timestamp: r.timestamp(), ID: object.ID(r.Text())}
		if c.ID == "" {
			c.Order = r.Uvarint32()
			c.ID = object.ID(r.Text())
			if c.Order == 0 {
				r.Reject("change has an invalid order")
			}
		}
		c.Old = r.nullableBytes()
		c.New = r.nullableBytes()
	}
	for r.Len() > 0 && r.Err() == nil {
		p.Databases = append(p.Databases, DatabaseChanges{DatabaseFloor: r.databaseFloor(), Bytes: r.Varint(), EntryTooLarge: r.Bool()})
	}
	return p, r.Done()
}

func (r *reader) timestamp() hlc.Timestamp { return hlc.Timestamp(r.Uvarint()) }

// appendOptionalTimestamp encodes the last field of a message. It is omitted if it is 0, as in log entries from before format version 12.
func appendOptionalTimestamp(dst []byte, t hlc.Timestamp) []byte {
	if t == 0 {
		return dst
	}
	return appendUint(dst, uint64(t))
}

func (r *reader) optionalTimestamp() hlc.Timestamp {
	if r.Len() == 0 {
		return 0
	}
	t := r.timestamp()
	if t == 0 {
		r.Reject("timestamp is zero")
	}
	return t
}

package txn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// Buffer manages a transaction's read/write set. It spills the set to disk, and routes it to the partitions for validation and
// for the commit.
type Buffer struct {
	mgr      *Manager
	state    *txnstate.State
	catalogs *txnstate.Catalogs
	memory   *txnstate.Memory
	locks    *locking.Rows
	actor    func() *catalog.Actor // see Options.Actor

	upserts upserts
	// rekeyedIDs holds the new ids of rows whose primary key changed, including changes that were rolled back to a
	// savepoint. A new id may have inherited a pin, and thus a directory entry. When the transaction ends, the
	// oracle is asked to drop the entries of the ids that have no row.
	rekeyedIDs []object.ID
	// residentBytes is the size of the set that the latest eviction has left.
	residentBytes int64
	yields        bool // see YieldDuringCommit
	// loadedPartition has an object of the first bulk load. It is 0 if there is none.
	loadedPartition object.PartitionID
	// pieces counts the pieces of the change list, and piecePartitions lists the partitions that receive them.
	pieces          int
	piecePartitions []object.PartitionID
}

// isUnused reports whether the transaction has recorded no read, write, row lock or schema change.
func (buf *Buffer) isUnused() bool {
	return buf.state.Set.Empty() && !buf.locks.HasGrants() && buf.catalogs.Changes == nil
}

// TrackTable adds a table to the read/write set. It fails the transaction if the set has another version of the table.
func (buf *Buffer) TrackTable(table *catalog.Table) error {
	if !buf.state.Set.UseTable(table) {
		return buf.state.Fail(txnstate.ErrTableChanged(table.Name))
	}
	return nil
}

// trackRead adds a table that is being read to the read/write set. It returns false if the set has an incompatible version.
func (buf *Buffer) trackRead(table *catalog.Table) bool {
	return buf.state.Set.UseTable(table) || !buf.state.SingleStatement() && buf.state.Set.CanUseTable(table, catalog.ReadAccess)
}

// HasUsed reports whether a table is in the transaction's read/write set.
func (buf *Buffer) HasUsed(id object.TableID) bool {
	for table := range buf.state.Set.Tables() {
		if table.ID.Original() == id {
			return true
		}
	}
	return false
}

// IsUnusedNewTable reports whether the transaction has created a table, and has neither read nor written it since.
func (buf *Buffer) IsUnusedNewTable(id object.TableID) bool {
	return buf.catalogs.IsNewTable(id) && !buf.HasUsed(id)
}

// rekeyedIDOverhead is the memory that a transaction needs to remember a row's new id, excluding the id itself.
const rekeyedIDOverhead = 32

// NoteRekeyed records the new id of a row that has its own directory entry and has changed its primary key.
func (buf *Buffer) NoteRekeyed(id object.ID) {
	buf.rekeyedIDs = append(buf.rekeyedIDs, id)
	buf.memory.RekeyedBytes += rekeyedIDOverhead + int64(len(id))
}

// FailWithConflict fails the transaction because of a concurrent change. A READ COMMITTED transaction validates only
// rows that it has locked and written, so its conflicts are reported as lost locks.
func (buf *Buffer) FailWithConflict(c *command.Conflict) error {
	if !buf.state.Serializable {
		return buf.locks.FailAsLost()
	}
	table := buf.state.Set.Table(c.Table)
	if table == nil && c.ID != "" {
		table = buf.state.Set.Table(c.ID.Table())
	}
	if table != nil && !MayRead(buf.actor, table, table.PrimaryKey) {
		c = &command.Conflict{Table: c.Table}
	}
	return buf.state.FailOnChangedRead(ErrConflict(table, c))
}

// Conflicted reports whether the transaction has failed because data that it read has changed.
func (buf *Buffer) Conflicted() bool { return buf.state.Conflicted() }

// errVoteConflict returns the error for a conflict of an object in memory. A large transaction may have inserted that object
// without keeping it locked.
func (buf *Buffer) errVoteConflict(c *command.Conflict) error {
	set := buf.state.Set
	if buf.state.Serializable || !set.Creates(c.ID) || !set.Spilled(c.ID.Table()) {
		return buf.FailWithConflict(c)
	}
	return buf.errStreamConflict(set.Table(c.ID.Table()), new(set.Object(c.ID).Effect(command.Target{ID: c.ID}, true)))
}

// errStreamConflict returns the error for a spilled write whose object another transaction has changed. New objects are not locked,
// so their conflicts are unique violations, unless ON CONFLICT would have resolved them.
func (buf *Buffer) errStreamConflict(objects *catalog.Table, e *command.Effect) (err error) {
	table := buf.catalogs.Visible().RowTable(objects.ID)
	if e.Revision != 0 || e.Kind != command.EffectPut || table == nil {
		return buf.FailWithConflict(&command.Conflict{ID: e.ID, Table: objects.ID})
	}
	var n *globalindex.Index
	if i := slices.IndexFunc(table.Indexes, func(x catalog.Index) bool { return x.Entries == objects.ID }); i >= 0 {
		if n, err = globalindex.New(table, &table.Indexes[i]); err != nil {
			return err
		}
	}
	if err = buf.errTaken(table, objects, n, e); n != nil && n.HasClaims() {
		return &claimConflict{index: n, id: e.ID, ifLive: err}
	}
	return buf.state.Fail(err)
}

// errTaken returns the error for a new object that another transaction has created first.
func (buf *Buffer) errTaken(table, objects *catalog.Table, n *globalindex.Index, e *command.Effect) error {
	if buf.upserts.has(objects.ID) {
		return errUpsertOvertaken(table)
	}
	err := errDuplicate(objects, n, e.Row, nil)
	if failed := pgerror.As(err); failed != nil {
		failed.Schema = buf.catalogs.Visible().SchemaName(table.Schema)
		if !MayRead(buf.actor, table, ShownColumns(table, failed)) {
			failed.Detail = ""
		}
	}
	return err
}

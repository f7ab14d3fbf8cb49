// Package rwset tracks a transaction's read/write set on the node that runs its session. It only does
// bookkeeping and sends no requests.
//
//	f := rwset.New(64 << 20)
//	ok := f.UseTable(table) // false if the table's descriptor has changed
//	checks, since, err := f.ChecksForObjects(ctx, partition, targets) // send these with the read
//	overlay, err := f.OverlayFor(ctx, table, read)       // the transaction's own writes; see RangeOverlay
//	f.RecordChanges(partition, &response.Changes)
//	ok = f.Read(id, location, revision, used) // false on a conflict
//	ok = f.IsConsistent(catalogVersion) // if false, validate in the other partitions
//	f.Write(id, command.EffectPut, row) // the object must have been read
//
// All reads of a transaction must belong to one read view: a point in time at which every one of them was current.
// If IsConsistent returns false, the caller finds a later read view with AdvanceReadView, PendingValidation and
// MarkConsistent.
//
// An object has one entry, however often it is read and written. The entry holds the revision that was read and the
// transaction's final effect on the object. A delete followed by a create of the same id is therefore an update,
// and a create followed by a delete is only a check that the object does not exist. Key ranges that were read are
// stored with the fingerprint that their partition returned.
//
// The buffered rows of a table get an index when a read first uses the table's index of the same OID, so that the cost
// of the read depends on its matches and not on the size of the transaction.
//
// Spill moves buffered writes to temporary files. The methods that take an id load them again by themselves. Before a range read
// of a spilled table, the caller must call LoadWindow.
//
// Rolling back to a savepoint undoes writes only. Reads stay in the read set, because the client has seen their
// results.
package rwset

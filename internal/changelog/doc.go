// Package changelog reads the committed changes of the whole cluster, in one order. Replication slots and the archive of the
// backup schedule are its consumers. See DESIGN.md for the invariants.
//
// The partitions record changes only while the oracle lists a valid Consumer, and keep those after the lowest position:
//
//	lease, err := log.Create(ctx, changelog.Consumer{Name: "search", Kind: changelog.Slot}, holder) // or log.Acquire
//	defer lease.Release(ctx)
//	r := lease.NewReader(lease.Consumer().Position, account)
//	defer r.Close()
//	for {
//		tx, err := r.Next(ctx) // nil if there is none yet
//		for tx != nil {
//			change, err := r.Change(ctx) // nil at the end of the transaction
//			...
//		}
//		lease.Confirm(r.Position()) // once the changes are stored elsewhere
//	}
//
// A transaction follows every transaction whose writes it read or replaced, so the transactions up to any timestamp form a
// consistent state. partitions.Client.TimestampSnapshot reads that state. A change is the net effect of a transaction on one
// object, and only Change.Order ranks it within the transaction. Moves and splits leave no trace. Replication streams need
// each single change, which a transaction commits as additional rows of catalog.MessageTable.
package changelog

// Package autobackup takes the backups that the configuration schedules, removes expired ones, and archives changes.
//
// Every node that has a schedule runs a [Scheduler]. The schedulers agree through one record in the
// oracle, [state.BackupStatus], which they change by compare-and-swap:
//
//   - A backup is due once the schedule has a time between the last scheduled backup and now. After
//     downtime, one backup makes up for all that were missed.
//   - A node must take a lease in the record before it runs a due backup, and renews the lease while it
//     works. It cancels the backup if it cannot renew the lease for half of the lease's duration.
//   - If the node fails, another one takes over when the lease expires. It first looks for a complete
//     backup in the destination, in case the node failed just before it recorded its success.
//   - A failed backup is retried after a delay that grows from one minute to one hour.
//
// Leases use the wall clock. If the clocks of two nodes differ by more than 30 seconds, both may
// take the same backup. That wastes work but does no harm, because each backup has its own ID.
//
// Every node runs an [Archiver]. The lease on the archive's consumer of the change log decides which of them writes segments:
//
//   - A node lists itself in the record while it has the setting. The consumer is dropped once no member is listed.
//   - The holder confirms each segment after it is stored and before it begins the next.
//   - A holder that fails releases the lease, so that a node that can reach the destination takes over.
//   - If the consumer is lost, or the destination's archive does not end at its position, the holder replaces the consumer.
//     That starts a new archive.
//   - The holder takes a backup if no base precedes the last segment without a gap.
package autobackup

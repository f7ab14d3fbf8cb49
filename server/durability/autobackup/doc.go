// Package autobackup takes the backups that the configuration schedules, removes expired ones, and archives changes.
//
// [Schedule] returns a kind of job for package jobs. Its record is the oracle's [state.BackupStatus], which the nodes
// change by compare-and-swap:
//
//   - A backup is due once the schedule has a time between the last scheduled backup and now. After
//     downtime, one backup makes up for all that were missed.
//   - A node claims a due backup in the record before it runs it. It stops if it loses the claim, or cannot check it.
//   - If the node fails, the registry of another one runs the job again. It first looks for a complete
//     backup in the destination, in case the node failed just before it recorded its success.
//   - A failed backup is retried after a delay that grows from one minute to one hour.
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

// Package traffic measures how a node's statements use placement groups.
//
// A Counter finds the placement groups that have received the most commands in the last few seconds. A Ledger holds the
// cumulative work of all placement groups. A statement collects its work in a Meter, and adds it to the Ledger when it ends:
//
//	meter := NewMeter(clock, &session)
//	meter.NoteAccess(table, keys) // for each access; NoteWrite and CountWritten for writes
//	meter.Pause()
//	meter.Charge(ledger, rowsRead)
//
// A statement is charged to the placement groups whose keys it names, in proportion to the number of keys and key ranges.
// It is charged to none if it only searches across placement groups.
//
// # Limits
//
// A Limiter enforces the limits of placement groups on one node. A statement asks it through its Meter: Admit waits for the
// rate limit before an access, and AdmitWrite checks the size limit before a write.
//
// The rate limit is a leaky bucket that a statement fills when it ends. Every node has a copy of each bucket, and tells the
// others what its own statements have added. No statement thus waits for another node, and the limit holds for the sum of all
// nodes, however the clients are spread. The nodes may together overshoot until the next report, and then repay that debt.
package traffic

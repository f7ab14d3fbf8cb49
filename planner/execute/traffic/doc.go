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
package traffic

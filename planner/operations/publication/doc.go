// Package publication streams the change log in the protocol of PostgreSQL's logical replication. See DESIGN.md for the
// invariants.
//
// A session on a replication connection recognizes commands with IsCommand and parses them with Parse. Session.Execute runs them, and
// checks the privileges and the state of the transaction. It uses Slots, which creates and drops replication slots, which are
// consumers of the change log, and streams from them:
//
//	slots := &publication.Slots{Log: log, Database: database, PID: pid}
//	defer slots.Close()
//	lsn, err := slots.Create(ctx, "search", publication.Plugin, false, nil)
//	err = slots.Stream(ctx, command, publication.StreamConfig{Client: client, ...})
//
// The publications themselves are catalog objects, which package define creates. The messages are described in the chapters
// "Streaming Replication Protocol" and "Logical Replication Message Formats" of PostgreSQL's manual.
package publication

// Package backups executes BACKUP and RESTORE. Package internal/backup stores the files; this package decides what is
// in them. DESIGN.md explains the protocols.
//
//	engine := backups.New(backups.Config{Cluster: id}, backups.Dependencies{...})
//	result, err := engine.Backup(ctx, session, backups.BackupRequest{URL: url})
//	result, err = engine.Restore(ctx, session, backups.RestoreRequest{URL: url, Database: "shop", NewName: "copy"})
//
// A [GroupRequest] restricts either statement to one placement group, which Restore can also replace in place.
//
// An [ArchiveWriter] stores the change log in the same destination, so that RestoreRequest.AsOf can choose any later instant.
//
// The caller checks that the user is a superuser. Errors are meant for the client and contain no credentials. A failed
// call leaves nothing behind, except that SQLSTATE 40003 from Restore means that the restore may have committed.
package backups

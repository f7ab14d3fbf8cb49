// Package backup stores backups in a directory or in S3-compatible storage. It knows nothing of
// SQL or the catalog: to this package, a backup is a set of named files and a manifest.
//
// # Layout
//
// A [Destination] holds any number of backups, each under its own ID. IDs sort by start time.
//
//	20260314-020000.000-5f3a9c/started        written first; it names the last file
//	20260314-020000.000-5f3a9c/NAME.zst       one for each file of the backup
//	20260314-020000.000-5f3a9c/manifest.json  written after the files
//	20260314-020000.000-5f3a9c/finished       an empty file, written last
//
// A backup is complete if and only if it has a manifest. If it has only the file "finished", it has lost
// its manifest and is damaged. Release 0.2.0 writes an empty "started" and no "finished", so its backups
// give [ErrMaybeComplete] in both cases. A writer touches nothing outside its own ID, so a failed backup
// leaves the others intact.
//
// In S3, a file above 78 GiB continues in NAME.zst.piece2, NAME.zst.piece3 and so on.
//
// # Writing
//
//	u, err := backup.ParseURL(text)
//	dest, err := backup.Open(u)
//	defer dest.Close()
//	w, err := dest.Create(ctx, backup.Source{Cluster: clusterID}, time.Now)
//	defer w.Abort(ctx)                        // does nothing after Commit
//	f, err := w.Create(ctx, "table-17")       // several files may be open at once
//	_, err = f.Write(rows)
//	err = f.Close()                           // the file is now durable
//	manifest, err := w.Commit(ctx, contents)  // contents is the caller's own JSON
//
// # Reading
//
//	r, err := dest.Backup(ctx, id)            // or dest.Latest(ctx, nil)
//	err = r.Verify(ctx, nil)                  // reads every file
//	f, err := r.Open(ctx, "table-17")         // an io.ReadCloser
//
// A file is a sequence of compressed blocks, and each block is checked before any of its bytes
// are returned. The checksums detect damage. They do not authenticate a backup, so callers must
// still validate the data that they decode. No manifest or file can make a reader leave the
// backup's directory or exceed its memory bound.
//
// An open file uses at most [FileMemory] bytes, whatever its size. The caller charges that amount
// to its memory budget.
//
// # Archives
//
// An [Archive] holds the changes of a cluster as a series of segments, in one directory for each day:
//
//	changes-ARCHIVE-20260314/FROM_UNTIL.schema.zst  changes of the catalog, if any; written first
//	changes-ARCHIVE-20260314/FROM_UNTIL.zst         changes of rows
//	archive-ARCHIVE/UNTIL                           an empty file that names the end of the newest segment; written last
//
// The names say which times are covered, so a listing suffices to find the windows and the gaps.
// A segment's files end with a checksum instead of having a manifest. A backup that names the
// archive in its [Base] is a starting point for a restore.
//
// # Encryption
//
// If the URL names a key file, every file is encrypted and authenticated with age, including the manifest. The names and the
// approximate sizes of the files stay visible. All sizes in this package are those before encryption.
//
// # Errors and credentials
//
// Errors name the backup and the file. Use errors.Is with [ErrNotFound], [ErrIncomplete],
// [ErrDamaged], [ErrKey], [ErrVersion] and [ErrColdStorage] to classify them. Any other error comes from the
// storage or the context. Neither an error nor a printed [URL] contains credentials.
package backup

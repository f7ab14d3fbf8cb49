package backups

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// maxBackupAttempts limits how often a backup starts, because a snapshot is lost with any node that holds a part of it.
const maxBackupAttempts = 5

// BackupRequest holds the clauses of a BACKUP statement.
type BackupRequest struct {
	URL      string
	Database string        // empty for the whole cluster
	Group    *GroupRequest // nil for the whole database
}

// Backup writes a backup of the cluster, of a database or of a placement group.
func (e *Engine) Backup(ctx context.Context, s Session, req BackupRequest) (Result, error) {
	dest, u, err := openDestination(req.URL)
	if err != nil {
		return Result{}, err
	}
	defer dest.Close()
	held := memory.Reservation{Account: s.Settings.Memory}
	defer held.Release()
	if err := held.Add(ctx, backup.FileMemory+2*scans.ExportChunkBytes); err != nil {
		return Result{}, err
	}
	b := &backupRun{Engine: e, session: s, database: req.Database, group: req.Group, progress: progress{s.Settings.JobProgress, pgcatalog.JobProgress{Command: "BACKUP"}}}
	defer b.progress.end()
	for attempt := 1; ; attempt++ {
		result, err := b.attempt(ctx, dest)
		if err == nil {
			e.cfg.Logger.Info("backup complete", "id", result.ID, "url", u, "database", req.Database, "rows", result.Rows, "bytes", result.Bytes)
			if req.Database == "" {
				e.deps.ClusterBackedUp(ctx)
			}
			return result, nil
		}
		if ctx.Err() != nil || !routing.Interrupted(err) || attempt == maxBackupAttempts {
			return Result{}, clientError(ctx, "BACKUP", err)
		}
		e.cfg.Logger.Info("restarting backup", "url", u, "reason", err)
	}
}

// backupRun is one BACKUP statement.
type backupRun struct {
	*Engine
	session    Session
	database   string
	group      *GroupRequest
	progress   progress
	isTemplate bool // the run is the first half of CREATE DATABASE ... TEMPLATE

	// base is nil unless the backup is the base of an archive.
	base *backup.Base
	// catalog is the source of the latest image. tables lists the tables whose rows are copied.
	catalog *catalog.Snapshot
	tables  []*catalog.Table
}

func (b *backupRun) attempt(ctx context.Context, dest *backup.Destination) (Result, error) {
	source, err := b.source(ctx) // reject unknown names before anything is written
	if err != nil {
		return Result{}, err
	}
	dest.CrashPoints = b.cfg.CrashPoints
	w, err := dest.Create(ctx, source, b.cfg.Now)
	if err != nil {
		return Result{}, err
	}
	defer func() {
		if err := w.Abort(ctx); err != nil {
			b.cfg.Logger.Warn("could not remove the files of a failed backup", "id", w.ID(), "error", err)
		}
	}()
	b.progress.now.ID = w.ID()
	if b.base, err = b.beginBase(ctx, dest); err != nil {
		return Result{}, err
	}
	img, export, err := b.pin(ctx)
	if err != nil {
		return Result{}, err
	}
	defer export.Close()
	if b.base != nil {
		if b.base.Consistent, err = b.deps.Changes.Now(ctx); err != nil {
			return Result{}, pgerror.New(pgerror.SerializationFailure, "could not read the clocks of all partitions: %v", err)
		}
		if err := writeJSONFile(ctx, w, baseFile, diffCatalogs(new(catalog.Snapshot), b.catalog)); err != nil {
			return Result{}, err
		}
	}
	if !img.valid() { // a restore would reject the backup
		return Result{}, pgerror.New(pgerror.InternalError, "cannot back up the catalog because its descriptors are inconsistent")
	}
	if err := b.readSequences(ctx, img); err != nil {
		return Result{}, err
	}
	if b.group != nil {
		err = b.writeGroup(ctx, w, img, export)
	} else if err = b.writePlacements(ctx, w, img); err == nil {
		err = b.writeRows(ctx, w, img, export)
	}
	if err != nil {
		return Result{}, err
	}
	manifest, err := commit(ctx, w, img, contents{Format: b.deps.Oracle.Catalog().Cluster.Version, Base: b.base})
	if err != nil {
		return Result{}, err
	}
	return img.result(manifest), nil
}

// source describes the backup for its manifest.
func (b *backupRun) source(ctx context.Context) (backup.Source, error) {
	source := backup.Source{Cluster: b.cfg.Cluster, Database: b.database}
	img, err := b.latestImage(ctx)
	if err != nil || b.group == nil {
		return source, err
	}
	g, err := img.group(b.group, b.session.Settings.Format)
	if err == nil {
		source.Group = g.label
	}
	return source, err
}

// latestImage returns the part of the oracle's current catalog that is being backed up. It sets b.catalog and b.tables.
func (b *backupRun) latestImage(ctx context.Context) (*image, error) {
	if err := b.deps.Oracle.Refresh(ctx); err != nil {
		return nil, err
	}
	b.catalog = b.deps.Oracle.Catalog()
	img := newImage(b.catalog, b.session.InitialDatabase)
	if b.tables = img.Tables; b.base != nil {
		b.tables = lastingTables(b.catalog)
	}
	if b.database == "" {
		return img, nil
	}
	db := img.database(b.database)
	if db == nil {
		return nil, errNoDatabase(b.database).WithDetail("%s", img.describeDatabases())
	}
	img = img.only(db)
	b.tables = img.Tables
	return img, nil
}

// pin takes a snapshot of the partitions and returns it with the catalog of the same instant. The oracle is not part of
// a snapshot, so pin retries until the catalog is the same before and after, and no table must be awaited.
func (b *backupRun) pin(ctx context.Context) (*image, *scans.Export, error) {
	b.progress.begin("waiting for schema changes", "", 0)
	ctx, stop := routing.WithLockTimeout(ctx, b.session.Settings.LockTimeout)
	defer stop()
	for delay := new(backoff.Exponential); ; {
		img, export, err := b.tryPin(ctx)
		if export != nil || err != nil && ctx.Err() == nil {
			return img, export, err
		}
		if !backoff.Sleep(ctx, delay.Next(time.Millisecond, 50*time.Millisecond)) {
			return nil, nil, context.Cause(ctx)
		}
	}
}

// tryPin is one attempt of pin. It returns only nils if a schema change has interfered.
func (b *backupRun) tryPin(ctx context.Context) (*image, *scans.Export, error) {
	before, err := b.latestImage(ctx)
	if err != nil || slices.ContainsFunc(b.tables, b.mustAwait) {
		return nil, nil, err
	}
	tables := b.tables
	export, err := b.deps.Executor.Scans().BeginExport(ctx, tables...)
	if err != nil {
		return nil, nil, err
	}
	after, err := b.latestImage(ctx)
	if err != nil || !reflect.DeepEqual(before, after) || !reflect.DeepEqual(tables, b.tables) {
		export.Close()
		return nil, nil, err
	}
	for i, t := range b.tables {
		if t.Fenced {
			export.IgnoreUncommitted(t)
			b.tables[i] = unfenced(t)
		}
	}
	for i, t := range after.Tables {
		if t.Fenced {
			after.Tables[i] = unfenced(t)
		}
	}
	return after, export, nil
}

// mustAwait reports whether a schema change keeps t from being copied. A transaction may hold a table for as long as its client
// likes, so a backup does not wait for it: the published descriptor and the stored rows are still the committed ones. The copy
// of a template does wait, because it concerns only one database.
func (b *backupRun) mustAwait(t *catalog.Table) bool {
	return t.Fenced && (t.Holder.IsZero() || b.isTemplate)
}

// readSequences records the positions of the sequences. They are read after the snapshot, so no restored sequence
// repeats a value that is in a row.
func (b *backupRun) readSequences(ctx context.Context, img *image) error {
	img.Positions = make(map[object.OID]catalog.SequencePosition)
	var failure error
	for _, d := range img.Definitions {
		if d.Sequence != nil && failure == nil {
			img.Positions[d.OID], failure = b.deps.Oracle.SequencePosition(ctx, d.OID)
		}
	}
	if err := b.deps.Oracle.Refresh(ctx); err != nil {
		return errors.Join(failure, err)
	}
	snap := b.deps.Oracle.Catalog()
	for _, d := range img.Definitions {
		if now := snap.Definitions.Get(d.OID); d.Sequence != nil && (now == nil || now.Sequence.State != d.Sequence.State) {
			return pgerror.New(pgerror.SerializationFailure, "sequence \"%s\" was dropped or restarted", d.Name)
		}
	}
	return failure
}

// writePlacements copies the pins and the exceptions to static placement.
func (b *backupRun) writePlacements(ctx context.Context, w *backup.Writer, img *image) error {
	b.progress.begin("copying placements", "", 0)
	out := recordWriter{backup: w, name: placementsFile}
	err := b.scanPlacements(ctx, img.Tables, func(p object.PartitionID, payload []byte) error { return out.write(ctx, p, payload) })
	if err != nil {
		return err
	}
	img.Placements = out.count
	return out.close()
}

// scanPlacements passes the explicit placements of the tables to use, as records of placementsFile.
func (e *Engine) scanPlacements(ctx context.Context, tables []*catalog.Table, use useRecord) error {
	copied := make(map[object.TableID]bool)
	for _, t := range tables {
		id := directoryTable(t)
		if t.IsView() || copied[id] {
			continue
		}
		copied[id] = true
		for from := object.NewID(id, nil); from != ""; {
			list, next, err := e.deps.Oracle.ExplicitPlacements(ctx, from)
			if err != nil {
				return err
			}
			for _, p := range list {
				payload := append([]byte{0}, p.ID...)
				if p.Pinned {
					payload[0] = 1
				}
				if err := use(p.Partition, payload); err != nil {
					return err
				}
			}
			from = next
		}
	}
	return nil
}

// directoryTable returns the ID with which the directory entries of a table's rows begin.
func directoryTable(t *catalog.Table) object.TableID {
	if t.Grouped() {
		return t.Placement.Group.ID
	}
	return t.ID
}

// estimateRows returns the approximate number of rows in b.tables, for progress reports.
func (b *backupRun) estimateRows(ctx context.Context) (total int64) {
	sizes, _ := b.deps.Executor.TableSizes(ctx)
	for _, t := range b.tables {
		total += sizes[t.ID].Objects
	}
	return total
}

func (b *backupRun) writeRows(ctx context.Context, w *backup.Writer, img *image, export *scans.Export) error {
	b.progress.begin("copying rows", "rows", b.estimateRows(ctx))
	img.Rows = make(map[object.OID]int64)
	for _, t := range b.tables {
		if t.IsView() {
			continue
		}
		err := b.writeTable(ctx, w, img, export, t, t.OID, b.progress.add)
		for _, x := range dml.CopiedIndexes(t) {
			if err == nil {
				err = b.writeTable(ctx, w, img, export, t.EntryTable(x), x.OID, func(int) {})
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeTable copies the rows of t to the file of a table or an index. It passes the size of each batch to copied.
func (b *backupRun) writeTable(ctx context.Context, w *backup.Writer, img *image, export *scans.Export, t *catalog.Table, of object.OID, copied func(int)) error {
	out := recordWriter{backup: w, name: rowsFile(of)}
	write := func(p object.PartitionID, row []byte) error { return out.write(ctx, p, row) }
	if err := scanRows(ctx, export, t, command.TableSpan(t.ID), img.Partitions, write, copied); err != nil {
		return err
	}
	img.Rows[of] = out.count
	return out.close()
}

// scanRows passes the rows of t in a key range to use, and the size of each batch to copied.
func scanRows(ctx context.Context, export *scans.Export, t *catalog.Table, span command.Span, partitions []catalog.Partition, use useRecord, copied func(int)) error {
	for _, p := range partitions {
		err := export.ScanSpan(ctx, t, p.ID, span, func(rows [][]byte) error {
			for _, row := range rows {
				if err := use(p.ID, row); err != nil {
					return err
				}
			}
			copied(len(rows))
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// writeJSONFile rejects a value that readJSONFile would reject.
func writeJSONFile(ctx context.Context, w *backup.Writer, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if len(text) >= maxPayloadBytes {
		return pgerror.New(pgerror.ProgramLimitExceeded, "catalog is too large for a backup: %d bytes, maximum is %d", len(text), maxPayloadBytes).
			WithHint("Back up the databases one by one.")
	}
	file, err := w.Create(ctx, name)
	if err != nil {
		return err
	}
	if _, err := file.Write(append(text, '\n')); err != nil {
		return err
	}
	return file.Close()
}

// commit writes the catalog file and then the manifest. The format version in c must be read after the data.
func commit(ctx context.Context, w *backup.Writer, img *image, c contents) (*backup.Manifest, error) {
	if err := writeJSONFile(ctx, w, catalogFile, img); err != nil {
		return nil, err
	}
	text, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	return w.Commit(ctx, text)
}

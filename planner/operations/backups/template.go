package backups

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

const copyCommand = "CREATE DATABASE"

// CopyRequest describes a CREATE DATABASE with a template.
type CopyRequest struct {
	Template object.OID
	Database catalog.Definition // without an OID
	Owner    object.RoleID
}

// Copy creates a database from a snapshot of another one. Other sessions see either the whole copy or nothing. The caller
// checks the privileges.
func (e *Engine) Copy(ctx context.Context, s Session, req CopyRequest) error {
	ctx = crashpoint.Within(ctx, crashpoint.Restore)
	for attempt := 1; ; attempt++ {
		if retry, err := e.tryCopy(ctx, s, req); !retry || attempt == maxBackupAttempts {
			return err
		}
	}
}

// tryCopy is one attempt of Copy. retry means that it has had no effect, and that another attempt may succeed.
func (e *Engine) tryCopy(ctx context.Context, s Session, req CopyRequest) (retry bool, err error) {
	r := &restoreRun{
		Engine: e, target: target{template: req.Template}, session: s, held: memory.Reservation{Account: s.Settings.Memory},
		progress: progress{s.Settings.JobProgress, pgcatalog.JobProgress{Command: copyCommand, ID: req.Database.Name}},
	}
	defer r.close()
	defer r.progress.end()
	txn := e.deps.BeginStaging()
	defer txn.Close(ctx)
	if err := r.fillFromTemplate(ctx, txn, req); err != nil {
		return ctx.Err() == nil && routing.Interrupted(err), clientError(ctx, copyCommand, err)
	}
	return false, r.commit(ctx, txn)
}

// fillFromTemplate takes the snapshot that a backup of the template would take, and stages its contents.
func (r *restoreRun) fillFromTemplate(ctx context.Context, txn RestoreTxn, req CopyRequest) error {
	r.progress.begin("checking", "", 0)
	if err := txn.ReserveName(ctx, req.Database.FullName()); err != nil {
		return err
	}
	snap := r.deps.Oracle.Catalog()
	if err := checkCopy(snap, req.Template, req.Database.Name); err != nil {
		return err
	}
	b := &backupRun{Engine: r.Engine, session: r.session, database: r.session.InitialDatabase, progress: r.progress, isTemplate: true}
	if d := snap.Definitions.Get(req.Template); d != nil {
		b.database = d.Name
	}
	original, export, err := b.pin(ctx)
	if err != nil {
		return err
	}
	defer export.Close()
	owner := b.catalog.RoleByID(req.Owner)
	if owner == nil || original.Databases[0].OID != req.Template {
		return pgerror.New(pgerror.SerializationFailure, "the owner was dropped, or the template was renamed")
	}
	if err := b.readSequences(ctx, original); err != nil {
		return err
	}
	if r.img, err = original.clone(ctx, &r.held); err != nil {
		return err
	}
	r.img.replaceDatabase(req.Database, owner)
	if err := r.planTables(b.catalog); err != nil {
		return err
	}
	if err := r.held.Add(ctx, 2*scans.ExportChunkBytes); err != nil {
		return err
	}
	r.source = newTemplateSource(r.Engine, original, export)
	return r.fill(ctx, txn, b.estimateRows(ctx))
}

// checkCopy fails if the name of a copy is taken, or if its template is gone. Dropping a template removes its pins, so the
// copy could lack some.
func checkCopy(snap *catalog.Snapshot, template object.OID, name string) error {
	switch {
	case snap.DatabaseNamed(name) != nil:
		return pgerror.New(pgerror.DuplicateDatabase, "database \"%s\" already exists", name)
	case template != catalog.Database && snap.Definitions.Get(template) == nil:
		return pgerror.New(pgerror.InvalidCatalogName, "template database was dropped concurrently")
	}
	return nil
}

// clone returns a copy that shares no memory with the catalog, and charges it to held.
func (img *image) clone(ctx context.Context, held *memory.Reservation) (*image, error) {
	text, err := json.Marshal(img)
	if err != nil {
		return nil, err
	}
	if err := held.Add(ctx, imageExpansion*int64(len(text))); err != nil {
		return nil, err
	}
	copied := new(image)
	return copied, format.Unmarshal(text, copied)
}

// replaceDatabase gives the contents of an image's only database to a new one in the same cluster. As in PostgreSQL, the
// settings, privileges and comment of the database itself are not inherited.
func (img *image) replaceDatabase(db catalog.Definition, owner *catalog.Role) {
	db.OID = img.Databases[0].OID
	img.Databases[0], img.Entries[db.OID] = &db, owner.NewEntry(db.OID, db.Class, catalog.PrivilegeScope{})
	for _, p := range img.Policies {
		delete(img.Entries, p.OID)
	}
	img.Settings, img.Policies = nil, nil
	img.dropUnusedRoles()
}

// templateSource is the recordSource of a snapshot of one database.
type templateSource struct {
	engine *Engine
	img    *image
	export *scans.Export
	stored map[object.OID]*catalog.Table // the tables, and the entry tables of their dml.CopiedIndexes
}

func newTemplateSource(e *Engine, img *image, export *scans.Export) *templateSource {
	s := &templateSource{e, img, export, make(map[object.OID]*catalog.Table)}
	for _, t := range img.Tables {
		s.stored[t.OID] = t
		for _, x := range dml.CopiedIndexes(t) {
			s.stored[x.OID] = t.EntryTable(x)
		}
	}
	return s
}

func (s *templateSource) rows(ctx context.Context, of object.OID, use useRecord) error {
	t := s.stored[of]
	return scanRows(ctx, s.export, t, command.TableSpan(t.ID), s.img.Partitions, use, func(int) {})
}

func (s *templateSource) placements(ctx context.Context, use useRecord) error {
	return s.engine.scanPlacements(ctx, s.img.Tables, func(p object.PartitionID, payload []byte) error {
		if !slices.ContainsFunc(s.img.Partitions, func(known catalog.Partition) bool { return known.ID == p }) {
			return nil // the row moved to a new partition after the snapshot
		}
		return use(p, payload)
	})
}

func (s *templateSource) errInvalid(_, reason string, args ...any) error {
	return pgerror.New(pgerror.InternalError, "could not copy database \"%s\": %s", s.img.Databases[0].Name, fmt.Sprintf(reason, args...))
}

func (s *templateSource) reason() string { return "copied from database " + s.img.Databases[0].Name }

package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// RestoreRequest holds the clauses of a RESTORE statement.
type RestoreRequest struct {
	URL      string
	Cluster  string // restricts the choice to the backups of one cluster, unless it is empty
	ID       string // of a backup, or LatestBackup
	Database string // empty for everything in the backup
	NewName  string // empty if the database keeps its name
	// AsOf is the instant to restore from an archive, or Latest. If it is nil, the instant is that of the backup with
	// the given ID, or else the latest one in the destination.
	AsOf *hlc.Timestamp
	// Group selects one placement group of Database. Without NewName, it replaces that group in the session's database.
	Group *GroupRequest
}

func (req *RestoreRequest) inPlace() bool { return req.Group != nil && req.NewName == "" }

// Restore restores a backup, or one database or placement group of it. Other sessions see either all restored objects or none.
func (e *Engine) Restore(ctx context.Context, s Session, req RestoreRequest) (Result, error) {
	ctx = crashpoint.Within(ctx, crashpoint.Restore)
	dest, u, err := openDestination(req.URL)
	if err != nil {
		return Result{}, err
	}
	defer dest.Close()
	r := &restoreRun{
		Engine: e, session: s, held: memory.Reservation{Account: s.Settings.Memory},
		progress: progress{s.Settings.JobProgress, pgcatalog.JobProgress{Command: "RESTORE"}},
	}
	defer r.close()
	defer r.progress.end()
	if err := r.open(ctx, dest, req); err != nil {
		return Result{}, clientError(ctx, "RESTORE", err)
	}
	if req.inPlace() {
		err = r.replaceGroup(ctx, req.Group)
	} else {
		err = r.createDatabases(ctx, req)
	}
	if err != nil {
		return Result{}, err
	}
	result := Result{ID: r.reader.Manifest.ID, Tables: int64(len(r.tables)), Rows: r.loadedRows, Bytes: r.reader.Manifest.Files.StoredSize()}
	if r.point != nil {
		result.Bytes += r.point.storedSize(backup.Rows) + r.point.storedSize(backup.Schema)
	}
	e.cfg.Logger.Info("restore complete", "id", result.ID, "url", u, "database", req.Database, "rows", result.Rows)
	return result, nil
}

// createDatabases restores the image as new objects. Its error is suitable for the client.
func (r *restoreRun) createDatabases(ctx context.Context, req RestoreRequest) error {
	if err := r.check(ctx, req); err != nil {
		return clientError(ctx, "RESTORE", err)
	}
	if err := r.addPartitions(ctx); err != nil {
		return clientError(ctx, "RESTORE", err)
	}
	if err := r.placeReplicas(ctx); err != nil {
		return clientError(ctx, "RESTORE", err)
	}
	txn := r.deps.BeginStaging()
	defer txn.Close(ctx)
	txn.WaiveQuotas()
	if err := r.fill(ctx, txn, r.img.result(r.reader.Manifest).Rows); err != nil {
		return clientError(ctx, "RESTORE", err)
	}
	return r.commit(ctx, txn)
}

// commit makes the staged objects visible. Its error is suitable for the client.
func (r *restoreRun) commit(ctx context.Context, txn RestoreTxn) error {
	r.progress.begin("committing", "", 0)
	err := txn.Commit(ctx, func(snap *catalog.Snapshot) (*catalog.StagingStep, error) { return r.commitStep(snap, r.newRoles) })
	if err != nil && pgerror.As(err) == nil {
		return pgerror.New(pgerror.SerializationFailure, "could not commit %s: %v", r.progress.now.Command, err).WithDetail("The statement did not take effect.")
	}
	return err
}

// restoreRun is one RESTORE statement, or one attempt to copy a template.
type restoreRun struct {
	*Engine
	target
	session  Session
	progress progress
	held     memory.Reservation
	source   recordSource
	reader   *backup.Reader // nil for a template
	// point and versions are nil unless archived changes are restored. versions is also nil after it has filled the excerpt.
	point    *restorePoint
	versions *rowVersions
	excerpt  *excerpt // nil unless one placement group is restored

	numbers    renumbering
	newRoles   map[object.RoleID]bool
	tables     []restoredTable
	loadedRows int64
}

func (r *restoreRun) close() {
	r.closeVersions()
	if r.excerpt != nil {
		r.excerpt.close()
	}
	r.held.Release()
}

func (r *restoreRun) closeVersions() {
	if r.versions != nil {
		r.versions.sorter.Close()
		r.versions.account.Close()
		r.versions = nil
	}
}

// restoredTable is a table that stores rows, with the names that it has in the backup's files.
type restoredTable struct {
	*catalog.Table
	oids           []object.OID // of the table, followed by its dml.CopiedIndexes
	directoryTable object.TableID
	partitions     map[string]partitionMap // by region; see target.partitionMaps
	versioned      []*versionedTable       // for each of oids; nil without archived changes
}

// open selects the backup, and reads the image of the requested databases.
func (r *restoreRun) open(ctx context.Context, dest *backup.Destination, req RestoreRequest) error {
	r.progress.begin("checking", "", 0)
	if err := r.held.Add(ctx, backup.FileMemory); err != nil {
		return err
	}
	err := r.choose(ctx, dest, req)
	if err != nil {
		return err
	}
	r.progress.now.ID = r.reader.Manifest.ID
	if err := r.deps.Oracle.Refresh(ctx); err != nil {
		return err
	}
	snap := r.deps.Oracle.Catalog()
	if err := checkVersion(r.reader.Manifest, &snap.Cluster); err != nil {
		return err
	}
	if r.img, err = readImage(ctx, r.reader, &r.held); err != nil {
		return err
	}
	if r.point != nil {
		if r.img, err = r.readCatalog(ctx, r.img, &snap.Cluster); err != nil {
			return err
		}
	}
	if err := r.selectDatabases(snap, req); err != nil {
		return err
	}
	r.source = fileSource{r.reader, r.img, r.session.Settings.Memory}
	return r.checkDescriptors()
}

// check makes every check that is possible without changing the cluster.
func (r *restoreRun) check(ctx context.Context, req RestoreRequest) error {
	snap := r.deps.Oracle.Catalog()
	if err := r.checkDatabases(snap); err != nil {
		return err
	}
	if err := r.checkPrerequisites(ctx, snap, r.deps.Policies); err != nil {
		return err
	}
	r.addsPartitions = r.wholeCluster || snap.Tables.Len() == 0
	if err := r.checkRequirements(snap); err != nil {
		return err
	}
	if err := r.planTables(snap); err != nil {
		return err
	}
	if req.Group != nil {
		return r.reduceToGroup(ctx, req.Group)
	}
	r.progress.begin("verifying files", "bytes", r.reader.Manifest.Files.Size())
	if err := r.reader.Verify(ctx, r.progress.set); err != nil || r.point == nil {
		return err
	}
	return r.readChanges(ctx)
}

// addPartitions creates the backup's partitions that the cluster lacks, or warns that it cannot. Partitions cannot be
// removed, so it must run after all checks. Their options are set by the commit.
func (r *restoreRun) addPartitions(ctx context.Context) error {
	has, needs := len(r.deps.Oracle.Catalog().Partitions), len(r.img.Partitions)
	if has >= needs {
		return nil
	}
	if !r.addsPartitions {
		r.session.Settings.Notice(plan.Notice{
			Code:    pgerror.Warning,
			Message: fmt.Sprintf("the backup has %d partitions, but this cluster has only %d", needs, has),
			Detail:  "The rows and pins of the missing partitions go to the existing ones, because adding partitions would also move the rows of other databases.",
			Hint:    fmt.Sprintf("To keep all placements, run ALTER CLUSTER SET (partitions = %d) before the restore.", needs),
		})
		return nil
	}
	r.progress.begin("adding partitions", "", 0)
	if err := r.deps.Oracle.AddPartitions(ctx, needs); err != nil {
		return err
	}
	r.cfg.Logger.Info("added partitions for a restore", "before", has, "after", needs)
	r.session.Settings.Notice(plan.Notice{Code: "00000", Message: fmt.Sprintf("the cluster now has %d partitions, like the backup", needs)})
	return nil
}

// checkDescriptors fails unless the partitions can install the image's tables and their entry tables.
func (r *restoreRun) checkDescriptors() error {
	for _, t := range r.img.Tables {
		for _, d := range append(t.EntryTables(nil), t) {
			if err := r.deps.CheckTable(d); err != nil {
				return errDamaged(r.reader, catalogFile, "the descriptor of table \"%s\" is invalid: %s", t.Name, message(err))
			}
		}
	}
	return nil
}

// selectDatabases reduces the image to the requested databases, and gives them their names in this cluster.
func (r *restoreRun) selectDatabases(snap *catalog.Snapshot, req RestoreRequest) error {
	r.initialDatabase = r.session.InitialDatabase
	r.operator = r.session.User
	name := cmp.Or(req.Database, r.reader.Manifest.Database)
	if r.wholeCluster = name == ""; r.wholeCluster {
		// If a database of the backup has the name of this cluster's initial database, all databases keep their names.
		if r.toInitial = cmp.Or(r.img.database(r.initialDatabase), r.img.initialDatabase()); r.toInitial != nil {
			r.img.rename(r.toInitial, r.initialDatabase)
		}
		return nil
	}
	db := r.img.database(name)
	if db == nil && r.point != nil {
		return pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" did not exist at %s", name, backup.FormatTime(r.point.changes.Until)).
			WithDetail("%s", r.img.describeDatabases()).
			WithHint("Choose an earlier time with AS OF, or another cluster with CLUSTER. \"ssmr-server backup list\" shows when databases were dropped.")
	} else if db == nil {
		return pgerror.New(pgerror.InvalidCatalogName, "backup %s does not contain database \"%s\"", r.reader.Manifest.ID, name).
			WithDetail("%s", r.img.describeDatabases()).
			WithHint("If the database was dropped or renamed, choose an earlier backup. \"ssmr-server backup list\" shows their IDs and clusters.")
	}
	r.img = r.img.only(db)
	r.img.dropUnusedRoles()
	r.img.rename(db, cmp.Or(req.NewName, name))
	if db.Name == catalog.EmptyDatabase {
		return pgerror.New(pgerror.DuplicateDatabase, "database \"%s\" already exists", db.Name)
	}
	if db.Name == r.initialDatabase && snap.DatabaseNamed(db.Name) == nil {
		r.toInitial = db
	}
	return nil
}

// rename renames a database of the image. Settings refer to databases by name.
func (img *image) rename(db *catalog.Definition, name string) {
	for i := range img.Settings {
		if s := &img.Settings[i]; s.Database == db.Name {
			s.Database = name
		}
	}
	db.Name = name
}

// planTables lists the tables that store rows, and fails if the rows of one have no partition to go to.
func (r *restoreRun) planTables(snap *catalog.Snapshot) error {
	for _, t := range r.img.Tables {
		if t.IsView() {
			continue
		}
		partitions, err := r.partitionMaps(snap, t)
		if err != nil {
			return err
		}
		r.tables = append(r.tables, newRestoredTable(t, partitions))
	}
	return nil
}

func newRestoredTable(t *catalog.Table, partitions map[string]partitionMap) restoredTable {
	oids := []object.OID{t.OID}
	for _, x := range dml.CopiedIndexes(t) {
		oids = append(oids, x.OID)
	}
	return restoredTable{Table: t, oids: oids, directoryTable: directoryTable(t), partitions: partitions}
}

// fill stages the objects and loads their rows.
func (r *restoreRun) fill(ctx context.Context, txn RestoreTxn, rows int64) error {
	r.progress.begin("creating tables", "", 0)
	if err := r.renumber(ctx, txn); err != nil {
		return err
	}
	r.assignSlots(ctx, r.deps.Oracle.Catalog())
	if err := r.stage(ctx, txn); err != nil {
		return err
	}
	r.progress.begin("loading rows", "rows", rows)
	for i := range r.tables {
		if err := r.loadTable(ctx, &r.tables[i]); err != nil {
			return err
		}
	}
	if r.versions != nil {
		// No file is open meanwhile, and the sorter's merge needs the memory.
		if err := cmp.Or(r.held.Add(ctx, -backup.FileMemory), r.loadChangedRows(ctx)); err != nil {
			return err
		}
		if err := r.held.Add(ctx, backup.FileMemory); err != nil {
			return err
		}
	}
	r.progress.begin("placing rows", "rows", r.img.Placements)
	if err := r.restorePlacements(ctx); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// renumber reserves new OIDs for the objects in the image, and applies them to it.
func (r *restoreRun) renumber(ctx context.Context, txn RestoreTxn) error {
	snap, img := r.deps.Oracle.Catalog(), r.img
	own := img.ownOIDs()
	reserved, version, err := txn.Reserve(ctx, len(own)+len(img.Roles))
	if err != nil {
		return err
	}
	r.numbers, r.newRoles = renumbering{oids: make(expr.OIDMap), version: version}, make(map[object.RoleID]bool)
	for i, old := range own {
		r.numbers.define(old, reserved[i])
	}
	for _, t := range img.Tables { // a value of type regclass can name this index
		if old := uint32(pgcatalog.KeyIndexOID(t.OID)); r.numbers.oids[old] == 0 { // its OID is in the range of composite types
			r.numbers.oids[old] = uint32(pgcatalog.KeyIndexOID(r.numbers.oid(t.OID)))
		}
	}
	for i := range img.Roles {
		id := reserved[len(own)+i]
		if existing := r.counterpart(snap, &img.Roles[i]); existing != nil {
			id = object.OID(existing.ID)
		} else {
			r.newRoles[object.RoleID(id)] = r.wholeCluster
		}
		r.numbers.define(object.OID(img.Roles[i].ID), id)
	}
	positions := make(map[object.OID]catalog.SequencePosition)
	for old, at := range img.Positions {
		positions[r.numbers.oid(old)] = at
	}
	img.Positions = positions
	if err := r.numbers.apply(img); err != nil {
		return r.source.errInvalid(catalogFile, "%s", message(err))
	}
	return nil
}

// stageBytes is the approximate size of the descriptors that one entry of the oracle's log stages.
const stageBytes = 256 << 10

// stage adds the schemas to the catalog, and then their entries and contents in batches. No session sees them, because
// their databases do not exist.
func (r *restoreRun) stage(ctx context.Context, txn RestoreTxn) error {
	err := txn.Stage(ctx, func(snap *catalog.Snapshot) (*catalog.StagingStep, error) {
		r.assignDatabases(snap)
		return &catalog.StagingStep{Schemas: r.img.Schemas}, nil
	})
	step, bytes := &catalog.StagingStep{Positions: r.img.Positions}, 0
	flush := func() {
		if err == nil && bytes > 0 {
			err = txn.Stage(ctx, func(*catalog.Snapshot) (*catalog.StagingStep, error) { return step, nil })
		}
		step, bytes = &catalog.StagingStep{Positions: r.img.Positions}, 0
	}
	added := func(id object.OID, descriptor any) {
		step.Entries = append(step.Entries, r.img.Entries[id])
		text, _ := json.Marshal([]any{descriptor, r.img.Entries[id]}) // both were decoded from JSON
		if bytes += len(text); bytes >= stageBytes {
			flush()
		}
	}
	for _, s := range r.img.Schemas {
		added(s.ID, nil)
	}
	for _, d := range r.img.Definitions {
		if !isSystemSchema(d.Schema) && d.Publication == nil { // the others are in no staged schema
			step.Definitions = append(step.Definitions, d)
			added(d.OID, d)
		}
	}
	for _, t := range r.img.Tables {
		step.Tables = append(step.Tables, t)
		added(t.OID, t)
	}
	flush()
	return err
}

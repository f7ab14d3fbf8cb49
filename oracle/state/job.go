package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// JobKind identifies the kind of change that a job makes. The values are stored on disk, so add new ones only at
// the end.
type JobKind uint8

const (
	JobSlots          JobKind = iota + 1 // sends each partition the slots that it owns
	JobCreate                            // creates a table
	JobAlter                             // replaces a table's descriptor
	JobDrop                              // drops tables
	JobTruncate                          // replaces tables with empty ones
	JobHold                              // fences tables for a catalog transaction
	JobSpreadSlots                       // like JobSlots, but blocks all other schema changes
	JobPlacementGroup                    // replaces the placement of the tables that share placement groups
)

// JobPhase is the current phase of a job. The values are stored on disk, so add new ones only at the end.
type JobPhase uint8

const (
	PhaseFence    JobPhase = iota + 1 // making partitions reject older descriptors
	PhaseBackfill                     // creating directory entries for a formerly static table
	PhaseVerify                       // checking existing rows against new constraints
	PhaseInstall                      // sending the result to the partitions
	PhasePurge                        // deleting the directory entries of dropped tables
)

// SchemaJob is a schema change that needs more than one log entry. The oracle's leader advances it from phase to
// phase, and each phase is idempotent.
type SchemaJob struct {
	ID      uint64    `json:"id"`
	Kind    JobKind   `json:"kind"`
	Phase   JobPhase  `json:"phase"`
	Request RequestID `json:"request"`
	// Table is the descriptor that the job publishes for a created or altered table.
	Table *catalog.Table `json:"table,omitempty"`
	// Base is the descriptor of an altered table before the change.
	Base     *catalog.Table       `json:"base,omitempty"`
	Change   *catalog.TableChange `json:"change,omitempty"` // the checks to verify; has no table descriptors
	Backfill bool                 `json:"adopt,omitempty"`
	// Parents are the tables referenced by the new foreign keys of Table.
	Parents []*catalog.Table `json:"parents,omitempty"`
	// Tables lists the dropped or truncated tables. For an altered table, it lists the entry tables of dropped
	// indexes. New lists the replacements of truncated tables and any other descriptors to send to the partitions.
	Tables  []*catalog.Table `json:"tables,omitempty"`
	New     []*catalog.Table `json:"new,omitempty"`
	Restart bool             `json:"restart,omitempty"` // restart the sequences of truncated tables
	Schemas []object.OID     `json:"schemas,omitempty"` // schemas that are dropped with all their contents
	Err     *pgerror.Error   `json:"err,omitempty"`     // why the job was rolled back
}

func (t *applyContext) newJob(kind JobKind, p JobPhase, r RequestID) *SchemaJob {
	j := &SchemaJob{ID: t.tick(), Kind: kind, Phase: p, Request: r}
	t.jobs[j.ID] = j
	t.changed = true
	return j
}

// announce creates a job that sends changed and dropped tables to the partitions.
func (t *applyContext) announce(changed, gone []*catalog.Table) {
	if len(changed)+len(gone) == 0 {
		return
	}
	j := t.newJob(JobDrop, PhaseInstall, RequestID{})
	j.New, j.Tables = changed, gone
	t.saveJob(j)
}

// saveJob stores a job. For j.Tables and j.New it stores only references instead of full descriptors. The
// descriptors can be restored from the catalog, unless they were dropped or superseded, in which case the job no
// longer needs them.
func (t *applyContext) saveJob(j *SchemaJob) {
	stored := *j
	stored.Tables, stored.New = tableReferences(j.Tables), tableReferences(j.New)
	t.store.setJSON(numberKey(keyJob, j.ID), &stored)
}

// advance moves a job to its next phase. It does nothing if the job has already left the phase c.From.
func (t *applyContext) advance(c *AdvanceJob) {
	j := t.jobs[c.Job]
	if j == nil || j.Phase != c.From || c.Layout != 0 && c.Layout != t.partitions[len(t.partitions)-1].ID {
		return
	}
	t.changed = true
	switch {
	case j.Phase == PhaseInstall && (j.Kind == JobDrop || j.Kind == JobTruncate) && t.needsPurge(j):
		t.completeRequest(j)
		j.Phase = PhasePurge
	case j.Phase >= PhaseInstall:
		t.completeRequest(j)
		delete(t.jobs, j.ID)
		t.store.delete(numberKey(keyJob, j.ID))
		return
	case j.Kind == JobAlter:
		t.advanceAlter(j, c.Err)
	case j.Kind == JobPlacementGroup:
		t.advancePlacementGroup(j)
	case j.Kind == JobCreate:
		t.publish(j, j.Table)
	default:
		t.dropOrTruncate(j)
	}
	t.saveJob(j)
}

// maxCheckedForPurge limits the tables that needsPurge looks up in the directory.
const maxCheckedForPurge = 16

// needsPurge reports whether the tables that a job has dropped may have directory entries. Skipping PhasePurge saves two
// log entries.
func (t *applyContext) needsPurge(j *SchemaJob) bool {
	if !t.cluster.Has(format.QuickDDL) || t.store.b == nil || len(j.Tables) > maxCheckedForPurge {
		return true
	}
	return slices.ContainsFunc(j.Tables, func(d *catalog.Table) bool {
		return t.directory.hasKeys(keyDirectory, d.ID) || t.directory.hasKeys(keyPlacementHistory, d.ID)
	})
}

// advanceAlter advances an ALTER TABLE job that is not published yet, or rolls it back if failure is set.
func (t *applyContext) advanceAlter(j *SchemaJob, failure *pgerror.Error) {
	switch {
	case failure != nil:
		j.Err = failure
		t.rollBackAlter(j)
	case j.Phase == PhaseFence && j.Backfill:
		j.Phase = PhaseBackfill
	case j.Phase != PhaseVerify && j.Change.NeedsValidation():
		j.Phase = PhaseVerify
	default:
		next := *j.Table
		t.syncOwnedSequences(j.Base, &next, t.ownerOf(next.OID))
		j.Tables = j.Base.EntryTables(&next)
		t.publish(j, &next)
		delete(t.renames, next.FullName())
		// All partitions reject the old descriptor, and a statement sends them the new one if they lack it. As after a
		// catalog transaction, the client therefore need not wait for PhaseInstall.
		if t.cluster.Has(format.QuickDDL) && len(j.Tables) == 0 && !j.Backfill {
			t.completeRequest(j)
		}
	}
}

// publish unfences d, makes it the table's current descriptor and moves the job to PhaseInstall.
func (t *applyContext) publish(j *SchemaJob, d *catalog.Table) {
	public := *d
	if fenced := t.Tables.Get(d.ID); fenced != nil {
		public.Compatible = fenced.Compatible
	}
	public.Version, public.Fenced = object.SchemaVersion(t.tick()), false
	t.setTable(&public)
	j.Table, j.Phase = &public, PhaseInstall
	t.publishParents(j)
}

// rollBackAlter publishes the table's old descriptor again. A table whose directory entries were backfilled remains
// non-static.
func (t *applyContext) rollBackAlter(j *SchemaJob) {
	delete(t.renames, j.Table.FullName())
	base := *j.Base
	if j.Backfill {
		makeDynamic(&base, j.Base)
	}
	j.Tables = j.Table.EntryTables(j.Base)
	t.publish(j, &base)
}

// dropOrTruncate removes a job's fenced tables from the catalog. For TRUNCATE, it replaces them with empty tables.
func (t *applyContext) dropOrTruncate(j *SchemaJob) {
	for _, ref := range slices.Clone(j.Tables) {
		old := t.Tables.Get(ref.ID)
		if old == nil {
			continue
		}
		j.Tables = append(j.Tables, old.EntryTables(nil)...)
		if j.Kind == JobDrop {
			t.removeTable(old)
			t.removeEntry(old.OID)
			t.syncOwnedSequences(old, &catalog.Table{}, 0)
			continue
		}
		d := *old
		d.ID, d.Version, d.Fenced = object.TableID(t.newOID()), object.SchemaVersion(t.tick()), false
		d.Placement.MovedTo = nil
		t.emptyIndexes(&d)
		if j.Restart {
			t.restartSequences(old)
		}
		t.removeTable(old)
		t.setTable(&d)
		j.New = append(j.New, &d)
	}
	if j.Kind == JobDrop {
		j.Tables = append(j.Tables, t.orphanedGroups(j.Tables)...)
	}
	if r := t.requests[j.Request]; r != nil && t.invalidated != 0 {
		r.Voided = t.invalidated
		t.saveRequest(r)
	}
	t.removeSchemas(j.Schemas)
	j.Phase = PhaseInstall
}

// completeRequest marks the request that started a job as done.
func (t *applyContext) completeRequest(j *SchemaJob) {
	if r := t.requests[j.Request]; r != nil && !r.Done {
		r.Done, r.Err = true, j.Err
		t.saveRequest(r)
	}
}

// backfillDirectory creates directory entries for objects at their home partition, because their table is about to
// stop being static.
func (t *applyContext) backfillDirectory(c *BackfillDirectory) {
	j := t.jobs[c.Job]
	if j == nil || j.Phase != PhaseBackfill {
		return
	}
	version := object.LocationVersion(t.tick())
	for _, id := range c.IDs {
		if id.Table() == j.Table.ID && t.directory.locationOf(id).IsZero() {
			t.directory.set(id, &directoryEntry{Location: object.Location{Partition: c.Partition, Version: version}})
		}
	}
}

// PurgeDone is the result of PurgeDirectory if no entries remain.
const PurgeDone = -1

// purgeDirectory deletes directory entries of the tables that a job has dropped. It returns the index of the table
// to continue with, or PurgeDone.
func (t *applyContext) purgeDirectory(c *PurgeDirectory) (next int) {
	j := t.jobs[c.Job]
	if j == nil || j.Phase != PhasePurge {
		return PurgeDone
	}
	left := c.Limit
	for at := c.From; at < len(j.Tables); at++ {
		if at == c.From+c.Tables {
			return at
		}
		deleted, err := t.directory.purge(j.Tables[at].ID, left)
		if err != nil {
			t.store.fail(err)
			return PurgeDone
		}
		if left -= deleted; left <= 0 {
			return at
		}
	}
	return PurgeDone
}

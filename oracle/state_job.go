package oracle

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// jobKind identifies the kind of change that a job makes. The values are stored on disk, so add new ones only at
// the end.
type jobKind uint8

const (
	jobSlots    jobKind = iota + 1 // sends each partition the slots that it owns
	jobCreate                      // creates a table
	jobAlter                       // replaces a table's descriptor
	jobDrop                        // drops tables
	jobTruncate                    // replaces tables with empty ones
	jobHold                        // fences tables for a catalog transaction
)

// jobPhase is the current phase of a job. The values are stored on disk, so add new ones only at the end.
type jobPhase uint8

const (
	phaseFence    jobPhase = iota + 1 // making partitions reject older descriptors
	phaseBackfill                     // creating directory entries for a formerly static table
	phaseVerify                       // checking existing rows against new constraints
	phaseInstall                      // sending the result to the partitions
	phasePurge                        // deleting the directory entries of dropped tables
)

// schemaJob is a schema change that needs more than one log entry. The oracle's leader advances it from phase to
// phase, and each phase is idempotent.
type schemaJob struct {
	ID      uint64    `json:"id"`
	Kind    jobKind   `json:"kind"`
	Phase   jobPhase  `json:"phase"`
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

func (t *applyContext) newJob(kind jobKind, p jobPhase, r RequestID) *schemaJob {
	j := &schemaJob{ID: t.tick(), Kind: kind, Phase: p, Request: r}
	t.jobs[j.ID] = j
	t.changed = true
	return j
}

// saveJob stores a job, with only references for the descriptors in Tables and New. The catalog has those
// descriptors, unless they were dropped or superseded and are therefore no longer needed.
func (t *applyContext) saveJob(j *schemaJob) {
	stored := *j
	stored.Tables, stored.New = tableReferences(j.Tables), tableReferences(j.New)
	t.setJSON(numberKey(keyJob, j.ID), &stored)
}

// advance moves a job to its next phase. It does nothing if the job has already left the phase c.From.
func (t *applyContext) advance(c *advanceJob) {
	j := t.jobs[c.Job]
	if j == nil || j.Phase != c.From {
		return
	}
	t.changed = true
	switch {
	case j.Phase == phaseInstall && (j.Kind == jobDrop || j.Kind == jobTruncate):
		t.completeRequest(j)
		j.Phase = phasePurge
	case j.Phase >= phaseInstall:
		t.completeRequest(j)
		delete(t.jobs, j.ID)
		t.delete(numberKey(keyJob, j.ID))
		return
	case j.Kind == jobAlter:
		t.advanceAlter(j, c.Err)
	case j.Kind == jobCreate:
		t.publish(j, j.Table)
	default:
		t.dropOrTruncate(j)
	}
	t.saveJob(j)
}

// advanceAlter advances an ALTER TABLE job that is not published yet, or rolls it back if failure is set.
func (t *applyContext) advanceAlter(j *schemaJob, failure *pgerror.Error) {
	switch {
	case failure != nil:
		j.Err = failure
		t.rollBackAlter(j)
	case j.Phase == phaseFence && j.Backfill:
		j.Phase = phaseBackfill
	case j.Phase != phaseVerify && j.Change.NeedsValidation():
		j.Phase = phaseVerify
	default:
		next := *j.Table
		t.syncOwnedSequences(j.Base, &next, t.ownerOf(next.OID))
		j.Tables = j.Base.EntryTables(&next)
		t.publish(j, &next)
		if j.Base.FullName() != j.Table.FullName() {
			delete(t.names, j.Base.FullName())
		}
	}
}

// publish unfences d, makes it the table's current descriptor and moves the job to phaseInstall.
func (t *applyContext) publish(j *schemaJob, d *catalog.Table) {
	public := *d
	public.Version, public.Fenced = object.SchemaVersion(t.tick()), false
	t.setTable(&public)
	j.Table, j.Phase = &public, phaseInstall
	t.publishParents(j)
}

// rollBackAlter publishes the table's old descriptor again. A table whose directory entries were backfilled remains
// non-static.
func (t *applyContext) rollBackAlter(j *schemaJob) {
	if j.Table.FullName() != j.Base.FullName() {
		delete(t.names, j.Table.FullName())
	}
	base := *j.Base
	if j.Backfill {
		base.Placement.Static = false
		base.Placement.Columns = nil
	}
	j.Tables = j.Table.EntryTables(j.Base)
	t.publish(j, &base)
}

// dropOrTruncate removes a job's fenced tables from the catalog. For TRUNCATE, it replaces them with empty tables.
func (t *applyContext) dropOrTruncate(j *schemaJob) {
	for _, ref := range slices.Clone(j.Tables) {
		old := t.tables[ref.ID]
		if old == nil {
			continue
		}
		j.Tables = append(j.Tables, old.EntryTables(nil)...)
		if j.Kind == jobDrop {
			t.removeTable(old)
			t.removeEntry(old.OID)
			t.syncOwnedSequences(old, &catalog.Table{}, 0)
			continue
		}
		d := *old
		d.ID, d.Version, d.Fenced = object.TableID(t.newOID()), object.SchemaVersion(t.tick()), false
		t.emptyIndexes(&d)
		if j.Restart {
			t.restartSequences(old)
		}
		t.removeTable(old)
		t.setTable(&d)
		j.New = append(j.New, &d)
	}
	if j.Kind == jobDrop {
		j.Tables = append(j.Tables, t.orphanedGroups(j.Tables)...)
	}
	if r := t.requests[j.Request]; r != nil && t.voided != 0 {
		r.Voided = t.voided
		t.saveRequest(r)
	}
	t.removeSchemas(j.Schemas)
	j.Phase = phaseInstall
}

// completeRequest marks the request that started a job as done.
func (t *applyContext) completeRequest(j *schemaJob) {
	if r := t.requests[j.Request]; r != nil && !r.Done {
		r.Done, r.Err = true, j.Err
		t.saveRequest(r)
	}
}

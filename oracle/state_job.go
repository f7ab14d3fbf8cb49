package oracle

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// jobKind says what a job changes. On disk: append only.
type jobKind uint8

const (
	jobSlots    jobKind = iota + 1 // tell partitions which slots they own
	jobCreate                      // a new table
	jobAlter                       // a new descriptor
	jobDrop                        // tables are removed
	jobTruncate                    // tables are replaced by empty ones
	jobHold                        // tables are fenced for a transaction
)

// phase says how far a job has come. On disk: append only.
type phase uint8

const (
	phaseFence   phase = iota + 1 // partitions are being told to refuse older descriptors
	phaseAdopt                    // objects of a table that was static are given entries
	phaseVerify                   // existing objects are checked
	phaseInstall                  // partitions are being told the outcome
	phaseClean                    // entries of dropped tables are removed
)

// job is a change that needs more than one log entry. The oracle's leader drives
// it from phase to phase; each step may be done again.
type job struct {
	ID      uint64    `json:"id"`
	Kind    jobKind   `json:"kind"`
	Phase   phase     `json:"phase"`
	Request RequestID `json:"request"`
	// Table is what the job makes public: a created or altered table.
	Table *catalog.Table `json:"table,omitempty"`
	// Base is what an altered table was.
	Base   *catalog.Table  `json:"base,omitempty"`
	Change *catalog.Change `json:"change,omitempty"` // without its descriptors
	Adopt  bool            `json:"adopt,omitempty"`
	// Parents are the tables that new foreign keys of Table refer to.
	Parents []*catalog.Table `json:"parents,omitempty"`
	// Tables are those that are dropped or truncated, New what takes the places of
	// the truncated, and other descriptors that partitions are told. Of an altered table Tables hold the
	// entries of indexes that are gone.
	Tables  []*catalog.Table `json:"tables,omitempty"`
	New     []*catalog.Table `json:"new,omitempty"`
	Restart bool             `json:"restart,omitempty"` // sequences begin anew
	Schemas []object.OID     `json:"schemas,omitempty"` // that are dropped with all that is in them
	Err     *pgerror.Error   `json:"err,omitempty"`     // why it was taken back
}

func (t *tx) newJob(kind jobKind, p phase, r RequestID) *job {
	j := &job{ID: t.tick(), Kind: kind, Phase: p, Request: r}
	t.jobs[j.ID] = j
	t.changed = true
	return j
}

// saveJob stores a job. Of the tables that it is about the catalog has the descriptors, unless they are gone or have newer
// ones: then nobody needs these.
func (t *tx) saveJob(j *job) {
	stored := *j
	stored.Tables, stored.New = references(j.Tables), references(j.New)
	t.setJSON(numberKey(keyJob, j.ID), &stored)
}

// advance takes a job from one phase to the next. A step that was taken already is
// not taken again.
func (t *tx) advance(c *advance) {
	j := t.jobs[c.Job]
	if j == nil || j.Phase != c.From {
		return
	}
	t.changed = true
	switch {
	case j.Phase == phaseInstall && (j.Kind == jobDrop || j.Kind == jobTruncate):
		t.answer(j)
		j.Phase = phaseClean
	case j.Phase >= phaseInstall:
		t.answer(j)
		delete(t.jobs, j.ID)
		t.delete(numberKey(keyJob, j.ID))
		return
	case j.Kind == jobAlter:
		t.advanceAlter(j, c.Err)
	case j.Kind == jobCreate:
		t.publish(j, j.Table)
	default:
		t.takeAway(j)
	}
	t.saveJob(j)
}

// advanceAlter goes on with a change before it is public.
func (t *tx) advanceAlter(j *job, failure *pgerror.Error) {
	switch {
	case failure != nil:
		j.Err = failure
		t.takeBack(j)
	case j.Phase == phaseFence && j.Adopt:
		j.Phase = phaseAdopt
	case j.Phase != phaseVerify && j.Change.Verifies():
		j.Phase = phaseVerify
	default:
		next := *j.Table
		t.ownSequences(j.Base, &next, t.ownerOf(next.OID))
		j.Tables = j.Base.EntryTables(&next)
		t.publish(j, &next)
		if j.Base.FullName() != j.Table.FullName() {
			delete(t.names, j.Base.FullName())
		}
	}
}

// publish makes the outcome of a change public.
func (t *tx) publish(j *job, d *catalog.Table) {
	public := *d
	public.Version, public.Fenced = object.SchemaVersion(t.tick()), false
	t.setTable(&public)
	j.Table, j.Phase = &public, phaseInstall
	t.publishParents(j)
}

// takeBack makes the old descriptor public again. A table that has been given
// entries is not static any more.
func (t *tx) takeBack(j *job) {
	if j.Table.FullName() != j.Base.FullName() {
		delete(t.names, j.Table.FullName())
	}
	base := *j.Base
	if j.Adopt {
		base.Placement.Static = false
		base.Placement.Columns = nil
	}
	j.Tables = j.Table.EntryTables(j.Base)
	t.publish(j, &base)
}

// takeAway removes fenced tables, and puts empty ones in the places of those that
// are truncated.
func (t *tx) takeAway(j *job) {
	for _, ref := range slices.Clone(j.Tables) {
		old := t.tables[ref.ID]
		if old == nil {
			continue
		}
		j.Tables = append(j.Tables, old.EntryTables(nil)...)
		if j.Kind == jobDrop {
			t.removeTable(old)
			t.removeEntry(old.OID)
			t.ownSequences(old, &catalog.Table{}, 0)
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
		j.Tables = append(j.Tables, t.groupsGone(j.Tables)...)
	}
	if r := t.requests[j.Request]; r != nil && t.voided != 0 {
		r.Voided = t.voided
		t.saveRequest(r)
	}
	t.removeSchemas(j.Schemas)
	j.Phase = phaseInstall
}

// answer tells the sender of a job's request that it is done.
func (t *tx) answer(j *job) {
	if r := t.requests[j.Request]; r != nil && !r.Done {
		r.Done, r.Err = true, j.Err
		t.saveRequest(r)
	}
}

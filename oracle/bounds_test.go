package oracle

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

func wantLimit(t *testing.T, what string, err error) {
	t.Helper()
	if e := pgerror.As(err); e == nil || e.Code != pgerror.ProgramLimitExceeded {
		t.Errorf("%s: %v", what, err)
	}
}

// A statement that would store more descriptor data than one log entry can apply in time is rejected before it is
// proposed.
func TestLargeChangesAreRefused(t *testing.T) {
	o := startOracle(t)
	long := strings.Repeat("x", 200<<10)
	child := tableSpec("child", true)
	var entries catalog.EntryChange
	for i := range 6 {
		spec := tableSpec(fmt.Sprint("parent", i), true)
		spec.Table.Checks = []catalog.CheckConstraint{{Text: long}}
		parent, _, err := o.cache.CreateTable(o.ctx(), spec)
		if err != nil {
			t.Fatal(err)
		}
		child.Table.ForeignKeys = append(child.Table.ForeignKeys, catalog.ForeignKey{Name: fmt.Sprint(i), Parent: parent.OID, Columns: []int{0}, ParentColumns: []int{0}})
		e := *o.cache.Catalog().Entry(parent.OID, catalog.TableClass)
		e.Comments = []catalog.Comment{{Text: long}}
		entries.Set = append(entries.Set, e)
	}
	_, _, err := o.cache.CreateTable(o.ctx(), child)
	wantLimit(t, "foreign keys to large tables", err)
	wantLimit(t, "large entries", o.cache.ChangeEntries(o.ctx(), entries))

	child.Table.ForeignKeys, entries.Set = child.Table.ForeignKeys[:2], entries.Set[:2]
	if _, _, err = o.cache.CreateTable(o.ctx(), child); err != nil {
		t.Error(err)
	}
	if err := o.cache.ChangeEntries(o.ctx(), entries); err != nil {
		t.Error(err)
	}
}

// A change to many roles copies the list of all roles only once.
func TestManyRolesChangeInLinearWork(t *testing.T) {
	const n = 2000
	var change catalog.RoleChange
	for i := range n {
		change.Set = append(change.Set, catalog.Role{Name: fmt.Sprint("r", n-i)})
	}
	st := newState()
	var answer schemaChangeResult
	if made := testing.AllocsPerRun(1, func() {
		st = newState()
		answer = (&applyContext{state: &st}).changeRoles(&changeRoles{Change: change})
	}); made > 3*n || answer.request.Err != nil {
		t.Errorf("%v allocations, %v", made, answer.request.Err)
	}
	for _, r := range change.Set {
		if st.snapshot().Role(r.Name) == nil {
			t.Fatalf("role %s is not found", r.Name)
		}
	}
}

// A node with a recent catalog version receives only a delta, not the full catalog.
func TestRefreshBringsTheDifference(t *testing.T) {
	o := startOracle(t)
	o.createTable("old", true)
	has := o.cache.Catalog()
	made := o.createTable("new", true)
	b, err := o.service.handleCatalog(o.ctx(), binary.AppendUvarint(nil, has.Version))
	if err != nil {
		t.Fatal(err)
	}
	if d, err := decodeDelta(b); err != nil || d.Full || d.Base != has.Version || len(d.Tables) != 1 || d.Tables[0].ID != made.ID {
		t.Errorf("%s, %v", b, err)
	}
}

// Commands that are short but expensive to apply get a high cost estimate, so that they are not batched into one
// log entry.
func TestShortCommandsAreEstimated(t *testing.T) {
	m := NewMachine(nil)
	m.st.jobs[1] = &schemaJob{Table: &catalog.Table{OID: 1}}
	m.st.sizes[1] = 300 << 10
	ids := slices.Repeat([]object.ID{object.NewID(1, []byte{1})}, 512)
	for _, c := range []logCommand{&finishBatch{outcomes: make([]moveOutcome, 512)}, &beginReleases{ids: ids}, &advanceJob{Job: 1}} {
		if cost := m.Estimate(c.append(nil)); cost < 3*time.Millisecond {
			t.Errorf("%T costs %v", c, cost)
		}
	}
}

// A statement is rejected if it would create, restart or drop more of its tables' sequences than one log entry can
// apply in time.
func TestManySequencesAreRefused(t *testing.T) {
	o := startOracle(t)
	create := func(name string, serials int) (*catalog.Table, error) {
		spec := tableSpec(name, true)
		for i := range serials {
			spec.Table.Columns = append(spec.Table.Columns, catalog.Column{Name: fmt.Sprint("s", i), Type: datum.Int8, Serial: true})
		}
		table, _, err := o.cache.CreateTable(o.ctx(), spec)
		return table, err
	}
	_, err := create("wide", maxNewSequences+1)
	wantLimit(t, "serial columns", err)
	var refs []catalog.TableRef
	for i := range maxDroppedSequences/maxNewSequences + 1 {
		table, err := create(fmt.Sprint("t", i), maxNewSequences)
		if err != nil {
			t.Fatal(err)
		}
		refs = append(refs, catalog.TableRef{ID: table.ID, Version: table.Version})
	}
	wantLimit(t, "restart", o.cache.TruncateTables(o.ctx(), catalog.TruncateRequest{Tables: refs, RestartIdentity: true}))
	wantLimit(t, "drop", o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: refs}))
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: refs[1:]}); err != nil {
		t.Error(err)
	}
}

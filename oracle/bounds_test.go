package oracle

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/oracle/state"
)

func wantLimit(t *testing.T, what string, err error) {
	t.Helper()
	if e := pgerror.As(err); e == nil || e.Code != pgerror.ProgramLimitExceeded {
		t.Errorf("%s: %v", what, err)
	}
}

// wantTooLarge also checks that the error tells the executor to use a transaction.
func wantTooLarge(t *testing.T, what string, err error) {
	t.Helper()
	wantLimit(t, what, err)
	if !errors.Is(err, catalog.ErrNeedsTransaction) {
		t.Errorf("%s: %v does not match ErrNeedsTransaction", what, err)
	}
}

// A statement that would store more descriptor data than one log entry can apply in time is rejected before it is
// proposed.
func TestLargeSchemaChangesAreRejected(t *testing.T) {
	bubble.Test(t, testLargeSchemaChangesAreRejected)
}

func testLargeSchemaChangesAreRejected(t *testing.T) {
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
	wantTooLarge(t, "foreign keys to large tables", err)
	wantTooLarge(t, "large entries", o.cache.ChangeEntries(o.ctx(), entries))

	child.Table.ForeignKeys, entries.Set = child.Table.ForeignKeys[:2], entries.Set[:2]
	if _, _, err = o.cache.CreateTable(o.ctx(), child); err != nil {
		t.Error(err)
	}
	if err := o.cache.ChangeEntries(o.ctx(), entries); err != nil {
		t.Error(err)
	}
}

// A node with a recent catalog version receives only a delta, not the full catalog.
func TestRefreshSendsDelta(t *testing.T) { bubble.Test(t, testRefreshSendsDelta) }

func testRefreshSendsDelta(t *testing.T) {
	o := startOracle(t)
	o.createTable("old", true)
	has := o.cache.Catalog()
	made := o.createTable("new", true)
	b, err := o.service.handleCatalog(o.ctx(), binary.AppendUvarint(nil, has.Version))
	if err != nil {
		t.Fatal(err)
	}
	if d, err := state.DecodeDelta(b); err != nil || d.Full || d.Base != has.Version || len(d.Tables) != 1 || d.Tables[0].ID != made.ID {
		t.Errorf("%s, %v", b, err)
	}
}

// A statement is rejected if it would create, restart or drop more of its tables' sequences than one log entry can
// apply in time.
func TestTooManySequencesAreRejected(t *testing.T) { bubble.Test(t, testTooManySequencesAreRejected) }

func testTooManySequencesAreRejected(t *testing.T) {
	o := startOracle(t)
	create := func(name string, serials int) (*catalog.Table, error) {
		spec := tableSpec(name, true)
		for i := range serials {
			spec.Table.Columns = append(spec.Table.Columns, catalog.Column{Name: fmt.Sprint("s", i), Type: datum.Int8, Serial: true})
		}
		table, _, err := o.cache.CreateTable(o.ctx(), spec)
		return table, err
	}
	_, err := create("wide", state.MaxNewSequences+1)
	wantLimit(t, "serial columns", err)
	var refs []catalog.TableRef
	for i := range state.MaxDroppedSequences/state.MaxNewSequences + 1 {
		table, err := create(fmt.Sprint("t", i), state.MaxNewSequences)
		if err != nil {
			t.Fatal(err)
		}
		refs = append(refs, catalog.TableRef{ID: table.ID, Version: table.Version})
	}
	wantTooLarge(t, "restart", o.cache.TruncateTables(o.ctx(), catalog.TruncateRequest{Tables: refs, RestartIdentity: true}))
	wantTooLarge(t, "drop", o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: refs}))
	if err := o.cache.Drop(o.ctx(), catalog.DropRequest{Tables: refs[1:]}); err != nil {
		t.Error(err)
	}
}

package oracle

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// Older columns copy their domain's constraints. If one session creates a table while another changes the
// domain, the later one fails with 40001 and must restart.
func TestDomainAndColumnsAgree(t *testing.T) { bubble.Test(t, testDomainAndColumnsAgree) }

func testDomainAndColumnsAgree(t *testing.T) {
	o := startOracle(t)
	d := catalog.Definition{Class: catalog.TypeClass, Schema: catalog.PublicSchema, Name: "d", Domain: &catalog.Domain{Base: datum.Int4}}
	id := o.define(d)
	create := func(name string, checks ...catalog.CheckConstraint) error {
		spec := tableSpec(name, true)
		spec.Table.Columns[len(spec.Table.Columns)-1].Domain = &catalog.ColumnDomain{OID: id, Checks: checks}
		_, _, err := o.cache.CreateTable(o.ctx(), spec)
		return err
	}
	notNull := catalog.CheckConstraint{}
	if err := create("stale", notNull); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("a table whose constraints differ from the domain's: %v, want 40001", err)
	}
	if err := create("t"); err != nil {
		t.Fatal(err)
	}
	next := *o.cache.Catalog().Definitions.Get(id)
	next.Domain = &catalog.Domain{Base: datum.Int4, Checks: []catalog.CheckConstraint{notNull}}
	if err := o.cache.ChangeDefinitions(o.ctx(), catalog.DefinitionChange{Set: []catalog.Definition{next}}); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("a domain change that omits a table: %v, want 40001", err)
	}
}

// A column that refers to its domain conflicts only with a validation that has missed it.
func TestDomainValidationCoversAllColumns(t *testing.T) {
	bubble.Test(t, testDomainValidationCoversAllColumns)
}

func testDomainValidationCoversAllColumns(t *testing.T) {
	o := startOracle(t)
	parent := o.define(catalog.Definition{Class: catalog.TypeClass, Schema: catalog.PublicSchema, Name: "parent", Domain: &catalog.Domain{Base: datum.Int4}})
	child := o.define(catalog.Definition{Class: catalog.TypeClass, Schema: catalog.PublicSchema, Name: "child", Domain: &catalog.Domain{Base: datum.Int4, Parent: parent}})
	reference := func() *catalog.ColumnDomain { return o.cache.Catalog().StoredDomain(&catalog.ColumnDomain{OID: child}) }
	create := func(d *catalog.ColumnDomain) error {
		spec := tableSpec("t", true)
		spec.Table.Columns[len(spec.Table.Columns)-1].Domain = d
		_, _, err := o.cache.CreateTable(o.ctx(), spec)
		return err
	}
	change := func(d catalog.Domain) error {
		next := *o.cache.Catalog().Definitions.Get(parent)
		d.Base, next.Domain = datum.Int4, &d
		return o.cache.ChangeDefinitions(o.ctx(), catalog.DefinitionChange{Set: []catalog.Definition{next}})
	}
	notNull, stale := []catalog.CheckConstraint{{}}, reference()
	if err := change(catalog.Domain{Checks: notNull, Validations: 1}); err != nil {
		t.Fatal(err)
	}
	if err := create(stale); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("a table that was planned before a validation: %v, want 40001", err)
	}
	if err := create(reference()); err != nil {
		t.Fatal(err)
	}
	if err := change(catalog.Domain{Validations: 1}); err != nil {
		t.Errorf("dropping a constraint without changing the table: %v", err)
	}
	if err := change(catalog.Domain{Checks: notNull, Validations: 2}); sqlState(err) != pgerror.SerializationFailure {
		t.Errorf("a validation that omits a table: %v, want 40001", err)
	}
}

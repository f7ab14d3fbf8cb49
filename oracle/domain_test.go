package oracle

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// Columns carry copies of their domain's constraints. If one session creates a table while another changes the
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

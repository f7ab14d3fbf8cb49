package oracle

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A transaction that claims one table after another does not replay its earlier steps.
func TestClaimsDoNotReplaySteps(t *testing.T) { bubble.Test(t, testClaimsDoNotReplaySteps) }

func testClaimsDoNotReplaySteps(t *testing.T) {
	o := startOracle(t)
	var tables []*catalog.Table
	for i := range 5 {
		tables = append(tables, o.createTable(fmt.Sprint("t", i), true))
	}
	d := o.newCatalogTxn(1)
	var first *catalog.Table
	for i, table := range tables {
		refs := []catalog.TableRef{{ID: table.ID, Version: table.Version, Name: table.Name}}
		if err := d.TruncateTables(o.ctx(), catalog.TruncateRequest{Tables: refs}); err != nil {
			t.Fatal(err)
		}
		if now := d.Catalog().TableByOID(tables[0].OID); i == 0 {
			first = now
		} else if now != first {
			t.Fatalf("the first step was replayed for table %d", i)
		}
	}
	if _, err := d.Prepare(o.ctx(), true); err != nil {
		t.Fatal(err)
	}
	o.free()
	for _, table := range tables {
		if now := o.cache.Catalog().TableByOID(table.OID); now.ID == table.ID || now.Fenced {
			t.Errorf("table %s is %+v", table.Name, now)
		}
	}
}

// The tables of a new schema need no log entries to reserve their names.
func TestNewSchemaNeedsFewClaims(t *testing.T) { bubble.Test(t, testNewSchemaNeedsFewClaims) }

func testNewSchemaNeedsFewClaims(t *testing.T) {
	o := startOracle(t)
	d := o.newCatalogTxn(1)
	if err := d.ChangeSchema(o.ctx(), catalog.SchemaChange{Schema: catalog.Schema{Name: "tenant"}}); err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		spec := tableSpec(fmt.Sprint("t", i), true)
		spec.Table.Schema = d.Catalog().Schema("tenant").ID
		if _, _, err := d.CreateTable(o.ctx(), spec); err != nil {
			t.Fatal(err)
		}
	}
	if claims := o.transport.count(methodSchema); claims > 6 {
		t.Errorf("a schema with 100 tables needed %d claims, want at most 6", claims)
	}
}

// Every partition must drop each OID that an orphaned transaction has claimed.
func TestClaimsOfTablesKeepTheOIDs(t *testing.T) { bubble.Test(t, testClaimsOfTablesKeepTheOIDs) }

func testClaimsOfTablesKeepTheOIDs(t *testing.T) {
	o := startOracle(t)
	var tables []*catalog.Table
	for i := range 100 {
		tables = append(tables, o.createTable(fmt.Sprint("t", i), true))
	}
	d := o.newCatalogTxn(1)
	for _, table := range tables {
		change := alter(table)
		change.Table.Name = table.Name
		if _, err := d.AlterTable(o.ctx(), change); err != nil {
			t.Fatal(err)
		}
	}
	if claimed := o.createTable("next", true).OID - tables[len(tables)-1].OID; claimed > 2*spareOIDs {
		t.Errorf("changing 100 tables has claimed %d OIDs, want at most %d", claimed, 2*spareOIDs)
	}
}

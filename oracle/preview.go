package oracle

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// Preview computes the catalog that schema changes would produce. Unlike a CatalogTxn, it claims nothing and cannot commit. Its
// errors are those of a CatalogTxn, except that it fails with 40001 instead of waiting.
type Preview struct {
	snapshot *catalog.Snapshot
	next     state.IDCounters
}

// NewPreview returns a preview that allocates consecutive OIDs from firstOID. The versions of changed objects are placeholders.
func NewPreview(snap *catalog.Snapshot, firstOID object.OID) *Preview {
	return &Preview{snap, state.IDCounters{OID: firstOID, Clock: 1 << 60}}
}

// Catalog returns the catalog with the changes applied.
func (p *Preview) Catalog() *catalog.Snapshot { return p.snapshot }

// NextOID returns the first OID that the changes have not used.
func (p *Preview) NextOID() object.OID { return p.next.OID }

// AlterTable replaces a table's descriptor.
func (p *Preview) AlterTable(change catalog.TableChange) error {
	return p.change(&state.SchemaRequest{Alter: &change})
}

// ChangeSchema replaces a schema's descriptor.
func (p *Preview) ChangeSchema(change catalog.SchemaChange) error {
	return p.change(&state.SchemaRequest{Schema: &change})
}

// ChangeDefinitions creates and replaces definitions.
func (p *Preview) ChangeDefinitions(change catalog.DefinitionChange) error {
	return p.change(&state.SchemaRequest{Definitions: &change})
}

func (p *Preview) change(m *state.SchemaRequest) error {
	c, err := m.Command()
	if err != nil {
		return err
	}
	next, answer, to, err := state.Preview(p.snapshot, c, p.next)
	switch {
	case err != nil:
		return err
	case answer.Busy:
		return errConcurrentSchemaChange()
	case answer.Request.Err != nil:
		return answer.Request.Err
	}
	p.snapshot, p.next = next, to
	return nil
}

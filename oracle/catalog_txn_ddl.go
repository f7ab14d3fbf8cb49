package oracle

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/oracle/state"
)

// The methods in this file mirror the schema change methods of Cache and return the same errors.

// CreateTable creates a table that is private to the transaction until it commits.
func (d *CatalogTxn) CreateTable(ctx context.Context, spec catalog.TableSpec) (t *catalog.Table, created bool, err error) {
	r, err := d.change(ctx, &state.SchemaRequest{Create: &spec})
	if err != nil {
		return nil, false, err
	}
	return d.snapshot.Tables.Get(r.Table), r.Created, nil
}

// AlterTable replaces a table's descriptor. The caller must verify that the existing rows satisfy the new
// descriptor.
func (d *CatalogTxn) AlterTable(ctx context.Context, change catalog.TableChange) (*catalog.Table, error) {
	r, err := d.change(ctx, &state.SchemaRequest{Alter: &change})
	if err != nil {
		return nil, err
	}
	return d.snapshot.Tables.Get(r.Table), nil
}

// Drop atomically removes tables, schemas and definitions.
func (d *CatalogTxn) Drop(ctx context.Context, drop catalog.DropRequest) error {
	_, err := d.change(ctx, &state.SchemaRequest{Drop: &drop})
	return err
}

// TruncateTables atomically replaces tables with empty ones.
func (d *CatalogTxn) TruncateTables(ctx context.Context, truncate catalog.TruncateRequest) error {
	_, err := d.change(ctx, &state.SchemaRequest{Truncate: &truncate})
	return err
}

// ChangeRoles atomically creates, replaces and drops roles.
func (d *CatalogTxn) ChangeRoles(ctx context.Context, change catalog.RoleChange) error {
	_, err := d.change(ctx, &state.SchemaRequest{Roles: &change})
	return err
}

// ChangeSchema creates a schema or replaces its descriptor.
func (d *CatalogTxn) ChangeSchema(ctx context.Context, change catalog.SchemaChange) error {
	_, err := d.change(ctx, &state.SchemaRequest{Schema: &change})
	return err
}

// ChangeDefinitions atomically creates and replaces definitions, such as sequences and types.
func (d *CatalogTxn) ChangeDefinitions(ctx context.Context, change catalog.DefinitionChange) error {
	change.Set = slices.Clone(change.Set)
	continued, err := d.detachSequences(ctx, change.Set)
	if err != nil {
		return err
	}
	if _, err := d.change(ctx, &state.SchemaRequest{Definitions: &change}); err != nil {
		return err
	}
	d.continueSequences(continued)
	return nil
}

// ChangeEntries atomically replaces catalog entries (owners, privileges and comments).
func (d *CatalogTxn) ChangeEntries(ctx context.Context, change catalog.EntryChange) error {
	_, err := d.change(ctx, &state.SchemaRequest{Entries: &change})
	return err
}

package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// checkSchema rejects a malformed schema descriptor.
func checkSchema(c *catalog.SchemaChange) error {
	if c.Schema.Name == "" || len(c.Schema.Name) > maxRoleName || c.Schema.Dropped {
		return pgerror.New(pgerror.InternalError, "schema descriptor is malformed")
	}
	return nil
}

func schemaKey(id object.OID) []byte { return numberKey(keySchema, uint64(id)) }

func (s *state) loadSchema(_, v []byte) error {
	var c catalog.Schema
	if err := format.Unmarshal(v, &c); err != nil {
		return err
	}
	if c.Dropped {
		s.schemas.Remove(c.ID)
	} else {
		s.schemas.Put(c)
	}
	return nil
}

func (s *state) schemaByID(id object.OID) *catalog.Schema { return s.schemas.Get(id) }

func errSchemaChanged() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "a schema was changed by another statement")
}

func (t *applyContext) changeSchema(c *changeSchema) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		next := c.Change.Schema
		old := t.schemaByID(next.ID)
		namesake := t.schemas.Named(next.FullName())
		taken := namesake != nil && namesake.ID != next.ID
		if t.reserved(next.FullName(), object.TransactionID{}) {
			return true
		}
		switch {
		case taken, next.ID != 0 && (old == nil || old.Version != next.Version || t.isSchemaBeingDropped(next.ID)):
			r.Err = errSchemaChanged()
		case next.Database != 0 && t.Definitions.Get(next.Database) == nil:
			r.Err = pgerror.New(pgerror.InvalidCatalogName, "the database of this session was dropped")
		case next.ID == 0 && t.reachedOldCap(t.schemas.Len(), oldMaxSchemas):
			r.Err = pgerror.New(pgerror.ProgramLimitExceeded, "cannot have more than %d schemas", t.schemas.Len())
		case next.ID == 0:
			r.Err = t.checkOwnerExists(c.Change.Owner)
		}
		if r.Err == nil {
			r.Err = t.checkPolicyExists(&catalog.Placement{Policy: next.Placement.Policy, IsPlugin: next.Placement.IsPlugin})
		}
		if r.Err != nil {
			return false
		}
		if next.ID == 0 {
			next.ID = t.newOID()
			t.createEntry(next.ID, catalog.SchemaClass, catalog.PrivilegeScope{Database: next.Database}, c.Change.Owner)
		}
		t.setSchema(next)
		return false
	})
}

// setSchema stores a schema with a new version.
func (t *applyContext) setSchema(s catalog.Schema) {
	s.Version = t.tick()
	t.schemas.Put(s)
	t.store.setJSON(schemaKey(s.ID), &s)
	t.catalogChanged = true
}

func (t *applyContext) isSchemaBeingDropped(id object.OID) bool {
	for _, j := range t.jobs {
		if j.Phase == PhaseFence && slices.Contains(j.Schemas, id) {
			return true
		}
	}
	return false
}

// liveSchemas returns a copy of the schemas without those that are being dropped.
func (t *applyContext) liveSchemas() catalog.SchemaSet {
	live := t.schemas
	for _, j := range t.jobs {
		if j.Phase == PhaseFence {
			live.Update(nil, j.Schemas)
		}
	}
	return live
}

// checkSchemaExists returns an error if the schema was dropped or is being dropped.
func (t *applyContext) checkSchemaExists(id object.OID) *pgerror.Error {
	if t.schemaByID(id) == nil || t.isSchemaBeingDropped(id) {
		return errSchemaChanged()
	}
	return nil
}

// schemasToDrop returns the schemas that a drop removes. It fails if one of them contains an object that the drop
// does not remove. It reports busy if one of them contains a fenced table, because that table may be moving into or
// out of the schema.
func (t *applyContext) schemasToDrop(d *catalog.DropRequest) (schemas []object.OID, err *pgerror.Error, busy bool) {
	if t.orphansSchema(d) {
		return nil, errSchemaChanged(), false
	}
	if len(d.Schemas) == 0 {
		return nil, nil, false
	}
	existing, dropped, tables := t.liveSchemas(), make(map[object.OID]bool), tableSet(d.Tables)
	for _, ref := range d.Schemas {
		if s := existing.Get(ref.ID); s == nil || s.Version != ref.Version {
			return nil, errSchemaChanged(), false
		}
		schemas, dropped[ref.ID] = append(schemas, ref.ID), true
	}
	for name := range t.renames {
		busy = busy || dropped[name.Schema]
	}
	gone := t.droppedOIDs(d)
	for _, schema := range schemas {
		for _, table := range t.TablesIn(schema) {
			if busy = busy || table.Fenced; !tables[table.ID] {
				err = errSchemaChanged()
			}
		}
		if slices.ContainsFunc(t.DefinitionsIn(schema), func(x *catalog.Definition) bool { return !gone[x.OID] }) {
			err = errSchemaChanged()
		}
	}
	if busy {
		return nil, nil, true
	}
	return schemas, err, false
}

// orphansSchema reports whether a drop removes a database but leaves one of its schemas or publications.
func (t *applyContext) orphansSchema(d *catalog.DropRequest) bool {
	for _, ref := range d.Definitions {
		if x := t.Definitions.Get(ref.OID); x == nil || x.Class != catalog.DatabaseClass {
			continue
		}
		for _, x := range t.DefinitionsIn(0) {
			if x.Publication != nil && x.Publication.Database == ref.OID && !slices.Contains(d.Definitions, x.Ref()) {
				return true
			}
		}
		left := t.liveSchemas()
		for _, droppedID := range d.Schemas {
			left.Remove(droppedID.ID)
		}
		for range left.In(ref.OID) {
			return true
		}
	}
	return false
}

func (t *applyContext) removeSchemas(ids []object.OID) {
	if len(ids) == 0 {
		return
	}
	gone := make(map[object.OID]bool, len(ids))
	for _, id := range ids {
		gone[id] = true
	}
	t.removeDefaults(gone)
	for _, id := range ids {
		t.removeEntry(id)
		t.forgetSchema(id)
	}
}

// forgetSchema deletes the descriptor of a schema. For a predefined schema it stores a tombstone instead.
func (t *applyContext) forgetSchema(id object.OID) {
	t.schemas.Remove(id)
	t.catalogChanged = true
	if id >= firstOID {
		t.store.delete(schemaKey(id))
		return
	}
	t.store.setJSON(schemaKey(id), &catalog.Schema{ID: id, Dropped: true})
}

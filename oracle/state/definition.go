package state

import (
	"encoding/json"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const maxDefinitionBytes = 128 << 10

// checkDefinitions rejects definitions that are malformed or too large to store.
func checkDefinitions(c *catalog.DefinitionChange) error {
	for i := range c.Set {
		d := &c.Set[i]
		if d.Class == catalog.SequenceClass {
			if err := checkSequenceDefinition(d.Sequence); err != nil {
				return err
			}
		}
		text, err := json.Marshal(d)
		switch {
		case err != nil || d.Name == "" || len(d.SQLName()) > maxRoleName || d.Class == 0,
			(d.Class == catalog.RoutineClass) != (d.Routine != nil), (d.Class == catalog.OperatorClass) != (d.Operator != nil),
			(d.Class == catalog.PublicationClass) != (d.Publication != nil), (d.Class == catalog.StatisticsClass) != (d.Statistics != nil):
			return pgerror.New(pgerror.InternalError, "the definition of a %s is malformed", d.Class)
		case len(text) > maxDefinitionBytes:
			return pgerror.New(pgerror.ProgramLimitExceeded, "definition of %s \"%s\" is too large: %d bytes, maximum is %d", d.Class, d.SQLName(), len(text), maxDefinitionBytes)
		}
	}
	return nil
}

func definitionKey(id object.OID) []byte { return numberKey(keyDefinition, uint64(id)) }

func (s *state) loadDefinition(_, v []byte) error {
	d := new(catalog.Definition)
	if err := format.Unmarshal(v, d); err != nil {
		return err
	}
	s.PutDefinition(d)
	s.setDescriptorSize(d.OID, len(v))
	return nil
}

// ErrDefinitionChanged returns the error (40001) for a definition that another statement changed concurrently.
func ErrDefinitionChanged() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "an object that the statement changes or depends on was changed by another statement")
}

func (t *applyContext) changeDefinitions(c *changeDefinitions) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) (busy bool) {
		if r.Err = t.checkOwnerExists(c.Change.Owner); r.Err != nil {
			return false
		}
		for i := range c.Change.Set {
			d := &c.Change.Set[i]
			if r.Err, busy = t.validateDefinition(d); r.Err != nil || busy {
				return busy
			}
		}
		if t.hasStaleDomainChecks(c.Change.Set) {
			r.Err = ErrDefinitionChanged()
			return false
		}
		for _, d := range c.Change.Set {
			if d.OID == 0 {
				d.OID = d.OIDFor(t.newOID())
				t.createEntry(d.OID, d.Class, t.schemaByID(d.Schema).Scope(), c.Change.Owner)
			}
			t.setDefinition(&d)
		}
		return false
	})
}

// validateDefinition rejects a definition if its name is taken, if it is based on an outdated version, or if an
// object that it depends on is gone.
func (t *applyContext) validateDefinition(d *catalog.Definition) (err *pgerror.Error, busy bool) {
	old := t.Definitions.Get(d.OID)
	switch {
	case d.OID != 0 && (old == nil || old.Version != d.Version || old.Name != d.Name && t.hasSettings(old)):
		return ErrDefinitionChanged(), false
	case d.OID == 0 && t.reachedOldCap(t.Definitions.Len(), oldMaxDefinitions):
		return pgerror.New(pgerror.ProgramLimitExceeded, "cannot have more than %d sequences and types", t.Definitions.Len()), false
	}
	if d.Sequence != nil && d.Sequence.Owner.Table != 0 {
		table, column := t.TableByOID(d.Sequence.Owner.Table), d.Sequence.Owner.Column-1
		switch {
		case table == nil, column >= len(table.Columns), table.Columns[column].Dropped:
			return ErrDefinitionChanged(), false
		case table.Fenced:
			return nil, true
		}
	}
	if old == nil && d.Domain != nil {
		if below := catalog.UserTypeOID(d.Domain.UnderlyingType()); below != 0 && !t.typeExists(below) {
			return ErrDefinitionChanged(), false
		}
	}
	for _, id := range d.Dependencies() {
		if t.Definitions.Get(id) == nil && t.TableByOID(id) == nil {
			return ErrDefinitionChanged(), false
		}
	}
	if d.Routine != nil && slices.ContainsFunc(d.Routine.Body.Each(), t.usesDroppedColumn) {
		return ErrDefinitionChanged(), false
	}
	if x := d.Statistics; x != nil && !x.ExistsIn(t.TableByOID(x.Table)) {
		return ErrDefinitionChanged(), false
	}
	if d.Composite != nil && d.Composite.Uses(func(id object.OID) bool { return !t.typeExists(id) }) {
		return ErrDefinitionChanged(), false
	}
	if p := d.Publication; p != nil && p.Database != catalog.Database && t.Definitions.Get(p.Database) == nil {
		return ErrDefinitionChanged(), false
	}
	if old != nil && old.FullName() == d.FullName() {
		return nil, false
	}
	if d.Schema != 0 {
		if err = t.checkSchemaExists(d.Schema); err != nil {
			return err, false
		}
	}
	return t.nameTaken(d.FullName())
}

// usesDroppedColumn reports whether a statement of a standard body uses a column that no longer exists.
func (t *applyContext) usesDroppedColumn(statement *catalog.View) bool {
	return slices.ContainsFunc(statement.Names, func(n catalog.ReferencedTable) bool {
		table := t.TableByOID(n.Table)
		return slices.ContainsFunc(n.Used, func(c int) bool { return table == nil || c >= len(table.Columns) || table.Columns[c].Dropped })
	})
}

// typeExists reports whether a result of catalog.UserTypeOID identifies a type or a table.
func (t *applyContext) typeExists(id object.OID) bool {
	return t.Definitions.Get(id) != nil || t.TableByOID(id) != nil
}

func (t *applyContext) setDefinition(d *catalog.Definition) {
	if d.Sequence != nil {
		t.ensureSequenceState(d)
	}
	d.Version = t.tick()
	t.PutDefinition(d)
	t.setDescriptorSize(d.OID, t.store.setJSON(definitionKey(d.OID), d))
	t.catalogChanged = true
}

// ensureSequenceState allocates d.Sequence.State, the OID under which the sequence's position is stored, if it is
// not set yet. If the sequence previously had a different state OID, ensureSequenceState removes the old state and
// invalidates the blocks that nodes reserved from it.
func (t *applyContext) ensureSequenceState(d *catalog.Definition) {
	if d.Sequence.State == 0 {
		s := *d.Sequence
		s.State = t.newOID()
		d.Sequence = &s
	}
	if old := t.Definitions.Get(d.OID); old != nil && old.Sequence.State != d.Sequence.State {
		t.invalidated = mergeHolders(t.invalidated, t.sequences[old.Sequence.State].Holder)
		t.removeSequence(old.Sequence.State)
	}
}

func (t *applyContext) removeDefinition(id object.OID) {
	d := t.Definitions.Get(id)
	if d == nil {
		return
	}
	t.RemoveDefinition(id)
	t.store.delete(definitionKey(id))
	t.setDescriptorSize(id, 0)
	if d.Sequence != nil {
		if d.Sequence.Owner.Table == 0 { // its name may be reused; for an owned sequence, writers notice the table change instead
			t.invalidated = mergeHolders(t.invalidated, t.sequences[d.Sequence.State].Holder)
		}
		t.removeSequence(d.Sequence.State)
	}
	if d.Class == catalog.DatabaseClass {
		t.removeDefaults(map[object.OID]bool{id: true})
	}
	t.catalogChanged = true
	t.removeEntry(id)
}

// droppedOIDs returns the OIDs of the tables and definitions that a drop removes, including sequences owned by the
// dropped tables.
func (t *applyContext) droppedOIDs(c *catalog.DropRequest) map[object.OID]bool {
	gone := make(map[object.OID]bool)
	for _, ref := range c.Definitions {
		gone[ref.OID] = true
	}
	for _, ref := range c.Tables {
		if table := t.Tables.Get(ref.ID); table != nil {
			gone[table.OID] = true
			for _, d := range t.Sequences(table) {
				gone[d.OID] = true
			}
		}
	}
	return gone
}

// checkDropDependencies rejects a drop if one of its definitions has changed, or if a remaining object depends on a
// dropped one.
func (t *applyContext) checkDropDependencies(c *catalog.DropRequest) *pgerror.Error {
	for _, ref := range c.Definitions {
		if d := t.Definitions.Get(ref.OID); d == nil || d.Version != ref.Version || t.hasSettings(d) {
			return ErrDefinitionChanged()
		}
	}
	gone := t.droppedOIDs(c)
	tables, definitions := make(map[*catalog.Table]bool), make(map[object.OID]*catalog.Definition)
	for id := range gone {
		for _, table := range t.TablesUsing(id) {
			tables[table] = true
		}
		for _, d := range t.DefinitionsUsing(id) {
			definitions[d.OID] = d
		}
	}
	for table := range tables {
		if !gone[table.OID] && slices.ContainsFunc(table.Columns, func(c catalog.Column) bool {
			losesDomain := c.Domain != nil && gone[c.Domain.OID] && t.cluster.Has(format.DatabaseIsolation)
			return !c.Dropped && (losesDomain || c.Serial && gone[c.Sequence] || gone[catalog.UserTypeOID(c.Type)])
		}) {
			return ErrDefinitionChanged()
		}
		if !gone[table.OID] && !c.DependentsRemovedLater && slices.ContainsFunc(table.Dependencies(), func(id object.OID) bool { return gone[id] }) {
			return ErrDefinitionChanged()
		}
	}
	for id, d := range definitions {
		if d.Composite != nil && !gone[id] && d.Composite.Uses(func(id object.OID) bool { return gone[id] }) {
			return ErrDefinitionChanged()
		}
		if d.Domain != nil && !gone[id] && gone[catalog.UserTypeOID(d.Domain.UnderlyingType())] {
			return ErrDefinitionChanged()
		}
		if !gone[id] && slices.ContainsFunc(d.Dependencies(), func(used object.OID) bool { return gone[used] }) {
			return ErrDefinitionChanged()
		}
	}
	return nil
}

// hasStaleDomainChecks reports whether storing the given definitions would leave a column that has an outdated copy of its
// domain's constraints, or that a validation has missed. This can happen because a statement that alters a domain updates only
// the tables that it can see.
func (t *applyContext) hasStaleDomainChecks(set []catalog.Definition) bool {
	next := t.Definitions
	changed := make(map[object.OID]bool)
	var tables []*catalog.Table
	for i := range set {
		d := &set[i]
		if old := t.Definitions.Get(d.OID); old != nil && old.Domain != nil && d.Domain != nil {
			next.Set(d.OID, d)
			changed[d.OID] = true
			tables = append(tables, t.TablesChangingWith(old, d)...)
		}
	}
	isStale := func(c catalog.Column) bool {
		if c.Dropped || c.Domain == nil {
			return false
		}
		chain := catalog.ChainOf(c.Domain.OID, next)
		return slices.ContainsFunc(chain, func(d *catalog.Definition) bool { return changed[d.OID] }) && !c.Domain.IsCurrent(chain)
	}
	return slices.ContainsFunc(tables, func(table *catalog.Table) bool { return slices.ContainsFunc(table.Columns, isStale) })
}

// checkColumnTypes rejects a table if a column uses a type or sequence that was dropped, or if a column that newly
// uses a domain has missed a change of it. base is the previous descriptor, or nil for a new table.
func (t *applyContext) checkColumnTypes(table, base *catalog.Table) *pgerror.Error {
	for i := range table.Columns {
		c := &table.Columns[i]
		if id := catalog.UserTypeOID(c.Type); id != 0 && !c.Dropped && !t.typeExists(id) {
			return ErrDefinitionChanged()
		}
		was := &catalog.Column{}
		if base != nil && i < len(base.Columns) {
			was = &base.Columns[i]
		}
		if c.Serial && c.Sequence != 0 && c.Sequence != was.Sequence && t.Definitions.Get(c.Sequence) == nil {
			return ErrDefinitionChanged()
		}
		if c.Domain == nil || c.Dropped || domainOf(was) == domainOf(c) {
			continue
		}
		if chain := catalog.ChainOf(c.Domain.OID, t.Definitions); chain == nil || !c.Domain.IsCurrent(chain) {
			return ErrDefinitionChanged()
		}
	}
	return nil
}

// domainOf returns the OID of a column's domain, or 0 if it has none.
func domainOf(c *catalog.Column) object.OID {
	if c.Domain == nil {
		return 0
	}
	return c.Domain.OID
}

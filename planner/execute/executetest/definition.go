package executetest

import (
	"context"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// ChangeDefinitions creates and replaces definitions.
func (w *FakeCluster) ChangeDefinitions(_ context.Context, c catalog.DefinitionChange) error {
	return w.alter(changeDefinitionsEdit(c))
}

func changeDefinitionsEdit(c catalog.DefinitionChange) catalogEdit {
	return func(s *catalog.Snapshot, number func() uint64) error {
		for _, d := range c.Set {
			old := s.Definitions.Get(d.OID)
			if d.OID != 0 && (old == nil || old.Version != d.Version) {
				return pgerror.New(pgerror.SerializationFailure, "definition was changed concurrently")
			}
			if d.OID == 0 {
				d.OID = d.OIDFor(object.OID(number()))
				addOwnerEntry(s, d.OID, d.Class, d.Schema, c.Owner)
			}
			putDefinition(s, &d, number)
		}
		return nil
	}
}

// addOwnerEntry creates the ownership and privilege entry for a new catalog object.
func addOwnerEntry(s *catalog.Snapshot, id object.OID, c catalog.ObjectClass, schema object.OID, owner object.RoleID) {
	s.PutEntry(s.RoleByID(max(owner, catalog.BootstrapRole)).NewEntry(id, c, s.SchemaByID(schema).Scope()))
	s.Entries.Get(id).Version = s.Version
}

func putDefinition(s *catalog.Snapshot, d *catalog.Definition, number func() uint64) {
	if d.Sequence != nil && d.Sequence.State == 0 {
		fresh := *d.Sequence
		fresh.State = object.OID(number())
		d.Sequence = &fresh
	}
	d.Version = number()
	s.PutDefinition(d)
}

func removeDefinition(s *catalog.Snapshot, id object.OID) {
	s.RemoveDefinition(id)
	s.RemoveEntry(id)
}

// syncOwnedSequences creates the sequences that a table's new columns need and drops the sequences of removed
// columns.
func syncOwnedSequences(s *catalog.Snapshot, t *catalog.Table, owner object.RoleID, number func() uint64) {
	for _, d := range s.Sequences(t) {
		i := d.Sequence.Owner.Column - 1
		if i >= len(t.Columns) || t.Columns[i].Dropped || d.Sequence.Identity && !t.Columns[i].Identity {
			removeDefinition(s, d.OID)
		} else if d.Schema != t.Schema {
			moved := *d
			moved.Schema = t.Schema
			putDefinition(s, &moved, number)
		}
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Serial && c.Sequence == 0 {
			d := catalog.Definition{Name: t.Name + "_" + c.Name + "_seq", Sequence: catalog.NewSequence(c.Type)}
			if c.NewSequence != nil {
				d = *c.NewSequence
			}
			d.OID, d.Class, d.Schema = object.OID(number()), catalog.SequenceClass, t.Schema
			for n, name := 1, d.Name; s.DefinitionOIDs.Get(d.FullName()) != 0 || s.TablesByName.Get(d.FullName()) != nil; n++ {
				d.Name = name + strconv.Itoa(n)
			}
			fresh := *d.Sequence
			fresh.Owner, fresh.Identity = catalog.ColumnRef{Table: t.OID, Column: i + 1}, c.Identity
			d.Sequence, c.Sequence = &fresh, d.OID
			addOwnerEntry(s, d.OID, d.Class, d.Schema, owner)
			putDefinition(s, &d, number)
		}
		c.NewSequence = nil
	}
}

// restartSequences resets a table's sequences to their start values.
func restartSequences(s *catalog.Snapshot, t *catalog.Table, number func() uint64) {
	for _, d := range s.Sequences(t) {
		next, fresh := *d, *d.Sequence
		fresh.State, fresh.First = 0, fresh.Start
		next.Sequence = &fresh
		putDefinition(s, &next, number)
	}
}

// findSequence returns a sequence and its current position. The caller must hold mu.
func (w *FakeCluster) findSequence(s *catalog.Snapshot, id object.OID) (*catalog.Definition, catalog.SequencePosition, error) {
	d := s.Definitions.Get(id)
	if d == nil || d.Sequence == nil {
		return nil, catalog.SequencePosition{}, pgerror.New(pgerror.UndefinedTable, "the sequence does not exist any more")
	}
	if p, given := w.sequences[d.Sequence.State]; given {
		return d, p, nil
	}
	return d, d.Sequence.StartPosition(), nil
}

func (w *FakeCluster) allocate(s *catalog.Snapshot, id object.OID, count int) (catalog.SequenceBlock, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d, p, err := w.findSequence(s, id)
	if err != nil {
		return catalog.SequenceBlock{}, err
	}
	first, n, next := d.Sequence.Take(p, int64(count))
	if n == 0 {
		return catalog.SequenceBlock{}, d.Exhausted()
	}
	w.sequences[d.Sequence.State] = next
	return catalog.SequenceBlock{First: first, N: n, Step: d.Sequence.Increment}, nil
}

func (w *FakeCluster) restart(s *catalog.Snapshot, id object.OID, to catalog.SequencePosition) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	d, _, err := w.findSequence(s, id)
	if err == nil {
		w.sequences[d.Sequence.State] = to
	}
	return err
}

func (w *FakeCluster) position(s *catalog.Snapshot, id object.OID) (catalog.SequencePosition, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, p, err := w.findSequence(s, id)
	return p, err
}

// AllocateSequence allocates up to count values from a sequence.
func (w *FakeCluster) AllocateSequence(_ context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	return w.allocate(w.Catalog(), id, count)
}

// AllocateOrdered is the same as AllocateSequence, because the fake has only one node.
func (w *FakeCluster) AllocateOrdered(ctx context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	return w.AllocateSequence(ctx, id, count)
}

// RestartSequence sets a sequence's position.
func (w *FakeCluster) RestartSequence(_ context.Context, id object.OID, to catalog.SequencePosition) error {
	return w.restart(w.Catalog(), id, to)
}

// SequencePosition returns a sequence's current position.
func (w *FakeCluster) SequencePosition(_ context.Context, id object.OID) (catalog.SequencePosition, error) {
	return w.position(w.Catalog(), id)
}

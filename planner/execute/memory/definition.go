package memory

import (
	"context"
	"maps"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// ChangeDefinitions creates and replaces definitions.
func (w *World) ChangeDefinitions(_ context.Context, c catalog.DefinitionChange) error {
	return w.alter(defining(c))
}

func defining(c catalog.DefinitionChange) edit {
	return func(s *catalog.Snapshot, number func() uint64) error {
		for _, d := range c.Set {
			old := s.Definitions[d.OID]
			if d.OID != 0 && (old == nil || old.Version != d.Version) {
				return pgerror.New(pgerror.SerializationFailure, "definition was changed concurrently")
			}
			if d.OID == 0 {
				d.OID = d.Class.Number(object.OID(number()))
				own(s, d.OID, d.Class, d.Schema, c.Owner)
			}
			define(s, &d, number)
		}
		return nil
	}
}

// addOwnerEntry creates the ownership and privilege entry for a new catalog object.
func own(s *catalog.Snapshot, id object.OID, c catalog.Class, schema object.OID, owner object.RoleID) {
	s.Entries[id] = s.RoleByID(max(owner, catalog.BootstrapRole)).NewEntry(id, c, s.SchemaByID(schema).Scope())
	s.Entries[id].Version = s.Version
}

func define(s *catalog.Snapshot, d *catalog.Definition, number func() uint64) {
	if old := s.Definitions[d.OID]; old != nil {
		delete(s.Defined, old.FullName())
	}
	if d.Sequence != nil && d.Sequence.State == 0 {
		fresh := *d.Sequence
		fresh.State = object.OID(number())
		d.Sequence = &fresh
	}
	d.Version = number()
	s.Definitions[d.OID], s.Defined[d.FullName()] = d, d.OID
}

func undefine(s *catalog.Snapshot, id object.OID) {
	if d := s.Definitions[id]; d != nil {
		delete(s.Defined, d.FullName())
		delete(s.Definitions, id)
		delete(s.Entries, id)
	}
}

// syncOwnedSequences creates the sequences that a table's new columns need and drops the sequences of removed
// columns.
func ownSequences(s *catalog.Snapshot, t *catalog.Table, owner object.RoleID, number func() uint64) {
	for _, d := range s.Sequences(t) {
		i := d.Sequence.Owner.Column - 1
		if i >= len(t.Columns) || t.Columns[i].Dropped || d.Sequence.Identity && !t.Columns[i].Identity {
			undefine(s, d.OID)
		} else if d.Schema != t.Schema {
			moved := *d
			moved.Schema = t.Schema
			define(s, &moved, number)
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
			for n, name := 1, d.Name; s.Defined[d.FullName()] != 0 || s.Names[d.FullName()] != nil; n++ {
				d.Name = name + strconv.Itoa(n)
			}
			fresh := *d.Sequence
			fresh.Owner, fresh.Identity = catalog.ColumnRef{Table: t.OID, Column: i + 1}, c.Identity
			d.Sequence, c.Sequence = &fresh, d.OID
			own(s, d.OID, d.Class, d.Schema, owner)
			define(s, &d, number)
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
		define(s, &next, number)
	}
}

func cloneDefinitions(s *catalog.Snapshot) {
	s.Definitions, s.Defined = maps.Clone(s.Definitions), maps.Clone(s.Defined)
}

// findSequence returns a sequence and its current position. The caller must hold mu.
func (w *World) standing(s *catalog.Snapshot, id object.OID) (*catalog.Definition, catalog.Position, error) {
	d := s.Definitions[id]
	if d == nil || d.Sequence == nil {
		return nil, catalog.Position{}, pgerror.New(pgerror.UndefinedTable, "the sequence does not exist any more")
	}
	if p, given := w.sequences[d.Sequence.State]; given {
		return d, p, nil
	}
	return d, d.Sequence.Begin(), nil
}

func (w *World) allocate(s *catalog.Snapshot, id object.OID, count int) (catalog.Block, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d, p, err := w.standing(s, id)
	if err != nil {
		return catalog.Block{}, err
	}
	first, n, next := d.Sequence.Take(p, int64(count))
	if n == 0 {
		return catalog.Block{}, d.Exhausted()
	}
	w.sequences[d.Sequence.State] = next
	return catalog.Block{First: first, N: n, Step: d.Sequence.Increment}, nil
}

func (w *World) restart(s *catalog.Snapshot, id object.OID, to catalog.Position) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	d, _, err := w.standing(s, id)
	if err == nil {
		w.sequences[d.Sequence.State] = to
	}
	return err
}

func (w *World) position(s *catalog.Snapshot, id object.OID) (catalog.Position, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, p, err := w.standing(s, id)
	return p, err
}

// AllocateSequence allocates up to count values from a sequence.
func (w *World) AllocateSequence(_ context.Context, id object.OID, count int) (catalog.Block, error) {
	return w.allocate(w.Catalog(), id, count)
}

// RestartSequence sets a sequence's position.
func (w *World) RestartSequence(_ context.Context, id object.OID, to catalog.Position) error {
	return w.restart(w.Catalog(), id, to)
}

// SequencePosition returns a sequence's current position.
func (w *World) SequencePosition(_ context.Context, id object.OID) (catalog.Position, error) {
	return w.position(w.Catalog(), id)
}

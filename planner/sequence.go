package planner

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
)

// noteSequenceValue remembers a value that a sequence has generated, for currval and lastval.
func (s *Session) noteSequenceValue(seq object.OID, value int64) {
	s.lastSequence = seq
	s.setCurrval(seq, value)
}

// recordNextval calls noteSequenceValue for a result of nextval. A replay skips statements that use no table, but
// it repeats the earlier statements, which draw new values. The value from a statement without tables is therefore
// recorded as a separate replay step, so that currval and lastval still return it.
func (s *Session) recordNextval(seq object.OID, value int64) error {
	if s.tx.txn == nil || s.tx.inStep {
		s.noteSequenceValue(seq, value)
		return nil
	}
	return s.performAndRecord(func(*execute.Transaction) error {
		s.noteSequenceValue(seq, value)
		return nil
	})
}

// setCurrval sets the value that currval returns for a sequence.
func (s *Session) setCurrval(seq object.OID, value int64) {
	if s.sequences == nil {
		s.sequences = make(map[object.OID]int64)
	}
	s.sequences[seq] = value
}

// sequence implements nextval, currval and lastval.
func (s *Session) sequence(function, name string) (int64, error) {
	if function != "nextval" {
		if err := s.guardSideEffect(); err != nil { // a replay would draw different values than the client received
			return 0, err
		}
		s.effects.readSequences(s)
	}
	if function == "lastval" {
		return s.lastVal()
	}
	seq, err := s.findSequence(name)
	if err != nil {
		return 0, err
	}
	rights := privilege.Usage | privilege.Update
	if function == "currval" {
		rights = sequenceReadPrivileges
	}
	if err := s.checkSequencePrivilege(seq, rights); err != nil {
		return 0, err
	}
	switch function {
	case "nextval":
		if err := s.checkSequenceWritable(function, seq); err != nil {
			return 0, err
		}
		v, err := s.backend.deps.Executor.NextValue(s.ctx, s.tx.txn, seq.OID)
		if err != nil {
			return 0, err
		}
		return v, s.recordNextval(seq.OID, v)
	case "currval":
		v, ok := s.sequences[seq.OID]
		if !ok {
			return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "currval of sequence \"%s\" is not yet defined in this session", seq.Name)
		}
		return v, nil
	}
	return 0, pgerror.NotSupported("function %s", function)
}

// sequenceReadPrivileges are the privileges that allow currval and lastval. Any one of them is enough.
const sequenceReadPrivileges = privilege.Usage | privilege.Select

// lastVal implements lastval. It returns currval of the sequence that most recently generated a value in this
// session.
func (s *Session) lastVal() (int64, error) {
	v, ok := s.sequences[s.lastSequence]
	seq := s.catalog().Definitions[s.lastSequence]
	if !ok || seq == nil {
		return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "lastval is not yet defined in this session")
	}
	return v, s.checkSequencePrivilege(seq, sequenceReadPrivileges)
}

// setSequence implements setval. If taken (is_called) is true, the sequence continues after value. Otherwise its
// next result is value itself.
func (s *Session) setSequence(name string, value int64, taken bool) (int64, error) {
	seq, err := s.findSequence(name)
	if err != nil {
		return 0, err
	}
	if err := s.checkSequencePrivilege(seq, privilege.Update); err != nil {
		return 0, err
	}
	if err := s.checkSequenceWritable("setval", seq); err != nil {
		return 0, err
	}
	if limits := seq.Sequence; value < limits.Min || value > limits.Max {
		return 0, pgerror.New(pgerror.NumericValueOutOfRange, "setval: value %d is out of bounds for sequence \"%s\" (%d..%d)", value, seq.Name, limits.Min, limits.Max)
	}
	if err := s.guardSideEffect(); err != nil {
		return 0, err
	}
	err = s.backend.deps.Executor.RestartSequence(s.ctx, s.tx.txn, seq.OID, catalog.SequencePosition{Last: value, Called: taken})
	if err == nil && taken {
		s.setCurrval(seq.OID, value)
	}
	return value, err
}

// checkSequencePrivilege fails if the current role has none of the given privileges on a sequence, or if it is a
// temporary sequence of another session.
func (s *Session) checkSequencePrivilege(seq *catalog.Definition, any privilege.Set) error {
	if catalog.IsOtherTempSchema(s.currentCatalog().SchemaName(seq.Schema), s.temporary.schema) {
		return bind.OtherSessionTempError()
	}
	need := catalog.RequiredPrivilege{OID: seq.OID, Class: catalog.SequenceClass, Rights: any, Any: true}
	if s.actor().CheckPrivilege(&need) == nil {
		return nil
	}
	_ = s.backend.deps.Catalog.Refresh(s.ctx) // the privilege may have just been granted
	if s.actor().CheckPrivilege(&need) == nil {
		return nil
	}
	return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for sequence %s", seq.Name)
}

func (s *Session) checkSequenceWritable(function string, seq *catalog.Definition) error {
	if own := s.currentCatalog().Schema(s.temporary.schema); s.tx.readOnly && (own == nil || seq.Schema != own.ID) {
		return pgerror.New(pgerror.ReadOnlySQLTransaction, "cannot execute %s() in a read-only transaction", function)
	}
	return nil
}

// findSequence resolves a possibly qualified sequence name.
func (s *Session) findSequence(text string) (seq *catalog.Definition, err error) {
	snap, table := s.catalog(), ""
	err = s.resolveRelationUnchecked(text, func(n catalog.QualifiedName) bool {
		if seq = snap.Definition(n); seq == nil && snap.TablesByName[n] != nil {
			table = n.Name
		}
		return seq != nil || table != ""
	})
	if err == nil && table != "" {
		err = pgerror.New(pgerror.WrongObjectType, "\"%s\" is not a sequence", table)
	}
	return seq, err
}

// serialSequence implements pg_get_serial_sequence. An empty result stands for NULL.
func (s *Session) serialSequence(table, column string) (string, error) {
	snap, t := s.catalog(), (*catalog.Table)(nil)
	err := s.resolveRelation(table, func(n catalog.QualifiedName) bool {
		t = snap.TablesByName[n]
		return t != nil || systemTable(snap, n)
	})
	if err != nil || t == nil { // system tables have no sequences
		return "", err
	}
	i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.Name == column && !c.Dropped })
	if i < 0 {
		return "", pgerror.New(pgerror.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", column, t.Name)
	}
	for _, d := range snap.Sequences(t) {
		if d.Sequence.Owner.Column == i+1 {
			return expr.QuoteIdent(snap.SchemaName(d.Schema)) + "." + expr.QuoteIdent(d.Name), nil
		}
	}
	return "", nil
}

func systemTable(snap *catalog.Snapshot, n catalog.QualifiedName) bool {
	switch n.Schema {
	case catalog.ServerSchema:
		return plan.LookupVirtual(n.Name) != nil
	case catalog.CatalogSchema, catalog.InformationSchema:
		return pgcatalog.Lookup(snap.SchemaByID(n.Schema).Name, n.Name) != nil
	}
	return false
}

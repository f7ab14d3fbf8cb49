package planner

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// sequences implements the sequence functions for a session.
type sequences struct {
	backend  *Backend
	frame    *statementFrame
	tx       *transaction
	catalog  *catalogView
	identity *identity
	names    *nameResolver
	settings *sessionSettings
	advisory *advisoryLocks

	statementTxn *txn.Transaction // see SetStatementTxn
	values       sequenceValues
	// calls counts the calls of sequence functions for each sequence. Those of lastval have the key 0.
	calls map[object.OID]int
}

// sequenceValues holds the results of currval and lastval.
type sequenceValues struct {
	current map[object.OID]int64
	last    object.OID // the sequence that most recently generated a value
}

// restore replaces the remembered values. The zero value discards them.
func (sq *sequences) restore(v sequenceValues) { sq.values = v }

// note remembers a value that a sequence has generated, for currval and lastval.
func (sq *sequences) note(seq object.OID, value int64) {
	sq.values.last = seq
	sq.SetCurrval(seq, value)
}

// recordNextval remembers a result of nextval for currval and lastval.
//
// If the calling statement uses no table, the value is also recorded as a separate replay step. A transaction replay
// would skip that statement but repeat the others, whose calls of nextval would overwrite this value.
func (sq *sequences) recordNextval(seq object.OID, value int64) error {
	if sq.tx.txn == nil || sq.frame.inStep {
		sq.note(seq, value)
		return nil
	}
	return sq.tx.performAndRecord(func(*txn.Transaction) error {
		sq.note(seq, value)
		return nil
	})
}

// SetCurrval sets the value that currval returns for a sequence.
func (sq *sequences) SetCurrval(seq object.OID, value int64) {
	if sq.values.current == nil {
		sq.values.current = make(map[object.OID]int64)
	}
	sq.values.current[seq] = value
}

// Uses implements stmt.SessionSequences.
func (sq *sequences) Uses(seq object.OID) int { return sq.calls[seq] + sq.calls[0] }

// SetStatementTxn implements stmt.SessionSequences.
func (sq *sequences) SetStatementTxn(tx *txn.Transaction) { sq.statementTxn = tx }

// lockingTxn returns the transaction that locks a sequence for nextval or setval. It is nil for a standalone statement
// that holds no other locks.
func (sq *sequences) lockingTxn() *txn.Transaction {
	if sq.tx.txn != nil || sq.statementTxn == nil && (!sq.tx.outsideBlock() || sq.advisory.holdsAny()) {
		return sq.tx.ensure()
	}
	return sq.statementTxn
}

func (sq *sequences) countCall(seq object.OID) {
	if sq.calls == nil {
		sq.calls = make(map[object.OID]int)
	}
	sq.calls[seq]++
}

// call implements nextval, currval and lastval.
func (sq *sequences) call(function, name string) (int64, error) {
	if function != "nextval" {
		if err := sq.tx.replay.guardSideEffect(); err != nil { // a replay would draw different values than the client received
			return 0, err
		}
		sq.frame.effects.readSequences(sq.values)
	}
	if function == "lastval" {
		sq.countCall(0)
		return sq.lastVal()
	}
	seq, err := sq.find(name)
	if err != nil {
		return 0, err
	}
	sq.countCall(seq.OID)
	rights := privilege.Usage | privilege.Update
	if function == "currval" {
		rights = sequenceReadPrivileges
	}
	if err := sq.checkPrivilege(seq, rights); err != nil {
		return 0, err
	}
	switch function {
	case "nextval":
		if err := sq.checkWritable(function, seq); err != nil {
			return 0, err
		}
		v, err := sq.backend.deps.Executor.NextValue(sq.frame.ctx, sq.lockingTxn(), sq.settings.derived.execution, seq.OID)
		if err != nil {
			return 0, err
		}
		return v, sq.recordNextval(seq.OID, v)
	case "currval":
		v, ok := sq.values.current[seq.OID]
		if !ok {
			return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "currval of sequence \"%s\" is not yet defined in this session", seq.Name)
		}
		return v, nil
	}
	return 0, pgerror.NotSupported("function %s", function)
}

func (sq *sequences) find(name string) (*catalog.Definition, error) {
	return lookUpName(sq.catalog, func() (*catalog.Definition, error) { return sq.names.FindSequence(name) })
}

// sequenceReadPrivileges are the privileges that allow currval and lastval. Any one of them is enough.
const sequenceReadPrivileges = privilege.Usage | privilege.Select

// lastVal implements lastval. It returns currval of the sequence that most recently generated a value in this
// session.
func (sq *sequences) lastVal() (int64, error) {
	v, ok := sq.values.current[sq.values.last]
	seq := sq.names.snapshot().Definitions.Get(sq.values.last)
	if !ok || seq == nil {
		return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "lastval is not yet defined in this session")
	}
	return v, sq.checkPrivilege(seq, sequenceReadPrivileges)
}

// setVal implements setval. The taken argument is SQL's is_called. If it is true, the sequence continues after
// value. Otherwise the sequence's next result is value itself.
func (sq *sequences) setVal(name string, value int64, taken bool) (int64, error) {
	seq, err := sq.find(name)
	if err != nil {
		return 0, err
	}
	if err := sq.checkPrivilege(seq, privilege.Update); err != nil {
		return 0, err
	}
	if err := sq.checkWritable("setval", seq); err != nil {
		return 0, err
	}
	if limits := seq.Sequence; value < limits.Min || value > limits.Max {
		return 0, pgerror.New(pgerror.NumericValueOutOfRange, "setval: value %d is out of bounds for sequence \"%s\" (%d..%d)", value, seq.Name, limits.Min, limits.Max)
	}
	if err := sq.tx.replay.guardSideEffect(); err != nil {
		return 0, err
	}
	sq.countCall(seq.OID)
	err = sq.backend.deps.Executor.Transactions().RestartSequence(sq.frame.ctx, sq.lockingTxn(), sq.settings.derived.execution.LockTimeout, seq.OID, catalog.SequencePosition{Last: value, Called: taken})
	if err == nil && taken {
		sq.SetCurrval(seq.OID, value)
	}
	return value, err
}

// checkPrivilege fails if the current role has none of the given privileges on a sequence, or if it is a
// temporary sequence of another session.
func (sq *sequences) checkPrivilege(seq *catalog.Definition, any privilege.Set) error {
	if catalog.IsOtherTempSchema(sq.catalog.current().SchemaName(seq.Schema), sq.names.tempSchema) {
		return bind.OtherSessionTempError()
	}
	need := catalog.RequiredPrivilege{OID: seq.OID, Class: catalog.SequenceClass, Rights: any, Any: true}
	if sq.identity.actor().CheckPrivilege(&need) == nil {
		return nil
	}
	_ = sq.backend.deps.Catalog.Refresh(sq.frame.ctx) // the privilege may have just been granted
	if sq.identity.actor().CheckPrivilege(&need) == nil {
		return nil
	}
	return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for sequence %s", seq.Name)
}

// checkSchemaUsage fails if a sequence name is qualified with a schema on which the current role lacks USAGE.
func (sq *sequences) checkSchemaUsage(name string) error {
	if sq.names.source().CheckUsage(name) == nil {
		return nil
	}
	_ = sq.backend.deps.Catalog.Refresh(sq.frame.ctx) // the privilege may have just been granted
	return sq.names.source().CheckUsage(name)
}

func (sq *sequences) checkWritable(function string, seq *catalog.Definition) error {
	if own := sq.catalog.current().Schema(sq.names.tempSchema); sq.tx.modes.readOnly && (own == nil || seq.Schema != own.ID) {
		return pgerror.New(pgerror.ReadOnlySQLTransaction, "cannot execute %s() in a read-only transaction", function)
	}
	return nil
}

// serialSequence implements pg_get_serial_sequence. An empty result stands for NULL.
func (sq *sequences) serialSequence(table, column string) (string, error) {
	snap, t := sq.names.snapshot(), (*catalog.Table)(nil)
	err := sq.names.resolveRelation(table, func(n catalog.QualifiedName) bool {
		t = snap.TablesByName.Get(n)
		return t != nil || systemTable(snap, n)
	})
	if err != nil || t == nil { // system tables have no sequences
		return "", err
	}
	i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.HasName(column) })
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

// lastValue returns the last value that a sequence generated, or NULL if it has not generated any.
func (sq *sequences) lastValue(sequence object.OID) (datum.Datum, error) {
	p, err := sq.backend.deps.Executor.Transactions().SequencePosition(sq.frame.ctx, sq.tx.txn, sequence)
	if err != nil || !p.Called {
		return datum.Null, err
	}
	return datum.NewInt(p.Last), nil
}

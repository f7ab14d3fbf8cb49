package sessionobj

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
)

// Sequences implements the sequence functions for a session.
type Sequences struct {
	Executor *execute.Executor
	Frame    *sessionenv.Frame
	Tx       *txnblock.Block
	Catalog  *sessionenv.Catalog
	Identity *sessionenv.Identity
	Names    *sessionenv.Names
	Settings *sessionenv.Settings
	Advisory *AdvisoryLocks
	Run      stmt.SequenceRun

	statementTxn *txn.Transaction // see SetStatementTxn
	values       sessionenv.SequenceValues
	// calls counts the calls of sequence functions for each sequence. Those of lastval have the key 0.
	calls map[object.OID]int
}

// Restore replaces the remembered values. The zero value discards them.
func (sq *Sequences) Restore(v sessionenv.SequenceValues) { sq.values = v }

// Generated lists the remembered values, and ends with that of lastval.
func (sq *Sequences) Generated() (list []delegation.Generated) {
	for sequence, value := range sq.values.Current {
		list = append(list, delegation.Generated{Sequence: sequence, Value: value})
		if last := len(list) - 1; last > 0 && list[last-1].Sequence == sq.values.Last {
			list[last-1], list[last] = list[last], list[last-1]
		}
	}
	return list
}

// Note remembers a value that a sequence has generated, for currval and lastval.
func (sq *Sequences) Note(seq object.OID, value int64) {
	sq.values.Last = seq
	sq.SetCurrval(seq, value)
}

// recordNextval remembers a result of nextval for currval and lastval.
//
// If the calling statement uses no table, the value is also recorded as a separate replay step. A transaction replay
// would skip that statement but repeat the others, whose calls of nextval would overwrite this value.
func (sq *Sequences) recordNextval(seq object.OID, value int64) error {
	if sq.Tx.Txn == nil || sq.Frame.InStep {
		sq.Note(seq, value)
		return nil
	}
	return sq.Tx.PerformAndRecord(func(*txn.Transaction) error {
		sq.Note(seq, value)
		return nil
	})
}

// SetCurrval sets the value that currval returns for a sequence.
func (sq *Sequences) SetCurrval(seq object.OID, value int64) {
	if sq.values.Current == nil {
		sq.values.Current = make(map[object.OID]int64)
	}
	sq.values.Current[seq] = value
}

// Uses implements stmt.SessionSequences.
func (sq *Sequences) Uses(seq object.OID) int { return sq.calls[seq] + sq.calls[0] }

// SetStatementTxn implements stmt.SessionSequences.
func (sq *Sequences) SetStatementTxn(tx *txn.Transaction) { sq.statementTxn = tx }

// lockingTxn returns the transaction that locks a sequence for nextval or setval. It is nil for a standalone statement
// that holds no other locks.
func (sq *Sequences) lockingTxn() *txn.Transaction {
	needsSessionTxn := !sq.Tx.OutsideBlock() || sq.Advisory.HoldsAny()
	if sq.Tx.Txn != nil || sq.statementTxn == nil && needsSessionTxn {
		return sq.Tx.Ensure()
	}
	return sq.statementTxn
}

func (sq *Sequences) countCall(seq object.OID) {
	if sq.calls == nil {
		sq.calls = make(map[object.OID]int)
	}
	sq.calls[seq]++
}

// Call implements nextval, currval and lastval.
func (sq *Sequences) Call(function, name string) (int64, error) {
	if function != "nextval" {
		if err := sq.Tx.Replay.GuardSideEffect(); err != nil { // a replay would draw different values than the client received
			return 0, err
		}
		sq.Frame.Effects.ReadSequences(sq.values)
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
		v, err := sq.Executor.NextValue(sq.Frame.Ctx, sq.lockingTxn(), sq.Settings.Derived.Execution, seq)
		if err != nil {
			return 0, err
		}
		return v, sq.recordNextval(seq.OID, v)
	case "currval":
		v, ok := sq.values.Current[seq.OID]
		if !ok {
			return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "currval of sequence \"%s\" is not yet defined in this session", seq.Name)
		}
		return v, nil
	}
	return 0, pgerror.NotSupported("function %s", function)
}

func (sq *Sequences) find(name string) (*catalog.Definition, error) {
	return sessionenv.LookUpName(sq.Catalog, func() (*catalog.Definition, error) { return sq.Names.FindSequence(name) })
}

// sequenceReadPrivileges are the privileges that allow currval and lastval. Any one of them is enough.
const sequenceReadPrivileges = privilege.Usage | privilege.Select

// lastVal implements lastval. It returns currval of the sequence that most recently generated a value in this
// session.
func (sq *Sequences) lastVal() (int64, error) {
	v, ok := sq.values.Current[sq.values.Last]
	seq := sq.Names.Snapshot().Definitions.Get(sq.values.Last)
	if !ok || seq == nil {
		return 0, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "lastval is not yet defined in this session")
	}
	return v, sq.checkPrivilege(seq, sequenceReadPrivileges)
}

// SetVal implements setval. The taken argument is SQL's is_called. If it is true, the sequence continues after
// value. Otherwise the sequence's next result is value itself.
func (sq *Sequences) SetVal(name string, value int64, taken bool) (int64, error) {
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
	if err := sq.Tx.Replay.GuardSideEffect(); err != nil {
		return 0, err
	}
	sq.countCall(seq.OID)
	err = sq.Executor.Transactions().RestartSequence(sq.Frame.Ctx, sq.lockingTxn(), sq.Settings.Derived.Execution.LockTimeout, seq.OID, catalog.SequencePosition{Last: value, Called: taken})
	if err == nil && taken {
		sq.SetCurrval(seq.OID, value)
	}
	return value, err
}

// checkPrivilege fails if the current role has none of the given privileges on a sequence, or if it is a
// temporary sequence of another session.
func (sq *Sequences) checkPrivilege(seq *catalog.Definition, any privilege.Set) error {
	if catalog.IsOtherTempSchema(sq.Catalog.Current().SchemaName(seq.Schema), sq.Names.TempSchema) {
		return resolve.OtherSessionTempError()
	}
	need := catalog.RequiredPrivilege{OID: seq.OID, Class: catalog.SequenceClass, Rights: any, Any: true}
	if sq.Identity.Actor().CheckPrivilege(&need) == nil {
		return nil
	}
	_ = sq.Catalog.Node.Refresh(sq.Frame.Ctx) // the privilege may have just been granted
	if sq.Identity.Actor().CheckPrivilege(&need) == nil {
		return nil
	}
	return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for sequence %s", seq.Name)
}

// CheckSchemaUsage fails if a sequence name is qualified with a schema on which the current role lacks USAGE.
func (sq *Sequences) CheckSchemaUsage(name string) error {
	if sq.Names.Source().CheckUsage(name) == nil {
		return nil
	}
	_ = sq.Catalog.Node.Refresh(sq.Frame.Ctx) // the privilege may have just been granted
	return sq.Names.Source().CheckUsage(name)
}

func (sq *Sequences) checkWritable(function string, seq *catalog.Definition) error {
	if own := sq.Catalog.Current().Schema(sq.Names.TempSchema); sq.Tx.Modes.ReadOnly && (own == nil || seq.Schema != own.ID) {
		return pgerror.New(pgerror.ReadOnlySQLTransaction, "cannot execute %s() in a read-only transaction", function)
	}
	return nil
}

// SerialSequence implements pg_get_serial_sequence. An empty result stands for NULL.
func (sq *Sequences) SerialSequence(table, column string) (string, error) {
	snap, t := sq.Names.Snapshot(), (*catalog.Table)(nil)
	err := sq.Names.ResolveRelation(table, func(n catalog.QualifiedName) bool {
		t = snap.TablesByName.Get(n)
		return t != nil || sessionenv.SystemTable(snap, n)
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

// LastValue returns the last value that a sequence generated, or NULL if it has not generated any.
func (sq *Sequences) LastValue(sequence object.OID) (datum.Datum, error) {
	p, err := sq.Executor.Transactions().SequencePosition(sq.Frame.Ctx, sq.Tx.Txn, sequence)
	if err != nil || !p.Called {
		return datum.Null, err
	}
	return datum.NewInt(p.Last), nil
}

package plan

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// ModifyRows updates or deletes the objects that a query returns. It implements UPDATE ... FROM, DELETE ... USING,
// and statements that evaluate subqueries for each row. An object that the query returns several times is changed
// once.
type ModifyRows struct {
	Kind  command.WriteKind // command.Update or command.Delete
	Table *catalog.Table
	// Once makes it an error if the query returns an object several times, as MERGE requires.
	Once bool
	// Source returns rows that start with the new values of the table's columns. For a delete, only the key columns
	// have to be set.
	Source Stage
	// OldRow is the position in a Source row at which the old column values start, if the statement assigns primary
	// key columns or has BEFORE or INSTEAD OF triggers. Otherwise it is 0.
	OldRow int
	// Assigned lists the columns in the SET clause, for UPDATE OF. It is set only if the table has triggers.
	Assigned []int
	// Program has the same form as for INSERT ... ON CONFLICT DO UPDATE. Its Set copies the changed columns from
	// the new row.
	Program PushdownExpr
	// Checks are the row security checks and the check options of views. The coordinator evaluates them, so Program has none.
	Checks []command.RowCheck
	// TargetChecks are the row security checks for the existing rows that a MERGE changes. See CheckTarget.
	TargetChecks []TargetCheck
	// Serial lists the columns that get the next value of their sequence.
	Serial []int
	// Returning holds the RETURNING expressions, which refer to the Source row. It is nil if no rows are returned.
	Returning []expr.Expr
	// NewRevision is the position in a Source row at which Returning expects the revision of the updated row, or 0.
	NewRevision int
	// Domains has the domains that the new values have already. It is optional, and must be set before DecodeRules.
	Domains checked.Row
	// Subtables is set if the rows are in the subtables of Table. Each row is then written by the result of ForSubtable.
	Subtables *SubtableRows
	// Named is the table that the statement names, if Table is one of its subtables.
	Named *catalog.Table

	rules rowRules
}

// TargetCheck is a row security condition that Source has evaluated for an existing row.
type TargetCheck struct {
	Policy string // as in command.RowCheck
	Column int    // the position of the result in a Source row
}

// CheckTarget fails if a Source row does not pass TargetChecks.
func (m *ModifyRows) CheckTarget(row []datum.Datum) error {
	for _, c := range m.TargetChecks {
		if passes := row[c.Column]; !passes.IsNull() && passes.Bool() {
			continue
		}
		which := "policy"
		if c.Policy != "" {
			which += " \"" + c.Policy + "\""
		}
		return pgerror.New(pgerror.InsufficientPrivilege, "target row violates row-level security %s (USING expression) for table \"%s\"", which, m.Table.Name)
	}
	return nil
}

// DecodeRules decodes the table's generated columns and row constraints for NewRow. Call it once for each plan,
// with the statement's assignments.
func (m *ModifyRows) DecodeRules(snap *catalog.Snapshot, set []command.Assignment) (err error) {
	m.rules, err = rowRulesOf(snap, m.Table, catalog.UpdateEvent, m.Domains, set)
	return err
}

// ID returns the current id of the object that a Source row describes.
func (m *ModifyRows) ID(row []datum.Datum) (object.ID, error) { return IDOf(m.Table, row[m.OldRow:]) }

// NewID returns the id that the object will have after the update.
func (m *ModifyRows) NewID(row []datum.Datum) (object.ID, error) {
	if m.OldRow == 0 {
		return m.ID(row)
	}
	id, err := IDOf(m.Table, row)
	if err != nil {
		return "", err
	}
	return id, CheckKeyLength(id, m.Table.Name)
}

// Upsert updates the existing objects that an INSERT conflicts with, in the same way as an UPDATE. It has no
// Source; Insert.UpsertRow computes its rows.
type Upsert struct {
	ModifyRows
	// Assign and Where are the SET and WHERE clauses of DO UPDATE. They refer to the same row as
	// Insert.Program.Set.
	Assign []command.Assignment
	Where  expr.Expr
}

// UpsertRow computes the input row of n.Updates for a conflicting object. The was argument holds the existing
// object's columns and system columns, and excluded holds the columns of the row proposed for insertion. UpsertRow
// returns nil if the WHERE clause of DO UPDATE is not satisfied.
func (n *Insert) UpsertRow(env *expr.Env, was, excluded []datum.Datum) ([]datum.Datum, error) {
	outer := env.Row
	defer func() { env.Row = outer }()
	env.Row = slices.Concat(was, excluded)
	if err := command.CheckRowSecurity(n.Updates.Checks, true, env, cmp.Or(n.Named, n.Table).Name); err != nil {
		return nil, err
	}
	if f := n.Updates.Where; f != nil {
		if ok, _, err := expr.EvalBool(f, env); err != nil || !ok {
			return nil, err
		}
	}
	row := slices.Concat(was, was) // RETURNING xmax reads the system columns of the old row
	for _, s := range n.Updates.Assign {
		var err error
		if row[s.Column], err = s.Value.Eval(env); err != nil {
			return nil, err
		}
	}
	return row, nil
}

// IDOf returns the object id for a full row of t.
func IDOf(t *catalog.Table, row []datum.Datum) (object.ID, error) {
	var buf [8]datum.Datum
	key := buf[:0]
	for _, c := range t.PrimaryKey {
		key = append(key, row[c])
	}
	return KeyOf(t, key)
}

// CheckBeforeTriggers checks the domains of a Source row if triggers may see it. Call it before NewRow, even if none fires.
func (m *ModifyRows) CheckBeforeTriggers(env *expr.Env, row []datum.Datum) error {
	if m.Kind == command.Delete {
		return nil
	}
	outer := env.Row
	defer func() { env.Row = outer }()
	env.Row = row
	return m.rules.beforeTriggers.Test(env)
}

// NewRow checks and encodes the new row of an object.
func (m *ModifyRows) NewRow(env *expr.Env, row []datum.Datum) ([]byte, error) {
	if m.Kind == command.Delete {
		return nil, nil
	}
	outer := env.Row
	defer func() { env.Row = outer }()
	values := row[:len(m.Table.Columns):len(m.Table.Columns)]
	if err := generate(m.Table, m.rules.generated, env, values); err != nil {
		return nil, err
	}
	if err := command.CheckRowSecurity(m.Checks, false, env, cmp.Or(m.Named, m.Table).Name); err != nil {
		return nil, err
	}
	if err := m.rules.constraints.Test(env); err != nil {
		return nil, err
	}
	if err := command.CheckViewOptions(m.Checks, env, m.Table); err != nil {
		return nil, err
	}
	return command.AppendRow(env.Interrupt, nil, values)
}

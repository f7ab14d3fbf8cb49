package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
)

// ModifyRows updates or deletes the objects that a query finds: UPDATE ... FROM, DELETE ... USING,
// and what subqueries say of each row. An object that is found several times is changed once.
type ModifyRows struct {
	Kind  command.WriteKind // command.Update or command.Delete
	Table *catalog.Table
	// Once refuses an object that is found several times, as MERGE does.
	Once bool
	// Source gives rows that begin with the table's columns, as they are to be. Of a row that is
	// deleted the key may be there alone.
	Source Stage
	// OldRow is where a row of Source has the table's columns as they were, where the statement sets some of
	// the primary key; 0: objects keep their ids.
	OldRow int
	// Program is that of an INSERT ... ON CONFLICT DO UPDATE: Set takes the columns that change
	// from the new row.
	Program Program
	// Checks are what views demand of the new rows, where that takes queries for each row; else Program has them.
	Checks []command.RowCheck
	// Serial are columns that get the next value of their sequence.
	Serial []int
	// Returning are over the rows of Source; nil: no rows are returned.
	Returning []expr.Expr

	rules rowRules
}

// UseRules decodes what the table says of its rows, once for the plan.
func (m *ModifyRows) UseRules() (err error) {
	m.rules, err = rowRulesOf(m.Table)
	return err
}

// ID is the id of the object that a row of Source is of.
func (m *ModifyRows) ID(row []datum.Datum) (object.ID, error) { return IDOf(m.Table, row[m.OldRow:]) }

// NewID is the id that the object will have.
func (m *ModifyRows) NewID(row []datum.Datum) (object.ID, error) {
	if m.OldRow == 0 {
		return m.ID(row)
	}
	id, err := IDOf(m.Table, row)
	if err != nil {
		return "", err
	}
	return id, CheckKey(id, m.Table.Name)
}

// Upsert updates the objects that an INSERT has found in the way, as an UPDATE does. It has no Source: its rows are what
// Updated makes.
type Upsert struct {
	ModifyRows
	// Assign and Where are what DO UPDATE says. They are over the row that Insert.Program.Set is over.
	Assign []command.Assignment
	Where  expr.Expr
	// Visible are the conditions of the views that the statement writes through. The existing row must meet them.
	Visible []command.RowCheck
}

// Updated makes the row of Updates for an object that is there. was has its columns and its system columns, excluded the
// columns of the one that was to be created. It is nil where the WHERE of DO UPDATE leaves the object alone.
func (n *Insert) Updated(env *expr.Env, was, excluded []datum.Datum) ([]datum.Datum, error) {
	outer := env.Row
	defer func() { env.Row = outer }()
	env.Row = slices.Concat(was, excluded)
	if err := command.RefuseRow(n.Program.Checks, true, env, n.Table.Name); err != nil {
		return nil, err
	}
	if err := command.RefuseRow(n.Updates.Visible, true, env, n.Table.Name); err != nil {
		return nil, err
	}
	if f := n.Updates.Where; f != nil {
		if ok, _, err := expr.EvalBool(f, env); err != nil || !ok {
			return nil, err
		}
	}
	row := slices.Concat(was, was[:len(n.Table.Columns)])
	for _, s := range n.Updates.Assign {
		var err error
		if row[s.Column], err = s.Value.Eval(env); err != nil {
			return nil, err
		}
	}
	return row, nil
}

// IDOf is the id of the object that a row of a table is of.
func IDOf(t *catalog.Table, row []datum.Datum) (object.ID, error) {
	var room [8]datum.Datum
	key := room[:0]
	for _, c := range t.PrimaryKey {
		key = append(key, row[c])
	}
	return KeyOf(t, key)
}

// NewRow checks and encodes the new row of an object.
func (m *ModifyRows) NewRow(env *expr.Env, row []datum.Datum) ([]byte, error) {
	if m.Kind == command.Delete {
		return nil, nil
	}
	outer := env.Row
	defer func() { env.Row = outer }()
	values := row[:len(m.Table.Columns):len(m.Table.Columns)]
	if err := generate(m.rules.generated, env, values); err != nil {
		return nil, err
	}
	if err := m.rules.constraints.Test(env); err != nil {
		return nil, err
	}
	return command.AppendRow(env.Interrupt, nil, values)
}

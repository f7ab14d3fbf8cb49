package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// rowRules are what a table says of each of its rows, decoded once for a plan.
type rowRules struct {
	generated   []command.Assignment
	constraints command.RowConstraints
}

func rowRulesOf(t *catalog.Table) (r rowRules, err error) {
	if r.constraints, err = command.NewRowConstraints(t); err == nil {
		r.generated, err = generatedOf(t)
	}
	return r, err
}

// UseRules decodes what the table says of its rows, once for the plan; Build applies it.
func (n *Insert) UseRules() (err error) {
	n.newKeys = !slices.ContainsFunc(n.Rows, func(row []expr.Expr) bool {
		return !slices.ContainsFunc(n.Table.PrimaryKey, func(c int) bool { return expr.MakesNew(row[c]) })
	})
	n.rules, err = rowRulesOf(n.Table)
	return err
}

// NewKeys reports whether the rows have keys that no object can have had before.
func (n *Insert) NewKeys() bool { return n.newKeys }

// Build computes row i: serial values are filled in, NOT NULL and CHECK are
// checked. input is the source's row for INSERT ... SELECT (i is 0 then), nil
// otherwise. serial may be nil for a table without serial columns. values is nil,
// or the Values of an earlier row, which are overwritten; env.Row is used and restored.
//
// A column's default and its serial value are taken for each row anew, so that
// volatile defaults differ.
func (n *Insert) Build(env *expr.Env, i int, input, values []datum.Datum, serial Serial) (Created, error) {
	outer := env.Row
	defer func() { env.Row = outer }()
	env.Row = input
	if clear(values); values == nil {
		values = make([]datum.Datum, len(n.Table.Columns))
	}
	for c, x := range n.Rows[i] {
		var err error
		if x != nil {
			err = expr.EvalTo(&values[c], x, env)
		} else {
			values[c], err = n.serialValue(c, serial)
		}
		if err != nil {
			return Created{}, err
		}
	}
	if err := generate(n.rules.generated, env, values); err != nil {
		return Created{}, err
	}
	if err := command.RefuseRow(n.Security, false, env, n.Table.Name); err != nil {
		return Created{}, err
	}
	if err := n.rules.constraints.Test(env); err != nil {
		return Created{}, err
	}
	if err := command.RefuseInView(n.Security, env, n.Table); err != nil {
		return Created{}, err
	}
	var room [8]datum.Datum
	key, drawn := room[:0], false
	for _, c := range n.Table.PrimaryKey {
		key = append(key, values[c])
		drawn = drawn || n.Table.Columns[c].Serial && n.Rows[i][c] == nil
	}
	id, err := KeyOf(n.Table, key)
	if err == nil {
		err = CheckKey(id, n.Table.Name)
	}
	if err != nil {
		return Created{}, err
	}
	row, err := command.AppendRow(env.Interrupt, nil, values)
	return Created{ID: id, Row: row, Values: values, Serial: drawn}, err
}

// serialValue is the value of column c where the statement has no expression for it.
func (n *Insert) serialValue(c int, serial Serial) (datum.Datum, error) {
	col := &n.Table.Columns[c]
	if !col.Serial || col.Dropped || serial == nil {
		return datum.Null, nil
	}
	v, err := serial(c)
	if err != nil {
		return datum.Null, err
	}
	if lo, hi := intRange(col.Type); v < lo || v > hi {
		return datum.Null, pgerror.New(pgerror.NumericValueOutOfRange, "%s out of range", col.Type)
	}
	return datum.NewInt(v), nil
}

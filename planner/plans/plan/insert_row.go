package plan

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// rowRules holds a table's generated columns and row constraints, decoded once for each plan.
type rowRules struct {
	generated   []command.Assignment
	constraints command.RowConstraints
	// beforeTriggers has the constraints of domains if triggers see the new row before it is written. They may then rely
	// on the domains of its fields, and they check the values that they assign.
	beforeTriggers command.RowConstraints
}

// rowRulesOf decodes the rules for a write. known has the domains that the new values have already, and set has the
// assignments of an update.
func rowRulesOf(snap *catalog.Snapshot, t *catalog.Table, event catalog.TriggerEvents, known checked.Row, set []command.Assignment) (r rowRules, err error) {
	t = snap.ResolveDomains(t)
	if r.generated, err = generatedOf(t); err != nil {
		return r, err
	}
	triggers := t.IsView() || t.HasRowTriggers(catalog.BeforeTrigger, event)
	if event == catalog.UpdateEvent && !triggers {
		r.generated = slices.DeleteFunc(r.generated, func(g command.Assignment) bool { return dependsOnSettings(g) && !isAffected(g, set) })
	}
	if slices.ContainsFunc(t.Columns, func(c catalog.Column) bool { return c.Domain.CheckedOnce() || triggers && c.Domain != nil }) {
		early := &catalog.Table{OID: t.OID, Columns: make([]catalog.Column, len(t.Columns))}
		t = new(*t)
		t.Columns = slices.Clone(t.Columns)
		for i := range t.Columns {
			c := &t.Columns[i]
			if c.Generated != nil || c.Hidden || c.Dropped {
				continue
			}
			c.Domain = known.At(i).Remaining(c.Domain)
			if triggers {
				early.Columns[i] = catalog.Column{Name: c.Name, Type: c.Type, Domain: c.Domain}
				c.Domain = checked.OfColumn(c.Domain).Remaining(c.Domain)
			}
		}
		for _, g := range r.generated {
			keepsValue := event == catalog.UpdateEvent && !triggers && !expr.HasRoutine(g.Value) && !isAffected(g, set)
			if c := &t.Columns[g.Column]; keepsValue || c.Generated.HasDomain {
				c.Domain = checked.OfColumn(c.Domain).Remaining(c.Domain)
			}
		}
		if r.beforeTriggers, err = command.NewRowConstraints(early); err != nil {
			return r, err
		}
	}
	r.constraints, err = command.NewRowConstraints(t)
	return r, err
}

// isAffected reports whether set assigns a generated column or one of its inputs.
func isAffected(generated command.Assignment, set []command.Assignment) bool {
	return readsAny(generated.Value, set) || slices.ContainsFunc(set, func(s command.Assignment) bool { return s.Column == generated.Column })
}

// SkipUnaffectedRoutines makes a table rewrite call user-defined functions only for the generated columns and the
// constraints that the changed columns affect. Rewriting a row as it is must not depend on user code or on
// settings, nor check its domains again.
func SkipUnaffectedRoutines(rewrite Root, changed []command.Assignment) {
	switch r := rewrite.(type) {
	case *Insert:
		r.rules.skipUnaffectedRoutines(changed)
	case *ModifyRows:
		r.rules.skipUnaffectedRoutines(changed)
	}
}

func (r *rowRules) skipUnaffectedRoutines(changed []command.Assignment) {
	var generated []command.Assignment
	for _, g := range r.generated {
		affected := isAffected(g, changed)
		if affected {
			changed = append(slices.Clip(changed), g)
		}
		if affected || !expr.HasRoutine(g.Value) && !dependsOnSettings(g) {
			generated = append(generated, g)
		}
	}
	r.generated = generated
	unaffected := func(x expr.Expr) bool {
		_, isDomain := x.(*expr.Domain)
		return (isDomain || expr.HasRoutine(x)) && !readsAny(x, changed)
	}
	r.constraints.Omit(unaffected)
	r.beforeTriggers.Omit(unaffected)
}

// DecodeRules decodes the table's generated columns and row constraints for Build. Call it once for each plan.
func (n *Insert) DecodeRules(snap *catalog.Snapshot) (err error) {
	n.newKeys = !slices.ContainsFunc(n.Rows, func(row []expr.Expr) bool {
		return !slices.ContainsFunc(n.Table.PrimaryKey, func(c int) bool {
			return expr.GeneratesUniqueValue(row[c]) && (n.Table.Columns[c].Hidden || !n.Table.HasRowTriggers(catalog.BeforeTrigger, catalog.InsertEvent))
		})
	})
	n.rules, err = rowRulesOf(snap, n.Table, catalog.InsertEvent, n.Domains, nil)
	return err
}

// NewKeys reports whether all rows get freshly generated keys that no existing object can have.
func (n *Insert) NewKeys() bool { return n.newKeys }

// Build computes row i, fills in its serial values, and checks its NOT NULL and CHECK constraints.
//
// For INSERT ... SELECT, input is the source row and i is 0. Otherwise input is nil. The values argument is an
// optional buffer: pass the InsertedRow.Values of an earlier row to overwrite and reuse it. The serial callback may
// be nil if the table has no serial columns. Build uses env.Row and restores it.
//
// Defaults and serial values are evaluated separately for each row, so volatile defaults differ between rows.
func (n *Insert) Build(env *expr.Env, i int, input, values []datum.Datum, serial NextSerialFunc) (InsertedRow, error) {
	values, err := n.Values(env, i, input, values, serial)
	if err != nil {
		return InsertedRow{}, err
	}
	row, err := n.Complete(env, values)
	row.Serial = slices.ContainsFunc(n.Table.PrimaryKey, func(c int) bool { return n.Table.Columns[c].Serial && n.Rows[i][c] == nil })
	return row, err
}

// Values is the first half of Build. It returns the supplied values and the defaults, which triggers may then change.
func (n *Insert) Values(env *expr.Env, i int, input, values []datum.Datum, serial NextSerialFunc) ([]datum.Datum, error) {
	outer := env.Row
	defer func() { env.Row = outer }()
	env.Row = input
	if clear(values); values == nil {
		values = make([]datum.Datum, len(n.Table.Columns))
	}
	for c := range n.Rows[i] {
		if n.Order != nil {
			c = n.Order[c]
		}
		var err error
		if x := n.Rows[i][c]; x != nil {
			err = expr.EvalTo(&values[c], x, env)
		} else {
			values[c], err = n.serialValue(c, serial)
		}
		if err != nil {
			return nil, err
		}
	}
	env.Row = values
	return values, n.rules.beforeTriggers.Test(env)
}

// Complete is the second half of Build. It computes the generated columns in values, checks the row and encodes it. Call
// it again after changing a value. It uses env.Row and restores it.
func (n *Insert) Complete(env *expr.Env, values []datum.Datum) (InsertedRow, error) {
	outer := env.Row
	defer func() { env.Row = outer }()
	if err := generate(n.Table, n.rules.generated, env, values); err != nil {
		return InsertedRow{}, err
	}
	if err := command.CheckRowSecurity(n.Security, false, env, cmp.Or(n.Named, n.Table).Name); err != nil {
		return InsertedRow{}, err
	}
	if err := n.rules.constraints.Test(env); err != nil {
		return InsertedRow{}, err
	}
	if err := command.CheckViewOptions(n.Security, env, n.Table); err != nil {
		return InsertedRow{}, err
	}
	var buf [8]datum.Datum
	key := buf[:0]
	for _, c := range n.Table.PrimaryKey {
		key = append(key, values[c])
	}
	id, err := KeyOf(n.Table, key)
	if err == nil {
		err = CheckKeyLength(id, n.Table.Name)
	}
	if err != nil {
		return InsertedRow{}, err
	}
	row, err := command.AppendRow(env.Interrupt, nil, values)
	return InsertedRow{ID: id, Row: row, Values: values}, err
}

// Preview computes the row for a source row again, without side effects and without checking it. A column is NULL if its
// value is not repeatable or cannot be computed.
func (n *Insert) Preview(env *expr.Env, input []datum.Datum) []datum.Datum {
	outer := env.Row
	defer func() { env.Row = outer }()
	values := make([]datum.Datum, len(n.Table.Columns))
	compute := func(column int, x expr.Expr) {
		if x == nil || !IsRepeatable(x) {
			return
		}
		if v, err := x.Eval(env); err == nil {
			values[column] = v
		}
	}
	env.Row = input
	for c, x := range n.Rows[0] {
		compute(c, x)
	}
	env.Row = values
	for _, g := range n.rules.generated {
		compute(g.Column, g.Value)
	}
	return values
}

// IsRepeatable reports whether a statement can evaluate x again, with the same result and without running a user's code.
func IsRepeatable(x expr.Expr) bool {
	return !expr.HasRoutine(x) && expr.VolatilityOf(x) != expr.Volatile
}

// SerialPrivilege returns the privilege that a column's default needs because it calls nextval. ok is false if it needs none.
func SerialPrivilege(c *catalog.Column) (need catalog.RequiredPrivilege, ok bool) {
	need = catalog.RequiredPrivilege{OID: c.Sequence, Class: catalog.SequenceClass, Rights: privilege.Usage | privilege.Update, Any: true}
	return need, c.Serial && !c.Identity && c.Sequence != 0
}

// serialValue returns the value of column c if the statement has no expression for it: the next sequence value for
// a serial column, and otherwise NULL.
func (n *Insert) serialValue(c int, serial NextSerialFunc) (datum.Datum, error) {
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

package globalindex

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// HiddenConflict is the detail of an exclusion violation whose keys the client may not see.
const HiddenConflict = "Key conflicts with existing key."

// Exclusion compares rows by the operators of an exclusion constraint. It takes the values that Index.Entry returns.
type Exclusion struct {
	*Index
	conflict expr.Expr // over the keys of one row, followed by those of the other
	pair     []datum.Datum
}

// NewExclusion prepares the exclusion constraint x of t.
func NewExclusion(t *catalog.Table, x *catalog.Index) (*Exclusion, error) {
	n, err := New(t, x)
	if err != nil {
		return nil, err
	}
	e := &Exclusion{Index: n}
	e.conflict, err = e.compare(func(i int, t datum.Type) (a, b expr.Expr, _ error) {
		return expr.NewColumn(i, t, ""), expr.NewColumn(len(x.Keys)+i, t, ""), nil
	})
	return e, err
}

// guard returns the ID that the writer of a row locks. It depends only on the keys that are compared for equality, so rows that
// conflict have the same guard.
func (n *Index) guard(env *expr.Env, values []datum.Datum) (object.ID, error) {
	hash := uint64(0)
	for i := range n.Def.Keys {
		if n.Def.Keys[i].Excludes == "=" {
			hash = env.Hash(hash, values[i])
		}
	}
	if err := env.Spend(1); err != nil { // the hash may be incomplete
		return "", err
	}
	return plan.KeyOf(n.EntryTable, []datum.Datum{datum.NewInt(int64(hash))})
}

// compare returns the condition that each operator is true for the operands of its key.
func (e *Exclusion) compare(operands func(key int, t datum.Type) (a, b expr.Expr, _ error)) (expr.Expr, error) {
	terms := make([]expr.Expr, len(e.Def.Keys))
	for i, k := range e.Def.Keys {
		a, b, err := operands(i, k.Type)
		if err != nil {
			return nil, err
		}
		if terms[i], err = expr.NewOperator(k.Excludes, a, b); err != nil {
			return nil, err
		}
	}
	return expr.NewAnd(terms...)
}

// Conflict reports whether two different rows with these values would violate the constraint.
func (e *Exclusion) Conflict(env *expr.Env, a, b []datum.Datum) (bool, error) {
	outer := env.Row
	defer func() { env.Row = outer }()
	e.pair = append(append(e.pair[:0], a[:len(e.keys)]...), b[:len(e.keys)]...)
	env.Row = e.pair
	conflict, _, err := expr.EvalBool(e.conflict, env)
	return conflict, err
}

// Conditions returns the condition that a row of the table conflicts with one of count rows, whose keys are the parameters. The
// optimizer needs the form terms. The form filter evaluates the keys only within a partial constraint, because they may fail
// outside it.
func (e *Exclusion) Conditions(count int) (terms, filter expr.Expr, err error) {
	alternatives := make([]expr.Expr, count)
	for row := range alternatives {
		alternatives[row], err = e.compare(func(i int, t datum.Type) (key, param expr.Expr, err error) {
			key, err = expr.WithoutCollateClauses(e.keys[i])
			return key, expr.NewParam(row*len(e.keys)+i, t), err
		})
		if err != nil {
			return nil, nil, err
		}
	}
	conflict, err := expr.NewOr(alternatives...)
	if err != nil || e.where == nil {
		return conflict, conflict, err
	}
	where, err := expr.WithoutCollateClauses(e.where)
	if err != nil {
		return nil, nil, err
	}
	if filter, err = expr.NewCase(nil, []expr.When{{Cond: where, Then: conflict}}, expr.NewBool(false)); err != nil {
		return nil, nil, err
	}
	terms, err = expr.NewAnd(where, conflict)
	return terms, filter, err
}

// Violation returns the error for a written row that conflicts with an existing one. It omits the keys if the rows are in
// different placement groups, because the session may be confined to one of them.
func (e *Exclusion) Violation(written, existing []datum.Datum, f *datum.Format) *pgerror.Error {
	failed := command.ConstraintError(pgerror.ExclusionViolation, e.Table, e.Def.Name, "conflicting key value violates exclusion constraint %q", e.Def.Name)
	if failed.Detail = HiddenConflict; e.inSameGroup(written, existing) {
		failed.Detail = "Key " + e.format(written, f) + " conflicts with existing key " + e.format(existing, f) + "."
	}
	return failed
}

// BuildFailure is like Violation, for two rows that existed before the constraint.
func (e *Exclusion) BuildFailure(a, b []datum.Datum, f *datum.Format) *pgerror.Error {
	failed := command.ConstraintError(pgerror.ExclusionViolation, e.Table, e.Def.Name, "could not create exclusion constraint %q", e.Def.Name)
	failed.Detail = "Key " + e.format(a, f) + " conflicts with key " + e.format(b, f) + "."
	return failed
}

func (e *Exclusion) inSameGroup(a, b []datum.Datum) bool {
	start, columns := len(e.keys), e.Table.Placement.Group.Columns
	return slices.EqualFunc(a[start:][:columns], b[start:][:columns], datum.Equal)
}

func (e *Exclusion) format(values []datum.Datum, f *datum.Format) string {
	names, texts := make([]string, len(e.keys)), make([]string, len(e.keys))
	for i, k := range e.keys {
		names[i], texts[i] = expr.Format(k), datum.TextOf(values[i], k.Type(), f)
	}
	return "(" + strings.Join(names, ", ") + ")=(" + strings.Join(texts, ", ") + ")"
}

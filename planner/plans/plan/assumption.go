package plan

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Assumption is a condition on a statement's parameters that affects the choice of plan, such as $1 IS NULL in
// "$1 IS NULL OR code = $1".
//
// A generic plan is built without parameter values. It is correct for all values, and its assumptions are Undecided. A
// variant is built for certain values, and is correct for all values that give its assumptions the same outcomes.
type Assumption struct {
	Cond    expr.Expr // immutable; reads only the client's parameters
	Outcome Outcome
}

// Outcome is the value of a condition.
type Outcome byte

// The outcomes of a condition.
const (
	Undecided Outcome = iota // the parameters are not known, or evaluation fails
	IsTrue
	IsFalse
	IsNull
)

// maxAssumptionWork limits the work of evaluating assumptions, in the units of expr.Env.LimitWork.
const maxAssumptionWork = 1 << 20

// OutcomeOf evaluates a condition that could be an assumption.
func OutcomeOf(cond expr.Expr, params []datum.Datum) Outcome {
	return outcomeIn(assumptionEnv(params), cond)
}

func assumptionEnv(params []datum.Datum) *expr.Env {
	env := &expr.Env{Params: params}
	env.LimitWork(maxAssumptionWork)
	return env
}

func outcomeIn(env *expr.Env, cond expr.Expr) Outcome {
	switch v, err := cond.Eval(env); {
	case err != nil:
		return Undecided
	case v.IsNull():
		return IsNull
	case v.Bool():
		return IsTrue
	}
	return IsFalse
}

// VariantKey returns the outcomes of a generic plan's assumptions. Values with the same key usually share a variant.
func (p *Plan) VariantKey(params []datum.Datum, session SessionValues) string {
	env, key := assumptionEnv(params), make([]byte, len(p.Assumptions))
	for i, a := range p.Assumptions {
		key[i] = byte(outcomeIn(env, a.Cond))
	}
	for _, pruning := range p.Prunings {
		for _, t := range pruning.Tables(params, session) {
			key = binary.AppendUvarint(key, uint64(t.OID))
		}
		key = append(key, 0)
	}
	return string(key)
}

// HasVariants reports whether the plan to execute depends on the parameter values or the session.
func (p *Plan) HasVariants() bool { return len(p.Assumptions) > 0 || p.OnlySelectsVariant() }

// OnlySelectsVariant reports whether p is a generic plan that cannot be executed itself.
func (p *Plan) OnlySelectsVariant() bool { return len(p.Prunings) > 0 || p.NeedsValues }

// Suits reports whether the plan is correct for the given parameter values.
func (p *Plan) Suits(params []datum.Datum) bool {
	env := assumptionEnv(params)
	for _, a := range p.Assumptions {
		if a.Outcome != Undecided && outcomeIn(env, a.Cond) != a.Outcome {
			return false
		}
	}
	return true
}

package stmt

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/plan"
)

// ComputeHiddenParams evaluates the hidden parameters in order, because a subquery may use the earlier ones.
func (st *Statement) ComputeHiddenParams() error {
	if len(st.Plan.Hidden) == 0 {
		return nil
	}
	before := len(st.Env.Params)
	all := make([]datum.Datum, before+len(st.Plan.Hidden))
	copy(all, st.Env.Params)
	for i, h := range st.Plan.Hidden {
		if h.Expr == nil || h.Deferred {
			continue
		}
		st.Env.Params = all
		v, err := h.Expr.Eval(&st.Env)
		if err != nil {
			return err
		}
		if len(st.Plan.Subqueries) > 0 {
			all = slices.Clone(all) // partitions may still reference the previous slice
		}
		all[before+i] = v
	}
	st.Env.Params = all
	if made := st.Settings.Values; made != nil {
		st.Held.TakeOver(made) // the values live as long as the statement
	}
	return nil
}

// ComputeDeferredParams evaluates the parameters of p.Deferred.
func (st *Statement) ComputeDeferredParams(p *plan.PushdownExpr) error {
	if len(p.Deferred) == 0 {
		return nil
	}
	all := slices.Clone(st.Env.Params) // partitions may still reference the previous slice
	hidden := all[len(all)-len(st.Plan.Hidden):]
	for _, i := range p.Deferred {
		var err error
		if hidden[i], err = st.Plan.Hidden[i].Expr.Eval(&st.Env); err != nil {
			return err
		}
	}
	st.Env.Params = all
	return nil
}

// EvalContext returns the parameters, format and random seed that a pushed-down expression needs.
func (st *Statement) EvalContext(p *plan.PushdownExpr) command.EvalContext {
	c := command.EvalContext{Format: st.Settings.FormatText, OwnRevision: st.OwnRevision()}
	if p.UsesParams {
		c.Params = st.Env.Params
	}
	if p.Volatile {
		if st.seed == 0 {
			st.seed = st.rand() | 1
		}
		c.Seed = st.seed
		c.Reseed(0)
		st.seed += 2
	}
	return c
}

// OwnRevision returns the revision that the statement must show for the rows that its transaction writes. It is 0 if the
// statement does not need one.
func (st *Statement) OwnRevision() object.Revision {
	if st.Plan == nil || !st.Plan.ReadsXmin {
		return 0
	}
	return st.Tx.ChooseRevision()
}

// longEntryBytes is the length from which an entry's memory is charged separately from its row. An expression can
// compute a long key from a short row.
const longEntryBytes = 256

// IndexEntry calls n.Entry, and charges a long entry to the statement's memory. It is for callers that keep the
// entries of many rows.
func (st *Statement) IndexEntry(ctx context.Context, n *globalindex.Index, row []datum.Datum) (object.ID, []datum.Datum, error) {
	id, values, err := n.Entry(&st.Env, row)
	if err == nil && len(id) >= longEntryBytes {
		err = st.Held.Add(ctx, 2*int64(len(id)))
	}
	return id, values, err
}

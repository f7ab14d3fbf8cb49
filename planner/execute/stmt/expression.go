package stmt

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// EvalContext returns the parameters, format and random seed that a pushed-down expression of a read needs.
func (st *Statement) EvalContext(p *plan.PushdownExpr) (command.EvalContext, error) {
	return st.WriteContext(nil, p)
}

// WriteContext is EvalContext for a write to t, whose constraints and errors can also show the labels of enums.
func (st *Statement) WriteContext(t *catalog.Table, p *plan.PushdownExpr) (command.EvalContext, error) {
	c := command.EvalContext{Format: st.Settings.FormatText, OwnRevision: st.OwnRevision()}
	if p.UsesParams {
		var err error
		if c.Params, err = st.ParamsOf(p); err != nil {
			return c, err
		}
	}
	if st.labels.HasRenamedValues() {
		set := catalog.LabelSet{Catalog: st.labels}
		p.AddLabels(&set)
		for _, v := range c.Params {
			set.AddValue(v)
		}
		if t != nil {
			set.AddTable(t)
		}
		c.Format = set.Labels.AddTo(c.Format)
	}
	if p.Volatile {
		if st.seed == 0 {
			st.seed = st.rand() | 1
		}
		c.Seed = st.seed
		c.Reseed(0)
		st.seed += 2
	}
	return c, nil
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

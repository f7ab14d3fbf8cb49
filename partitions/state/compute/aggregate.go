package compute

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
)

// hashAggregator holds the GROUP BY groups of a read, indexed by their encoded keys and listed in order of first
// appearance.
type hashAggregator struct {
	prog    *DecodedPushdownExpr
	env     *expr.Env
	byKey   map[string]*aggregateGroup
	byInt   map[int64]*aggregateGroup // replaces byKey if the key is a single integer
	inOrder []*aggregateGroup
	bytes   int    // estimated memory use
	large   []bool // per aggregate: whether it has variable-length arguments, so its state may grow
	args    []datum.Datum
}

type aggregateGroup struct {
	key    []datum.Datum
	states []aggfn.Accumulator
	bytes  int // size of the aggregate states that may grow
}

const groupOverhead = 256

func newHashAggregator(p *DecodedPushdownExpr, env *expr.Env) *hashAggregator {
	g := &hashAggregator{prog: p, env: env, large: make([]bool, len(p.Aggregates))}
	for i, a := range p.Aggregates {
		g.large[i] = slices.ContainsFunc(a.Args, func(e expr.Expr) bool { return e.Type().Len() < 0 })
	}
	g.clear()
	return g
}

func (g *hashAggregator) clear() {
	g.byKey, g.byInt = make(map[string]*aggregateGroup), make(map[int64]*aggregateGroup)
	g.inOrder, g.bytes = nil, 0
	if len(g.prog.GroupBy) == 0 {
		g.add(nil, 0) // without GROUP BY there is one group, even for empty input
	}
}

// add creates a group and retains its key. encoded is the size of the encoded key.
func (g *hashAggregator) add(key []datum.Datum, encoded int) *aggregateGroup {
	n := &aggregateGroup{key: key, states: make([]aggfn.Accumulator, len(g.prog.Aggregates))}
	for i, a := range g.prog.Aggregates {
		n.states[i] = a.New(g.env)
		g.bytes += n.states[i].Size()
	}
	g.inOrder = append(g.inOrder, n)
	g.bytes += groupOverhead + 2*encoded + 64*len(key)
	return n
}

// find returns the group of Env.Row, creating it if necessary.
func (g *hashAggregator) find(w *Evaluator) (*aggregateGroup, error) {
	if len(g.prog.GroupBy) == 0 {
		return g.inOrder[0], nil
	}
	bytes, err := w.Evaluate(g.prog.GroupBy)
	if err != nil {
		return nil, err
	}
	if len(w.Values) == 1 && w.Values[0].Kind() == datum.KindInt {
		n := g.byInt[w.Values[0].Int()]
		if n == nil {
			n = g.add([]datum.Datum{w.Values[0]}, 0)
			g.byInt[w.Values[0].Int()] = n
		}
		return n, nil
	}
	key, err := w.Encode(bytes)
	if err != nil {
		return nil, err
	}
	var n *aggregateGroup
	if len(key) <= maxMapKeyBytes {
		n = g.byKey[string(key)]
	}
	if n == nil {
		if err := w.Env.ChargeCopies(2, bytes); err != nil { // one copy for the values and one for the map key
			return nil, err
		}
		own := make([]datum.Datum, len(w.Values))
		for i, v := range w.Values {
			if own[i], err = v.Clone(g.env); err != nil {
				return nil, err
			}
		}
		if n = g.add(own, len(key)); len(key) <= maxMapKeyBytes {
			g.byKey[string(key)] = n
		}
	}
	return n, nil
}

// addToGroup adds the object in Env.Row to its group.
func (g *ResultBuilder) addToGroup() error {
	n, err := g.aggregator.find(g.evaluator)
	if err != nil {
		return err
	}
	bytes, asked := 0, n.bytes
	for i, a := range g.prog.Aggregates {
		if g.aggregator.args, err = a.Step(n.states[i], &g.evaluator.Env, g.aggregator.args); err != nil {
			return err
		}
		if g.aggregator.large[i] {
			bytes += n.states[i].Size()
		}
		if bytes-asked > maxRetainedOutBytes { // many states may each have grown a little
			if err := g.evaluator.reserve(int64(bytes - asked)); err != nil {
				return err
			}
			asked = bytes
		}
	}
	g.aggregator.bytes += bytes - n.bytes
	n.bytes = bytes
	if g.aggregator.bytes <= g.workMemBytes {
		return nil
	}
	if err := g.sendGroups(); err != nil {
		return err
	}
	g.aggregator.clear()
	return g.full()
}

// Count adds n objects at once to a read that computes only count(*).
func (g *ResultBuilder) Count(n int64) error {
	for _, s := range g.aggregator.inOrder[0].states {
		if err := s.Merge([]datum.Datum{datum.NewInt(n)}); err != nil {
			return err
		}
	}
	return nil
}

// sendGroups emits each group with its current partial aggregate states.
func (g *ResultBuilder) sendGroups() error {
	w := g.evaluator
	for _, n := range g.aggregator.inOrder {
		if err := w.Env.Spend(RowWork * int64(1+len(n.states))); err != nil {
			return err
		}
		w.Values = append(w.Values[:0], n.key...)
		for _, s := range n.states {
			var err error
			if w.Values, err = s.AppendPartial(w.Values); err != nil {
				return err
			}
		}
		row, err := w.Encode(datum.TupleBytes(w.Values))
		if err != nil {
			return err
		}
		g.Send(w.copyResultRow(row))
	}
	return nil
}

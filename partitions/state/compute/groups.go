package compute

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
)

// hashAggregator holds the GROUP BY groups of a read, indexed by their encoded keys and listed in order of first
// appearance.
type groups struct {
	prog    *Program
	env     *expr.Env
	byKey   map[string]*group
	byInt   map[int64]*group // replaces byKey if the key is a single integer
	inOrder []*group
	bytes   int    // estimated memory use
	large   []bool // per aggregate: whether it has variable-length arguments, so its state may grow
	args    []datum.Datum
}

type group struct {
	key    []datum.Datum
	states []expr.Accumulator
	bytes  int // size of the aggregate states that may grow
}

const groupOverhead = 256

func newGroups(p *Program, env *expr.Env) *groups {
	g := &groups{prog: p, env: env, large: make([]bool, len(p.Aggregates))}
	for i, a := range p.Aggregates {
		g.large[i] = slices.ContainsFunc(a.Args, func(e expr.Expr) bool { return e.Type().Len() < 0 })
	}
	g.clear()
	return g
}

func (g *groups) clear() {
	g.byKey, g.byInt = make(map[string]*group), make(map[int64]*group)
	g.inOrder, g.bytes = nil, 0
	if len(g.prog.GroupBy) == 0 {
		g.add(nil, 0) // without GROUP BY there is one group, even for empty input
	}
}

// add creates a group and retains its key. encoded is the size of the encoded key.
func (g *groups) add(key []datum.Datum, encoded int) *group {
	n := &group{key: key, states: make([]expr.Accumulator, len(g.prog.Aggregates))}
	for i, a := range g.prog.Aggregates {
		n.states[i] = a.New(g.env)
		g.bytes += n.states[i].Size()
	}
	g.inOrder = append(g.inOrder, n)
	g.bytes += groupOverhead + 2*encoded + 64*len(key)
	return n
}

// find returns the group of Env.Row, creating it if necessary.
func (g *groups) find(w *Worker) (*group, error) {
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
	var n *group
	if len(key) <= maxKey {
		n = g.byKey[string(key)]
	}
	if n == nil {
		if err := w.Env.Copies(2, bytes); err != nil { // one copy for the values and one for the map key
			return nil, err
		}
		own := make([]datum.Datum, len(w.Values))
		for i, v := range w.Values {
			if own[i], err = v.Clone(g.env); err != nil {
				return nil, err
			}
		}
		if n = g.add(own, len(key)); len(key) <= maxKey {
			g.byKey[string(key)] = n
		}
	}
	return n, nil
}

// addToGroup adds the object in Env.Row to its group.
func (g *Gatherer) addToGroup() error {
	n, err := g.groups.find(g.worker)
	if err != nil {
		return err
	}
	bytes, asked := 0, n.bytes
	for i, a := range g.prog.Aggregates {
		if g.groups.args, err = a.Step(n.states[i], &g.worker.Env, g.groups.args); err != nil {
			return err
		}
		if g.groups.large[i] {
			bytes += n.states[i].Size()
		}
		if bytes-asked > keptOut { // many states may each have grown a little
			if err := g.worker.reserve(int64(bytes - asked)); err != nil {
				return err
			}
			asked = bytes
		}
	}
	g.groups.bytes += bytes - n.bytes
	n.bytes = bytes
	if g.groups.bytes <= g.bound {
		return nil
	}
	if err := g.sendGroups(); err != nil {
		return err
	}
	g.groups.clear()
	return g.full()
}

// Count adds n objects at once to a read that computes only count(*).
func (g *Gatherer) Count(n int64) error {
	for _, s := range g.groups.inOrder[0].states {
		if err := s.Merge([]datum.Datum{datum.NewInt(n)}); err != nil {
			return err
		}
	}
	return nil
}

// sendGroups emits each group with its current partial aggregate states.
func (g *Gatherer) sendGroups() error {
	w := g.worker
	for _, n := range g.groups.inOrder {
		if err := w.Env.Spend(RowWork * int64(1+len(n.states))); err != nil {
			return err
		}
		w.Values = append(w.Values[:0], n.key...)
		for _, s := range n.states {
			w.Values = s.AppendPartial(w.Values)
		}
		row, err := w.Encode(datum.TupleBytes(w.Values))
		if err != nil {
			return err
		}
		g.Send(w.keep(row))
	}
	return nil
}

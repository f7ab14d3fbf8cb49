package main

import (
	"encoding/json"
	"fmt"
)

// maxTries limits the number of runs in one minimisation.
const maxTries = 600

// minimise shrinks a plan for as long as it still fails. It removes clients, transactions, operations and faults,
// and makes the network more reliable. A removed client or fault leaves an empty element in the plan, so that the
// remaining ones keep their indexes and behave as before.
func minimise(p *plan, fails func(*plan) bool) *plan {
	tries := 0
	attempt := func(change func(q *plan) bool) bool {
		q := p.copy()
		if tries >= maxTries || !change(q) {
			return false
		}
		tries++
		if !fails(q) {
			return false
		}
		p = q
		return true
	}
	for smaller := true; smaller && tries < maxTries; {
		smaller = false
		for _, change := range p.reductions() {
			smaller = attempt(change) || smaller
		}
	}
	return p
}

func (p *plan) copy() *plan {
	text, err := json.Marshal(p)
	q := new(plan)
	if err == nil {
		err = json.Unmarshal(text, q)
	}
	if err != nil { // a plan is always representable as JSON
		panic(err)
	}
	return q
}

// reductions returns functions that each shrink a plan in one way, the largest reductions first. Each function
// reports whether it changed the plan.
func (p *plan) reductions() []func(q *plan) bool {
	var list []func(q *plan) bool
	add := func(change func(q *plan) bool) { list = append(list, change) }
	zero := func(field func(q *plan) *float64) {
		add(func(q *plan) bool {
			f := field(q)
			was := *f
			*f = 0
			return was != 0
		})
	}
	for c := range p.Clients {
		add(func(q *plan) bool {
			n := len(q.Clients[c].Transactions)
			q.Clients[c].Transactions = nil
			return n > 0
		})
	}
	for f := range p.Faults {
		add(func(q *plan) bool {
			was := q.Faults[f].Kind
			q.Faults[f] = fault{Kind: faultNone}
			return was != faultNone
		})
	}
	zero(func(q *plan) *float64 { return &q.Loss })
	zero(func(q *plan) *float64 { return &q.Duplication })
	zero(func(q *plan) *float64 { return &q.Slow })
	zero(func(q *plan) *float64 { return &q.CoordinatorCrash })
	zero(func(q *plan) *float64 { return &q.Locked })
	add(func(q *plan) bool {
		was := q.Checkpoints
		q.Checkpoints = false
		return was
	})
	for c := range p.Clients {
		for t := len(p.Clients[c].Transactions) - 1; t >= 0; t-- {
			add(func(q *plan) bool {
				list := q.Clients[c].Transactions
				if t >= len(list) {
					return false
				}
				q.Clients[c].Transactions = append(list[:t:t], list[t+1:]...)
				return true
			})
		}
	}
	for c := range p.Clients {
		for t := range p.Clients[c].Transactions {
			for o := len(p.Clients[c].Transactions[t].Ops) - 1; o >= 0; o-- {
				add(func(q *plan) bool {
					if t >= len(q.Clients[c].Transactions) {
						return false
					}
					ops := q.Clients[c].Transactions[t].Ops
					if o >= len(ops) || len(ops) == 1 {
						return false
					}
					q.Clients[c].Transactions[t].Ops = append(ops[:o:o], ops[o+1:]...)
					return true
				})
			}
		}
	}
	return list
}

// validate rejects a plan that refers to nodes, partitions or keys that do not exist.
func (p *plan) validate() error {
	if p.Partitions < 1 || p.SlotSplits < 0 || p.Partitions+p.SlotSplits > 64 || p.Nodes < 2 || p.Nodes > 64 {
		return fmt.Errorf("invalid plan size: %d partitions on %d nodes", p.Partitions, p.Nodes)
	}
	if p.Related < 0 || p.Related > 0 && p.Related+numRelatedKeys > len(p.Keys) {
		return fmt.Errorf("related keys starting at %d do not fit into %d keys", p.Related, len(p.Keys))
	}
	if p.Following < 0 || p.Following > 0 && p.Following+numFollowingKeys > len(p.Keys) {
		return fmt.Errorf("following rows starting at %d do not fit into %d keys", p.Following, len(p.Keys))
	}
	for i := range p.Clients {
		if n := p.Clients[i].Node; n < 0 || n >= p.Nodes {
			return fmt.Errorf("client %d is on node %d of %d", i, n, p.Nodes)
		}
		for _, t := range p.Clients[i].Transactions {
			if len(t.Ops) == 0 {
				return fmt.Errorf("client %d has a transaction without operations", i)
			}
			for _, o := range t.Ops {
				if (t.Way == wayWriteCopies || t.Way == wayReadCopy) && (!p.Reference || o.Key >= referenceKeys) {
					return fmt.Errorf("client %d: invalid operation %+v on the reference table", i, o)
				}
				if o.Key < 0 || o.Key >= len(p.Keys) || o.To < 0 || o.To > p.Partitions+p.SlotSplits || o.Label < 0 || o.Label >= labels || t.Way == wayRelated && p.Related == 0 ||
					t.Way == wayFollowing && (p.Following == 0 || o.Key < p.Following) {
					return fmt.Errorf("client %d: invalid operation %+v", i, o)
				}
			}
		}
	}
	for _, f := range p.Faults {
		bound := p.Nodes
		if f.Kind == faultElection || f.Kind == faultInstall || f.Kind == faultSplit {
			bound = p.Partitions + 1
		}
		if f.A < 0 || f.A >= bound || f.At < 0 || f.For < 0 || f.Kind == faultSplit && f.A == 0 {
			return fmt.Errorf("invalid fault %+v", f)
		}
	}
	return nil
}

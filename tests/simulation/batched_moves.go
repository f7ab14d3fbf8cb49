package main

import (
	"math/rand/v2"
	"slices"
)

// addBatchedGroupMoves sometimes makes a placement policy move several placement groups at once, as rebalancing does,
// while clients write to them. The groups have different sizes, so a batch can mix those that move in one step with
// those that are copied.
func (p *plan) addBatchedGroupMoves() {
	r := rand.New(rand.NewPCG(p.Seed, 0xba7c))
	if p.Group == 0 || p.Partitions < 2 || r.IntN(2) == 0 {
		return
	}
	const groups = 3
	static := r.IntN(2) == 0
	for len(p.Keys) <= (groups-1)*placementGroupRows {
		p.Keys = append(p.Keys, keyPlan{Static: static, Permanent: true})
	}
	for i := range p.Clients {
		c := &p.Clients[i]
		move := transactionPlan{Way: wayMove, ByPolicy: true, Pause: r.Int64N(8000)}
		write := transactionPlan{Way: waySession}
		to := 1 + r.IntN(p.Partitions)
		for _, g := range r.Perm(groups) {
			k := min(g*placementGroupRows+r.IntN(placementGroupRows), len(p.Keys)-1)
			move.Ops = append(move.Ops, opPlan{Do: doMove, Key: k, To: to})
			op := p.op(r, waySession, k)
			if p.Related > 0 && k >= p.Related && k < p.Related+numRelatedKeys { // a plain write would break the constraints
				op.Do = doRead
			}
			write.Ops = append(write.Ops, op)
		}
		for _, t := range []transactionPlan{move, write} {
			c.Transactions = slices.Insert(c.Transactions, r.IntN(len(c.Transactions)+1), t)
		}
	}
}

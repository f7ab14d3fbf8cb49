package checker

// splitTransactions replaces each node n with a node 2n for the transaction's snapshot, and a later node 2n+1 for its commit.
// An anti-dependency orders the reader's snapshot before the writer's commit. Any other dependency orders a commit before a
// snapshot. The history satisfies snapshot isolation if this graph has no cycle (A. Cerone and A. Gotsman, Analysing Snapshot
// Isolation, PODC 2016).
func (g *graph) splitTransactions() {
	const snapshot, commit = 0, 1
	original := *g
	*g = graph{transactions: 2 * g.transactions, nodes: 2 * g.nodes, split: true}
	connect := func(e edge, from, to int32) {
		e.from, e.to = 2*e.from+from, 2*e.to+to
		g.add(e)
	}
	for n := range original.transactions {
		connect(edge{from: n, to: n, kind: auxiliaryEdge}, snapshot, commit)
	}
	for _, e := range original.edges {
		switch e.kind {
		case auxiliaryEdge: // it continues an edge of either kind
			connect(e, snapshot, snapshot)
			connect(e, commit, commit)
		case rw, rwTime:
			connect(e, snapshot, commit)
		default:
			connect(e, commit, snapshot)
		}
	}
}

// transactionOf returns the index in History.Transactions for a node that is not auxiliary.
func (g *graph) transactionOf(node int32) int {
	if g.split {
		node /= 2
	}
	return int(node)
}

// betweenTransactions converts a cycle of nodes to a cycle of transactions.
func (g *graph) betweenTransactions(cycle []dependency) (converted []dependency) {
	for _, d := range cycle {
		if d.from, d.to = int32(g.transactionOf(d.from)), int32(g.transactionOf(d.to)); d.from != d.to {
			converted = append(converted, d)
		}
	}
	return converted
}

package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// accessValue fills in the keyAccess from one transaction's operations on a single value, and checks that those
// operations are consistent with each other.
func (c *analysis) accessValue(k int32, a *keyAccess, operations []Operation, order []int) {
	known := false
	var value int64
	var absent bool
	for _, j := range order {
		o := &operations[j]
		if o.Kind == Write {
			a.writes = append(a.writes, o.Value)
			known, value, absent = true, o.Value, false
			continue
		}
		if !known {
			known, value, absent = true, o.Value, o.Absent
			a.external, a.value, a.absent = true, o.Value, o.Absent
			if absent {
				a.value, value = 0, 0
			}
			continue
		}
		if absent != o.Absent || !absent && value != o.Value {
			c.reportAnomaly("internal", []int{int(a.transaction)},
				fmt.Sprintf("  T%d: %s contradicts the transaction's earlier read or write\n", a.transaction, o))
		}
	}
	if a.external && !a.absent {
		c.markRead(a.transaction, k, a.value)
	}
}

// version is one value of a key, together with its writer and its readers.
type version struct {
	value   int64
	writer  int32 // -1 for the initial version, in which the key has no value
	readers []int32
	next    []int32 // transactions that read this version and wrote the next
	// firstCompletion is the earliest completion time among the writer and the readers, and lastInvocation is their
	// latest invocation time.
	firstCompletion, lastInvocation int64
}

// addValueEdges adds the dependency edges for a key that holds a single value.
func (c *analysis) addValueEdges(k int32) {
	versions := c.versions(k)
	for i := range versions {
		v := &versions[i]
		if v.writer >= 0 {
			for _, r := range v.readers {
				c.graph.add(edge{from: v.writer, to: r, kind: wr, key: k, a: v.value})
			}
		} else {
			for j := range versions[1:] {
				v.next = append(v.next, versions[1+j].writer)
			}
		}
		if len(v.next) == 0 || v.writer < 0 && len(v.readers) == 0 {
			continue
		}
		over := c.graph.auxiliary()
		c.addEdgesFromVersion(k, v, over, ww, rw)
		for _, t := range v.next {
			c.graph.add(edge{from: over, to: t, kind: auxiliaryEdge, key: k, b: c.lastWrite(k, t)})
		}
	}
	if c.options.Level == StrictSerializable {
		c.orderByTime(k, versions)
	}
}

// addEdgesFromVersion adds an edge from the writer of version v, and from each of its readers, to the given node.
// The last two arguments are the edge kinds to use for the writer and for the readers.
func (c *analysis) addEdgesFromVersion(k int32, v *version, to int32, writer, reader edgeKinds) {
	if v.writer >= 0 {
		c.graph.add(edge{from: v.writer, to: to, kind: writer, key: k, a: v.value})
	}
	for _, r := range v.readers {
		c.graph.add(edge{from: r, to: to, kind: reader, key: k, a: v.value, absent: v.writer < 0})
	}
}

// versions returns the versions of a key. The first is the initial version, in which the key has no value.
func (c *analysis) versions(k int32) []version {
	accesses := c.keys[k].accesses
	versions := []version{{writer: -1, firstCompletion: math.MaxInt64, lastInvocation: math.MinInt64}}
	of := make(map[int64]int)
	touch := func(v *version, i int32) {
		t := &c.history.Transactions[i]
		v.lastInvocation = max(v.lastInvocation, t.Invoke)
		if t.Outcome == Committed {
			v.firstCompletion = min(v.firstCompletion, t.Complete)
		}
	}
	for i := range accesses {
		a := &accesses[i]
		if n := len(a.writes); n > 0 {
			v := version{value: a.writes[n-1], writer: a.transaction, firstCompletion: math.MaxInt64, lastInvocation: math.MinInt64}
			touch(&v, a.transaction)
			of[v.value] = len(versions)
			versions = append(versions, v)
		}
	}
	for i := range accesses {
		a := &accesses[i]
		if !a.external {
			continue
		}
		n, found := 0, a.absent
		if !a.absent {
			n, found = of[a.value]
		}
		if !found { // never written, or written by a failed transaction, or intermediate
			if w, last, visible := c.writerOf(k, a.value); visible && !last && w != a.transaction {
				c.reportIntermediateRead(a.transaction, w, k, a.value)
				c.graph.add(edge{from: w, to: a.transaction, kind: wr, key: k, a: a.value})
			}
			continue
		}
		v := &versions[n]
		v.readers = append(v.readers, a.transaction)
		touch(v, a.transaction)
		if len(a.writes) > 0 && v.writer >= 0 {
			v.next = append(v.next, a.transaction)
		}
	}
	return versions
}

// lastWrite returns the last value that a transaction wrote to a key.
func (c *analysis) lastWrite(k, transaction int32) int64 {
	for _, o := range slices.Backward(c.history.Transactions[transaction].Operations) {
		if o.Kind == Write && c.index[o.Key] == k {
			return o.Value
		}
	}
	return 0
}

// maxOverlaps limits how many versions that overlap a given version in time get their own edge to it in orderByTime.
// Only an invalid history exceeds the limit, and the edges within the limit are enough to show its anomaly.
const maxOverlaps = 256

// orderByTime adds edges for the version order that real time implies. One version precedes another if a writer or
// reader of the first completed before a writer or reader of the second began.
//
// To keep the number of edges linear, orderByTime sorts the versions by firstCompletion and builds a chain of
// auxiliary nodes. The i-th node of the chain stands for all versions up to the i-th, so one edge from it orders all
// of them before a later version.
func (c *analysis) orderByTime(k int32, versions []version) {
	order := make([]*version, 0, len(versions))
	for i := range versions {
		if versions[i].firstCompletion < math.MaxInt64 {
			order = append(order, &versions[i])
		}
	}
	slices.SortStableFunc(order, func(a, b *version) int { return cmp.Compare(a.firstCompletion, b.firstCompletion) })
	position := make(map[*version]int, len(order))
	own, chain := make([]int32, len(order)), make([]int32, len(order))
	for i, v := range order {
		position[v] = i
		own[i], chain[i] = c.graph.auxiliary(), c.graph.auxiliary()
		c.addEdgesFromVersion(k, v, own[i], wwTime, rwTime)
		c.graph.add(edge{from: own[i], to: chain[i], kind: auxiliaryEdge, key: k})
		if i > 0 {
			c.graph.add(edge{from: chain[i-1], to: chain[i], kind: auxiliaryEdge, key: k})
		}
	}
	for i := range versions {
		v := &versions[i]
		if v.writer < 0 {
			continue
		}
		upto, _ := slices.BinarySearchFunc(order, v.lastInvocation, func(a *version, at int64) int { return cmp.Compare(a.firstCompletion, at) })
		link := func(from int32) {
			c.graph.add(edge{from: from, to: v.writer, kind: auxiliaryEdge, key: k, b: v.value})
		}
		at, timed := position[v]
		if !timed || at >= upto {
			if upto > 0 {
				link(chain[upto-1])
			}
			continue
		}
		if at > 0 {
			link(chain[at-1])
		}
		for j := at + 1; j < min(upto, at+1+maxOverlaps); j++ {
			link(own[j])
		}
	}
}

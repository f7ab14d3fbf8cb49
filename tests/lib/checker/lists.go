package checker

import (
	"fmt"
	"slices"
)

// accessList fills in the keyAccess from one transaction's operations on a list, and checks that those operations
// are consistent with each other.
func (c *analysis) accessList(k int32, a *keyAccess, operations []Operation, order []int) {
	var base []int64
	for _, j := range order {
		o := &operations[j]
		if o.Kind == Append {
			a.writes = append(a.writes, o.Value)
			continue
		}
		n := len(o.Values) - len(a.writes)
		switch {
		case n < 0 || !slices.Equal(o.Values[n:], a.writes):
			c.reportAnomaly("internal", []int{int(a.transaction)},
				fmt.Sprintf("  T%d read %s without its own appends\n", a.transaction, c.keys[k].name))
		case !a.external:
			a.external = true
			base = o.Values[:n]
		case c.options.Level == ReadCommitted:
			c.mergeListRead(a.transaction, k, o.Values[:n])
		case !slices.Equal(base, o.Values[:n]):
			c.reportAnomaly("internal", []int{int(a.transaction)},
				fmt.Sprintf("  T%d read %s twice, and another transaction changed it in between\n", a.transaction, c.keys[k].name))
		}
	}
	if a.external {
		a.length = len(base)
		a.external = c.mergeListRead(a.transaction, k, base)
	}
}

// mergeListRead compares a list with the longest list read so far, and keeps the longer one. It returns false if
// neither is a prefix of the other or if the list has a duplicate.
func (c *analysis) mergeListRead(reader, k int32, list []int64) bool {
	key := &c.keys[k]
	n := min(len(list), len(key.longest))
	if !slices.Equal(list[:n], key.longest[:n]) {
		c.reportAnomaly("incompatible orders", []int{int(reader), int(key.longestBy)},
			fmt.Sprintf("  %s was %s for T%d and %s for T%d\n", key.name, listText(list), reader, listText(key.longest), key.longestBy))
		return false
	}
	if len(list) == n {
		return true
	}
	for i := n; i < len(list); i++ {
		if key.written[list[i]].seen && slices.Contains(list[:i], list[i]) {
			c.reportAnomaly("duplicate", []int{int(reader)}, fmt.Sprintf("  T%d read %d in %s twice\n", reader, list[i], key.name))
			return false
		}
		c.markRead(reader, k, list[i])
	}
	key.longest, key.longestBy = list, reader
	return true
}

// addListEdges adds the dependency edges for a key that holds a list.
func (c *analysis) addListEdges(k int32) {
	key := &c.keys[k]
	// next[i] is the first position at or after i whose value was written by a transaction in the graph.
	// previous[i] is the last such position before i. Both are -1 if there is none.
	n := len(key.longest)
	next, previous := make([]int, n+1), make([]int, n+1)
	next[n], previous[0] = -1, -1
	for i := n - 1; i >= 0; i-- {
		next[i] = next[i+1]
		if _, _, found := c.writerOf(k, key.longest[i]); found {
			next[i] = i
		}
	}
	for i := range n {
		previous[i+1] = previous[i]
		if next[i] == i {
			previous[i+1] = i
		}
	}
	for i := next[0]; i >= 0; i = next[i+1] {
		if after := next[i+1]; after >= 0 {
			c.listEdge(k, ww, key.longest[i], key.longest[after])
		}
	}
	unseen := c.unreadAppends(k)
	end := int32(-1) // auxiliary node for the appends after the longest list
	if len(unseen) > 0 {
		end = c.graph.auxiliary()
		for _, v := range unseen {
			w, _, _ := c.writerOf(k, v)
			c.graph.add(edge{from: end, to: w, kind: auxiliaryEdge, key: k, b: v})
		}
		if last := previous[n]; last >= 0 {
			for _, v := range unseen {
				c.listEdge(k, ww, key.longest[last], v)
			}
		}
	}
	for i := range key.accesses {
		if a := &key.accesses[i]; a.external {
			c.addListReaderEdges(k, a, next, previous, end)
		}
	}
}

// unreadAppends returns, for each visible transaction, the first value that it appended to the list and that was
// never read.
func (c *analysis) unreadAppends(k int32) []int64 {
	var values []int64
	for i := range c.keys[k].accesses {
		for _, v := range c.keys[k].accesses[i].writes {
			if !c.keys[k].written[v].seen {
				values = append(values, v)
				break
			}
		}
	}
	return values
}

func (c *analysis) listEdge(k int32, kind edgeKinds, a, b int64) {
	from, _, _ := c.writerOf(k, a)
	to, _, _ := c.writerOf(k, b)
	c.graph.add(edge{from: from, to: to, kind: kind, key: k, a: a, b: b})
}

// addListReaderEdges adds the wr and rw edges of a transaction that read a list.
func (c *analysis) addListReaderEdges(k int32, a *keyAccess, next, previous []int, end int32) {
	longest := c.keys[k].longest
	if p := previous[a.length]; p >= 0 {
		writer, last, _ := c.writerOf(k, longest[p])
		if writer != a.transaction {
			c.graph.add(edge{from: writer, to: a.transaction, kind: wr, key: k, a: longest[p]})
			if !last {
				c.reportIntermediateRead(a.transaction, writer, k, longest[p])
			}
		}
	}
	switch p := next[a.length]; {
	case p >= 0:
		writer, _, _ := c.writerOf(k, longest[p])
		c.graph.add(edge{from: a.transaction, to: writer, kind: rw, key: k, b: longest[p]})
	case end >= 0:
		c.graph.add(edge{from: a.transaction, to: end, kind: rw, key: k})
	}
}

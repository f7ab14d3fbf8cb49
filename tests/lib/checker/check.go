package checker

import (
	"cmp"
	"fmt"
	"slices"
)

// Check searches a history for anomalies.
func Check(h *History, options Options) *Report {
	if options.Limit <= 0 {
		options.Limit = 8
	}
	c := &analysis{history: h, options: options, report: &Report{}, index: make(map[string]int32)}
	if !c.indexWrites() {
		return c.report
	}
	c.observe()
	c.graph.nodes = int32(len(h.Transactions))
	c.graph.transactions = c.graph.nodes
	for k := range c.keys {
		if c.keys[k].lists {
			c.addListEdges(int32(k))
		} else {
			c.addValueEdges(int32(k))
		}
	}
	if options.Level != ReadCommitted {
		c.lostUpdates()
	}
	if options.Level == StrictSerializable || options.Level == SnapshotIsolation {
		c.addRealTimeEdges()
	}
	for _, v := range c.visible {
		if v {
			c.report.Visible++
		}
	}
	c.report.Edges = len(c.graph.edges)
	c.cycles()
	return c.report
}

// analysis holds the state of one call to Check.
type analysis struct {
	history *History
	options Options
	report  *Report

	index map[string]int32 // maps a key name to its position in keys
	keys  []keyHistory
	// visible marks the transactions that took effect. These are the committed transactions, and those with an
	// unknown outcome whose writes were read.
	visible []bool
	queue   []int32 // visible transactions, in the order in which they are summarised
	graph   graph
}

// keyHistory collects the reads and writes of one key.
type keyHistory struct {
	name    string
	lists   bool
	written map[int64]writeInfo // keyed by the written value
	// longest is the longest list that was read, and longestBy is the transaction that read it.
	longest   []int64
	longestBy int32
	accesses  []keyAccess // one per visible transaction that used the key
}

// writeInfo describes the write of one value.
type writeInfo struct {
	transaction int32
	seen        bool // some transaction read the value
	last        bool // this was the transaction's last write to the key
}

// keyAccess summarises the operations of one visible transaction on one key.
type keyAccess struct {
	transaction int32
	// external is true if the transaction read a state of the key that it had not written itself. For a single
	// value, the absent and value fields describe that state. For a list, the length field does.
	external, absent bool
	value            int64
	length           int
	// writes holds the values that the transaction wrote, in order.
	writes []int64
}

// indexWrites numbers the keys and records the writer of each value. It reports whether the history is well formed.
func (c *analysis) indexWrites() bool {
	for i := range c.history.Transactions {
		t := &c.history.Transactions[i]
		if t.Outcome != Unknown && t.Complete < t.Invoke {
			c.malformed(i, "it completed before it was invoked")
		}
		for j := range t.Operations {
			if why := c.indexOperation(int32(i), &t.Operations[j]); why != "" {
				c.malformed(i, why)
			}
		}
	}
	return c.report.OK()
}

func (c *analysis) malformed(i int, why string) {
	c.reportAnomaly("malformed", []int{i}, "  "+why+"\n")
}

// indexOperation indexes one operation. It returns a description of the problem if the operation is malformed, and
// "" otherwise.
func (c *analysis) indexOperation(i int32, o *Operation) string {
	lists := o.Kind == Append || o.Kind == List
	n, known := c.index[o.Key]
	if !known {
		n = int32(len(c.keys))
		c.index[o.Key] = n
		c.keys = append(c.keys, keyHistory{name: o.Key, lists: lists, written: make(map[int64]writeInfo), longestBy: -1})
	}
	k := &c.keys[n]
	if o.Kind > Read || lists != k.lists {
		return fmt.Sprintf("%s: the key is used both as a list and as a single value", o)
	}
	if o.Kind == List || o.Kind == Read {
		return ""
	}
	if w, twice := k.written[o.Value]; twice {
		return fmt.Sprintf("%s: T%d writes the same value", o, w.transaction)
	}
	k.written[o.Value] = writeInfo{transaction: i}
	return ""
}

// reportAnomaly adds an anomaly to the report. When the report is printed, the listed transactions appear before the
// anomaly's text.
func (c *analysis) reportAnomaly(name string, transactions []int, text string) {
	c.anomaly(Anomaly{Name: name, Transactions: transactions, Text: text})
}

func (c *analysis) anomaly(a Anomaly) {
	c.report.Total++
	if len(c.report.Anomalies) < c.options.Limit {
		a.Text = c.describe(a.Transactions) + a.Text
		c.report.Anomalies = append(c.report.Anomalies, a)
	}
}

func (c *analysis) describe(transactions []int) string {
	text := ""
	for _, i := range transactions {
		text += fmt.Sprintf("  T%d: %s\n", i, &c.history.Transactions[i])
	}
	return text
}

// observe determines which transactions took effect and summarises their operations.
func (c *analysis) observe() {
	c.visible = make([]bool, len(c.history.Transactions))
	for i := range c.history.Transactions {
		if c.history.Transactions[i].Outcome == Committed {
			c.visible[i] = true
			c.queue = append(c.queue, int32(i))
		}
	}
	for n := 0; n < len(c.queue); n++ {
		c.summarise(c.queue[n])
	}
}

// summarise builds a keyAccess for each key that transaction i used.
func (c *analysis) summarise(i int32) {
	operations := c.history.Transactions[i].Operations
	keys := make([]int32, len(operations))
	order := make([]int, len(operations))
	for j := range operations {
		keys[j], order[j] = c.index[operations[j].Key], j
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(keys[a], keys[b]), cmp.Compare(a, b))
	})
	for from := 0; from < len(order); {
		k, to := keys[order[from]], from+1
		for to < len(order) && keys[order[to]] == k {
			to++
		}
		a := keyAccess{transaction: i}
		if c.keys[k].lists {
			c.accessList(k, &a, operations, order[from:to])
		} else {
			c.accessValue(k, &a, operations, order[from:to])
		}
		for n, v := range a.writes {
			w := c.keys[k].written[v]
			w.last = n == len(a.writes)-1
			c.keys[k].written[v] = w
		}
		c.keys[k].accesses = append(c.keys[k].accesses, a)
		from = to
	}
}

// markRead records that a transaction read a value. It reports an anomaly if the value was never written or its
// writer failed. If the writer's outcome is unknown, the read proves that the writer took effect, so markRead marks
// the writer as visible.
func (c *analysis) markRead(reader, k int32, value int64) {
	w, found := c.keys[k].written[value]
	if !found {
		c.reportAnomaly("unwritten value", []int{int(reader)},
			fmt.Sprintf("  T%d read %d in %s, which was never written\n", reader, value, c.keys[k].name))
		return
	}
	if w.seen {
		return
	}
	w.seen = true
	c.keys[k].written[value] = w
	switch c.history.Transactions[w.transaction].Outcome {
	case Failed:
		c.reportAnomaly("G1a", []int{int(reader), int(w.transaction)},
			fmt.Sprintf("  T%d read %d in %s, which T%d wrote, and T%d failed\n", reader, value, c.keys[k].name, w.transaction, w.transaction))
	case Unknown:
		if !c.visible[w.transaction] {
			c.visible[w.transaction] = true
			c.queue = append(c.queue, w.transaction)
		}
	}
}

// writerOf returns the transaction that wrote a value to key k, and whether that was its last write to the key.
// found is false if the writer is not in the graph.
func (c *analysis) writerOf(k int32, value int64) (node int32, last, found bool) {
	w, found := c.keys[k].written[value]
	return w.transaction, w.last, found && c.visible[w.transaction]
}

// reportIntermediateRead reports a read of a value that the writing transaction later overwrote (G1b).
func (c *analysis) reportIntermediateRead(reader, writer, k int32, value int64) {
	c.reportAnomaly("G1b", []int{int(reader), int(writer)},
		fmt.Sprintf("  T%d read %s in an intermediate state of T%d: it saw %d but not the later writes\n", reader, c.keys[k].name, writer, value))
}

// lostUpdates reports pairs of transactions that read the same version of a key and then both wrote the key.
func (c *analysis) lostUpdates() {
	type version struct {
		value  int64
		length int
		absent bool
	}
	for k := range c.keys {
		first := make(map[version]int32)
		for i := range c.keys[k].accesses {
			a := &c.keys[k].accesses[i]
			if !a.external || len(a.writes) == 0 {
				continue
			}
			v := version{a.value, a.length, a.absent}
			if other, twice := first[v]; twice {
				c.reportAnomaly("lost update", []int{int(other), int(a.transaction)},
					fmt.Sprintf("  T%d and T%d have read the same version of %s, and both have changed it\n", other, a.transaction, c.keys[k].name))
				continue
			}
			first[v] = a.transaction
		}
	}
}

package checker

import (
	"fmt"
	"strings"
)

// Level is the isolation level that a history is checked against.
type Level uint8

// The supported isolation levels.
const (
	StrictSerializable Level = iota // serializable in an order consistent with real time
	Serializable
	// ReadCommitted forbids G0, G1a, G1b and G1c: writes are consistently ordered, and reads return only committed
	// data. It allows the anomalies caused by rows that change between statements: non-repeatable reads, lost
	// updates, and cycles with anti-dependencies (G-single, G2). Use it only with lists, because the version order
	// of single values cannot be inferred at this level.
	ReadCommitted
	// SnapshotIsolation allows only the cycles that have two consecutive anti-dependencies, such as write skew. A snapshot
	// must include the transactions that completed before its own was invoked. Use it only with lists.
	SnapshotIsolation
)

// Options configures Check. The zero value checks strict serializability.
type Options struct {
	Level Level
	// Limit is the maximum number of anomalies to report. The default is 8.
	Limit int
}

// Anomaly is one violation of the isolation level.
type Anomaly struct {
	// Name is the kind of anomaly: "G0", "G1a", "G1b", "G1c", "G-single", "G2", "lost update", "incompatible
	// orders", "internal", "duplicate", "unwritten value" or "malformed".
	Name string
	// ByTime is true if the anomaly depends on the real-time order of the transactions.
	ByTime bool
	// Transactions holds indexes into History.Transactions. For a cycle, each transaction precedes the next, and
	// the last precedes the first.
	Transactions []int
	// Text is a multi-line explanation.
	Text string
}

// Report is the result of Check.
type Report struct {
	Anomalies []Anomaly
	// Total is the number of anomalies found, including those beyond Options.Limit. Only one cycle is counted for
	// each strongly connected component of the graph.
	Total int
	// Visible is the number of transactions that took effect, and Edges is the number of edges in the dependency
	// graph.
	Visible, Edges int
}

// OK reports whether the history has no anomalies.
func (r *Report) OK() bool { return r.Total == 0 }

// Has reports whether an anomaly of that name was reported.
func (r *Report) Has(name string) bool {
	for i := range r.Anomalies {
		if r.Anomalies[i].Name == name {
			return true
		}
	}
	return false
}

// String explains all anomalies.
func (r *Report) String() string {
	if r.OK() {
		return fmt.Sprintf("no anomalies: %d transactions took effect, %d dependencies", r.Visible, r.Edges)
	}
	var b strings.Builder
	for i := range r.Anomalies {
		a := &r.Anomalies[i]
		b.WriteString(a.Title())
		b.WriteString(":\n")
		b.WriteString(a.Text)
	}
	if n := r.Total - len(r.Anomalies); n > 0 {
		fmt.Fprintf(&b, "and %d more\n", n)
	}
	return b.String()
}

// Title returns the anomaly's name, followed by "by time" if ByTime is set.
func (a *Anomaly) Title() string {
	if a.ByTime {
		return a.Name + " by time"
	}
	return a.Name
}

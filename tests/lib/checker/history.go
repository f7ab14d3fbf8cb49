package checker

import (
	"fmt"
	"strings"
)

// History holds the transactions that clients ran and the results that they observed. The order of the transactions
// does not matter.
type History struct {
	Transactions []Transaction `json:"transactions"`
}

// Transaction records the operations and the outcome of one transaction.
type Transaction struct {
	Process int `json:"process"` // identifies the client
	// Invoke and Complete are times on a common clock, in any unit. Invoke must be taken before the transaction can
	// have any effect, and Complete after the client has learned the outcome. Complete is ignored if the outcome is
	// Unknown.
	Invoke     int64       `json:"invoke"`
	Complete   int64       `json:"complete"`
	Outcome    Outcome     `json:"outcome"`
	Operations []Operation `json:"operations"`
	// Note is printed with the transaction. It does not affect the check.
	Note string `json:"note,omitempty"`
}

// Outcome is the result of a transaction as known to its client.
type Outcome uint8

// The possible outcomes of a transaction.
const (
	Committed Outcome = iota
	Failed            // the transaction had no effect and never will
	Unknown
)

// Kind is the type of an Operation.
type Kind uint8

// The kinds of Operation.
const (
	Append Kind = iota // appends Value to the list at Key
	List               // reads the list at Key
	Write              // writes Value to Key
	Read               // reads the value of Key
)

// Operation is one step of a transaction.
type Operation struct {
	Kind  Kind   `json:"kind"`
	Key   string `json:"key"`
	Value int64  `json:"value,omitempty"` // the value that was appended, written or read
	// Absent is true if a Read found no value.
	Absent bool `json:"absent,omitempty"`
	// Values is the result of a List.
	Values []int64 `json:"values,omitempty"`
}

// String returns the name of the outcome.
func (o Outcome) String() string {
	switch o {
	case Committed:
		return "committed"
	case Failed:
		return "failed"
	}
	return "unknown"
}

// String returns the name of the kind.
func (k Kind) String() string {
	names := [...]string{"append", "list", "write", "read"}
	if int(k) < len(names) {
		return names[k]
	}
	return "unknown"
}

// String describes the operation.
func (o Operation) String() string {
	switch o.Kind {
	case Append:
		return fmt.Sprintf("append %d to %s", o.Value, o.Key)
	case List:
		return fmt.Sprintf("list %s = %s", o.Key, listText(o.Values))
	case Write:
		return fmt.Sprintf("write %s = %d", o.Key, o.Value)
	}
	if o.Absent {
		return fmt.Sprintf("read %s = nothing", o.Key)
	}
	return fmt.Sprintf("read %s = %d", o.Key, o.Value)
}

// String describes the transaction in one line.
func (t *Transaction) String() string {
	var b strings.Builder
	if t.Outcome == Unknown {
		fmt.Fprintf(&b, "process %d, from %d on, unknown:", t.Process, t.Invoke)
	} else {
		fmt.Fprintf(&b, "process %d, %d to %d, %s:", t.Process, t.Invoke, t.Complete, t.Outcome)
	}
	for i, o := range t.Operations {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteByte(' ')
		b.WriteString(o.String())
	}
	if t.Note != "" {
		fmt.Fprintf(&b, " (%s)", t.Note)
	}
	return b.String()
}

// maxPrinted is the maximum number of list elements that are printed.
const maxPrinted = 40

func listText(values []int64) string {
	if n := len(values) - maxPrinted; n > 0 {
		return fmt.Sprintf("[%d more ..., %s", n, strings.TrimPrefix(fmt.Sprint(values[n:]), "["))
	}
	return fmt.Sprint(values)
}

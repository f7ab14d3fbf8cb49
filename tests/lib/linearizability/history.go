package linearizability

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// History holds the operations that clients ran and their results. The zero value is an empty history. It is safe
// for concurrent use.
type History struct {
	mu  sync.Mutex // guards ops
	ops []porcupine.Operation
}

// Add records an operation with its call and return times in nanoseconds. A write with an unknown outcome may take
// effect at any later time, and a read with an unknown outcome is ignored. Do not add operations that the server
// rejected.
func (h *History) Add(client int, in Input, out Output, called, returned int64) {
	if out.Unknown {
		if in.Kind == Read {
			return
		}
		returned = math.MaxInt64
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: in, Output: out, Call: called, Return: returned})
}

// Check checks whether the history of each row is linearizable, giving up after limit. If a row is not
// linearizable, text shows a minimal counterexample.
func (h *History) Check(limit time.Duration) (result porcupine.CheckResult, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	result, info := porcupine.CheckOperationsVerbose(model, h.ops, limit)
	if result != porcupine.Illegal {
		return result, ""
	}
	text = minimalCounterexample(h.ops)
	file := filepath.Join(os.TempDir(), fmt.Sprintf("ssmr-register-%d.html", os.Getpid()))
	if err := porcupine.VisualizePath(model, info, file); err == nil {
		text += "\nvisualization: " + file
	}
	return result, text
}

// minimalCounterexample finds a row that is not linearizable and returns the shortest prefix of its history that
// shows the violation. It omits all reads that the violation does not depend on.
func minimalCounterexample(ops []porcupine.Operation) string {
	for _, part := range model.Partition(ops) {
		if linearizable(part) {
			continue
		}
		ends := make([]int64, 0, len(part))
		for _, op := range part {
			ends = append(ends, op.Return)
		}
		slices.Sort(ends)
		at, _ := slices.BinarySearchFunc(ends, false, func(end int64, _ bool) int {
			if linearizable(upTo(part, end)) {
				return -1
			}
			return 1
		})
		part = upTo(part, ends[min(at, len(ends)-1)])
		for i := len(part) - 1; i >= 0; i-- {
			if part[i].Input.(Input).Kind != Read {
				continue
			}
			if without := slices.Delete(slices.Clone(part), i, i+1); !linearizable(without) {
				part = without
			}
		}
		return formatOperations(part)
	}
	return ""
}

// formatOperations prints one operation per line. If there are many, it prints only the last ones.
func formatOperations(ops []porcupine.Operation) string {
	slices.SortFunc(ops, func(a, b porcupine.Operation) int { return int(min(max(a.Call-b.Call, -1), 1)) })
	var lines []string
	const shown = 14
	if n := len(ops) - shown; n > 0 {
		lines = append(lines, fmt.Sprintf("(%d earlier operations)", n))
		ops = ops[n:]
	}
	seconds := func(t int64) string { return fmt.Sprintf("%.6fs", float64(t)/1e9) }
	for _, op := range ops {
		until := "on"
		if op.Return < math.MaxInt64 {
			until = "to " + seconds(op.Return)
		}
		lines = append(lines, fmt.Sprintf("client %d, from %s %s: %s", op.ClientId, seconds(op.Call), until, op.Input.(Input).Describe(op.Output.(Output))))
	}
	return strings.Join(lines, "\n")
}

func linearizable(ops []porcupine.Operation) bool {
	return porcupine.CheckOperationsTimeout(model, ops, 5*time.Second) != porcupine.Illegal
}

// upTo returns the prefix of a history up to the given end time. Writes that have not returned by then get an
// unknown outcome, and reads that have not returned are dropped.
func upTo(ops []porcupine.Operation, end int64) []porcupine.Operation {
	var out []porcupine.Operation
	for _, op := range ops {
		switch {
		case op.Call > end:
			continue
		case op.Return > end:
			if op.Input.(Input).Kind == Read {
				continue
			}
			op.Return, op.Output = math.MaxInt64, Output{Unknown: true}
		}
		out = append(out, op)
	}
	return out
}

package main

import (
	"fmt"
	"io"
	"strings"
	"sync"
)

// violation describes a broken invariant.
type violation struct {
	where string // the workload, node or table concerned
	what  string // one-line summary
	text  string // minimal multi-line explanation
}

// maxViolations is the number of violations that a verdict keeps for each workload, node or table. Further
// violations are only counted.
const maxViolations = 5

// verdict collects a run's violations and any reasons why the run is inconclusive.
type verdict struct {
	mu           sync.Mutex // guards the fields below
	violations   []violation
	counts       map[string]int // keyed by violation.where
	total        int
	inconclusive []string
}

func (v *verdict) add(found ...violation) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.counts == nil {
		v.counts = make(map[string]int)
	}
	v.total += len(found)
	for _, f := range found {
		if v.counts[f.where]++; v.counts[f.where] <= maxViolations {
			v.violations = append(v.violations, f)
		}
	}
}

// addf adds a violation that has only a one-line summary.
func (v *verdict) addf(where, format string, args ...any) {
	v.add(violation{where: where, what: fmt.Sprintf(format, args...)})
}

// markInconclusive records a reason why the run is inconclusive.
func (v *verdict) markInconclusive(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.inconclusive = append(v.inconclusive, fmt.Sprintf(format, args...))
}

// Exit codes.
const (
	exitOK           = 0
	exitViolation    = 1
	exitInconclusive = 2
)

// code returns the exit code for the verdict.
func (v *verdict) code() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.total > 0:
		return exitViolation
	case len(v.inconclusive) > 0:
		return exitInconclusive
	}
	return exitOK
}

// print writes the violations and the final verdict to w.
func (v *verdict) print(w io.Writer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, f := range v.violations {
		fmt.Fprintf(w, "VIOLATION (%s): %s\n", f.where, f.what)
		for l := range strings.Lines(f.text) {
			fmt.Fprintf(w, "    %s\n", strings.TrimRight(l, "\n"))
		}
	}
	if n := v.total - len(v.violations); n > 0 {
		fmt.Fprintf(w, "and %d more violations\n", n)
	}
	for _, d := range v.inconclusive {
		fmt.Fprintf(w, "inconclusive: %s\n", d)
	}
	if v.total == 0 && len(v.inconclusive) == 0 {
		fmt.Fprintln(w, "verdict: no violation")
	} else {
		fmt.Fprintf(w, "verdict: %d violations\n", v.total)
	}
}

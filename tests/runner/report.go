package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	module       = "github.com/ssmr/ssmr/"
	timeoutPanic = "panic: test timed out"
)

// report collects the results of concurrent jobs.
type report struct {
	strict bool // whether a skipped test that allowedSkips does not list is a failure
	times  io.Writer

	mu              sync.Mutex // guards the fields below
	out             io.Writer
	passed, skipped int
	failures        []failure
}

// failure is a failed test, or a package that failed outside its tests.
type failure struct{ name, output string }

// event is a line of the output of "go test -json". See "go doc cmd/test2json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// read consumes the output of one "go test -json", and reports whether it has recorded a failure of a test or package.
func (r *report) read(events io.Reader) (failed bool) {
	// outputs holds the output of each unfinished test by package and name. The package's own output has the name "".
	outputs := make(map[string]map[string]*strings.Builder)
	hasFailedTest, timedOut := make(map[string]bool), make(map[string]bool)
	var compiler strings.Builder
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return failed
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			r.print(string(line))
			continue
		}
		dir := strings.TrimPrefix(e.Package, module)
		if outputs[dir] == nil {
			outputs[dir] = make(map[string]*strings.Builder)
		}
		// The go command may attribute the stacks after a timeout to the last test that has passed.
		timedOut[dir] = timedOut[dir] || strings.HasPrefix(e.Output, timeoutPanic)
		if timedOut[dir] && e.Action == "output" {
			e.Test = ""
		}
		tests := outputs[dir]
		if tests[e.Test] == nil {
			tests[e.Test] = new(strings.Builder)
		}
		switch e.Action {
		case "build-output":
			compiler.WriteString(e.Output)
		case "output":
			if !strings.HasPrefix(e.Output, "=== ") {
				tests[e.Test].WriteString(e.Output)
			}
		case "pass", "skip", "fail":
			output := tests[e.Test].String()
			delete(tests, e.Test)
			failed = failed || e.Action == "fail"
			switch {
			case e.Test != "":
				hasFailedTest[dir] = hasFailedTest[dir] || e.Action == "fail"
				r.endTest(dir, e, output)
			case e.Action == "pass":
				r.print(fmt.Sprintf("ok  \t%s\t%.3fs\n", e.Package, e.Elapsed))
			case e.Action == "fail":
				for _, name := range slices.Sorted(maps.Keys(tests)) { // after a crash or a timeout
					r.fail(dir, name, "the test did not finish\n"+tests[name].String())
				}
				if hasFailedTest[dir] && !timedOut[dir] {
					r.print(output)
				} else {
					r.fail(dir, "", compiler.String()+output)
				}
			}
		}
	}
}

func (r *report) endTest(dir string, e event, output string) {
	if e.Elapsed >= 1 && !strings.Contains(e.Test, "/") {
		fmt.Fprintf(r.times, "test %6.0f s  %s %s\n", e.Elapsed, dir, e.Test)
	}
	_, allowed := allowedSkips[dir+" "+e.Test]
	switch {
	case e.Action == "fail":
		r.fail(dir, e.Test, output)
	case e.Action == "skip" && r.strict && !allowed:
		r.fail(dir, e.Test, output+"CI may skip only the tests that tests/runner/policy.go lists.")
	default:
		r.mu.Lock()
		defer r.mu.Unlock()
		if e.Action == "pass" {
			r.passed++
		} else {
			r.skipped++
			fmt.Fprint(r.out, output)
		}
	}
}

func (r *report) print(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprint(r.out, text)
}

func (r *report) fail(dir, test, output string) {
	output = strings.TrimSuffix(output, "\n")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures, failure{strings.TrimSpace(dir + " " + test), output})
	fmt.Fprintln(r.out, output)
}

// finish repeats the failures briefly and prints the totals. It reports whether tests ran and none failed.
func (r *report) finish() bool {
	const maxExcerpts = 5
	for _, f := range r.failures[:min(len(r.failures), maxExcerpts)] {
		fmt.Fprintf(r.out, "\nFrom the output of %s:\n%s", f.name, excerpt(f.output))
	}
	for _, f := range r.failures {
		fmt.Fprintf(r.out, "FAILED %s\n", f.name)
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.passed, len(r.failures), r.skipped)
	return len(r.failures) == 0 && r.passed > 0
}

// excerpt returns the lines of a failure's output that most likely explain it: the first lines of a crash or data race,
// the deepest stacks after a timeout, or else the last lines before the logs of the nodes, which the harness appends.
func excerpt(output string) string {
	const maxLines = 20
	output, _, _ = strings.Cut(output, "end of the log of ")
	lines := strings.Split(output, "\n")
	first := slices.IndexFunc(lines, func(line string) bool {
		return strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") || line == "WARNING: DATA RACE"
	})
	if first < 0 {
		first = max(len(lines)-maxLines, 0)
	} else if strings.HasPrefix(lines[first], timeoutPanic) {
		lines = append(lines[:first+1], condenseStacks(output)...)
	}
	var b strings.Builder
	for _, line := range lines[first:min(first+maxLines, len(lines))] {
		fmt.Fprintf(&b, "  | %.300s\n", line)
	}
	return b.String()
}

var stackFrame = regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(module) + `.*\.(\pL\w*)\S*\(.*\n\t.*/(\S+)`)

// condenseStacks returns one line for each distinct stack of a goroutine dump, with only this module's functions. The
// deepest stacks come first, because idle goroutines have shallow ones.
func condenseStacks(dump string) []string {
	depths := make(map[string]int)
	for stack := range strings.SplitSeq(dump, "\n\n") {
		var frames []string
		for _, m := range stackFrame.FindAllStringSubmatch(stack, -1) {
			frames = append(frames, m[1]+" "+m[2])
		}
		if frames != nil {
			depths[strings.Join(frames, " < ")] = len(frames)
		}
	}
	return slices.SortedFunc(maps.Keys(depths), func(a, b string) int { return cmp.Or(depths[b]-depths[a], cmp.Compare(a, b)) })
}

package main

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"
)

// TestPolicyIsCurrent fails if policy.go names a test or a package that no longer exists.
func TestPolicyIsCurrent(t *testing.T) {
	t.Chdir("../..")
	files, err := goFiles()
	if err != nil {
		t.Fatal(err)
	}
	exists := make(map[string]bool)
	for _, f := range files {
		for _, name := range f.tests() {
			exists[f.dir], exists[f.dir+" "+name] = true, true
		}
	}
	names := slices.Concat(slowest, mostlySequential)
	for skip := range allowedSkips {
		dir, test, _ := strings.Cut(skip, " ")
		test, _, _ = strings.Cut(test, "/")
		names = append(names, dir+" "+test)
	}
	for _, name := range names {
		if !exists[name] {
			t.Errorf("policy.go names %q, but there is no such test or package with tests", name)
		}
	}
}

func TestTimeoutShowsStacks(t *testing.T) {
	var events bytes.Buffer
	for _, e := range []event{
		{Action: "run", Test: "TestHangs"},
		{Action: "output", Test: "TestPasses", Output: "panic: test timed out after 10m0s\n"},
		{Action: "output", Test: "TestPasses", Output: "\ngoroutine 1 [select]:\n" + module + "p.idle()\n\t/p/a.go:1 +0x1\n"},
		{Action: "output", Test: "TestPasses", Output: "\ngoroutine 2 [select, 9 minutes]:\nsync.wait()\n\t/sync/a.go:2 +0x1\n" +
			module + "p.(*table).lock(0x1, {0x2, ...})\n\t/p/a.go:3 +0x1\n" + module + "p.TestHangs(...)\n\t/p/a_test.go:4\n"},
		{Action: "pass", Test: "TestPasses"},
		{Action: "fail"},
	} {
		e.Package = module + "p"
		if err := json.NewEncoder(&events).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	r := &report{out: &out, times: io.Discard}
	r.read(&events)
	r.finish()
	const want = "  | lock a.go:3 < TestHangs a_test.go:4\n  | idle a.go:1\nFAILED p TestHangs\n"
	if !strings.Contains(out.String(), want) {
		t.Errorf("the output lacks %q:\n%s", want, &out)
	}
}

//go:build integration

package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestJobs runs "go test" on a small module whose tests end in every possible way.
func TestJobs(t *testing.T) {
	t.Chdir(t.TempDir())
	test := func(tag string, functions ...string) string {
		return "//go:build " + tag + "\n\npackage p\nimport (\"os\"; \"testing\")\nvar _ = os.Exit\nfunc " + strings.Join(functions, "\nfunc ")
	}
	for name, text := range map[string]string{
		"go.mod":                "module " + strings.TrimSuffix(module, "/"),
		"broken/a_test.go":      test("slow", "TestBroken(t *testing.T) { missing() }"),
		"exits/a_test.go":       test("slow", "TestExits(t *testing.T) { os.Exit(3) }"),
		"nested/go.mod":         "module nested",
		"nested/a_test.go":      test("slow", "TestOtherModule(t *testing.T) {}"),
		"tests/fault/a_test.go": test("!other", "TestUntagged(t *testing.T) { t.Fail() }"),
		"tests/fault/b_test.go": test("slow",
			`TestPasses(t *testing.T) { t.Log("noise") }`,
			`TestFails(t *testing.T) { t.Error("wrong answer") }`,
			`TestSkips(t *testing.T) { t.Run("part", func(t *testing.T) { t.Skip("not installed") }) }`,
			`TestCheckersFindPlantedBugs(t *testing.T) { t.Skip() }`),
	} {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files, err := goFiles()
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	r := &report{out: &out, times: io.Discard, strict: true}
	for _, j := range (selection{tags: "slow"}).jobs(files, nil) {
		j.run(r, []string{"-tags", "slow"})
	}
	if r.finish() {
		t.Error("the run succeeded, want a failure")
	}
	const summary = `FAILED tests/fault TestFails
FAILED tests/fault TestSkips/part
FAILED broken
FAILED exits TestExits
FAILED exits
2 passed, 5 failed, 1 skipped
`
	for _, want := range []string{summary, "wrong answer", "not installed", "undefined: missing"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
	if strings.Contains(out.String(), "noise") {
		t.Errorf("the output has the log of a test that passed:\n%s", &out)
	}
}

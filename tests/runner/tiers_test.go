package main

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestEveryTestHasTier fails if neither .ci/run nor "make full" runs a test, or if .ci/run omits a test of gateTests. A
// test that only "make nightly" runs is selected too, but skips itself, and allowedSkips lists it.
func TestEveryTestHasTier(t *testing.T) {
	t.Chdir("../..")
	files, err := goFiles()
	if err != nil {
		t.Fatal(err)
	}
	gate := testsOfStages(t, files, find(t, ".ci/run", `set -- install (.*)`))
	full := testsOfStages(t, files, find(t, "Makefile", `\nfull:\n\t.ci/run (.*)`))
	for _, f := range files {
		if strings.HasSuffix(f.name, "_amd64_test.go") {
			continue // a contributor's processor may differ from that of CI
		}
		for _, name := range f.tests() {
			if id := (testID{f.dir, name}); !gate[id] && !full[id] {
				t.Errorf("no tier runs %s of %s/%s; check its build tags", name, f.dir, f.name)
			}
		}
	}
	listed := make(map[testID]bool)
	addTests(listed, selection{tags: "integration,cluster", gate: true}.jobs(files, nil))
	for dir, names := range gateTests {
		for _, name := range names {
			if id := (testID{dir, name}); !listed[id] || !gate[id] || full[id] {
				t.Errorf("gate.go lists %s of %s; want a test with the tag integration or cluster that only .ci/run runs", name, dir)
			}
		}
	}
}

type testID struct{ dir, name string }

// plainRun matches a call of the runner in a recipe, and captures its arguments.
var plainRun = regexp.MustCompile(`(?m)^\t\$\(RUN\)(.*)`)

// testsOfStages returns the tests that the space-separated targets of the Makefile run. It ignores calls that pass flags to
// "go test", because those may run only a part of a test.
func testsOfStages(t *testing.T, files []goFile, stages string) map[testID]bool {
	tests := make(map[testID]bool)
	for stage := range strings.FieldsSeq(stages) {
		recipe := find(t, "Makefile", `\n`+stage+`:\n((?:\t.*\n)+)`)
		for _, call := range plainRun.FindAllStringSubmatch(recipe, -1) {
			if strings.Contains(call[1], " -- ") {
				continue
			}
			var s selection
			flags := flag.NewFlagSet(stage, flag.ContinueOnError)
			s.register(flags)
			if err := flags.Parse(strings.Fields(call[1])); err != nil {
				t.Fatalf("target %s: %v", stage, err)
			}
			addTests(tests, s.jobs(files, flags.Args()))
		}
	}
	return tests
}

func addTests(tests map[testID]bool, jobs []job) {
	for _, j := range jobs {
		for _, name := range j.tests {
			tests[testID{strings.TrimPrefix(j.pattern, "./"), name}] = true
		}
	}
}

// find returns the text that the pattern's first group matches in a file.
func find(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s has no match for %s", file, pattern)
	}
	return string(match[1])
}

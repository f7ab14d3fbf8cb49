package main

import (
	"flag"
	"go/build"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	testFunction    = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)
	usesSeed        = regexp.MustCompile(`testrand\.(Seed|New)\(`)
	picksEffort     = regexp.MustCompile(`effort\.Pick\b`)
	startsGoroutine = regexp.MustCompile(`(?m)^\s*go \pL|\.(Go|AfterFunc)\(`)
)

// goFile is a source file.
type goFile struct {
	dir, name string
	text      []byte
}

// goFiles returns the Go files below the working directory, except in the directories that the go command ignores, and in
// other modules.
func goFiles() (files []goFile, err error) {
	err = filepath.WalkDir(".", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && path != "." && (e.Name() == "testdata" || strings.ContainsAny(e.Name()[:1], "._") || isModule(path)):
			return filepath.SkipDir
		case !e.IsDir() && strings.HasSuffix(path, ".go"):
			text, err := os.ReadFile(path)
			files = append(files, goFile{filepath.Dir(path), e.Name(), text})
			return err
		}
		return nil
	})
	return files, err
}

func isModule(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

// builtWith reports whether the file is part of a build with the given tags. A malformed file is, so that the compiler
// reports it.
func (f goFile) builtWith(tags ...string) bool {
	context := build.Default
	context.BuildTags = tags
	match, err := context.MatchFile(f.dir, f.name)
	return match || err != nil
}

// tests returns the names of the file's tests, fuzz targets and examples.
func (f goFile) tests() (names []string) {
	if !strings.HasSuffix(f.name, "_test.go") {
		return nil
	}
	for _, m := range testFunction.FindAllSubmatch(f.text, -1) {
		if name := string(m[1]); name != "TestMain" {
			names = append(names, name)
		}
	}
	return names
}

// within reports whether the file is in or below one of the directories.
func (f goFile) within(dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		dir = filepath.Clean(dir)
		return dir == "." || strings.HasPrefix(f.dir+"/", dir+"/")
	})
}

// selection holds the flags that select tests. A test must satisfy all of them. The zero value selects the untagged tests.
type selection struct {
	tags, except       string
	gate, skipGate     bool
	concurrent, seeded bool
}

func (s *selection) register(flags *flag.FlagSet) {
	flags.StringVar(&s.tags, "tags", "", "run the tests that these comma-separated build tags add or enlarge")
	flags.StringVar(&s.except, "except", "", "omit these space-separated directories")
	flags.BoolVar(&s.gate, "gate", false, "run only the tests that gate.go lists")
	flags.BoolVar(&s.skipGate, "skip-gate", false, "omit the tests that gate.go lists")
	flags.BoolVar(&s.concurrent, "concurrent", false, "run only the tests that are worth running under the race detector")
	flags.BoolVar(&s.seeded, "seeded", false, "run only the test files that take a seed from package testrand")
}

// matches applies the flags that depend only on the file.
func (s selection) matches(f goFile) bool {
	switch {
	case !strings.HasSuffix(f.name, "_test.go"), f.within(strings.Fields(s.except)):
		return false
	case s.seeded && !usesSeed.Match(f.text):
		return false
	case s.concurrent && slices.Contains(mostlySequential, f.dir) && !startsGoroutine.Match(f.text):
		return false
	case s.tags == "":
		return f.builtWith()
	}
	tags := strings.Split(s.tags, ",")
	grows := slices.Contains(tags, "long") && picksEffort.Match(f.text)
	return f.builtWith(tags...) && (grows || !f.builtWith())
}

// jobs returns one job for each package that has selected tests, in the order in which they should start. If dirs is not
// empty, it considers only the files in and below these directories.
func (s selection) jobs(files []goFile, dirs []string) (jobs []job) {
	tests := make(map[string][]string)
	hasGoroutines := make(map[string]bool)
	for _, f := range files {
		if len(dirs) > 0 && !f.within(dirs) {
			continue
		}
		if s.concurrent && !hasGoroutines[f.dir] {
			hasGoroutines[f.dir] = startsGoroutine.Match(f.text)
		}
		if !s.matches(f) {
			continue
		}
		for _, name := range f.tests() {
			listed := slices.Contains(gateTests[f.dir], name)
			if s.gate && !listed || s.skipGate && listed {
				continue
			}
			tests[f.dir] = append(tests[f.dir], name)
		}
	}
	if s.concurrent {
		maps.DeleteFunc(tests, func(dir string, _ []string) bool { return !hasGoroutines[dir] })
	}
	for _, dir := range slices.Concat(slowest, slices.Sorted(maps.Keys(tests))) {
		if tests[dir] != nil {
			jobs = append(jobs, job{"./" + dir, tests[dir]})
			delete(tests, dir)
		}
	}
	return jobs
}

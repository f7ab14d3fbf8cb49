package main

import (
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
	startsGoroutine = regexp.MustCompile(`(?m)^\s*go \pL|\.(Go|AfterFunc)\(`)
)

// goFile is a source file.
type goFile struct {
	dir, name string
	text      []byte
}

// goFiles returns the Go files in and below dirs, except in the directories that the go command ignores.
func goFiles(dirs ...string) (files []goFile, err error) {
	for _, root := range dirs {
		err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case e.IsDir() && path != root && (e.Name() == "testdata" || strings.ContainsAny(e.Name()[:1], "._")):
				return filepath.SkipDir
			case !e.IsDir() && strings.HasSuffix(path, ".go"):
				text, err := os.ReadFile(path)
				files = append(files, goFile{filepath.Dir(path), e.Name(), text})
				return err
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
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

// taggedJobs selects the tests that are built with the tags but not without them.
func taggedJobs(dirs, tags []string) ([]job, error) {
	files, err := goFiles(dirs...)
	return jobsOf(files, func(f goFile) bool { return f.builtWith(tags...) && !f.builtWith() }), err
}

// concurrentJobs selects the untagged tests of the packages that start goroutines.
func concurrentJobs(dirs []string) ([]job, error) {
	files, err := goFiles(dirs...)
	concurrent := make(map[string]bool)
	for _, f := range files {
		concurrent[f.dir] = concurrent[f.dir] || startsGoroutine.Match(f.text)
	}
	return jobsOf(files, func(f goFile) bool {
		return f.builtWith() && concurrent[f.dir] && (!slices.Contains(mostlySequential, f.dir) || startsGoroutine.Match(f.text))
	}), err
}

// jobsOf returns one job for each package that has tests in the selected files, in the order in which they should start.
func jobsOf(files []goFile, selected func(goFile) bool) (jobs []job) {
	tests := make(map[string][]string)
	for _, f := range files {
		if names := f.tests(); names != nil && selected(f) {
			tests[f.dir] = append(tests[f.dir], names...)
		}
	}
	for _, dir := range slices.Concat(slowest, slices.Sorted(maps.Keys(tests))) {
		if tests[dir] != nil {
			jobs = append(jobs, job{"./" + dir, tests[dir]})
			delete(tests, dir)
		}
	}
	return jobs
}

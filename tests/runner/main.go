// Command runner runs a selection of the tests with "go test", and prints only what needs attention: failed tests,
// skipped tests and one line per package. The Makefile calls it from the repository's root:
//
//	go run ./tests/runner [FLAGS] [DIRECTORY...] [-- FLAGS OF GO TEST]
//
// Without a selection, it runs "go test ./...". Two environment variables serve .ci/run. If CI is set, a
// skipped test is a failure unless allowedSkips lists it. If TEST_TIMES names a file, the runner appends the times of
// the tests and packages to it.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

func main() {
	args, testFlags := os.Args[1:], []string(nil)
	if i := slices.Index(args, "--"); i >= 0 {
		args, testFlags = args[:i], args[i+1:]
	}
	var s selection
	s.register(flag.CommandLine)
	parallel := flag.Int("jobs", 2, "the number of packages that run at a time, if flags select the tests")
	_ = flag.CommandLine.Parse(args) // exits on an error

	var jobs []job
	var err error
	if s == (selection{}) && flag.NArg() == 0 {
		jobs = []job{{pattern: "./..."}}
	} else {
		var files []goFile
		files, err = goFiles()
		jobs = s.jobs(files, flag.Args())
	}
	if s.tags != "" {
		testFlags = append([]string{"-tags", s.tags}, testFlags...)
	}
	// A test that -short skips is checked by the run without -short.
	r := &report{out: os.Stdout, times: io.Discard, strict: os.Getenv("CI") != "" && !slices.Contains(testFlags, "-short")}
	if name := os.Getenv("TEST_TIMES"); name != "" && err == nil {
		r.times, err = os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}

	var running sync.WaitGroup
	slots := make(chan struct{}, max(*parallel, 1))
	for _, j := range jobs {
		slots <- struct{}{}
		running.Go(func() {
			j.run(r, testFlags)
			<-slots
		})
	}
	running.Wait()
	if !r.finish() {
		os.Exit(1)
	}
}

// job is one invocation of "go test".
type job struct {
	pattern string   // the packages
	tests   []string // the names of the tests to run; nil runs all
}

func (j job) run(r *report, testFlags []string) {
	// The test cache is off, because it does not know the sources of the programs that a test builds.
	args := []string{"test", "-json", "-count=1", j.pattern}
	if j.tests != nil {
		args = append(args, "-vet=off", "-timeout=30m", "-run", "^("+strings.Join(j.tests, "|")+")$")
	} else {
		r.print("go " + strings.Join(slices.Concat(args, testFlags), " ") + "\n")
	}
	var stderr bytes.Buffer
	cmd := exec.Command("go", append(args, testFlags...)...)
	cmd.Stderr = &stderr
	began := time.Now()
	events, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		r.fail(j.pattern, "", err.Error())
		return
	}
	failed := r.read(events)
	if err := cmd.Wait(); err != nil && !failed {
		r.fail(j.pattern, "", fmt.Sprintf("%sgo test: %v", &stderr, err))
	}
	cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	fmt.Fprintf(r.times, "package %6.0f s  %s (CPU %.0f s)\n", time.Since(began).Seconds(), j.pattern, cpu.Seconds())
}

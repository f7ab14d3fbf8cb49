package harness

import (
	"fmt"
	"os"
	"slices"
	"sync"
)

// StandaloneReporter implements Reporter outside a test. A fatal error runs the cleanup functions and exits.
type StandaloneReporter struct {
	name string

	mu       sync.Mutex // guards the fields below
	cleanups []func()
	failed   bool
	keep     bool
}

// NewStandaloneReporter returns a reporter for the command with the given name.
func NewStandaloneReporter(name string) *StandaloneReporter { return &StandaloneReporter{name: name} }

// Helper does nothing.
func (p *StandaloneReporter) Helper() {}

// Logf prints a line to standard error.
func (p *StandaloneReporter) Logf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
}

// Fatal prints its arguments, runs the cleanup functions and exits with code 2.
func (p *StandaloneReporter) Fatal(args ...any) {
	fmt.Fprintln(os.Stderr, append([]any{p.name + ":"}, args...)...)
	p.Finish()
	os.Exit(2)
}

// Fatalf is like Fatal but takes a format string.
func (p *StandaloneReporter) Fatalf(format string, args ...any) {
	p.Fatal(fmt.Sprintf(format, args...))
}

// Fail marks the run as failed.
func (p *StandaloneReporter) Fail() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed = true
}

// Keep prevents the directories from TempDir from being removed.
func (p *StandaloneReporter) Keep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keep = true
}

// Failed reports whether Fail was called.
func (p *StandaloneReporter) Failed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed
}

// Cleanup registers f to be run by Finish. Functions run in reverse order of registration.
func (p *StandaloneReporter) Cleanup(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cleanups = append(p.cleanups, f)
}

// TempDir creates a directory that Finish removes, unless Keep was called.
func (p *StandaloneReporter) TempDir() string {
	dir, err := os.MkdirTemp("", "ssmr-"+p.name+"-")
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(func() {
		p.mu.Lock()
		keep := p.keep
		p.mu.Unlock()
		if keep {
			p.Logf("kept: %s", dir)
			return
		}
		_ = os.RemoveAll(dir)
	})
	return dir
}

// Finish runs the cleanup functions. It is safe to call more than once.
func (p *StandaloneReporter) Finish() {
	p.mu.Lock()
	cleanups := p.cleanups
	p.cleanups = nil
	p.mu.Unlock()
	for _, f := range slices.Backward(cleanups) {
		f()
	}
}

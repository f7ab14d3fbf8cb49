package main

import (
	"fmt"
	"os"
	"slices"
)

// reporter implements harness.Reporter outside a test. A fatal error runs the cleanup functions and exits.
type reporter struct {
	cleanups []func()
}

// Helper does nothing.
func (r *reporter) Helper() {}

// Logf prints a line to standard error.
func (r *reporter) Logf(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

// Fatal prints its arguments, runs the cleanup functions and exits.
func (r *reporter) Fatal(args ...any) {
	fmt.Fprintln(os.Stderr, append([]any{"bench:"}, args...)...)
	r.finish()
	os.Exit(1)
}

// Fatalf is like Fatal but takes a format string.
func (r *reporter) Fatalf(format string, args ...any) { r.Fatal(fmt.Sprintf(format, args...)) }

// Failed always returns false, because any failure exits the process.
func (r *reporter) Failed() bool { return false }

// Cleanup registers f to run at exit. Functions run in reverse order of registration.
func (r *reporter) Cleanup(f func()) { r.cleanups = append(r.cleanups, f) }

// TempDir creates a directory that is removed at exit.
func (r *reporter) TempDir() string {
	dir, err := os.MkdirTemp("", "ssmr-bench-")
	if err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (r *reporter) finish() {
	for _, f := range slices.Backward(r.cleanups) {
		f()
	}
	r.cleanups = nil
}

// Package poll lets a test wait for a condition that nothing signals.
//
//	poll.Until(t, "a leader is elected", func() bool { return node.Leader() != 0 })
//
// The description names the condition in the failure message. Like t.Fatal, the functions that take a T must be called
// on the test's goroutine. In a testing/synctest bubble they advance the bubble's clock.
package poll

import (
	"errors"
	"fmt"
	"time"
)

// Timeout is long enough for an overloaded machine. A test that asserts a time limit uses Within instead.
const Timeout = 2 * time.Minute

// T is the part of testing.TB that reports a failure.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

var errFalse = errors.New("the condition is false")

// Until waits until holds returns true, and fails the test after Timeout.
func Until(t T, what string, holds func() bool) {
	t.Helper()
	NoError(t, what, func() error {
		if !holds() {
			return errFalse
		}
		return nil
	})
}

// Equal waits until get returns want without an error. After Timeout it fails the test with the last result.
func Equal[V comparable](t T, what string, want V, get func() (V, error)) {
	t.Helper()
	NoError(t, what, func() error {
		got, err := get()
		if err == nil && got != want {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return err
	})
}

// NoError waits until try returns nil. After Timeout it fails the test with the last error.
func NoError(t T, what string, try func() error) {
	t.Helper()
	Within(t, Timeout, what, try)
}

// Within is NoError with another time limit.
func Within(t T, limit time.Duration, what string, try func() error) {
	t.Helper()
	if err := Retry(limit, try); err != nil {
		t.Fatalf("timed out after %v waiting for %q: %v", limit, what, err)
	}
}

// Retry calls try until it returns nil or limit has passed, and returns the last error. The pause between two calls
// grows from 1 ms to 50 ms, so a short wait ends promptly. After a slow call it is up to 200 ms, to limit the load.
func Retry(limit time.Duration, try func() error) error {
	for start := time.Now(); ; {
		called := time.Now()
		err := try()
		waited := time.Since(start)
		if err == nil || waited >= limit {
			return err
		}
		time.Sleep(max(time.Millisecond, min(waited/10, 50*time.Millisecond), min(4*time.Since(called), 200*time.Millisecond)))
	}
}

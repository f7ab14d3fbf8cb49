// Package bubble runs tests in the virtual time of testing/synctest.
//
//	func TestElection(t *testing.T) { bubble.Test(t, testElection) }
//
// Virtual time advances only while every goroutine of the test waits for a channel, a timer, a sync.Cond or a
// sync.WaitGroup. A test therefore hangs if a goroutine loops without such a wait, reads a real socket (use package
// memnet), or waits for a sync.Mutex whose holder waits for time (use package sleeplock).
package bubble

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Test is like synctest.Test, but tolerates goroutines that outlive the test. They get one more minute to finish, and
// are then abandoned. Some never finish: hashicorp/raft leaves futures incomplete when it shuts down, and a failed
// storage.Store cannot be closed.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	defer func() {
		// The runtime does not export the type of this panic.
		if p := recover(); p != nil && !strings.Contains(fmt.Sprint(p), "blocked goroutines remain") {
			panic(p)
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t)
	})
}

// Run runs a subtest in its own bubble, and reports whether it succeeded. The parent must not be in a bubble.
func Run(t *testing.T, name string, test func(*testing.T)) bool {
	t.Helper()
	return t.Run(name, func(t *testing.T) { Test(t, test) })
}

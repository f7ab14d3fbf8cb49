package rpc

import "time"

// Clock provides the time by which clients and services measure their timeouts.
type Clock interface{ Now() time.Time }

// SystemClock is the default Clock.
type SystemClock struct{}

// Now returns time.Now().
func (SystemClock) Now() time.Time { return time.Now() }

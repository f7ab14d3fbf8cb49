package limits

import "testing"

// TestOpenFileLimitIsRespected checks that established connections, connections in startup and the stores together stay
// within the open file limit.
func TestOpenFileLimitIsRespected(t *testing.T) {
	for _, c := range []struct{ limit, asked, connections int }{
		{1024, 1000, 270}, {4096, 1000, 1000}, {maxOpenFiles, 100_000, 100_000}, {256, 10, 10},
	} {
		store, connections := splitFileLimit(c.limit, c.asked)
		if connections != c.connections {
			t.Errorf("%d files: %d connections, want %d", c.limit, connections, c.connections)
		}
		if c.limit >= 1024 && 2*store+2*connections+64+ReservedConnections >= c.limit {
			t.Errorf("%d files are not enough for %d connections", c.limit, connections)
		}
	}
}

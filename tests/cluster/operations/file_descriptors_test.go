//go:build cluster

package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestLowFileDescriptorLimit checks that, under a low file descriptor limit, a flood of connections leaves enough descriptors for
// the stores to create new files.
func TestLowFileDescriptorLimit(t *testing.T) {
	t.Parallel()
	limited := filepath.Join(t.TempDir(), "limited")
	if err := os.WriteFile(limited, fmt.Appendf(nil, "#!/bin/sh\nulimit -n 1024\nexec '%s' \"$@\"\n", harness.Binary(t)), 0o700); err != nil {
		t.Fatal(err)
	}
	node := harness.Prepare(t, 1, "--storage-memtable", "1MiB").Nodes[0]
	node.UseBinary(limited)
	node.Start()
	node.WaitReady(startLimit)
	wellBehavedClient := harness.Connect(t, node)
	harness.MustExec(t, wellBehavedClient, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	for range 1100 {
		dial(t, node).send(startup("user", "postgres"))
	}
	for i := range 10 {
		harness.MustExec(t, wellBehavedClient, "INSERT INTO t SELECT g, repeat(md5(g::text), 100) FROM generate_series($1::int, $1 + 999) g", i*1000)
	}
}

//go:build integration

package docexamples

import (
	"os"
	"testing"
)

// TestMain gives all nodes the default placement, which a reader's nodes have too.
func TestMain(m *testing.M) {
	os.Setenv("TEST_PLACEMENT", "auto")
	os.Exit(m.Run())
}

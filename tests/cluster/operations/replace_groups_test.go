//go:build cluster

package operations

import "testing"

// TestNodeReplacedInSeveralGroups replaces a node in a cluster of four. The node has replicas of only some Raft
// groups, and other nodes lead those groups.
func TestNodeReplacedInSeveralGroups(t *testing.T) {
	t.Parallel()
	replaceOneOf(t, 4)
}

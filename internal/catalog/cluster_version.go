package catalog

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/pgerror"
)

// Require is the gate of everything that was added after the baseline. It returns an error unless the cluster has at
// least the given format version. The remaining arguments format the name of the feature, such as "CREATE TRIGGER".
//
// The version never decreases, so a caller that has passed the gate may use the feature from then on, even if its
// catalog is stale. See docs/formats.md.
func (c *Cluster) Require(version int, feature string, args ...any) *pgerror.Error {
	if c.Version >= version {
		return nil
	}
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "%s requires format version %d, but the cluster has version %d", fmt.Sprintf(feature, args...), version, c.Version).
		WithHint("Upgrade all nodes, and then run ALTER CLUSTER FINALIZE UPGRADE.")
}

package catalog

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Has reports whether the cluster's format version includes a feature. It is the gate of everything that was added after
// the baseline.
//
// The version never decreases, so a caller that has passed the gate may use the feature from then on, even if its
// catalog is stale. See docs/formats.md.
func (c *Cluster) Has(f format.Feature) bool { return c.Version >= f.Version() }

// Require returns an error for the client unless the cluster has a feature. The remaining arguments format the name of
// the statement or object that needs it, such as "CREATE TRIGGER".
func (c *Cluster) Require(f format.Feature, name string, args ...any) *pgerror.Error {
	if c.Has(f) {
		return nil
	}
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "%s requires format version %d, but the cluster has version %d", fmt.Sprintf(name, args...), f.Version(), c.Version).
		WithHint("Upgrade all nodes, and then run ALTER CLUSTER FINALIZE UPGRADE.")
}

// Package upgrade keeps a node's format versions in step with the cluster's, and finalizes upgrades.
//
// A binary supports a range of versions, and the cluster record has the one version that all nodes write. A node
// creates a [Service] when it starts, calls [Service.Adopt] before it serves clients, and runs [Service.Follow] in the
// background. [Service.Finalize] executes ALTER CLUSTER FINALIZE UPGRADE. DESIGN.md has the protocol, and
// docs/formats.md says how to add a feature in a new version.
package upgrade

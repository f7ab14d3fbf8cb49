package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// PlacementPolicy describes a placement policy that is implemented by a plugin. Every node runs its own copy of the
// plugin.
type PlacementPolicy struct {
	Name string     `json:"name"`
	OID  object.OID `json:"oid,omitempty"`
	// Version is the oracle's logical clock at the time the policy was created or last changed.
	Version uint64 `json:"version"`
	// Plugin is the file name of the executable in each node's plugin directory.
	Plugin string `json:"program"`
	// SHA256 is the required checksum of the executable, in lower-case hexadecimal. If it is empty, any file is
	// accepted.
	SHA256 string `json:"sha256,omitempty"`
	// PlainText allows the plugin to connect without mutual TLS.
	PlainText bool `json:"plainText,omitempty"`
	// Options holds settings that are specific to the policy.
	Options map[string]string `json:"options,omitempty"`
}

// PlacementPolicyChange asks the oracle to create, replace or drop a placement policy.
type PlacementPolicyChange struct {
	// Base is the version that the change was derived from. The change fails with 40001 if that version is no
	// longer current. If Base is 0, the policy must not exist, or the change fails with 42710.
	Base uint64 `json:"base"`
	// Policy is the new descriptor. The oracle sets its Version.
	Policy PlacementPolicy `json:"policy"`
	// Drop removes the policy. This fails with 2BP01 while a table uses the policy.
	Drop bool `json:"drop"`
	// Owner is the owner of a new policy. 0 means the bootstrap role.
	Owner object.RoleID `json:"owner,omitempty"`
}

// PartitionLimits holds the placement restrictions and labels that an operator has set on a partition.
type PartitionLimits struct {
	// Labels holds arbitrary name-value pairs for use by PlacementRules.Require and by placement policies. See also
	// AllLabels.
	Labels map[string]string `json:"labels,omitempty"`
	// Require lists the labels that a node must have to hold a replica of the partition.
	Require map[string]string `json:"require,omitempty"`
	// Capacity is the maximum total size of the partition's objects in bytes, or 0 for no limit. It is compared
	// with the size that the partition last reported.
	Capacity int64 `json:"capacity,omitempty"`
	// Closed means that the partition accepts neither new nor moved objects.
	Closed bool `json:"closed,omitempty"`
}

// PartitionChange asks the oracle to replace a partition's limits.
type PartitionChange struct {
	Partition object.PartitionID `json:"partition"`
	// Base holds the limits that the change was derived from. The change fails with 40001 if they are no longer
	// current. If Base is nil, the change is unconditional.
	Base   *PartitionLimits `json:"base"`
	Limits PartitionLimits  `json:"limits"`
}

// Equal reports whether l and other specify the same limits.
func (l *PartitionLimits) Equal(other *PartitionLimits) bool {
	return maps.Equal(l.Labels, other.Labels) && maps.Equal(l.Require, other.Require) && l.Capacity == other.Capacity && l.Closed == other.Closed
}

// PlacementRules constrains the placement of a table's objects, regardless of its placement policy.
type PlacementRules struct {
	// Require lists the labels that a partition must have to receive objects of the table.
	Require map[string]string `json:"require,omitempty"`
	// RegionKey is the position in the primary key, counting from 1, of the column that names each object's region. It
	// is 0 if there is no such column. In a table with placement groups, it is one of their columns.
	RegionKey int `json:"region_key,omitempty"`
	// Fallback is the policy that places objects if the table's own policy fails. It must be a built-in static
	// policy. The default is the hash policy.
	Fallback string `json:"fallback,omitempty"`
	// Budget limits the moves that placement policies request.
	Budget MoveBudget `json:"budget,omitzero"`
}

// MoveBudget limits how quickly placement policies can move a table's objects. A zero field means no limit.
type MoveBudget struct {
	Moves    int64         `json:"moves,omitempty"`    // moves per second
	Bytes    int64         `json:"bytes,omitempty"`    // bytes per second
	Cooldown time.Duration `json:"cooldown,omitempty"` // minimum time between two moves of one object
}

// Restricts reports whether the rules exclude partitions by their labels. The table's placement cannot be static then.
func (r *PlacementRules) Restricts() bool { return len(r.Require) > 0 || r.RegionKey != 0 }

// SameRegions reports whether r and other require the same region for each key.
func (r *PlacementRules) SameRegions(other *PlacementRules) bool {
	return r.RegionKey == other.RegionKey && r.Require[RegionLabel] == other.Require[RegionLabel]
}

// Allows reports whether partition p, whose limits are l, is open and has the required labels. If not, it also returns
// the reason. Cluster.Allows also checks the partition's replicas.
func (r *PlacementRules) Allows(p object.PartitionID, l *PartitionLimits) (why string, ok bool) {
	if l.Closed {
		return fmt.Sprintf("partition %d accepts no objects", p), false
	}
	names := make([]string, 0, len(r.Require))
	for name := range r.Require {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		has := l.Labels[name]
		if name == RegionLabel {
			has = l.Region()
		}
		if has != r.Require[name] {
			return fmt.Sprintf("partition %d does not have the label %s=%s that the table requires", p, name, r.Require[name]), false
		}
	}
	return "", true
}

// ParseLabels parses a list of labels such as "region=eu, disk=ssd".
func ParseLabels(s string) (map[string]string, error) {
	labels := make(map[string]string)
	for pair := range strings.SplitSeq(s, ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if !ok || name == "" || value == "" {
			return nil, fmt.Errorf("%q is not a label: labels are name=value pairs, as in 'region=eu, disk=ssd'", strings.TrimSpace(pair))
		}
		labels[name] = value
	}
	return labels, nil
}

// FormatLabels is the inverse of ParseLabels.
func FormatLabels(labels map[string]string) string {
	pairs := make([]string, 0, len(labels))
	for name, value := range labels {
		pairs = append(pairs, name+"="+value)
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ", ")
}

// PlacementOrigin records which user or placement policy chose an object's partition, and why.
type PlacementOrigin struct {
	User    string // empty if the policy moved the object on its own
	Policy  string // empty for a manual move
	Version string // version of the policy
	Reason  string
}

// PlacementEvent is one event in an object's placement history.
type PlacementEvent struct {
	At   time.Time          // by the clock of the oracle's leader
	From object.PartitionID // 0 if the object was newly created
	To   object.PartitionID
	PlacementOrigin
	Pinned bool
}

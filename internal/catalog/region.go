package catalog

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RegionLabel is the label that names the region of a node or a partition. Unlike other labels, it is enforced down to
// the nodes: see "Regions" in oracle/DESIGN.md.
const RegionLabel = "region"

// HasRegions reports whether a member of the cluster has a region. If none has, a partition's region is only a label.
func (c *Cluster) HasRegions() bool {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.State != NodeRemoved && n.Labels[RegionLabel] != "" {
			return true
		}
	}
	return false
}

// Region returns the region that the partition requires of its nodes, or else its region label. It may be empty.
func (l *PartitionLimits) Region() string {
	return cmp.Or(l.Require[RegionLabel], l.Labels[RegionLabel])
}

// AllLabels returns Labels and the region label that follows from Require. The caller must not modify the result.
func (l *PartitionLimits) AllLabels() map[string]string {
	region := l.Require[RegionLabel]
	if region == "" {
		return l.Labels
	}
	all := map[string]string{}
	maps.Copy(all, l.Labels)
	all[RegionLabel] = region
	return all
}

// RequireRegion makes the partition's region a requirement. It removes the region from Labels, so that no label remains
// if the requirement is dropped. It does not modify the existing maps.
func (l *PartitionLimits) RequireRegion() {
	if l.Labels[RegionLabel] == "" {
		return
	}
	require := map[string]string{RegionLabel: l.Region()}
	maps.Copy(require, l.Require)
	l.Require, l.Labels = require, maps.Clone(l.Labels)
	if delete(l.Labels, RegionLabel); len(l.Labels) == 0 {
		l.Labels = nil
	}
}

// CheckLimits returns an error if the limits of partition id cannot change from old to next in this cluster.
func (c *Cluster) CheckLimits(id object.PartitionID, old, next *PartitionLimits) *pgerror.Error {
	switch label, required := next.Labels[RegionLabel], next.Require[RegionLabel]; {
	case label != "" && required != "" && label != required:
		return pgerror.New(pgerror.InvalidParameterValue, "label region=%s contradicts the requirement region=%s of partition %d", label, required, id).
			WithHint("The region label follows from the requirement. Omit it from option \"labels\".")
	case label != "" && required == "" && label != old.Labels[RegionLabel] && c.HasRegions():
		return pgerror.New(pgerror.InvalidParameterValue, "cannot label partition %d with a region that it does not require", id).
			WithDetail("The nodes of this cluster have regions, and a label does not keep a partition's replicas in one.").
			WithHint("Use ALTER PARTITION %d SET (require = 'region=%s').", id, label)
	case len(next.Require) == 0 || maps.Equal(old.Require, next.Require):
		return nil
	}
	members, matching := 0, 0
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.State == NodeActive || n.State == NodeDraining {
			if members++; n.Satisfies(next.Require) {
				matching++
			}
		}
	}
	if needed := max(1, min(c.Settings.ReplicationFactor, members)); matching < needed {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "too few nodes satisfy the requirement \"%s\" of partition %d", FormatLabels(next.Require), id).
			WithDetail("The number of nodes with these labels is %d, but must be at least %d.", matching, needed).
			WithHint("Add nodes that have these labels (--labels). ssmr.nodes lists the labels of each node.")
	}
	return nil
}

// Confines reports whether the partition has a region, and stores nothing outside that region. If not, it also returns
// the reason.
func (c *Cluster) Confines(p *Partition) (why string, ok bool) {
	region := p.Require[RegionLabel]
	switch {
	case p.Region() == "":
		return fmt.Sprintf("partition %d has no region", p.ID), false
	case region == "" && c.HasRegions():
		return fmt.Sprintf("partition %d has the label region=%s, but does not require it of its nodes", p.ID, p.Region()), false
	case region == "":
		return "", true
	}
	for _, name := range p.Replicas {
		if n := c.Node(name); n == nil || n.Labels[RegionLabel] != region {
			return fmt.Sprintf("partition %d still has a replica on node %s, which is not in region %s", p.ID, name, region), false
		}
	}
	return "", true
}

// RequiresRegion reports whether the rules confine each object to a region.
func (r *PlacementRules) RequiresRegion() bool {
	return r.RegionKey != 0 || r.Require[RegionLabel] != ""
}

// RegionColumn returns the index of the column that names each row's region, or -1 if there is none.
func (t *Table) RegionColumn() int {
	if t.Rules.RegionKey == 0 {
		return -1
	}
	return t.PrimaryKey[t.Rules.RegionKey-1]
}

// RegionOf returns the region that the table requires for an object or a placement group. It is empty if the table
// requires none, or if id does not name one. An empty id stands for any object of the table.
func (t *Table) RegionOf(id object.ID) string {
	n := t.Rules.RegionKey
	if n == 0 || id == "" {
		return t.Rules.Require[RegionLabel]
	}
	var d datum.Datum
	rest := []byte(id.Key())
	for _, c := range t.PrimaryKey[:n] {
		var err error
		if d, rest, err = datum.DecodeKeyPart(rest, t.Columns[c].Type); err != nil {
			return ""
		}
	}
	if d.Kind() != datum.KindText {
		return ""
	}
	return d.Text()
}

// InRegion reports whether partition p may store objects that require the given region. If not, it also returns the
// reason.
func (c *Cluster) InRegion(p *Partition, region string) (why string, ok bool) {
	if p.Region() != region {
		return fmt.Sprintf("partition %d is not in region %q", p.ID, region), false
	}
	return c.Confines(p)
}

// AllowsRegion is the part of Allows that concerns regions.
func (c *Cluster) AllowsRegion(t *Table, id object.ID, p *Partition) (why string, ok bool) {
	switch {
	case !t.Rules.RequiresRegion():
		return "", true
	case id == "" && t.Rules.RegionKey != 0:
		return c.Confines(p)
	}
	return c.InRegion(p, t.RegionOf(id))
}

// Allows reports whether partition p may receive an object or a placement group of table t. If not, it also returns
// the reason. If id is empty, it reports whether p may receive any of the table's objects.
func (c *Cluster) Allows(t *Table, id object.ID, p *Partition) (why string, ok bool) {
	if why, ok = t.Rules.Allows(p.ID, &p.PartitionLimits); !ok {
		return why, false
	}
	if why, ok = c.allowsDedicated(t, id, p.ID); !ok {
		return why, false
	}
	return c.AllowsRegion(t, id, p)
}

// MayRecord reports whether a node may write the values of an object to its own files, such as traces.
func (c *Cluster) MayRecord(node object.NodeID, t *Table, id object.ID) bool {
	if !t.Rules.RequiresRegion() || !c.HasRegions() {
		return true
	}
	n, region := c.Node(node), t.RegionOf(id)
	return n != nil && region != "" && n.Labels[RegionLabel] == region
}

// RegionTable returns the descriptor whose rules decide the region of the objects of t: t itself, or that of its
// placement groups if only other member tables require a region.
func (s *Snapshot) RegionTable(t *Table) *Table {
	if g := s.Groups.Get(t.Placement.Group.ID); g != nil && !t.Rules.RequiresRegion() && g.Rules.RequiresRegion() {
		return g
	}
	return t
}

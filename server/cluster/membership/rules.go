package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// MaxMembers limits the members of a cluster. Each one needs its own range of process IDs.
const MaxMembers = 128

// maxApplicantBytes exceeds the size of the texts in any valid configuration.
const maxApplicantBytes = 4096

// RejectedError explains to an operator why the member list cannot be changed as requested.
type RejectedError struct{ Reason string }

// Error returns the reason.
func (e *RejectedError) Error() string { return e.Reason }

// Rejectf returns a *RejectedError with a formatted reason.
func Rejectf(format string, args ...any) error { return &RejectedError{fmt.Sprintf(format, args...)} }

// Applicant is a node's description of itself.
type Applicant struct {
	Name      object.NodeID     `json:"name"`
	Address   string            `json:"address"`
	Labels    map[string]string `json:"labels,omitempty"`
	DataDirID string            `json:"data_dir_id"`
	// MinVersion and MaxVersion are the format versions that the node's binary supports.
	MinVersion int `json:"min_version"`
	MaxVersion int `json:"max_version"`
}

// describe copies the applicant into a node's record.
func (a Applicant) describe(n *catalog.Node) {
	n.Name, n.Address, n.Labels, n.DataDirID, n.MinVersion, n.MaxVersion = a.Name, a.Address, nil, a.DataDirID, a.MinVersion, a.MaxVersion
	if len(a.Labels) > 0 { // a stored record has no empty maps, and must compare equal
		n.Labels = a.Labels
	}
}

// check returns an error if a new data directory conflicts with the cluster's version or with another member.
func (a Applicant) check(c *catalog.Cluster) error {
	if !a.isWellFormed() {
		return Rejectf("node %.64q has an invalid name, address, label or data directory ID", a.Name)
	}
	if c.Version < a.MinVersion || c.Version > a.MaxVersion {
		return Rejectf("the cluster has format version %d, but the ssmr-server of node %q supports versions %d to %d; run the same ssmr-server as the other nodes",
			c.Version, a.Name, a.MinVersion, a.MaxVersion)
	}
	return a.checkAddress(c)
}

// isWellFormed reports whether the applicant can be part of a Raft member ID, and of a record that every node stores.
func (a Applicant) isWellFormed() bool {
	size := len(a.Name) + len(a.Address) + len(a.DataDirID)
	for name, value := range a.Labels {
		size += len(name) + len(value) + 1
	}
	return a.Name != "" && a.DataDirID != "" && a.DataDirID != LostDataDirID && !strings.ContainsAny(string(a.Name)+a.DataDirID, "@#") && size <= maxApplicantBytes
}

func (a Applicant) checkAddress(c *catalog.Cluster) error {
	for _, n := range c.Nodes {
		if n.State != catalog.NodeRemoved && n.Name != a.Name && n.Address == a.Address {
			return Rejectf("address %s already belongs to node %q; give node %q another one, or decommission node %[2]q first", a.Address, n.Name, a.Name)
		}
	}
	return nil
}

// Member returns the record of a node, or nil if the node is unknown or removed.
func Member(c *catalog.Cluster, name object.NodeID) *catalog.Node {
	if n := c.Node(name); n != nil && n.State != catalog.NodeRemoved {
		return n
	}
	return nil
}

// HoldsOnlyCopy reports whether no other node has a replica of any Raft group.
func HoldsOnlyCopy(c *catalog.Cluster, name object.NodeID) bool {
	shared := func(g catalog.RaftGroup) bool { return !slices.Equal(g.Nodes(), []object.NodeID{name}) }
	return len(c.Members()) <= 1 || len(c.RaftGroups) > 0 && !slices.ContainsFunc(c.RaftGroups, shared)
}

// Found returns the nodes of a new cluster, in the order of a cluster record.
func Found(founders []Applicant, now time.Time) []catalog.Node {
	nodes := make([]catalog.Node, len(founders))
	for i, a := range slices.SortedFunc(slices.Values(founders), func(a, b Applicant) int { return cmp.Compare(a.Name, b.Name) }) {
		nodes[i] = catalog.Node{Number: uint32(i), State: catalog.NodeActive, Generation: 1, Joined: now.UnixMicro()}
		a.describe(&nodes[i])
	}
	return nodes
}

// Admit adds an empty node to the cluster. It may take the name of a removed node, and then has the next generation.
//
// Admit changes nothing if a member has the applicant's name and address. If their data directories differ, that
// member has lost its data, and only Replace lets the applicant take its place.
func Admit(c *catalog.Cluster, a Applicant, now time.Time) error {
	old := c.Node(a.Name)
	switch {
	case old != nil && old.DataDirID == a.DataDirID:
		return nil
	case old != nil && old.State != catalog.NodeRemoved && old.Address == a.Address:
		return nil
	case old != nil && old.State != catalog.NodeRemoved:
		return Rejectf("the cluster already has a node %q, at %s; choose another name with --node", a.Name, old.Address)
	case len(c.Members()) >= MaxMembers:
		return Rejectf("the cluster already has the maximum of %d nodes", MaxMembers)
	}
	if err := a.check(c); err != nil {
		return err
	}
	n := catalog.Node{Number: freeNumber(c), State: catalog.NodeActive, Generation: 1, Joined: now.UnixMicro()}
	a.describe(&n)
	if old != nil {
		n.Generation = old.Generation + 1
		*old = n
		return nil
	}
	c.Nodes = append(c.Nodes, n)
	slices.SortFunc(c.Nodes, func(a, b catalog.Node) int { return cmp.Compare(a.Name, b.Name) })
	return nil
}

// freeNumber returns the lowest node number that no member has.
func freeNumber(c *catalog.Cluster) (number uint32) {
	for MemberWithNumber(c, number) != nil {
		number++
	}
	return number
}

// MemberWithNumber returns the member that has a node number, or nil if there is none.
func MemberWithNumber(c *catalog.Cluster, number uint32) *catalog.Node {
	if i := slices.IndexFunc(c.Nodes, func(n catalog.Node) bool { return n.Number == number && n.State != catalog.NodeRemoved }); i >= 0 {
		return &c.Nodes[i]
	}
	return nil
}

// Register records the address, the labels and the versions with which a member has started.
func Register(c *catalog.Cluster, a Applicant) error {
	n := Member(c, a.Name)
	switch {
	case n == nil || n.DataDirID != a.DataDirID:
		return Rejectf("node %q is not a member of the cluster with this data directory", a.Name)
	case a.Address == "" && len(c.Members()) > 1:
		return Rejectf("node %q belongs to a cluster of %d nodes, so it needs a cluster port; start it with --cluster-listen %s", a.Name, len(c.Members()), n.Address)
	}
	if err := a.checkAddress(c); err != nil {
		return err
	}
	a.describe(n)
	return nil
}

// Replace gives a member a new data directory, and the next generation. The caller must have verified that the cluster
// does not need the data directory of the given generation.
func Replace(c *catalog.Cluster, a Applicant, generation uint64) error {
	n := Member(c, a.Name)
	switch {
	case n != nil && n.DataDirID == a.DataDirID:
		return nil
	case n == nil || n.Generation != generation:
		return Rejectf("node %q has been replaced or removed in the meantime", a.Name)
	}
	if err := a.check(c); err != nil {
		return err
	}
	a.describe(n)
	n.Generation++
	return nil
}

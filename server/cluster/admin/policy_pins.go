package admin

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// GiveNode is MoveGroup for a placement policy, and does not wait for the move. The node must be free. If node is empty, GiveNode
// chooses one. It does not change the pin of a user.
func (a *Admin) GiveNode(ctx context.Context, group object.ID, node object.NodeID) error {
	if node != "" {
		return a.giveNode(ctx, group, node)
	}
	for _, node := range slices.Backward(a.Record.Catalog().Cluster.Members()) { // the first nodes usually have the oracle
		if err := a.giveNode(ctx, group, node); !pgerror.HasCode(err, pgerror.ObjectNotInPrerequisiteState) {
			return err
		}
	}
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "no free node can lead the placement group")
}

func (a *Admin) giveNode(ctx context.Context, group object.ID, node object.NodeID) error {
	pin := catalog.NewGroupPin(group, node)
	pin.ByPolicy = true
	if err := checkPolicyPin(a.Record.Catalog(), pin, true); err != nil { // spares the ping
		return err
	}
	responds := a.responds(ctx, node)
	return a.update(ctx, func(snap *catalog.Snapshot, next *catalog.Cluster) error {
		if current := next.CurrentPin(pin); current != nil && (current.Node == node || current.IsByUser()) {
			return nil
		}
		next.SetPin(pin)
		return checkPolicyPin(snap, pin, responds)
	})
}

// checkPolicyPin is checkDestination with the further rules for a placement policy. They keep it from adding more partitions
// than there are nodes, and from taking the last node of the other placement groups.
func checkPolicyPin(snap *catalog.Snapshot, pin catalog.NodePin, responds bool) error {
	if err := checkDestination(snap, pin, responds); err != nil {
		return err
	}
	c := &snap.Cluster
	isTaken := func(node object.NodeID) bool {
		return slices.ContainsFunc(c.NodePins(), func(p catalog.NodePin) bool { return p.Node == node && p.Group != pin.Group })
	}
	region := c.Node(pin.Node).Labels[catalog.RegionLabel]
	remains := func(n catalog.Node) bool {
		return n.Name != pin.Node && n.State == catalog.NodeActive && n.Labels[catalog.RegionLabel] == region && !isTaken(n.Name)
	}
	switch {
	case isTaken(pin.Node):
		return errCannotMove(pin).WithDetail("A database or another placement group has the node.")
	case !slices.ContainsFunc(c.Nodes, remains):
		return errCannotMove(pin).WithDetail("It is the last free node of its region.")
	}
	return nil
}

package admin

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/server/placement/allocator"
)

const (
	// arrivalPollInterval is how often a move looks at the node's copy of the cluster record.
	arrivalPollInterval = 50 * time.Millisecond
	pingTimeout         = 5 * time.Second
	// cancelTimeout limits how long a canceled move tries to restore the previous pin.
	cancelTimeout = 5 * time.Second
	// maxPinnedKey limits the key of a pinned placement group, which the oracle keeps in memory.
	maxPinnedKey = 256
)

// MoveDatabase pins a database to a node, and waits until that node leads it. Database 0 is the initial database.
//
// If the cause of ctx is a canceled statement, MoveDatabase restores the previous pin. If the session ends in any other
// way, the move continues.
func (a *Admin) MoveDatabase(ctx context.Context, database object.OID, node object.NodeID) error {
	return a.move(ctx, catalog.NodePin{Database: database, Node: node, Moving: true})
}

// MoveGroup is like MoveDatabase for a placement group. It waits until the rows are in a dedicated partition that the node
// leads. The pin ends when a move takes the placement group out of that partition or unpins it. The caller checks privileges.
func (a *Admin) MoveGroup(ctx context.Context, group object.ID, node object.NodeID) error {
	return a.move(ctx, catalog.NewGroupPin(group, node))
}

// UnpinDatabase returns a database to the allocator, and cancels its move if there is one.
func (a *Admin) UnpinDatabase(ctx context.Context, database object.OID) error {
	return a.update(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		next.Unpin(catalog.NodePin{Database: database})
		return nil
	})
}

// CancelMove withdraws a pin, unless its move is complete or has another node by now.
func (a *Admin) CancelMove(ctx context.Context, pin catalog.NodePin) error {
	return a.update(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		if isRunning(next.CurrentPin(pin), pin.Node) {
			next.Unpin(pin)
		}
		return nil
	})
}

// isRunning reports whether pin, which may be nil, is an incomplete move to a node.
func isRunning(pin *catalog.NodePin, node object.NodeID) bool {
	return pin != nil && pin.Node == node && pin.Pending()
}

// subjectOf names the kind of object that a pin moves.
func subjectOf(pin catalog.NodePin) string {
	if pin.Group != "" {
		return "placement group"
	}
	return "database"
}

func (a *Admin) responds(ctx context.Context, node object.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return a.Ping(ctx, node) == nil
}

func (a *Admin) move(ctx context.Context, wanted catalog.NodePin) error {
	responds := a.responds(ctx, wanted.Node)
	var previous *catalog.NodePin
	attempted := false
	err := a.update(ctx, func(snap *catalog.Snapshot, next *catalog.Cluster) error {
		current := snap.Cluster.CurrentPin(wanted)
		if attempted && isRunning(current, wanted.Node) { // a reply was lost
			return nil
		}
		previous, attempted = current, true
		next.SetPin(wanted)
		return checkDestination(snap, wanted, responds)
	})
	if err != nil {
		return err
	}
	for ; ctx.Err() == nil; backoff.Sleep(ctx, arrivalPollInterval) {
		switch current := a.Record.Catalog().Cluster.CurrentPin(wanted); {
		case current == nil || current.Node != wanted.Node:
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the move of the %s to node %q was canceled", subjectOf(wanted), wanted.Node).
				WithDetail("The node can no longer lead the %[1]s, or another statement has moved or dropped the %[1]s.", subjectOf(wanted)).
				WithHint("See ssmr.nodes, ssmr.databases and ssmr.partitions.")
		case !current.Pending():
			return nil
		}
	}
	return a.interruptMove(ctx, wanted, previous)
}

// interruptMove returns the result of a move whose ctx has ended.
func (a *Admin) interruptMove(ctx context.Context, wanted catalog.NodePin, previous *catalog.NodePin) error {
	if cause := pgerror.As(context.Cause(ctx)); cause != nil && cause.Code == pgerror.QueryCanceled {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelTimeout)
		defer cancel()
		var result error
		rowsMayMove := false
		err := a.Record.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
			switch current := next.CurrentPin(wanted); {
			case current == nil || current.Node != wanted.Node:
				result = cause
			case current.Pending():
				result, rowsMayMove = cause, current.AwaitsRows()
				next.Unpin(wanted)
				if previous != nil {
					next.SetPin(*previous)
				}
			default: // the move is complete
				result = nil
			}
			return nil
		})
		if err == nil && !rowsMayMove {
			return result
		}
	}
	return pgerror.New(pgerror.StatementCompletionUnknown, "the move of the %s was interrupted, and may continue in the background", subjectOf(wanted)).
		WithHint("Repeat the statement to wait for the move, or undo it with MOVE ... TO POLICY UNPIN.")
}

func errCannotMove(pin catalog.NodePin) *pgerror.Error {
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot move the %s to node %q", subjectOf(pin), pin.Node)
}

// checkDestination fails unless the allocator can follow a pin now.
func checkDestination(snap *catalog.Snapshot, pin catalog.NodePin, responds bool) error {
	node := snap.Cluster.Node(pin.Node)
	rejected := errCannotMove(pin)
	switch {
	case node == nil:
		return errUnknownNode(pin.Node)
	case node.State != catalog.NodeActive:
		return rejected.WithDetail("The node is %s.", node.State)
	case !responds:
		return rejected.WithDetail("The node does not respond.")
	case snap.Cluster.Settings.AllocatorPaused:
		return rejected.WithDetail("The allocator is paused.").WithHint("Use ALTER CLUSTER SET (allocator = 'on') to let it continue.")
	case pin.Group != "":
		return checkGroupDestination(snap, pin, rejected)
	}
	slot := snap.DatabaseSlot(pin.Database)
	if home := snap.Partition(snap.SlotPartition(slot)); !node.Satisfies(home.Require) {
		return rejected.WithDetail("The database is in partition %d, which requires the labels %s.", home.ID, catalog.FormatLabels(home.Require)).
			WithHint("Choose a node with these labels, or change the requirement with ALTER PARTITION.")
	}
	for _, other := range snap.Cluster.DatabasePins {
		if other.Database != pin.Database && other.Node != pin.Node && snap.DatabaseSlot(other.Database) == slot {
			return rejected.WithDetail("The database shares its hash slot with a database that is pinned to node %q.", other.Node)
		}
	}
	return nil
}

// checkGroupDestination fails unless a placement group has a dedicated partition that the node can lead, or can get one.
// pin is a result of catalog.NewGroupPin.
func checkGroupDestination(snap *catalog.Snapshot, pin catalog.NodePin, rejected *pgerror.Error) error {
	c := &snap.Cluster
	group, _ := pin.GroupID()
	if snap.Groups.Get(group.Table()) == nil {
		return pgerror.New(pgerror.UndefinedObject, "the placement group no longer exists")
	}
	if len(group.Key()) > maxPinnedKey {
		return pgerror.New(pgerror.ProgramLimitExceeded, "cannot give a node to a placement group whose key exceeds %d bytes", maxPinnedKey)
	}
	if current := c.CurrentPin(pin); current != nil && current.Partition != 0 {
		if own := snap.Partition(current.Partition); !c.Node(pin.Node).Satisfies(own.Require) {
			return rejected.WithDetail("The placement group has partition %d, which requires the labels %s.", own.ID, catalog.FormatLabels(own.Require)).
				WithHint("Choose a node with these labels, or run MOVE GROUP ... TO POLICY UNPIN first.")
		}
		return nil
	}
	suits := func(p catalog.Partition) bool {
		return c.PartitionPin(p.ID) == nil && snap.CanDedicate(group, pin.Node, &p)
	}
	if !slices.ContainsFunc(snap.Partitions, suits) {
		return rejected.WithDetail("Each partition that may receive the placement group requires labels that the node lacks, or no partition may receive it.").
			WithHint("Compare the region and the requirements of its tables with ssmr.partitions and ssmr.nodes.")
	}
	isSpare := func(p catalog.Partition) bool { return c.IsDedicated(p.ID) && suits(p) }
	if len(snap.Partitions) >= allocator.MaxAutomaticPartitions && !slices.ContainsFunc(snap.Partitions, isSpare) {
		return pgerror.New(pgerror.ProgramLimitExceeded, "cannot add a partition for the placement group").
			WithDetail("The cluster already has %d partitions.", len(snap.Partitions))
	}
	return nil
}

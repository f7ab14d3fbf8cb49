package admin

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// arrivalPollInterval is how often MOVE DATABASE looks at the node's copy of the cluster record.
	arrivalPollInterval = 50 * time.Millisecond
	pingTimeout         = 5 * time.Second
	// cancelTimeout limits how long a canceled MOVE DATABASE tries to restore the previous pin.
	cancelTimeout = 5 * time.Second
)

// MoveDatabase pins a database to a node, and waits until that node leads it. Database 0 is the initial database.
//
// If the cause of ctx is a canceled statement, MoveDatabase restores the previous pin. If the session ends in any other
// way, the move continues.
func (a *Admin) MoveDatabase(ctx context.Context, database object.OID, node object.NodeID) error {
	pingCtx, cancel := context.WithTimeout(ctx, pingTimeout)
	responds := a.Ping(pingCtx, node) == nil
	cancel()
	wanted := catalog.DatabasePin{Database: database, Node: node, Moving: true}
	var previous *catalog.DatabasePin
	attempted := false
	err := a.update(ctx, func(snap *catalog.Snapshot, next *catalog.Cluster) error {
		current := snap.Cluster.DatabasePin(database)
		if attempted && current != nil && *current == wanted { // a reply was lost
			return nil
		}
		previous, attempted = current, true
		setPin(next, database, &wanted)
		return checkDestination(snap, wanted, responds)
	})
	if err != nil {
		return err
	}
	for ; ctx.Err() == nil; backoff.Sleep(ctx, arrivalPollInterval) {
		if current := a.Record.Catalog().Cluster.DatabasePin(database); current == nil || *current != wanted {
			return moveOutcome(current, node)
		}
	}
	return a.interruptMove(ctx, wanted, previous)
}

// moveOutcome returns the result of a move to a node, given the pin that has replaced its intent.
func moveOutcome(current *catalog.DatabasePin, node object.NodeID) error {
	if current != nil && current.Node == node {
		return nil
	}
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the move of the database to node %q was canceled", node).
		WithDetail("The node can no longer lead the database, or another statement has moved or dropped the database.").
		WithHint("See ssmr.nodes and ssmr.databases.")
}

// interruptMove returns the result of a move whose ctx has ended.
func (a *Admin) interruptMove(ctx context.Context, wanted catalog.DatabasePin, previous *catalog.DatabasePin) error {
	if cause := pgerror.As(context.Cause(ctx)); cause != nil && cause.Code == pgerror.QueryCanceled {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelTimeout)
		defer cancel()
		var result error
		err := a.Record.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
			switch current := next.DatabasePin(wanted.Database); {
			case current == nil || current.Node != wanted.Node:
				result = cause
			case current.Moving:
				result = cause
				setPin(next, wanted.Database, previous)
			default: // the database has arrived
				result = nil
			}
			return nil
		})
		if err == nil {
			return result
		}
	}
	return pgerror.New(pgerror.StatementCompletionUnknown, "the move of the database was interrupted, and may continue in the background").
		WithHint("Repeat the statement to wait for the move, or cancel it with MOVE DATABASE ... TO POLICY.")
}

// setPin replaces the pin of a database, or removes it if pin is nil.
func setPin(c *catalog.Cluster, database object.OID, pin *catalog.DatabasePin) {
	if c.UnpinDatabase(database); pin != nil {
		c.DatabasePins = append(c.DatabasePins, *pin)
	}
}

// checkDestination fails unless the allocator can follow a pin now.
func checkDestination(snap *catalog.Snapshot, pin catalog.DatabasePin, responds bool) error {
	slot, node := snap.DatabaseSlot(pin.Database), snap.Cluster.Node(pin.Node)
	home := snap.Partition(snap.SlotPartition(slot))
	rejected := pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot move the database to node %q", pin.Node)
	switch {
	case node == nil:
		return errUnknownNode(pin.Node)
	case node.State != catalog.NodeActive:
		return rejected.WithDetail("The node is %s.", node.State)
	case !responds:
		return rejected.WithDetail("The node does not respond.")
	case !node.Satisfies(home.Require):
		return rejected.WithDetail("The database is in partition %d, which requires the labels %s.", home.ID, catalog.FormatLabels(home.Require)).
			WithHint("Choose a node with these labels, or change the requirement with ALTER PARTITION.")
	case snap.Cluster.Settings.AllocatorPaused:
		return rejected.WithDetail("The allocator is paused.").WithHint("Use ALTER CLUSTER SET (allocator = 'on') to let it continue.")
	}
	for _, other := range snap.Cluster.DatabasePins {
		if other.Database != pin.Database && other.Node != pin.Node && snap.DatabaseSlot(other.Database) == slot {
			return rejected.WithDetail("The database shares its hash slot with a database that is pinned to node %q.", other.Node)
		}
	}
	return nil
}

// UnpinDatabase returns a database to the allocator, and cancels its move if there is one.
func (a *Admin) UnpinDatabase(ctx context.Context, database object.OID) error {
	return a.update(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		next.UnpinDatabase(database)
		return nil
	})
}

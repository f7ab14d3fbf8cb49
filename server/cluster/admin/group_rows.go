package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

// rowMoveInterval is the pause between two searches for pins that await rows, and thus between two attempts of one move.
const rowMoveInterval = 500 * time.Millisecond

// Mover moves placement groups. See oracle.Cache.Move.
type Mover interface {
	Move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error)
}

// MovePinnedGroups takes the last step of each MoveGroup until ctx ends: it moves the rows once the node leads their
// dedicated partition. It works only while active returns true. Several nodes may be active, because the oracle joins equal
// requests, and rejects a request whose pin is gone.
func (a *Admin) MovePinnedGroups(ctx context.Context, mover Mover, active func() bool, log *slog.Logger) {
	var moves sync.WaitGroup
	defer moves.Wait()
	var running sync.Map // by partition
	for backoff.Sleep(ctx, rowMoveInterval) {
		for _, pin := range a.Record.Catalog().Cluster.GroupPins {
			if !pin.AwaitsRows() || !active() {
				continue
			}
			if _, found := running.LoadOrStore(pin.Partition, true); found {
				continue
			}
			moves.Go(func() {
				defer running.Delete(pin.Partition)
				if err := a.moveRows(ctx, mover, pin); err != nil {
					log.Debug("could not move a placement group to its dedicated partition", "partition", pin.Partition, "reason", err)
				}
			})
		}
	}
}

// moveRows makes one attempt. It withdraws the pin if the placement group has no rows, or may not enter the partition.
func (a *Admin) moveRows(ctx context.Context, mover Mover, pin catalog.NodePin) error {
	group := a.PinnedGroup(pin.Group)
	if group == "" {
		return errors.New("this node's replica of the oracle does not have the pin")
	}
	results, err := mover.Move(ctx, catalog.MoveRequest{
		To: pin.Partition, IDs: []object.ID{group}, Pin: catalog.Pin, Origin: catalog.PlacementOrigin{Reason: fmt.Sprintf("moved to node %s", pin.Node)},
	})
	if err != nil || !slices.Contains(results, catalog.NotFound) && !slices.Contains(results, catalog.Barred) {
		return err
	}
	return a.update(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		if current := next.CurrentPin(pin); current != nil && *current == pin {
			next.Unpin(pin)
		}
		return nil
	})
}

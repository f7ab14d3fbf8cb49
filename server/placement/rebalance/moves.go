package rebalance

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

const (
	// maxBatch limits the number of placement groups that are moved before the budget is checked again.
	maxBatch = 256
	// maxExecutionTime is how long a round starts new batches. A plan that is older may no longer be good.
	maxExecutionTime = 30 * time.Second
	// maxAttempts limits the attempts to move a group that is locked, or that the oracle defers.
	maxAttempts = 3
	// maxRecentMoves limits the size of recentMoves.
	maxRecentMoves = 1 << 17
)

// groupMove is a move that a policy has requested.
type groupMove struct {
	group    object.ID
	from, to object.PartitionID
	bytes    int64
	origin   catalog.PlacementOrigin
	attempts int
}

// execute executes moves in order, at the pace of the budget. It drops the remaining ones if time runs out, the
// policy changes or the loop becomes inactive.
func (r *round) execute(ctx context.Context, moves []groupMove) error {
	deadline := time.Now().Add(maxExecutionTime)
	for len(moves) > 0 && r.nextBatch.Before(deadline) && time.Now().Before(deadline) {
		r.publish()
		if !backoff.Sleep(ctx, time.Until(r.nextBatch)) {
			return ctx.Err()
		}
		budget, ok := r.budget()
		if !ok || !r.deps.Active() {
			return nil
		}
		n, cost := batchWithin(budget, moves)
		r.nextBatch = time.Now().Add(cost)
		byDestination := make(map[object.PartitionID][]groupMove)
		for _, m := range moves[:n] {
			byDestination[m.to] = append(byDestination[m.to], m)
		}
		moves = moves[n:]
		for _, to := range slices.Sorted(maps.Keys(byDestination)) {
			retry, err := r.moveTo(ctx, to, byDestination[to])
			if err != nil {
				return err
			}
			moves = append(moves, retry...)
		}
	}
	return nil
}

// batchWithin returns how many of the first moves fit in one second of the budget, and the time that the budget needs
// to pay for them. The first move is always included.
func batchWithin(budget placement.Budget, moves []groupMove) (n int, cost time.Duration) {
	costOf := func(amount, perSecond int64) time.Duration {
		if perSecond <= 0 {
			return 0
		}
		return time.Duration(float64(amount) / float64(perSecond) * float64(time.Second))
	}
	var bytes int64
	for ; n < min(len(moves), maxBatch); n++ {
		bytes += moves[n].bytes
		next := max(costOf(int64(n+1), budget.MovesPerSecond), costOf(bytes, budget.BytesPerSecond))
		if n > 0 && next > time.Second {
			break
		}
		cost = next
	}
	return n, cost
}

// moveTo moves groups to one partition with one request, and returns the moves to try again.
func (r *round) moveTo(ctx context.Context, to object.PartitionID, moves []groupMove) (retry []groupMove, _ error) {
	request := catalog.MoveRequest{To: to, Origin: moves[0].origin}
	for _, m := range moves {
		request.IDs, request.Reasons, request.Bytes = append(request.IDs, m.group), append(request.Reasons, m.origin.Reason), append(request.Bytes, m.bytes)
	}
	results, err := r.deps.Oracle.Move(ctx, request)
	if err != nil {
		return nil, err
	}
	for i, m := range moves {
		switch results[i] {
		case catalog.Moved, catalog.MoveInProgress:
			r.report.Moved++
			r.moved.Add(1)
			r.recent.add(m.group, recentMove{to: to, copying: results[i] == catalog.MoveInProgress})
		case catalog.Locked, catalog.Deferred:
			if m.attempts++; m.attempts < maxAttempts {
				retry = append(retry, m)
			} else if results[i] == catalog.Locked {
				r.recent.add(m.group, recentMove{to: m.from})
			}
		}
	}
	return retry, nil
}

// recentMoves holds the last move of each group that the loop has moved lately. It corrects the locations in older
// samples. It also starts the cooldown for the moves that the directory does not show: those that are in flight, and
// those that locks have prevented.
type recentMoves map[object.ID]recentMove

type recentMove struct {
	to      object.PartitionID // the source if the move was prevented
	at      time.Time
	copying bool // the move continued in the background
}

func (m *recentMoves) add(group object.ID, move recentMove) {
	if *m == nil || len(*m) >= maxRecentMoves {
		*m = make(recentMoves)
	}
	move.at = time.Now()
	(*m)[group] = move
}

// locate returns the partition that a plan should assume for a located group, and whether the group is in its cooldown.
func (m recentMoves) locate(g *status.PlacementGroup, cooldown time.Duration) (_ object.PartitionID, inCooldown bool) {
	cooling := func(movedAt time.Time) bool { return cooldown > 0 && time.Since(movedAt) < cooldown }
	partition, last := g.Placed.To, m[g.ID]
	if last.copying && cooling(last.at) && g.Placed.At.Before(last.at) { // otherwise its source would attract other groups
		partition = last.to
	}
	return partition, cooling(last.at) || g.Placed.From != 0 && cooling(g.Placed.At)
}

// expire forgets the moves that are older than all samples and than any usual cooldown.
func (m recentMoves) expire() {
	maps.DeleteFunc(m, func(_ object.ID, move recentMove) bool { return time.Since(move.at) > time.Hour })
}

package client

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
)

const (
	installationPollInterval = 10 * time.Millisecond
	// installationTimeout limits the wait for a partition that does not answer, or that has not learned the outcome of a
	// large transaction.
	installationTimeout = time.Second
	// maxAwaitedInstallations keeps a stream of large commits from postponing a schema change forever.
	maxAwaitedInstallations = 3
)

// AwaitInstallations waits while one of the partitions is applying a large commit to one of the tables, or until ctx ends.
// It ignores partitions that do not answer.
func (c *Client) AwaitInstallations(ctx context.Context, parts []object.PartitionID, tables []object.TableID) {
	var all sync.WaitGroup
	for _, p := range parts {
		all.Go(func() { c.awaitInstallationsIn(ctx, p, tables) })
	}
	all.Wait()
}

func (c *Client) awaitInstallationsIn(ctx context.Context, p object.PartitionID, tables []object.TableID) {
	timeout := installationTimeout + 6*c.RoundTrip()
	firstSeen := make(map[object.TransactionID]time.Time)
	for {
		call, cancel := context.WithTimeout(ctx, timeout)
		current, err := AskLeader(call, c, p, func(s rpc.Service) (rpc.Installation, error) { return s.Installation(call, p, tables) })
		cancel()
		if err != nil || current.Transaction.IsZero() {
			return
		}
		if firstSeen[current.Transaction].IsZero() {
			firstSeen[current.Transaction] = time.Now()
		}
		inDoubt := !current.Committed && time.Since(firstSeen[current.Transaction]) > timeout
		if inDoubt || len(firstSeen) > maxAwaitedInstallations || !backoff.Sleep(ctx, installationPollInterval) {
			return
		}
	}
}

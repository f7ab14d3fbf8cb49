package partitions

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	installationPollInterval = 10 * time.Millisecond
	// installationTimeout limits the wait for a partition that does not answer, or that has not learned the outcome of a
	// large transaction.
	installationTimeout = time.Second
	// maxAwaitedInstallations keeps a stream of large commits from postponing a schema change forever.
	maxAwaitedInstallations = 3
)

// installation is a large transaction that a partition has prepared and not fully applied. The zero value means none.
type installation struct {
	transaction object.TransactionID
	committed   bool
}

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
		current, err := c.installationIn(call, p, tables)
		cancel()
		if err != nil || current.transaction.IsZero() {
			return
		}
		if firstSeen[current.transaction].IsZero() {
			firstSeen[current.transaction] = time.Now()
		}
		inDoubt := !current.committed && time.Since(firstSeen[current.transaction]) > timeout
		if inDoubt || len(firstSeen) > maxAwaitedInstallations || !backoff.Sleep(ctx, installationPollInterval) {
			return
		}
	}
}

func (c *Client) installationIn(ctx context.Context, p object.PartitionID, tables []object.TableID) (installation, error) {
	r := leaderRouter{c: c, p: p, l: c.session(p), noSideEffects: true}
	return callLeader(ctx, &r, func(node object.NodeID) (installation, error) {
		b, err := c.call(ctx, node, methodInstallation, wire.AppendUvarints(partitionRequest(p), tables))
		if err != nil {
			return installation{}, err
		}
		in := newWireDecoder(b)
		return installation{in.transaction(), in.flag()}, in.Done()
	})
}

func (s *Service) handleInstallation(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p := in.partition()
	var spans []command.Span
	for _, table := range in.tables() {
		spans = append(spans, command.TableSpan(table))
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	if !r.group.IsLeader() {
		return nil, r.notLeader()
	}
	id, committed := r.machine.LargeCommitIn(spans)
	return wire.AppendBool(appendTransaction(nil, id), committed), nil
}

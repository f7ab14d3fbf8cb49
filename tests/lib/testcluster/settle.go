package testcluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	// quietPeriod is how long a cluster must stay unchanged to count as settled. Asynchronous messages, such as the
	// release of locks, arrive within it.
	quietPeriod = time.Second
	settleLimit = 10 * time.Minute
)

// backgroundWork returns the unfinished work, and a description of the state that background work changes.
const backgroundWork = `SELECT concat_ws('; ',
	(SELECT 'the requested replicas and partitions' FROM ssmr.cluster WHERE NOT settled),
	(SELECT string_agg('an election in Raft group ' || raft_group, ', ') FROM ssmr.raft_groups WHERE leader IS NULL),
	(SELECT string_agg(concat_ws(' ', job, name, phase), ', ') FROM ssmr.jobs),
	(SELECT string_agg('a move that is ' || state, ', ') FROM ssmr.moves WHERE finished IS NULL),
	(SELECT string_agg(transaction || ' is ' || state, ', ') FROM ssmr.transactions WHERE state IN ('preparing', 'prepared'))),
concat_ws('; ',
	(SELECT string_agg(concat_ws(' ', partition, leader, replicas, objects), ', ' ORDER BY partition) FROM ssmr.partitions),
	(SELECT count(*) || ' locks' FROM ssmr.locks))`

// Settle lets time pass until the cluster has finished its background work: elections, transfers of leadership, second
// phases of commits, releases of locks, moves, splits and jobs. Sessions may have open transactions, but must be idle.
// Settle asks the first node that runs, which must reach a majority of each Raft group.
func (c *Cluster) Settle() {
	c.t.Helper()
	poll.Within(c.t, settleLimit, "the cluster has settled", func() error {
		before, err := c.idleState()
		time.Sleep(quietPeriod)
		if err != nil {
			return err
		}
		after, err := c.idleState()
		if err == nil && after != before {
			return fmt.Errorf("its state has changed from %q to %q", before, after)
		}
		return err
	})
}

// idleState returns an error if background work is in progress.
func (c *Cluster) idleState() (state string, err error) {
	i := slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return Server(n) != nil })
	if i < 0 {
		return "", errors.New("no node serves clients")
	}
	ctx := harness.StepContext(c.t)
	conn, err := c.Nodes[i].Connect(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	var work string
	if err := conn.QueryRow(ctx, backgroundWork).Scan(&work, &state); err != nil {
		return "", err
	}
	if work != "" {
		return "", fmt.Errorf("it waits for: %s", work)
	}
	return state, nil
}

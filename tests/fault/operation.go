package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// operations lists the things that an operator does to a healthy cluster. Most only request a change, which the next
// failure may then interrupt.
var operations = []failure{
	{name: "scatter", help: "move many rows of every table, and then run ANALYZE", inject: scatter},
	{name: "add-partitions", help: "split partitions", inject: addPartitions},
	{name: "split-raft-groups", help: "set raft_groups so that each node can lead one", inject: splitRaftGroups, minNodes: replicationFactor + 1},
	{name: "spread", help: "scatter, and then split-raft-groups", inject: spread, minNodes: replicationFactor + 1},
	{name: "move-database", help: "move the database to a random node, and sometimes unpin it", inject: moveDatabase},
	{name: "move-group", help: "give a placement group a random node, and sometimes take it back", inject: moveGroup},
	{name: "limit-groups", help: "give placement groups low limits for a few seconds", inject: limitGroups},
	{name: "join", help: "add a node", inject: join, addedNodes: 1},
	{name: "decommission", help: "remove a node", inject: decommission, minNodes: replicationFactor + 1, removedNodes: 1},
	{name: "drain", help: "drain a node and resume it", inject: drain, minNodes: replicationFactor},
	{name: "backup", help: "take a backup, which is later restored and audited", inject: backUp},
	{name: "restore", help: "restore the latest backup as another database, which is later audited", inject: restore},
	{name: "copy-database", help: "use the database as the template of another one, which is later audited", inject: copyDatabase},
	{name: "restore-group", help: "back up a placement group that clients write, and restore it in place", inject: restoreGroup},
	{name: "settle", help: "wait until the cluster has finished its operations", inject: func(s *injector) { s.settle() }},
}

// runSequence performs the steps of a combination in turn, and stops at the first violation.
func (s *injector) runSequence(sequence []failure, choosePauses func(enabled bool)) {
	for _, f := range sequence {
		choosePauses(!f.losesData) // a paused replica may lack the data that such a failure destroys
		s.wait(500*time.Millisecond, 2*time.Second)
		if s.rnd.IntN(3) > 0 { // otherwise the step may hit the recovery from the previous one
			s.awaitTraffic()
		}
		hasLeft := func(n *node) bool { return n.leaving.Load() && !n.alive() }
		if s.rnd.IntN(3) == 0 || f.losesData || slices.ContainsFunc(s.nodes, hasLeft) {
			s.settle()
		}
		if s.verdict.code() == exitViolation {
			return
		}
		s.perform(f)
		s.finishedSteps.Add(1)
	}
	s.wait(2*time.Second, 3*time.Second)
	s.awaitTraffic()
}

// awaitTraffic waits a few seconds at most for more transactions, so that a slow cluster is also tested with some.
func (s *injector) awaitTraffic() {
	for goal, began := s.ledger.begun()+100, time.Now(); s.ledger.begun() < goal && time.Since(began) < 5*time.Second; {
		time.Sleep(100 * time.Millisecond)
	}
}

// settle waits until all nodes serve and the cluster has reached the requested size. It records a violation and returns
// false if the cluster stops making progress.
func (s *injector) settle() bool {
	for _, n := range s.nodes {
		n.ensureServing()
	}
	settled := s.awaitState(func() string {
		if n := s.requests.Load(); n > 0 {
			return fmt.Sprint(n, " statements of operators are running")
		}
		if s.splitsByNodes && len(staying(s.nodes)) > replicationFactor { // a delayed request may have lowered the setting
			s.request(s.nodes, s.raftGroupsRequest())
		}
		return s.stepObstacle(s.nodes, scaleStep{})
	})
	if settled {
		s.forgetRemovedNodes()
	}
	return settled
}

// requestInBackground repeats an idempotent statement until it succeeds.
func (s *injector) requestInBackground(sql string) {
	s.announce("%s", sql)
	s.inBackground(func(c *client) { c.execUntilDone(sql) })
}

// inBackground calls f with a new client. The injector stays free to restart the nodes that f waits for.
func (s *injector) inBackground(f func(*client)) {
	c := s.newOperator(s.rnd.Uint64())
	c.nodes, c.timeout = staying(s.nodes), 2*time.Minute
	s.requests.Add(1)
	s.operators.Go(func() {
		defer s.requests.Add(-1)
		defer c.close()
		f(c)
	})
}

// exec runs a statement as one operation. It waits for a node that accepts the connection.
func (c *client) exec(sql string, into ...any) result {
	ctx, cancel := context.WithTimeout(context.Background(), readyLimit)
	defer cancel()
	for !c.ensureConnected(ctx) {
		if backoff.Sleep(ctx, 100*time.Millisecond); ctx.Err() != nil || c.verdict.code() == exitViolation {
			return result{outcome: rejected, err: abandonedError("no node accepts connections")}
		}
	}
	return c.run(sql, func(ctx context.Context, o *operation) error {
		o.usedTransaction = true // these statements lock tables, so they may deadlock
		if into != nil {
			return o.conn.QueryRow(ctx, sql, pgx.QueryExecModeSimpleProtocol).Scan(into...)
		}
		_, err := o.conn.Exec(ctx, sql)
		return ignoreExceeded(err)
	})
}

// ignoreExceeded returns nil if err says that the cluster already has more partitions or Raft groups than requested.
func ignoreExceeded(err error) error {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == "0A000" && strings.HasPrefix(pg.Message, "merging ") {
		return nil
	}
	return err
}

// execUntilDone repeats an idempotent statement. It records a violation and returns false if the statement keeps failing.
func (c *client) execUntilDone(sql string, into ...any) bool {
	for deadline := time.Now().Add(scaleStallLimit); c.verdict.code() != exitViolation; time.Sleep(200 * time.Millisecond) {
		r := c.exec(sql, into...)
		if r.err == nil {
			return true
		}
		if time.Now().After(deadline) {
			c.verdict.addf(c.traffic, "%s has been failing for %s: %s", sql, scaleStallLimit, describeError(r.err))
		}
	}
	return false
}

func scatter(s *injector) {
	s.announce("move rows of all tables")
	s.inBackground(func(c *client) {
		moved := make(map[string]bool)
		for _, t := range s.tables {
			if t.schema != "" && moved[t.schema] { // one statement moves all of its tables
				continue
			}
			moved[t.schema] = true
			if t.longLocks {
				c.timeout = 2 * time.Second // a locked row cannot leave its Raft group
				c.exec(t.moveWhere(c.rnd, "id % 2 = 0"))
				c.exec(t.moveWhere(c.rnd, "id % 2 = 1"))
			} else if !t.replicated {
				c.timeout = operationTimeout
				c.exec(t.moveWhere(c.rnd, fmt.Sprintf("%s %% 3 = %d", t.moveColumn(), c.rnd.IntN(3))))
			}
		}
		c.timeout = operationTimeout
		c.exec("ANALYZE")
	})
}

func addPartitions(s *injector) {
	s.settle() // a request for fewer partitions than exist would be an error
	s.requestPartitions()
}

func (s *injector) requestPartitions() {
	if current := s.partitions.Load(); current < maxPartitions && !s.splitsByNodes {
		s.requestInBackground(fmt.Sprintf("ALTER CLUSTER SET (partitions = %d)", min(current+1+s.rnd.Int64N(4), maxPartitions)))
	}
}

func splitRaftGroups(s *injector) {
	s.splitsByNodes = true
	s.requestInBackground(s.raftGroupsRequest())
}

func (s *injector) raftGroupsRequest() string {
	return fmt.Sprintf("ALTER CLUSTER SET (raft_groups = %d)", len(staying(s.nodes)))
}

// moveDatabase does not repeat its statement, because a later step may take the node away. If the cluster has recorded
// the move, settle waits for it.
func moveDatabase(s *injector) {
	if !s.settle() {
		return
	}
	n := s.randomNode()
	s.announce("move the database to %s", n.Name)
	s.inBackground(func(c *client) {
		var name string
		if !c.execUntilDone("SELECT quote_ident(current_database())", &name) {
			return
		}
		if c.exec("MOVE DATABASE "+name+" TO NODE "+n.Name).err == nil && c.rnd.IntN(2) == 0 {
			c.execUntilDone("MOVE DATABASE " + name + " TO POLICY")
		}
	})
}

// moveGroup is like moveDatabase. The background tasks may cancel the move, or undo it.
func moveGroup(s *injector) {
	tables := slices.DeleteFunc(slices.Clone(s.tables), func(t table) bool {
		return !t.grouped && t.schema == "" || t.groupName != "" || t.replicated || t.rebalanced || t.longLocks
	})
	if len(tables) == 0 || !s.settle() {
		return
	}
	t, n := pick(s.rnd, tables...), s.randomNode()
	s.announce("move a placement group of %s to %s", t.name, n.Name)
	s.inBackground(func(c *client) {
		var key int64
		choose := fmt.Sprintf("SELECT coalesce((SELECT %s FROM %s ORDER BY random() LIMIT 1), 0)", t.moveColumn(), t.name)
		if !c.execUntilDone(choose, &key) {
			return
		}
		move := "MOVE " + t.moveTarget() + when(t.schema == "", fmt.Sprintf(" WHERE %s = %d", t.moveColumn(), key))
		sql := move + " TO NODE " + n.Name
		r := c.run(sql, func(ctx context.Context, o *operation) error {
			_, err := o.conn.Exec(ctx, sql)
			if codeOf(err) == "42704" {
				return abandonedError("the placement group has no rows")
			}
			return err
		})
		if r.err == nil && c.rnd.IntN(2) == 0 {
			c.exec(move + " TO POLICY UNPIN")
		}
	})
}

func spread(s *injector) {
	scatter(s)
	if s.settle() {
		splitRaftGroups(s)
		s.settle()
	}
}

func join(s *injector) {
	for _, sql := range s.beginStep(scaleStep{nodes: len(s.nodes) + 1}) {
		s.requestInBackground(sql)
	}
}

func decommission(s *injector) {
	if s.settle() {
		s.requestDecommission()
	}
}

func (s *injector) requestDecommission() {
	n := s.otherNode(s.victim)
	n.leaving.Store(true)
	s.requestInBackground("ALTER NODE " + n.Name + " DECOMMISSION")
}

func drain(s *injector) {
	if !s.settle() {
		return
	}
	n, length := s.randomNode(), s.between(time.Second, 5*time.Second)
	s.announce("drain %s for %s", n.Name, length.Round(time.Second))
	s.inBackground(func(c *client) {
		c.execUntilDone("ALTER NODE " + n.Name + " DRAIN")
		time.Sleep(length)
		c.execUntilDone("ALTER NODE " + n.Name + " RESUME")
	})
}

package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/server"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/ssmr-server/recovery"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// operatedNode is a node in virtual time, together with the server of its latest start.
type operatedNode struct {
	*server.Node
	t      *testing.T
	member *harness.Node
}

func operatedNodes(t *testing.T, c *testcluster.Cluster) (nodes []*operatedNode) {
	for _, n := range c.Nodes {
		nodes = append(nodes, &operatedNode{Node: testcluster.Server(n), t: t, member: n})
	}
	return nodes
}

// startWithItems starts a cluster that has the table item.
func startWithItems(t *testing.T, count int, args ...string) []*operatedNode {
	nodes := operatedNodes(t, testcluster.Start(t, count, args...))
	nodes[0].exec("CREATE TABLE item (id serial PRIMARY KEY, body text) WITH (placement = 'hash')")
	return nodes
}

// start returns as soon as the node serves clients.
func (n *operatedNode) start() {
	n.member.Start()
	poll.Until(n.t, n.member.Name+" has started", func() bool {
		n.Node = testcluster.Server(n.member)
		return n.Node != nil
	})
}

// query returns the values of the last statement, separated by spaces.
func (n *operatedNode) query(sql string) (string, error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), poll.Timeout)
	defer cancel()
	conn, err := n.member.Connect(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	results, err := conn.PgConn().Exec(ctx, sql).ReadAll()
	if err != nil {
		return "", err
	}
	var values []string
	for _, row := range results[len(results)-1].Rows {
		for _, value := range row {
			values = append(values, string(value))
		}
	}
	return strings.Join(values, " "), nil
}

func (n *operatedNode) exec(sql string) {
	n.t.Helper()
	if _, err := n.query(sql); err != nil {
		n.t.Fatalf("%s: %v", sql, err)
	}
}

func (n *operatedNode) await(sql, want string) {
	n.t.Helper()
	poll.Equal(n.t, sql, want, func() (string, error) { return n.query(sql) })
}

func (n *operatedNode) awaitLoss(name, reason string) {
	n.t.Helper()
	n.await("SELECT lost_because, lag IS NULL FROM ssmr.change_log_consumers WHERE name = '"+name+"'", reason+" t")
}

func (n *operatedNode) awaitMetric(line string) {
	n.t.Helper()
	poll.Until(n.t, "the metrics have "+line, func() bool {
		_, body, err := n.member.Get(n.t.Context(), "/metrics")
		return err == nil && strings.Contains(body, "\n"+line)
	})
}

// createSlot returns a lease that the caller must end.
func (n *operatedNode) createSlot(name string) *changelog.Lease {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), poll.Timeout)
	defer cancel()
	lease, err := n.ChangeLog().Create(ctx, changelog.Consumer{Kind: changelog.Slot, Name: name}, 7)
	if err != nil {
		n.t.Fatalf("creating slot %s: %v", name, err)
	}
	return lease
}

// checkNewSlot checks that a new consumer gets exactly the rows that are inserted into all partitions.
func (n *operatedNode) checkNewSlot(beforeReading ...func()) {
	n.t.Helper()
	lease := n.createSlot("new")
	defer lease.Drop(n.t.Context())
	n.exec("INSERT INTO item (body) SELECT 'x' FROM generate_series(1, 100)")
	for _, step := range beforeReading {
		step()
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), poll.Timeout)
	defer cancel()
	end, err := n.ChangeLog().Now(ctx)
	reader, rows := lease.NewReader(lease.Consumer().Position, nil), 0
	defer reader.Close()
	for err == nil && reader.Position() < end {
		var change *changelog.Change
		if change, err = reader.Change(ctx); change != nil {
			rows++
		} else if err == nil && reader.Position() < end {
			_, err = reader.Next(ctx)
		}
	}
	if err != nil || rows != 100 {
		n.t.Errorf("a new slot got %d of 100 rows; error %v", rows, err)
	}
}

func (n *operatedNode) partitionLog(p object.PartitionID) command.ChangeLogStatus {
	n.t.Helper()
	page, err := n.PartitionClient().ReadChanges(n.t.Context(), p, new(command.ChangeRequest))
	if err != nil {
		n.t.Fatal(err)
	}
	return page.ChangeLogStatus
}

// overtake gives partition 2 a generation whose start the oracle does not remember.
func (n *operatedNode) overtake(generation uint64) {
	n.t.Helper()
	if _, err := n.PartitionClient().Execute(n.t.Context(), 2, &command.RetainChanges{Generation: generation, MaxBytes: 1 << 30}); err != nil {
		n.t.Fatal(err)
	}
}

const insertMegabytes = "INSERT INTO item (body) SELECT repeat('x', 10000) FROM generate_series(1, %d * 105)"

func TestChangeLogSizeLimit(t *testing.T) { testcluster.Run(t, testChangeLogSizeLimit) }

func testChangeLogSizeLimit(t *testing.T) {
	n := startWithItems(t, 1, "--limits-change-log", "2MiB")[0]
	lease := n.createSlot("stalled")
	n.await("SELECT kind, name, database, active, node, pid, lag < '1h', confirmed > now() - interval '1h', lost_because IS NULL FROM ssmr.change_log_consumers",
		"replication slot stalled postgres t n1 7 t t t")
	lease.Release(t.Context())
	n.exec(fmt.Sprintf(insertMegabytes, 1))
	n.exec("CREATE ROLE plain")
	n.await("SET ROLE plain; SELECT bytes / 1000000, max_bytes, limiting_node IS NULL, max_age, active, node IS NULL FROM ssmr.change_log, ssmr.change_log_consumers",
		"1 2097152 t 72:00:00 f t")
	n.awaitMetric(`ssmr_change_log_consumer_lag_seconds{kind="replication slot",name="stalled"} `)
	n.awaitMetric(`ssmr_change_log_consumers{state="inactive"} 1`)

	n.exec(fmt.Sprintf(insertMegabytes, 2))
	n.awaitLoss("stalled", "unconfirmed changes of the initial database filled the change log beyond its size limit (2 MiB)")
	n.awaitMetric(`ssmr_change_log_consumers{state="lost"} 1`)
	n.awaitMetric("ssmr_change_log_bytes 0")
}

func TestChangeLogAgeLimit(t *testing.T) { testcluster.Run(t, testChangeLogAgeLimit) }

func testChangeLogAgeLimit(t *testing.T) {
	n := startWithItems(t, 1, "--limits-change-log-age", "5m")[0]
	n.createSlot("stalled").Release(t.Context())
	time.Sleep(5 * time.Minute)
	n.awaitLoss("stalled", "the consumer fell behind by more than the age limit of the change log (5m0s)")
}

// TestChangeLogFollowsFreeSpace lets the disk of a node that does not lead the oracle fill up while the change log is on.
func TestChangeLogFollowsFreeSpace(t *testing.T) { testcluster.Run(t, testChangeLogFollowsFreeSpace) }

func testChangeLogFollowsFreeSpace(t *testing.T) {
	nodes := startWithItems(t, 3, "--limits-change-log", "1000TiB", "--cluster-leadership", "stay")
	n, full := nodes[0], nodes[1]
	if full.View().LeadsOracle() {
		full = nodes[2]
	}
	n.createSlot("stalled").Release(t.Context())
	n.await("SELECT limiting_node IS NOT NULL FROM ssmr.change_log", "t") // no real disk is that large
	rpc.Provide(full.Peers(), rpc.MethodFreeSpace, func() []int64 { return []int64{4 << 20} })
	n.await("SELECT max_bytes, limiting_node FROM ssmr.change_log", fmt.Sprint(1<<20, " ", full.member.Name))

	// The partitions must know the new limit, and enforce it without the oracle.
	n.exec("INSERT INTO item (body) VALUES (repeat('x', 200000))")
	n.await("SELECT bytes > 200000 FROM ssmr.change_log", "t") // so the round with the new limit has ended
	n.exec("INSERT INTO item (body) VALUES (repeat('x', 3000000))")
	for _, p := range n.View().PartitionIDs() {
		if bytes := n.partitionLog(p).Bytes; bytes > 2<<20 {
			t.Errorf("partition %d keeps %d bytes", p, bytes)
		}
	}
	n.awaitLoss("stalled", fmt.Sprintf("unconfirmed changes of the initial database filled the change log beyond its size limit (1 MiB), which was lowered because node %s is short of disk space", full.member.Name))
}

func TestAcceptedDataLossInvalidatesConsumers(t *testing.T) {
	testcluster.Run(t, testAcceptedDataLossInvalidatesConsumers)
}

func testAcceptedDataLossInvalidatesConsumers(t *testing.T) {
	n := startWithItems(t, 1)[0]
	n.createSlot("old").Release(t.Context())
	n.exec(fmt.Sprintf(insertMegabytes, 1))
	n.member.Terminate()
	if err := recovery.AcceptDataLoss(n.SettingsFor(n.member.Dir), io.Discard); err != nil {
		t.Fatal(err)
	}
	n.start()
	if got, err := n.query("SELECT lost_because FROM ssmr.change_log_consumers"); got != "a loss of data was accepted on node n1" {
		t.Errorf("the first client sees the reason %q; error %v", got, err)
	}
	n.checkNewSlot()

	n.createSlot("later").Release(t.Context())
	n.member.Terminate()
	n.start()
	n.await("SELECT name FROM ssmr.change_log_consumers WHERE lost_because IS NULL", "later")
}

func TestRecoveryInvalidatesConsumers(t *testing.T) {
	testcluster.Run(t, testRecoveryInvalidatesConsumers)
}

func testRecoveryInvalidatesConsumers(t *testing.T) {
	nodes := startWithItems(t, 3, "--raft-groups", "2")
	n := nodes[0]
	n.createSlot("old").Release(t.Context())
	n.overtake(50)
	n.awaitLoss("old", "the oracle returned to an earlier state")
	n.createSlot("valid").Release(t.Context())
	n.exec(fmt.Sprintf(insertMegabytes, 1))
	poll.Until(t, "the survivor knows the slot's position", func() bool {
		consumers := n.View().Oracle.Local().ChangeLogStatus().Consumers
		return len(consumers) == 2 && consumers[1].Start != 0
	})
	for _, n := range nodes {
		n.member.Terminate()
	}
	var out strings.Builder
	if err := recovery.Recover(t.Context(), n.SettingsFor(n.member.Dir), recovery.Options{SequenceGap: 1000, Confirm: func() error { return nil }}, &out); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.Contains(got, `replication slot "valid" is invalidated`) || strings.Contains(got, `"old"`) {
		t.Errorf("the recovery printed:\n%s", got)
	}
	n.start()
	n.awaitLoss("valid", "the cluster was recovered after the loss of a majority")
	poll.Until(t, "the clock runs without the lost nodes", func() bool { return n.ChangeLog().Clock().Physical() != 0 })
	poll.Until(t, "the records are deleted", func() bool { return n.partitionLog(1).Bytes+n.partitionLog(2).Bytes == 0 })
	n.overtake(100)
	n.checkNewSlot()
}

func TestChangesKeepPartitionInItsRegion(t *testing.T) {
	testcluster.Run(t, testChangesKeepPartitionInItsRegion)
}

func testChangesKeepPartitionInItsRegion(t *testing.T) {
	n := startWithItems(t, 1, "--labels", "region=eu")[0]
	n.exec("ALTER PARTITION 1 SET (require = 'region=eu')")
	n.exec("CREATE TABLE patient (id int PRIMARY KEY, name text) WITH (require = 'region=eu')")
	n.createSlot("slow").Release(t.Context())
	n.exec("INSERT INTO patient VALUES (1, 'Ada')")
	n.exec("INSERT INTO item (body) SELECT 'x' FROM generate_series(1, 100)")

	n.exec("ALTER CLUSTER SET (partitions = 8)")
	n.await("SELECT current_partitions, settled FROM ssmr.cluster", "8 t")
	for p := object.PartitionID(5); p <= 8; p++ {
		if status := n.partitionLog(p); status.Bytes != 0 || !status.Capturing {
			t.Errorf("new partition %d has %+v", p, status)
		}
	}

	n.exec("DROP TABLE patient")
	const leave = "ALTER PARTITION 1 RESET (require)"
	_, err := n.query(leave)
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "55000" || !strings.Contains(e.Detail, `replication slot "slow" has not confirmed`) {
		t.Fatalf("%s with unread changes: got error %v", leave, err)
	}

	// Later records do not count, so the statement succeeds although the consumer never has all of them.
	lease, err := n.ChangeLog().Acquire(t.Context(), changelog.Slot, "slow", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Release(t.Context())
	passed := lease.Consumer().Position
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	vacant := n.ChangeLog().Clock().Now()
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			lease.Confirm(passed)
			passed = n.ChangeLog().Clock().Now()
			_, _ = n.query("UPDATE item SET body = 'y'")
		}
	})
	poll.Until(t, "the consumer has advanced", func() bool { return lease.Consumer().Position > vacant && lease.Flush(ctx) == nil })
	n.exec(leave)
	if floor := n.partitionLog(1).Floor; floor < vacant {
		t.Errorf("the partition has left its region with the records after %s", floor)
	}
}

func TestSlotReadsPastDiscardedDatabase(t *testing.T) {
	testcluster.Run(t, testSlotReadsPastDiscardedDatabase)
}

func testSlotReadsPastDiscardedDatabase(t *testing.T) {
	n := startWithItems(t, 3, "--limits-change-log", "1MiB")[1]
	n.exec("CREATE DATABASE other")
	other := harness.Connect(t, n.member, func(c *pgx.ConnConfig) { c.Database = "other" })
	harness.MustExec(t, other, "CREATE TABLE item (id serial PRIMARY KEY, body text) WITH (placement = 'hash')")
	n.checkNewSlot(func() { harness.MustExec(t, other, "INSERT INTO item (body) VALUES (repeat('x', 3000000)), ('x')") })
}

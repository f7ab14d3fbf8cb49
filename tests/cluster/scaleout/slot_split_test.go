//go:build cluster

package scaleout

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var all = flag.Bool("all", false, "also run the splits without kills")

const (
	ledgerAccounts = 4000
	ledgerTenants  = 50
	ledgerPins     = 8000 // a quarter of them pin most slots of one partition
)

// ledger is traffic whose results can be checked at any time. Transfers keep the sum of all balances at 0, and each
// inserted event must exist exactly once.
type ledger struct {
	t     *testing.T
	nodes []*harness.Node
	// faults is set if nodes are killed. Otherwise only serialization failures and deadlocks are tolerated.
	faults bool

	nextEvent    atomic.Int64
	mu           sync.Mutex
	acknowledged []int64        // events; guarded by mu
	succeeded    map[string]int // guarded by mu
	failed       map[string]int // guarded by mu
	longest      time.Duration  // of a transfer; guarded by mu
}

func newLedger(t *testing.T, nodes []*harness.Node, faults bool) *ledger {
	conn := harness.Connect(t, nodes[0])
	for _, sql := range []string{
		"CREATE TABLE account (id integer PRIMARY KEY, code integer UNIQUE, branch integer, balance bigint)",
		"CREATE INDEX ON account (branch)",
		fmt.Sprintf("INSERT INTO account SELECT i, -i, i %% 10, 0 FROM generate_series(1, %d) i", ledgerAccounts),
		"CREATE TABLE event (tenant integer, id bigint, PRIMARY KEY (tenant, id)) WITH (placement.group = 'tenant')",
		"CREATE TABLE placed (id bigint PRIMARY KEY) WITH (placement = 'least_loaded')",
		"ALTER PARTITION 2 SET (labels = 'tier=gold')",
		"CREATE TABLE gold (id bigint PRIMARY KEY) WITH (placement = 'least_loaded', require = 'tier=gold')",
		"MOVE account WHERE id <= 20 TO PARTITION 3",
		"CREATE TABLE pinned (id integer PRIMARY KEY, n integer)",
		fmt.Sprintf("INSERT INTO pinned SELECT i, 0 FROM generate_series(1, %d) i", ledgerPins),
		"MOVE pinned WHERE _partition = 4 TO PARTITION 4",
		"CREATE TABLE pin AS SELECT id FROM pinned WHERE _partition = 4",
		"CREATE TABLE loaded (batch bigint, n integer, account integer REFERENCES account, filler text, PRIMARY KEY (batch, n))",
	} {
		harness.MustExec(t, conn, sql)
	}
	harness.RequireSpread(t, conn, "pinned")
	return &ledger{t: t, nodes: nodes, faults: faults, succeeded: make(map[string]int), failed: make(map[string]int)}
}

// wrongAnswer is the error of an operation whose statements succeeded with a result that cannot be right.
type wrongAnswer struct{ error }

// expectRow runs a query and compares its only row, formatted by fmt.Sprint, with want.
func expectRow(ctx context.Context, conn *pgx.Conn, want, sql string, args ...any) error {
	rows, _ := conn.Query(ctx, sql, args...)
	got, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) ([]any, error) { return row.Values() })
	if err == nil && fmt.Sprint(got) != "[["+want+"]]" {
		err = wrongAnswer{fmt.Errorf("%s %v returned %v, want %s", sql, args, got, want)}
	}
	return err
}

// expectAffected runs a statement that must affect the given number of rows.
func expectAffected(ctx context.Context, conn *pgx.Conn, want int64, sql string, args ...any) error {
	tag, err := conn.Exec(ctx, sql, args...)
	if err == nil && tag.RowsAffected() != want {
		err = wrongAnswer{fmt.Errorf("%s %v affected %d rows, want %d", sql, args, tag.RowsAffected(), want)}
	}
	return err
}

func (l *ledger) transfer(ctx context.Context, conn *pgx.Conn) error {
	from, to := 1+testrand.Shared().IntN(ledgerAccounts/2), 1+ledgerAccounts/2+testrand.Shared().IntN(ledgerAccounts/2)
	level, began := []pgx.TxIsoLevel{pgx.ReadCommitted, pgx.Serializable}[testrand.Shared().IntN(2)], time.Now()
	defer func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.longest = max(l.longest, time.Since(began))
	}()
	return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: level}, func(pgx.Tx) error {
		if err := expectAffected(ctx, conn, 1, "UPDATE account SET balance = balance - 7 WHERE id = $1", from); err != nil {
			return err
		}
		return expectAffected(ctx, conn, 1, "UPDATE account SET balance = balance + 7 WHERE code = $1", -to)
	})
}

func (l *ledger) audit(ctx context.Context, conn *pgx.Conn) error {
	const sql = "SELECT count(*), sum(balance)::bigint FROM account"
	want := fmt.Sprint(ledgerAccounts, " 0")
	switch testrand.Shared().IntN(4) {
	case 0:
		return expectRow(ctx, conn, want, sql)
	case 1:
		return expectRow(ctx, conn, fmt.Sprint(ledgerAccounts/10), "SELECT count(*) FROM account WHERE branch = $1", testrand.Shared().IntN(10))
	case 2:
		return expectAffected(ctx, conn, 41, "UPDATE account SET balance = balance WHERE id BETWEEN 100 AND 140")
	}
	return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, func(pgx.Tx) error {
		if err := expectRow(ctx, conn, want, sql); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond) // the snapshot outlives a switch
		if err := expectRow(ctx, conn, "1", "SELECT count(*) FROM account WHERE id = $1", 1+testrand.Shared().IntN(ledgerAccounts)); err != nil {
			return err
		}
		return expectRow(ctx, conn, want, sql)
	})
}

func (l *ledger) insert(ctx context.Context, conn *pgx.Conn) error {
	id := l.nextEvent.Add(1)
	_, err := conn.Exec(ctx, fmt.Sprintf("INSERT INTO event VALUES (%d, %d); INSERT INTO placed VALUES (%[2]d); INSERT INTO gold VALUES (%[2]d)", id%ledgerTenants, id))
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.acknowledged = append(l.acknowledged, id)
	l.mu.Unlock()
	return expectRow(ctx, conn, "1 1", "SELECT (SELECT count(*) FROM event WHERE tenant = $1 AND id + 0 = $2), (SELECT count(*) FROM placed WHERE id + 0 = $2)", id%ledgerTenants, id)
}

// updatePinned updates a row that may have to follow its slot and move back.
func (l *ledger) updatePinned(ctx context.Context, conn *pgx.Conn) error {
	return expectAffected(ctx, conn, 1, "UPDATE pinned SET n = n + 1 WHERE id = $1", 1+testrand.Shared().IntN(ledgerPins))
}

// load copies a batch that is staged in several commands, finds its duplicates rejected, and deletes it.
func (l *ledger) load(ctx context.Context, conn *pgx.Conn) error {
	const rows = 3000
	batch, filler := l.nextEvent.Add(1), strings.Repeat("x", 1500)
	var data bytes.Buffer
	for n := range rows {
		fmt.Fprintf(&data, "%d\t%d\t%d\t%s\n", batch, n, 1+n%10, filler)
	}
	err := harness.CopyFrom(ctx, conn.PgConn(), &data, "COPY loaded FROM STDIN")
	if err != nil {
		return err
	}
	if _, err = conn.Exec(ctx, "INSERT INTO loaded VALUES ($1, $2)", batch, testrand.Shared().IntN(rows)); err == nil {
		return wrongAnswer{fmt.Errorf("a duplicate was inserted into batch %d", batch)}
	} else if harness.SQLState(err) != "23505" {
		return err
	}
	return expectAffected(ctx, conn, rows, "DELETE FROM loaded WHERE batch = $1", batch)
}

func (l *ledger) move(ctx context.Context, conn *pgx.Conn) error {
	var to int
	if err := conn.QueryRow(ctx, "SELECT _partition FROM account WHERE id = $1", 1+testrand.Shared().IntN(ledgerAccounts)).Scan(&to); err != nil {
		return err
	}
	first := 21 + testrand.Shared().IntN(200)
	_, err := conn.Exec(ctx, []string{
		fmt.Sprintf("MOVE account WHERE id BETWEEN %d AND %d TO PARTITION %d NO PIN", first, first+5, to),
		fmt.Sprintf("MOVE account WHERE id BETWEEN %d AND %d TO POLICY", first, first+20),
		fmt.Sprintf("MOVE GROUP event WHERE tenant = %d TO PARTITION %d NO PIN", testrand.Shared().IntN(ledgerTenants), to),
	}[testrand.Shared().IntN(3)])
	return err
}

func (l *ledger) changeSchema(ctx context.Context, conn *pgx.Conn) error {
	name := fmt.Sprint("scratch", testrand.Shared().Uint32())
	for _, sql := range []string{
		"BEGIN; CREATE TABLE %s (id integer PRIMARY KEY, n integer); INSERT INTO %[1]s SELECT i, i FROM generate_series(1, 200) i; COMMIT",
		"CREATE UNIQUE INDEX ON %s (n)",
		"ALTER TABLE %s ADD COLUMN m integer DEFAULT 1",
		[]string{"ALTER TABLE %s SET (placement = 'least_loaded')", "CREATE INDEX ON %s (m)"}[testrand.Shared().IntN(2)],
	} {
		if _, err := conn.Exec(ctx, fmt.Sprintf(sql, name)); err != nil {
			return err
		}
	}
	_, err := conn.Exec(ctx, fmt.Sprintf("ALTER TABLE %s ADD CHECK (n <> %d)", name, 1+testrand.Shared().IntN(200)))
	if err == nil {
		return wrongAnswer{fmt.Errorf("a violated constraint was added to %s", name)}
	} else if harness.SQLState(err) != "23514" {
		return err
	}
	if err := expectRow(ctx, conn, "200 200 0", fmt.Sprintf("SELECT count(*), sum(m), (SELECT count(*) FROM ssmr.check_table('%s')) FROM %[1]s", name)); err != nil {
		return err
	}
	_, err = conn.Exec(ctx, "DROP TABLE "+name)
	return err
}

// start runs the traffic until the returned function is called. It slows down the network, so that few operations run
// while the cluster waits for a timeout, but each step of a split still overlaps with some.
func (l *ledger) start(network *testcluster.Network) (stop func()) {
	network.SetRoundTrip(40 * time.Millisecond)
	network.SetClientRoundTrip(80 * time.Millisecond)
	var clients sync.WaitGroup
	var stopped atomic.Bool
	for name, operation := range map[string]func(context.Context, *pgx.Conn) error{
		"transfer": l.transfer, "other transfer": l.transfer, "audit": l.audit, "other audit": l.audit, "insert": l.insert,
		"move": l.move, "schema change": l.changeSchema, "update pinned": l.updatePinned, "load": l.load,
	} {
		clients.Go(func() {
			for !stopped.Load() && !l.t.Failed() {
				l.session(name, operation, &stopped)
			}
		})
	}
	return func() {
		stopped.Store(true)
		clients.Wait()
	}
}

// session repeats an operation on a random node until it fails.
func (l *ledger) session(name string, operation func(context.Context, *pgx.Conn) error, stopped *atomic.Bool) {
	const operationTimeout = 2 * time.Minute
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	timeout := time.AfterFunc(operationTimeout, cancel)
	defer timeout.Stop()
	conn, err := l.nodes[testrand.Shared().IntN(len(l.nodes))].Connect(ctx)
	if err != nil {
		time.Sleep(100 * time.Millisecond)
		return
	}
	defer conn.Close(ctx)
	for n := 0; n < 50 && err == nil && !stopped.Load(); n++ {
		timeout.Reset(operationTimeout)
		err = operation(ctx, conn)
		l.mu.Lock()
		if err == nil {
			l.succeeded[name]++
		} else {
			l.failed[name+": "+err.Error()]++
		}
		l.mu.Unlock()
		time.Sleep(5 * time.Millisecond)
	}
	tolerated := []string{"40001", "40P01"}
	if l.faults {
		tolerated = append(tolerated, "", "40003", "57P03")
	}
	if _, wrong := err.(wrongAnswer); wrong || err != nil && (ctx.Err() != nil || !slices.Contains(tolerated, harness.SQLState(err))) {
		l.t.Errorf("%s: %v", name, err)
	}
}

// awaitRow repeats a query on a new connection until it returns the wanted row.
func (l *ledger) awaitRow(want, sql string) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	poll.Within(l.t, 3*time.Minute, sql, func() error {
		conn, err := l.nodes[testrand.Shared().IntN(len(l.nodes))].Connect(ctx)
		if err == nil {
			err = expectRow(ctx, conn, want, sql)
			conn.Close(ctx)
		}
		if err != nil && (ctx.Err() != nil || l.t.Failed()) {
			l.t.Fatal(err)
		}
		return err
	})
}

// check verifies the state of a cluster of 16 partitions after the traffic has stopped.
func (l *ledger) check() {
	l.t.Logf("succeeded: %v; failed: %v; longest transfer: %v", l.succeeded, l.failed, l.longest)
	l.awaitRow("0", "SELECT count(*) FROM ssmr.jobs WHERE job = 'ADD PARTITIONS'")
	l.awaitRow("16 256 256", "SELECT count(*), min(slots), max(slots) FROM ssmr.partitions WHERE partition > 0")
	l.awaitRow("0", "SELECT count(*) FROM (SELECT 1 FROM ssmr.replicas GROUP BY partition HAVING count(DISTINCT checksum) <> 1) differing")
	l.awaitRow("0", "SELECT count(*) FROM pinned JOIN pin USING (id) WHERE pinned._partition <> 4")
	for _, n := range l.nodes {
		conn := harness.Connect(l.t, n)
		expect := func(want, sql string, args ...any) {
			if err := expectRow(harness.StepContext(l.t), conn, want, sql, args...); err != nil {
				l.t.Error(err)
			}
		}
		expect(fmt.Sprint(ledgerAccounts, " 0 16"), "SELECT count(*), sum(balance)::bigint, count(DISTINCT _partition) FROM account")
		expect(fmt.Sprint(ledgerPins, " true"), "SELECT count(*), sum(n) >= $1 FROM pinned", l.succeeded["update pinned"])
		expect("20", "SELECT count(*) FROM account WHERE id <= 20 AND _partition = 3")
		expect("0", "SELECT count(*) FROM gold WHERE _partition NOT IN (SELECT partition FROM ssmr.partitions WHERE labels::text LIKE '%gold%')")
		expect("4", "SELECT count(*) FROM ssmr.partitions WHERE labels::text LIKE '%gold%'")
		for _, table := range []string{"event", "placed", "gold"} {
			expect(fmt.Sprint(len(l.acknowledged), " 0"), "SELECT count(*) FILTER (WHERE id = ANY($1)), count(*) - count(DISTINCT id) FROM "+table, l.acknowledged)
		}
		for _, table := range []string{"account", "event", "placed"} {
			expect("0", "SELECT count(*) FROM ssmr.check_table('"+table+"')")
		}
	}
}

// TestAddPartitions goes from 4 to 16 partitions under traffic, moves and schema changes.
func TestAddPartitions(t *testing.T) {
	for _, test := range []struct {
		name, raftGroups string
		kills            int
	}{{"one Raft group", "1", 0}, {"two Raft groups and kills", "2", 4}} {
		if test.kills == 0 && !*all {
			continue
		}
		t.Run(test.name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 3, harness.Hash, "--partitions", "4", "--raft-groups", test.raftGroups)
				nodes := c.Nodes
				l := newLedger(t, nodes, test.kills > 0)
				stop := l.start(c.Network)
				defer stop()
				harness.MustExec(t, harness.Connect(t, nodes[0]), "ALTER CLUSTER SET (partitions = 16)")
				for i := range test.kills {
					l.awaitRow("true", fmt.Sprintf("SELECT coalesce(min(partitions_done), 16) >= %d FROM ssmr.jobs WHERE job = 'ADD PARTITIONS'", 5+3*i))
					n := nodes[testrand.Shared().IntN(len(nodes))]
					n.Kill()
					n.Start()
					n.WaitReady(time.Minute)
				}
				l.awaitRow("0", "SELECT count(*) FROM ssmr.jobs WHERE job = 'ADD PARTITIONS'")
				stop()
				l.check()
			})
		})
	}
}

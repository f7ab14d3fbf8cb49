//go:build integration

package publications

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// consumer is a program of testdata/consumers, which keeps a copy of publication p in PostgreSQL. Its arguments are a name for its
// slot and its schema, the addresses of the source and the copy, the database, and a note. It prints "streaming" when its stream has
// started. After it has applied a row with that note, it prints "paused" and waits to be killed.
type consumer struct {
	name    string
	command []string

	process *exec.Cmd
	lines   chan string
	stderr  bytes.Buffer
}

// buildConsumers installs and compiles the programs.
func buildConsumers(t *testing.T) []*consumer {
	const driver = "/usr/share/java/postgresql.jar"
	for _, name := range []string{"node", "npm", "javac"} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is not installed", name)
		}
	}
	if _, err := os.Stat(driver); err != nil {
		t.Skip("the JDBC driver is not installed (Debian: libpostgresql-jdbc-java)")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/consumers")); err != nil {
		t.Fatal(err)
	}
	program(t, "npm", "install", "--prefix", dir, "--no-audit", "--no-fund", "--prefer-offline")
	program(t, "javac", "-cp", driver, filepath.Join(dir, "Changes.java"))
	return []*consumer{
		{name: "by_transaction", command: []string{"node", filepath.Join(dir, "transactions.js")}},
		{name: "by_change", command: []string{"java", "-XX:TieredStopAtLevel=1", "-cp", driver + ":" + dir, "Changes"}},
	}
}

func (c *consumer) start(t *testing.T, d *databases, node int, pauseNote string) {
	t.Helper()
	args := slices.Concat(c.command[1:], []string{c.name, d.cluster.Nodes[node].SQL, d.postgres, d.name, pauseNote})
	c.process = exec.CommandContext(t.Context(), c.command[0], args...)
	c.stderr.Reset()
	c.process.Stderr = &c.stderr
	stdout, err := c.process.StdoutPipe()
	if err == nil {
		err = c.process.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := make(chan string, 2)
	c.lines = lines
	go func() {
		defer close(lines)
		for scanner := bufio.NewScanner(stdout); scanner.Scan(); {
			lines <- scanner.Text()
		}
	}()
}

// expect waits for the next line of output.
func (c *consumer) expect(t *testing.T, want string) {
	t.Helper()
	var got string
	select {
	case got = <-c.lines:
	case <-time.After(poll.Timeout):
	}
	if got != want {
		c.kill()
		t.Fatalf("consumer %s printed %q, want %q\n%s", c.name, got, want, &c.stderr)
	}
}

func (c *consumer) kill() {
	_ = c.process.Process.Kill()
	_ = c.process.Wait()
}

// consumerTest runs the consumers together.
type consumerTest struct {
	*databases
	t         *testing.T
	consumers []*consumer
	admin     *pgconn.PgConn
	round     int
}

func (c *consumerTest) pauseNote() string { return fmt.Sprint("pause ", c.round) }

// start begins a round, in which the consumers read from one node.
func (c *consumerTest) start(node int) {
	c.t.Helper()
	c.round++
	for _, consumer := range c.consumers {
		consumer.start(c.t, c.databases, node, c.pauseNote())
	}
	for _, consumer := range c.consumers {
		consumer.expect(c.t, "streaming")
	}
}

// pause commits a transaction in all partitions, and waits until each consumer has applied half of it.
func (c *consumerTest) pause() {
	c.t.Helper()
	first := -100 * c.round
	sql := fmt.Sprintf(`INSERT INTO entry SELECT %[1]d + g, g, 'before' FROM generate_series(1, 16) g ON CONFLICT DO NOTHING;
		INSERT INTO entry VALUES (%[1]d, 1, '%[2]s') ON CONFLICT DO NOTHING;
		INSERT INTO entry SELECT %[1]d - g, g, 'after' FROM generate_series(1, 16) g ON CONFLICT DO NOTHING`, first, c.pauseNote())
	poll.NoError(c.t, sql, func() error { _, err := try(c.t, c.admin, sql); return err })
	for _, consumer := range c.consumers {
		consumer.expect(c.t, "paused")
	}
	wantRows(c.t, c.pg, fmt.Sprintf("SELECT count(*) FROM by_change.entry WHERE abs(id - %d) <= 16", first), "17")
}

func (c *consumerTest) kill() {
	for _, consumer := range c.consumers {
		consumer.kill()
	}
}

// moveAccounts keeps moving placement groups through a node. It returns after the first move.
func (c *consumerTest) moveAccounts(node int) (stop func()) {
	const places = "SELECT id, _partition FROM account ORDER BY id"
	before := run(c.t, c.admin, places)
	stop = writeUntilStopped(c.t, c.databases, node, func(i int) string {
		return fmt.Sprintf("MOVE GROUP account WHERE id = %d TO PARTITION %d", 1+i%16, 1+i%3)
	})
	poll.Until(c.t, "a placement group has moved", func() bool { return run(c.t, c.admin, places) != before })
	return stop
}

// transfer is the workload. The lost insert of an entry stays visible, because most entries are never changed again.
const transfer = `UPDATE account SET balance = balance + 1 WHERE id IN ($a, $b);
	INSERT INTO entry VALUES ($n1, $a, 'debit'), ($n2, $b, 'credit'), ($n3, $a, 'fee');
	UPDATE entry SET account = $b WHERE id = $n1 - 20; DELETE FROM entry WHERE id = $n3 - 40`

// testConsumers kills two client libraries in the middle of transactions, during moves and after the loss of a node.
func testConsumers(t *testing.T, d *databases) {
	c := &consumerTest{databases: d, t: t, consumers: buildConsumers(t)}
	run(t, d.ssmr, `CREATE TABLE account (id int PRIMARY KEY, balance int) WITH (placement = 'hash', 'placement.group' = 'id');
		CREATE TABLE entry (id int PRIMARY KEY, account int NOT NULL REFERENCES account, note text) WITH ('placement.follow' = 'entry_account_fkey');
		INSERT INTO account SELECT g, 0 FROM generate_series(1, 16) g; CREATE PUBLICATION p FOR ALL TABLES`)
	for _, consumer := range c.consumers {
		run(t, d.pg, `CREATE SCHEMA `+consumer.name+` CREATE TABLE progress (last_change pg_lsn, last_commit pg_lsn)
			CREATE TABLE account (id int PRIMARY KEY, balance int) CREATE TABLE entry (id int PRIMARY KEY, account int, note text)`)
	}
	// The oracle keeps the slots, so its leader is the node whose loss matters most.
	leader := run(t, d.ssmr, "SELECT node FROM ssmr.nodes WHERE leads_oracle")
	lost := slices.IndexFunc(d.cluster.Nodes, func(n *harness.Node) bool { return n.Name == leader })
	survivors := []int{(lost + 1) % 3, (lost + 2) % 3}
	c.admin = connect(t, d.node(survivors[0]))
	var stops []func()
	for writer, node := range survivors {
		rnd := testrand.New(t)
		stops = append(stops, writeUntilStopped(t, d, node, func(i int) string {
			time.Sleep(20 * time.Millisecond) // the consumers must be able to catch up
			account := func() string { return fmt.Sprint(1 + writer*8 + rnd.IntN(8)) }
			return strings.NewReplacer("$a", account(), "$b", account(), "$n", fmt.Sprint(2*i+writer)).Replace(transfer)
		}))
	}
	poll.Until(t, "there are entries", func() bool { return run(t, c.admin, "SELECT count(*) > 30 FROM entry") == "t" })
	harness.RequireSpread(t, harness.Connect(t, d.cluster.Nodes[lost], func(cfg *pgx.ConnConfig) { cfg.Database = d.name }), "entry")

	c.start(survivors[0]) // with the initial copy
	c.pause()
	c.kill()

	stopMoves := c.moveAccounts(survivors[1])
	c.start(survivors[1])
	c.pause()
	c.kill()

	c.start(lost)
	c.pause()
	stopMoves()
	d.cluster.Nodes[lost].Kill()
	c.kill()
	poll.NoError(t, "the cluster has leaders", func() error { _, err := try(t, c.admin, "SELECT pg_current_wal_lsn()"); return err })

	c.start(survivors[0])
	d.cluster.Nodes[lost].Start()
	d.cluster.Nodes[lost].WaitReady(poll.Timeout)
	c.pause()
	c.kill()

	for _, stop := range stops {
		stop()
	}
	c.start(lost)
	c.compareCopies()
}

// compareCopies compares the copies with the source after the consumers have caught up, and drops their slots.
func (c *consumerTest) compareCopies() {
	currentLSN(c.t, c.admin) // later transactions follow all earlier ones in the stream, even independent ones
	run(c.t, c.admin, "INSERT INTO entry VALUES (-1, 1, '"+c.pauseNote()+"')")
	for _, consumer := range c.consumers {
		consumer.expect(c.t, "paused")
		consumer.kill()
		for _, table := range []string{"account", "entry"} {
			const rows = "SELECT t::text FROM %s.%s t WHERE id <> -1 ORDER BY id"
			got := run(c.t, c.pg, fmt.Sprintf(rows, consumer.name, table))
			wantSameLines(c.t, "the rows of "+consumer.name+"."+table, got, run(c.t, c.admin, fmt.Sprintf(rows, "public", table)))
		}
		run(c.t, replicationConn(c.t, c.node(0)), "DROP_REPLICATION_SLOT "+consumer.name+" WAIT")
	}
}

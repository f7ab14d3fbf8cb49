//go:build cluster

package scaleout

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// gatedStatements need a later format version than that of the last release. They run in order, and may use the table
// "ledger".
var gatedStatements = []string{
	`CREATE TYPE mood AS ENUM ('calm'); CREATE VIEW calm AS SELECT mood 'calm'; ALTER TYPE mood RENAME VALUE 'calm' TO 'quiet'`,
}

// releasedStatements use features of the last release, so they must work in a mixed cluster.
var releasedStatements = []string{
	"CREATE TABLE IF NOT EXISTS followed (id integer PRIMARY KEY) WITH ('placement.group' = 'id'); " +
		"CREATE TABLE follower (id integer NOT NULL REFERENCES followed) WITH ('placement.follow' = 'follower_id_fkey')",
	"CREATE SEQUENCE IF NOT EXISTS released; ALTER SEQUENCE released SET (local_to_group = true)",
	"CREATE TABLE learned (id integer PRIMARY KEY) WITH (placement = 'colocate', 'placement.group' = 'id')",
	"CREATE TABLE IF NOT EXISTS shared (id integer PRIMARY KEY) WITH ('placement.group' = 'id'); ALTER PLACEMENT GROUP shared SET (placement = 'least_loaded')",
	"CREATE TABLE reference (id integer PRIMARY KEY) WITH (placement = 'replicated')",
	"CREATE VIEW sampled AS SELECT * FROM ssmr.locality",
	"SELECT * FROM ssmr.crossings",
	"SELECT * FROM ssmr.rebalancing",
	"SHOW PLACEMENT ADVICE",
	"CREATE TABLE gathered (id integer PRIMARY KEY) WITH (placement = 'auto')",
	"CREATE EXTENSION fuzzystrmatch",
	"SELECT normalize('a')",
	"ALTER CLUSTER SET (split_load = 500)",
	"CREATE SCHEMA IF NOT EXISTS tenant; ALTER SCHEMA tenant SET (placement = 'hash')",
	"SELECT * FROM ssmr.databases",
	"SELECT * FROM ssmr.change_log",
	"SELECT * FROM ssmr.archive",
	"CREATE PUBLICATION released FOR ALL TABLES",
	"CREATE DATABASE released IS_TEMPLATE true",
	"DO $$BEGIN LOCK ledger IN SHARE UPDATE EXCLUSIVE MODE; END$$",
	"CREATE SEQUENCE released_ordered WITH (ordered)",
	"CREATE TYPE released_pair AS (n integer)",
	"SELECT NULL::ledger",
	`CREATE COLLATION released_order FROM "de-x-icu"`,
	"CREATE TABLE words (words tsvector)",
	"SELECT to_tsvector('english', 'fat cats')",
	"CREATE EXTENSION unaccent",
	"CREATE FUNCTION released() RETURNS integer LANGUAGE sql AS 'SELECT 1'",
	"CREATE AGGREGATE released(integer) (SFUNC = int4pl, STYPE = integer)",
	"CREATE OPERATOR <+> (LEFTARG = integer, RIGHTARG = integer, FUNCTION = int4pl)",
	"CREATE EXTENSION moddatetime",
	"CREATE TABLE IF NOT EXISTS triggered (id integer PRIMARY KEY); " +
		"CREATE TRIGGER released BEFORE UPDATE ON triggered FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()",
	"ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC",
	`SELECT 'a' COLLATE "de-x-icu"`,
	"SELECT NULL::refcursor",
	"CREATE DOMAIN grade AS int; CREATE TABLE exam (g grade); INSERT INTO exam VALUES (0); ALTER DOMAIN grade ADD CHECK (VALUE > 0) NOT VALID",
	"ALTER CLUSTER SET (auto_balance = off)",
	"LIMIT ALL SCHEMAS SET (rate_limit = 1000000)",
	"CREATE TABLE pin (at point)",
	"CREATE EXTENSION hstore",
	"CREATE TABLE season (days daterange)",
	"CREATE TABLE seat (number int, EXCLUDE (number WITH =))",
	"CREATE TABLE IF NOT EXISTS address (city text, zip text); CREATE STATISTICS by_place ON city, zip FROM address",
	"CREATE VIEW unnamed AS SELECT * FROM (SELECT 1)",
	"CREATE TABLE divided (n int) PARTITION BY HASH (n)",
	"CREATE TYPE blank AS ENUM ('')",
	"CREATE TABLE IF NOT EXISTS remark (id int); COMMENT ON TYPE remark IS 'a row'",
}

// pretendStatements need the version that harness.BuildNextVersion pretends to have.
var pretendStatements = []string{
	"SELECT count(*) FROM ledger WHERE pretend_is_even(id)",
	"CREATE TABLE even (id integer PRIMARY KEY CHECK (pretend_is_even(id)))",
	"CREATE INDEX ON ledger (pretend_is_even(id))",
	"CREATE VIEW constant AS SELECT (SELECT pretend_is_even(2))",
}

// TestRollingUpgrade upgrades to a build that pretends to have the next format version.
func TestRollingUpgrade(t *testing.T) {
	u := &rollingUpgrade{
		T: t, oldBinary: harness.Binary(t), newBinary: harness.BuildNextVersion(t),
		version: format.Version + 1, gated: pretendStatements,
	}
	u.run()
}

// TestUpgradeFromRelease upgrades from the last release to the working tree.
func TestUpgradeFromRelease(t *testing.T) {
	oldBinary, newBinary := harness.BuildRelease(t), harness.Binary(t)
	upgrade := func(t *testing.T) *rollingUpgrade {
		return &rollingUpgrade{T: t, oldBinary: oldBinary, newBinary: newBinary, version: format.Version, gated: gatedStatements}
	}
	t.Run("without finalization", func(t *testing.T) { upgrade(t).runWithoutFinalization() })
	if format.Version > harness.ReleaseFormatVersion {
		t.Run("with finalization", func(t *testing.T) { upgrade(t).run() })
		t.Run("with an application", func(t *testing.T) { upgrade(t).runWithApplication() })
	}
}

// rollingUpgrade upgrades a cluster while a client writes.
type rollingUpgrade struct {
	*testing.T
	oldBinary, newBinary string
	version              int // of newBinary
	gated                []string
	cluster              *harness.Cluster

	mu           sync.Mutex // guards acknowledged
	acknowledged []int      // the IDs in ledger
}

// start starts three nodes with the old binary, and the client. stopWriter may be called more than once.
func (u *rollingUpgrade) start(settings ...string) (stopWriter func()) {
	u.cluster = harness.Prepare(u, 3, settings...)
	nodes := slices.Clone(u.cluster.Nodes)
	for _, n := range nodes {
		n.UseBinary(u.oldBinary)
	}
	u.cluster.Start()
	u.mustExec(nodes[0], "CREATE TABLE ledger (id integer PRIMARY KEY, twin integer UNIQUE)")
	ctx, stop := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	writer.Go(func() { u.write(ctx, nodes) })
	return func() {
		stop()
		writer.Wait()
	}
}

// runWithoutFinalization replaces the binaries but keeps the format version, so the old binary must remain usable.
func (u *rollingUpgrade) runWithoutFinalization() {
	stopWriter := u.start(harness.Hash, "--raft-groups", "2")
	defer stopWriter()
	n1, n2, n3 := u.cluster.Nodes[0], u.cluster.Nodes[1], u.cluster.Nodes[2]
	oldBackup := u.backUp(n1)

	u.Log("a mixed cluster has the features of the release")
	u.restart(n1, u.newBinary)
	u.restart(n2, u.newBinary)
	u.checkMixedCluster()
	for i, sql := range releasedStatements {
		u.mustExec(u.cluster.Nodes[i%len(u.cluster.Nodes)], sql)
	}
	n4 := u.cluster.Join()
	u.restart(n3, u.newBinary)
	u.checkData()
	newBackup := u.backUp(n2)

	u.Log("all nodes can be rolled back, including one that has joined with the new binary")
	for _, n := range []*harness.Node{n4, n1, n2, n3} {
		u.restart(n, u.oldBinary)
	}
	stopWriter()
	u.checkData()

	u.Log("each binary restores the backup of the other")
	u.mustExec(u.startSingleNode(u.newBinary), "RESTORE FROM "+oldBackup)
	u.mustExec(u.startSingleNode(u.oldBinary), "RESTORE FROM "+newBackup)
}

// checkMixedCluster runs schema changes, a move and conflicting transactions while only n3 has the old binary.
func (u *rollingUpgrade) checkMixedCluster() {
	n1, n2, n3 := u.cluster.Nodes[0], u.cluster.Nodes[1], u.cluster.Nodes[2]
	u.mustExec(n1, "ALTER TABLE ledger ADD COLUMN note text DEFAULT 'new'")
	u.mustExec(n3, "CREATE INDEX ON ledger (note)")
	u.mustExec(n2, "MOVE ledger WHERE id < 10 TO PARTITION 2")
	u.mustExec(n1, "ANALYZE")
	u.checkForeignKeys(n1, n3)
	conn := harness.Connect(u, n1)
	defer conn.Close(u.Context())
	harness.RequireCrossing(u, conn)
}

// run raises the format version of the cluster.
func (u *rollingUpgrade) run() {
	stopWriter := u.start(harness.Hash, "--raft-groups", "2")
	defer stopWriter()
	n1, n2, n3 := u.cluster.Nodes[0], u.cluster.Nodes[1], u.cluster.Nodes[2]
	u.awaitStatus(n1, "nothing to finalize")

	u.Log("a mixed cluster works, but the new features do not")
	u.restart(n1, u.newBinary)
	u.restart(n2, u.newBinary)
	u.awaitStatus(n3, "first upgrade or start: n3.")
	u.checkGated(n1)
	for _, n := range []*harness.Node{n1, n3} {
		u.wantError(n, "ALTER CLUSTER FINALIZE UPGRADE", "55000", `Node "n3" runs an ssmr-server that supports only`)
	}
	u.checkMixedCluster()
	oldBackup := u.backUp(n1)

	u.Log("a node that has joined with the new binary can be rolled back, like one that was upgraded")
	n4 := u.cluster.Join()
	u.restart(n4, u.oldBinary)
	u.restart(n1, u.oldBinary)
	u.awaitStatus(n2, "first upgrade or start: n1, n3, n4.")
	u.checkData()

	u.Log("a node that is down blocks finalization")
	n3.Terminate()
	oldCopy := filepath.Join(u.TempDir(), "n3")
	if err := errors.Join(os.RemoveAll(filepath.Join(n3.Dir, "sockets")), os.CopyFS(oldCopy, os.DirFS(n3.Dir))); err != nil {
		u.Fatal(err)
	}
	for _, n := range []*harness.Node{n3, n1, n4} {
		u.restart(n, u.newBinary)
	}
	n2.Kill()
	u.wantError(n1, "ALTER CLUSTER FINALIZE UPGRADE", "55000", `Node "n2" does not respond`)
	u.restart(n2, u.newBinary)
	u.awaitStatus(n1, `run "ssmr-server upgrade finalize"`)
	u.checkGated(n2)

	u.Log("finalization enables the new features on all nodes")
	if got, want := u.command(n1, "finalize"), fmt.Sprintf("the cluster has format version %d\n", u.version); got != want {
		u.Fatalf("finalize printed %q, want %q", got, want)
	}
	for i, sql := range u.gated {
		u.mustExec(u.cluster.Nodes[(i+1)%len(u.cluster.Nodes)], sql)
	}
	u.awaitStatus(n4, "nothing to finalize")
	newBackup := u.backUp(n2)

	u.Log("the old binary is rejected with its data directory, with an old copy of it, and as a new node")
	n3.Terminate()
	n3.UseBinary(u.oldBinary)
	u.wantRejection(n3, "cannot be rolled back")
	n3.Configure("--data-dir", oldCopy)
	u.wantRejection(n3, `upgrade ssmr-server on node "n3"`)
	n3.Configure("--data-dir", n3.Dir)
	u.restart(n3, u.newBinary)
	n5 := u.cluster.PrepareJoin()
	n5.UseBinary(u.oldBinary)
	u.wantRejection(n5, `upgrade ssmr-server on node "n5"`)
	u.cluster.Forget(n5)
	stopWriter()
	u.checkData()
	u.checkBackups(oldBackup, newBackup)
}

// checkBackups restores backups that were taken by the new binary before and after finalization.
func (u *rollingUpgrade) checkBackups(oldBackup, newBackup string) {
	old := u.startSingleNode(u.oldBinary)
	u.wantError(old, "RESTORE FROM "+newBackup, "0A000", "newer ssmr-server")
	u.mustExec(old, "RESTORE FROM "+oldBackup)
	old.Terminate()
	old.UseBinary(u.newBinary)
	old.Start()
	old.WaitReady(time.Minute)
	const restoreCopy = "RESTORE DATABASE postgres AS copy FROM "
	u.wantError(old, restoreCopy+newBackup, "55000", "FINALIZE UPGRADE")
	u.mustExec(old, "ALTER CLUSTER FINALIZE UPGRADE")
	u.mustExec(old, restoreCopy+newBackup)

	fresh := u.startSingleNode(u.newBinary) // a new cluster has the new version at once
	u.mustExec(fresh, "RESTORE FROM "+oldBackup)
	for _, sql := range u.gated {
		u.mustExec(fresh, sql)
	}
	fresh.Terminate()
	fresh.UseBinary(u.oldBinary)
	u.wantRejection(fresh, "newer ssmr-server")
}

func (u *rollingUpgrade) startSingleNode(program string) *harness.Node {
	n := harness.Prepare(u, 1).Nodes[0]
	n.UseBinary(program)
	n.Start()
	n.WaitReady(time.Minute)
	return n
}

// write inserts rows through each node in turn until ctx ends.
func (u *rollingUpgrade) write(ctx context.Context, nodes []*harness.Node) {
	for id := 0; backoff.Sleep(ctx, 10*time.Millisecond); id++ {
		if u.exec(nodes[id%len(nodes)], fmt.Sprintf("INSERT INTO ledger VALUES (%d, %[1]d)", id)) == nil {
			u.mu.Lock()
			u.acknowledged = append(u.acknowledged, id)
			u.mu.Unlock()
		}
	}
}

func (u *rollingUpgrade) acknowledgedIDs() []int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.acknowledged
}

// restart restarts a node with a binary, and waits until some writes have succeeded.
func (u *rollingUpgrade) restart(n *harness.Node, program string) {
	n.Terminate()
	n.UseBinary(program)
	n.Start()
	n.WaitReady(time.Minute)
	want := len(u.acknowledgedIDs()) + 6
	poll.Until(u, "writes succeed", func() bool { return len(u.acknowledgedIDs()) >= want })
}

// checkData checks that every node finds all acknowledged rows, and that the replicas are identical.
func (u *rollingUpgrade) checkData() {
	ids := u.acknowledgedIDs()
	for _, n := range u.cluster.Nodes {
		var found, different int
		conn := harness.Connect(u, n)
		err := errors.Join(
			conn.QueryRow(harness.StepContext(u), "SELECT count(*) FROM ledger WHERE id = ANY ($1) AND twin = id", ids).Scan(&found),
			conn.QueryRow(harness.StepContext(u), "SELECT count(*) FROM (SELECT FROM ssmr.replicas GROUP BY partition HAVING count(DISTINCT checksum) <> 1) d").Scan(&different))
		if err != nil || found != len(ids) || different > 0 {
			u.Fatalf("%s finds %d of %d rows, and %d partitions with different replicas: %v", n.Name, found, len(ids), different, err)
		}
	}
}

// checkForeignKeys checks that the locks of each node's foreign key checks conflict with the other node's changes of the
// parent. The parent has a surrogate key.
func (u *rollingUpgrade) checkForeignKeys(a, b *harness.Node) {
	u.mustExec(a, `CREATE TABLE post (id integer PRIMARY KEY, room integer NOT NULL) WITH ('placement.group' = 'room');
		CREATE TABLE reply (post integer REFERENCES post); INSERT INTO post VALUES (1, 1)`)
	const check = "INSERT INTO reply VALUES (1)"
	conflict := func(holder *harness.Node, first string, waiter *harness.Node, second string) {
		// A change of leader may drop the locks, so the attempt is repeated.
		poll.Until(u, fmt.Sprintf("%q on %s blocks %q on %s", first, holder.Name, second, waiter.Name), func() bool {
			conn := harness.Connect(u, holder)
			defer conn.Close(u.Context())
			harness.MustExec(u, conn, "BEGIN; "+first)
			defer harness.MustExec(u, conn, "ROLLBACK")
			return harness.SQLState(u.exec(waiter, "SET lock_timeout = '100ms'; BEGIN; "+second+"; ROLLBACK")) == "55P03"
		})
	}
	for _, change := range []string{"DELETE FROM post WHERE id = 1", "UPDATE post SET id = 2 WHERE room = 1"} {
		for _, pair := range [][2]*harness.Node{{a, b}, {b, a}} {
			conflict(pair[0], check, pair[1], change)
			conflict(pair[0], change, pair[1], check)
		}
	}
}

func (u *rollingUpgrade) checkGated(n *harness.Node) {
	for _, sql := range u.gated {
		u.wantError(n, sql, "55000", fmt.Sprintf("requires format version %d", u.version))
	}
}

func (u *rollingUpgrade) backUp(n *harness.Node) (literal string) {
	literal = "'file://" + u.TempDir() + "'"
	u.mustExec(n, "BACKUP TO "+literal)
	return literal
}

// wantRejection starts a node, which must log the reason why it cannot run.
func (u *rollingUpgrade) wantRejection(n *harness.Node, reason string) {
	n.Start()
	defer n.Kill()
	poll.Until(u, n.Name+" logs "+reason, func() bool { return strings.Contains(strings.ReplaceAll(n.Log(20), `\"`, `"`), reason) })
	u.Log(n.Log(1))
}

// command runs a subcommand of "ssmr-server upgrade".
func (u *rollingUpgrade) command(n *harness.Node, name string) string {
	out, _ := exec.Command(u.newBinary, "upgrade", name, "--connect", n.DSN()).CombinedOutput() // the output tells a failure
	return string(out)
}

func (u *rollingUpgrade) awaitStatus(n *harness.Node, want string) {
	var status string
	defer func() { u.Log("\n" + status) }()
	poll.Until(u, "the status has "+want, func() bool {
		status = u.command(n, "status")
		return strings.Contains(status, want)
	})
}

func (u *rollingUpgrade) exec(n *harness.Node, sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	conn, err := n.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, sql)
	return err
}

func (u *rollingUpgrade) mustExec(n *harness.Node, sql string) {
	u.Helper()
	if err := u.exec(n, sql); err != nil {
		u.Fatalf("%s on %s: %#v", sql, n.Name, err)
	}
}

func (u *rollingUpgrade) wantError(n *harness.Node, sql, code, text string) {
	u.Helper()
	err := u.exec(n, sql)
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != code || !strings.Contains(e.Message+e.Detail+e.Hint, text) {
		u.Fatalf("%s on %s: got %#v, want %s with %q", sql, n.Name, err, code, text)
	}
}

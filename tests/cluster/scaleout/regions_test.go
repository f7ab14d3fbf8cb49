//go:build cluster

package scaleout

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// regionCluster has three nodes in region eu and three in region us.
type regionCluster struct {
	*harness.Cluster
	t     *testing.T
	nodes map[string][]*harness.Node // by region
	conn  *pgx.Conn                  // to a node in region us
}

// regionArgs adds the arguments with which the partitions must be split from their Raft groups to reach their regions.
func regionArgs(args ...string) []string {
	return append(args, harness.Hash, "--partitions", "4", "--raft-groups", "2")
}

// startRegions starts a cluster in virtual time.
func startRegions(t *testing.T, args ...string) *regionCluster {
	return startInRegions(t, testcluster.Prepare(t, 6, regionArgs(args...)...).Cluster)
}

// startInRegions labels the nodes of a prepared cluster, and starts them.
func startInRegions(t *testing.T, prepared *harness.Cluster) *regionCluster {
	c := &regionCluster{Cluster: prepared, t: t, nodes: make(map[string][]*harness.Node)}
	for i, n := range c.Nodes {
		region := []string{"eu", "us"}[i%2]
		n.Configure("--labels", "region="+region)
		c.nodes[region] = append(c.nodes[region], n)
	}
	c.Start()
	c.conn = harness.Connect(t, c.nodes["us"][0])
	return c
}

// assignPartitions puts partitions 1 and 2 in region eu, and 3 and 4 in region us.
func (c *regionCluster) assignPartitions() {
	c.t.Helper()
	for i, region := range []string{"eu", "eu", "us", "us"} {
		c.exec("ALTER PARTITION %d SET (require = 'region=%s')", i+1, region)
	}
	poll.Until(c.t, "the replicas are in their regions", func() bool { return c.value("SELECT count(*) FROM ssmr.residency WHERE subject = 'replicas'") == "0" })
}

func (c *regionCluster) exec(format string, args ...any) {
	c.t.Helper()
	harness.MustExec(c.t, c.conn, fmt.Sprintf(format, args...))
}

func (c *regionCluster) value(query string) (v string) {
	c.t.Helper()
	if err := c.conn.QueryRow(harness.StepContext(c.t), "SELECT coalesce(("+query+")::text, '')").Scan(&v); err != nil {
		c.t.Fatalf("%s: %v", query, err)
	}
	return v
}

func (c *regionCluster) fails(code, sql string) {
	c.t.Helper()
	if _, err := c.conn.Exec(harness.StepContext(c.t), sql); harness.SQLState(err) != code {
		c.t.Fatalf("%s: got %v, want %s", sql, err, code)
	}
}

// regionMarkers maps the description of a value to the value. Each is random, so compression leaves most of its first
// occurrence in a block intact.
type regionMarkers map[string]string

func (m regionMarkers) add(what string) string {
	m[what] = rand.Text()
	return m[what]
}

// search adds the markers in data to found. Half of a marker suffices, because the header of a block in a write-ahead
// log can divide it. The characters at its ends are ignored, because compression can merge them into an adjacent copy.
func (m regionMarkers) search(data []byte, found map[string]bool) {
	for what, marker := range m {
		inner := []byte(marker[2 : len(marker)-2])
		if half := len(inner) / 2; bytes.Contains(data, inner[:half]) || bytes.Contains(data, inner[half:]) {
			found[what] = true
		}
	}
}

// awaitInFiles waits until a node's files have all markers.
func (m regionMarkers) awaitInFiles(t *testing.T, n *harness.Node) {
	t.Helper()
	poll.NoError(t, n.Name+" has all rows", func() error {
		found := m.inFiles(n)
		if missing := slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(what string) bool { return found[what] }); len(missing) > 0 {
			return fmt.Errorf("its files lack %q", missing)
		}
		return nil
	})
}

// TestMarkersAreFoundAcrossLogBlocks checks the search itself, on a write-ahead log with many blocks.
func TestMarkersAreFoundAcrossLogBlocks(t *testing.T) {
	markers, found := regionMarkers{}, make(map[string]bool)
	var entry, log bytes.Buffer
	for i := range 5000 {
		entry.WriteString(markers.add(fmt.Sprint(i)))
	}
	w := record.NewWriter(&log)
	if _, err := w.WriteRecord(entry.Bytes()); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if markers.search(log.Bytes(), found); len(found) != len(markers) {
		t.Errorf("found %d of %d markers", len(found), len(markers))
	}
}

// inFiles returns the markers in the bytes of a node's log and of all files in its data directory.
func (m regionMarkers) inFiles(n *harness.Node) map[string]bool {
	found := make(map[string]bool)
	for _, root := range []string{n.Dir, n.LogFile()} {
		_ = filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error {
			data, _ := os.ReadFile(path) // a running node deletes files
			m.search(data, found)
			return nil
		})
	}
	return found
}

// inStores returns the markers in the decoded keys and values of a stopped node's stores.
func (m regionMarkers) inStores(t *testing.T, n *harness.Node) map[string]bool {
	found := make(map[string]bool)
	manifests, _ := filepath.Glob(filepath.Join(n.Dir, "*", "MANIFEST-*"))
	for i := range manifests {
		manifests[i] = filepath.Dir(manifests[i])
	}
	for _, dir := range slices.Compact(manifests) {
		db, err := pebble.Open(dir, &pebble.Options{ReadOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		it, err := db.NewIter(nil)
		if err != nil {
			t.Fatal(err)
		}
		for it.First(); it.Valid(); it.Next() {
			m.search(it.Key(), found)
			m.search(it.Value(), found)
		}
		if err := it.Close(); err != nil {
			t.Fatal(err)
		}
		_ = db.Close()
	}
	return found
}

// writeBothRegions runs statements whose commands go to the partitions of both regions. Each marker stays in a
// row, because a replica that catches up by a state transfer never sees an overwritten value.
func (c *regionCluster) writeBothRegions(eu regionMarkers) {
	c.t.Helper()
	c.exec("CREATE TABLE visit (region text, id int, note text, n int, PRIMARY KEY (region, id)) WITH (require_column = 'region')")
	harness.MustExec(c.t, c.conn, "INSERT INTO visit VALUES ('eu', 1, $1, 0), ('us', 1, '', 0), ('eu', 2, '', 0) ON CONFLICT (region, id) DO UPDATE SET n = $2",
		eu.add("a parameter of an upsert"), 1)
	c.exec("UPDATE visit SET note = CASE region WHEN 'eu' THEN '%s' END WHERE region IN ('eu', 'us') AND id = 2 OR region = 'us' AND id = 1", eu.add("an expression over a range"))
	c.exec("INSERT INTO visit VALUES ('eu', 3, '', 0), ('us', 3, '', 0), ('eu', 4, '', 0)")
	c.exec("UPDATE visit SET note = CASE region WHEN 'eu' THEN '%s' END WHERE region IN ('eu', 'us') AND id = 3", eu.add("an expression by key"))
	c.exec("UPDATE visit SET note = '%s' WHERE region IN ('eu', 'us') AND id = 4", eu.add("a key that is absent in the other region"))
	c.exec(`CREATE TABLE ward (region text, id int, n int, PRIMARY KEY (region, id)) WITH ('placement.group' = 'region, id', require_column = 'region');
		CREATE TABLE bed (id int PRIMARY KEY, region text NOT NULL, ward int NOT NULL, note text, CONSTRAINT in_ward FOREIGN KEY (region, ward) REFERENCES ward)
		WITH ('placement.follow' = 'in_ward')`)
	harness.MustExec(c.t, harness.Connect(c.t, c.Nodes[0]), "INSERT INTO ward VALUES ('eu', 1), ('us', 2); INSERT INTO bed VALUES (1, 'eu', 1)")
	c.exec("BEGIN; UPDATE ward SET n = 1 WHERE region = 'us' AND id = 2; UPDATE bed SET note = '%s' WHERE id = 1; COMMIT", eu.add("a guessed placement group"))
	c.exec("INSERT INTO visit SELECT region, 5, note, 0 FROM bed")
	c.exec("DROP TABLE bed") // its primary key is a global index, which ssmr.residency would list
}

// replaceTables runs the statements that replace a table's storage, and then writes to the new storage.
func (c *regionCluster) replaceTables(eu regionMarkers) {
	c.t.Helper()
	const create = "CREATE TABLE %s (tenant int, id int, note text, PRIMARY KEY (tenant, id)) WITH ('placement.group' = 'tenant'%s)"
	for i, step := range []struct{ options, replace string }{
		{"", "ALTER TABLE $t SET (require = 'region=eu')"},
		{", require = 'region=us'", "ALTER TABLE $t SET (require = 'region=eu')"},
		{", require = 'region=us'", "TRUNCATE $t; ALTER TABLE $t SET (require = 'region=eu')"},
		{", require = 'region=us'", "DROP TABLE $t; " + fmt.Sprintf(create, "$t", ", require = 'region=eu'")},
		{", require = 'region=eu'", "TRUNCATE $t"},
	} {
		table := fmt.Sprint("replaced", i)
		c.exec(create, table, step.options)
		c.exec("INSERT INTO %s SELECT g, 1, '' FROM generate_series(1, 20) g", table)
		c.exec("%s; INSERT INTO %s SELECT g, 2, '%s' FROM generate_series(1, 20) g", strings.ReplaceAll(step.replace, "$t", table), table, eu.add(table+" in the transaction"))
		c.exec("INSERT INTO %s SELECT g, 3, '%s' FROM generate_series(1, 20) g", table, eu.add(table+" afterwards"))
	}
	c.exec("CREATE MATERIALIZED VIEW names WITH (require = 'region=eu') AS SELECT name FROM patient WHERE id <= 50")
	c.exec("REFRESH MATERIALIZED VIEW names")
}

// TestRowsStayInTheirRegion writes rows of region eu in every way, through a node in region us. It then searches the
// files of all nodes. No purge runs, so a value that was ever written to a node's log is still there.
func TestRowsStayInTheirRegion(t *testing.T) {
	plugins := t.TempDir()
	if out, err := exec.Command("go", "build", "-o", filepath.Join(plugins, "geo"), "../../../plugins/examples/geo").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	prepared := harness.Prepare(t, 6, regionArgs("--plugins-dir", plugins, "--plugins-call-timeout", "10s", "--storage-purge-interval", "8760h")...)
	for _, n := range prepared.Nodes {
		n.Configure("--trace-file", filepath.Join(n.Dir, "trace"))
	}
	c := startInRegions(t, prepared)
	eu, everywhere := regionMarkers{}, regionMarkers{}
	c.exec("CREATE TABLE patient (id bigint PRIMARY KEY, name text) WITH (require = 'region=eu')")
	c.fails("55000", "INSERT INTO patient VALUES (1, 'nowhere to go')")
	c.fails("22023", "ALTER PARTITION 1 SET (labels = 'region=eu')")
	c.fails("55000", "ALTER PARTITION 1 SET (require = 'region=mars')")
	c.assignPartitions()

	c.exec("SET log_min_duration_statement = 0")
	c.exec("CREATE PLACEMENT POLICY geo FROM 'geo'")
	c.exec("CREATE TABLE customer (id bigint PRIMARY KEY, country text) WITH (placement = 'geo', 'geo.map' = 'us=us', 'geo.default' = 'us', require = 'region=eu')")
	c.exec(`CREATE TABLE account (region text, tenant int, id int, note text, PRIMARY KEY (region, tenant, id), UNIQUE (region, tenant, note))
		WITH ('placement.group' = 'region, tenant', require_column = 'region')`)
	c.exec("CREATE INDEX ON patient (name)")
	c.exec("CREATE TABLE ordinary (id int PRIMARY KEY, note text)")
	c.exec("INSERT INTO ordinary SELECT g, '%s' FROM generate_series(1, 100) g", everywhere.add("a row without a requirement"))

	c.exec("INSERT INTO patient SELECT g, '%s' FROM generate_series(1, 50) g", eu.add("INSERT"))
	var rows strings.Builder
	for i, marker := 1000, eu.add("COPY"); i < 31_000; i++ {
		fmt.Fprintf(&rows, "%d\t%s%s\n", i, marker, strings.Repeat(".", 100))
	}
	if _, err := c.conn.PgConn().CopyFrom(harness.StepContext(t), strings.NewReader(rows.String()), "COPY patient FROM STDIN"); err != nil {
		t.Fatal(err)
	}
	c.exec("UPDATE patient SET name = '%s' WHERE name = '%s' AND id %% 2 = 0", eu.add("UPDATE of a range"), eu["INSERT"])
	c.exec("INSERT INTO account SELECT 'eu', g, 1, '%s' FROM generate_series(1, 20) g", eu.add("a placement group"))
	c.exec("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM patient WHERE name = '%s'; INSERT INTO account VALUES ('eu', 1, 2, '%[1]s'), ('us', 1, 1, 'x'), ('us', 2, 1, 'y'); COMMIT",
		eu.add("two-phase commit"))
	c.exec("UPDATE account SET region = 'eu', tenant = 100, note = '%s' WHERE region = 'us' AND tenant = 2", eu.add("UPDATE of the region"))
	c.fails("55000", "INSERT INTO account VALUES ('mars', 1, 1, '')")
	c.writeBothRegions(eu)
	c.replaceTables(eu)
	c.fails("22P02", "ALTER TABLE patient ADD CHECK (name::int > 0)") // the error quotes a row
	c.fails("23505", "INSERT INTO account SELECT region, tenant, id + 1000, note FROM account")
	c.exec("CREATE TABLE copied WITH (require = 'region=eu') AS SELECT name FROM patient WHERE id <= 50")
	c.exec("UPDATE ordinary SET note = note WHERE id = 1 AND note <> ALL (SELECT name FROM patient WHERE id <= 50)")
	c.exec("INSERT INTO customer SELECT g, '%s' FROM generate_series(1, 20) g", eu.add("a plugin that prefers another region"))

	if err := os.Remove(filepath.Join(plugins, "geo")); err != nil {
		t.Fatal(err)
	}
	var pid int
	if _, err := fmt.Sscan(c.value("SELECT pid FROM ssmr.policies WHERE name = 'geo' AND node = '"+c.nodes["us"][0].Name+"'"), &pid); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	c.exec("INSERT INTO customer SELECT g, '%s' FROM generate_series(21, 40) g", eu.add("a plugin failure"))
	if got := c.value("SELECT sum(fall_backs) FROM ssmr.policies WHERE name = 'geo'"); got != "20" {
		t.Errorf("the fallback policy placed %s rows", got)
	}

	c.exec("MOVE patient WHERE id <= 50 TO PARTITION 2")
	c.exec("MOVE GROUP account WHERE region = 'eu' TO PARTITION 1")
	c.fails("55000", "MOVE patient WHERE id = 1 TO PARTITION 3")
	c.fails("55000", "MOVE GROUP account WHERE region = 'eu' AND tenant = 1 TO PARTITION 4")
	c.fails("55000", "ALTER PARTITION 1 SET (require = 'region=us')")
	c.fails("55000", "ALTER PARTITION 2 RESET (require)")
	c.exec("ALTER TABLE account SET ('placement.group' = 'region')")
	for _, n := range c.Nodes {
		harness.MustExec(t, harness.Connect(t, n), "ANALYZE")
	}
	if got := c.value("SELECT string_agg(DISTINCT kind || ' ' || subject, ', ') FROM ssmr.residency"); got != "global directory" {
		t.Errorf("ssmr.residency lists %s", got)
	}

	for _, n := range c.nodes["eu"] { // a follower may lag
		eu.awaitInFiles(t, n)
	}
	for _, n := range c.Nodes {
		n.Terminate()
	}
	for _, n := range c.nodes["eu"] {
		if found := eu.inStores(t, n); len(found) != len(eu) {
			t.Errorf("the stores of %s have only %v", n.Name, found)
		}
	}
	for _, n := range c.nodes["us"] {
		if len(everywhere.inFiles(n)) == 0 || len(everywhere.inStores(t, n)) == 0 {
			t.Errorf("the search does not find the ordinary rows on %s", n.Name)
		}
		if files, stores := eu.inFiles(n), eu.inStores(t, n); len(files)+len(stores) > 0 {
			t.Errorf("%s has rows of region eu: %v in its files, %v in its stores", n.Name, files, stores)
		}
	}
}

// TestReplicasTakeNoRowsAlong grows a cluster in region eu into region us. The Raft groups that move there have had rows
// of region eu in their logs and in their saved results.
func TestReplicasTakeNoRowsAlong(t *testing.T) { testcluster.Run(t, testReplicasTakeNoRowsAlong) }

func testReplicasTakeNoRowsAlong(t *testing.T) {
	c := &regionCluster{Cluster: testcluster.Start(t, 3, harness.Hash, "--partitions", "4", "--raft-groups", "1", "--labels", "region=eu", "--storage-purge-interval", "8760h").Cluster, t: t}
	c.nodes, c.conn = map[string][]*harness.Node{"eu": slices.Clone(c.Nodes)}, harness.Connect(t, c.Nodes[0])
	eu := regionMarkers{}
	for p := 1; p <= 3; p++ {
		c.exec("ALTER PARTITION %d SET (require = 'region=eu')", p)
	}
	c.exec("CREATE TABLE patient (id bigint PRIMARY KEY, name text CHECK (name NOT LIKE '%%!')) WITH (require = 'region=eu')")
	c.exec("INSERT INTO patient SELECT g, '%s' FROM generate_series(1, 50) g", eu.add("a row that is moved"))
	c.exec("MOVE patient WHERE id <= 2 TO PARTITION 3")
	harness.MustExec(t, harness.Connect(t, c.Nodes[1]), fmt.Sprintf("UPDATE patient SET name = '%s' WHERE id = 1 RETURNING name", eu.add("RETURNING")))
	if _, err := harness.Connect(t, c.Nodes[2]).Exec(harness.StepContext(t), "UPDATE patient SET name = name || '!' WHERE id = 2"); harness.SQLState(err) != "23514" {
		t.Fatal(err)
	}
	for range 3 {
		c.nodes["us"] = append(c.nodes["us"], c.Join("--labels", "region=us"))
	}
	c.exec("ALTER PARTITION 4 SET (require = 'region=us')")
	c.exec("ALTER PARTITION 3 SET (accepting = false)")
	c.exec("MOVE patient WHERE _partition = 3 TO PARTITION 1")
	poll.Until(t, "the moves have been cleaned up", func() bool {
		_, err := c.conn.Exec(harness.StepContext(t), "ALTER PARTITION 3 SET (require = 'region=us', accepting = true)")
		return err == nil
	})
	c.exec("ALTER CLUSTER SET (partitions = 8)")
	poll.Until(t, "the cluster has settled", func() bool {
		return c.value("SELECT settled AND NOT EXISTS (SELECT FROM ssmr.residency WHERE kind <> 'global') FROM ssmr.cluster") == "true"
	})
	if got := c.value("SELECT count(*) FROM ssmr.partitions WHERE labels = 'region=eu'"); got != "4" {
		t.Errorf("region eu has %s of 8 partitions", got)
	}
	c.exec("INSERT INTO patient SELECT g, '%s' FROM generate_series(51, 100) g", eu.add("a new partition"))

	// A bulk load locks its key ranges in all partitions. A node that records a trace makes no bulk loads.
	c.exec(`CREATE TABLE document (tenant int, name text, title text, body text, PRIMARY KEY (tenant, name), UNIQUE (tenant, title))
		WITH ('placement.group' = 'tenant', require = 'region=eu')`)
	c.exec("INSERT INTO document SELECT 1, '%s' || g, '%s' || g, repeat('.', 100000) FROM generate_series(1, 200) g",
		eu.add("a key of a bulk load"), eu.add("an index key of a bulk load"))

	// A node cannot take its replicas to another region, and a dead node is not replaced there.
	c.exec("ALTER CLUSTER SET (dead_node_timeout = '1s')")
	c.Nodes[2].Terminate()
	wantStartError(t, c.Nodes[2], "must be in region eu", "--labels", "region=us")
	poll.Until(t, "the repair is blocked", func() bool {
		return c.value("SELECT count(*) FROM ssmr.allocator WHERE detail LIKE '%add a node with region=eu%'") != "0"
	})
	eu.awaitInFiles(t, c.Nodes[0])
	for _, n := range c.nodes["us"] {
		n.Terminate()
		if files, stores := eu.inFiles(n), eu.inStores(t, n); len(files)+len(stores) > 0 {
			t.Errorf("%s has rows of region eu: %v in its files, %v in its stores", n.Name, files, stores)
		}
	}
}

// TestRowsLeaveTheirOldDisks checks that a purge removes the rows that have left a region: with their replicas, by a
// table rewrite, and by an update. It then restores a backup into a cluster whose partitions have no requirements.
func TestRowsLeaveTheirOldDisks(t *testing.T) { testcluster.Run(t, testRowsLeaveTheirOldDisks) }

func testRowsLeaveTheirOldDisks(t *testing.T) {
	c := startRegions(t, "--storage-purge-interval", "10s")
	eu, backups := regionMarkers{}, t.TempDir()
	c.exec("CREATE TABLE patient (id bigint PRIMARY KEY, name text)")
	c.exec("INSERT INTO patient SELECT g, '%s' FROM generate_series(1, 100) g", eu.add("a table that gets a region"))
	c.exec("ANALYZE")
	c.assignPartitions()
	c.exec("CREATE TABLE account (region text, tenant int, note text, PRIMARY KEY (region, tenant)) WITH (require_column = 'region')")
	c.exec("INSERT INTO account VALUES ('us', 1, '%s'), ('us', 2, '')", eu.add("a row that changes its region"))
	eu.awaitInFiles(t, c.nodes["us"][0])
	c.exec("ALTER TABLE patient SET (require = 'region=eu')")
	c.exec("UPDATE account SET region = 'eu' WHERE region = 'us' AND tenant = 1")
	for _, n := range c.nodes["us"] {
		poll.Until(t, "the rows have left "+n.Name, func() bool { return len(eu.inFiles(n)) == 0 })
	}
	c.exec("BACKUP TO 'file://%s'", backups)
	for _, n := range c.Nodes {
		n.Kill()
	}

	c = startRegions(t, "--storage-purge-interval", "8760h")
	c.exec("RESTORE FROM 'file://%s'", backups)
	if got := c.value("SELECT count(*) FROM patient, account"); got != "200" {
		t.Errorf("the restored tables have a product of %s rows", got)
	}
	for i, n := range c.nodes["us"] {
		eu.awaitInFiles(t, c.nodes["eu"][i])
		if found := eu.inFiles(n); len(found) > 0 {
			t.Errorf("after the restore, %s has %v", n.Name, found)
		}
	}
}

// TestLocalStatementsStayInTheirRegion runs statements while the nodes of the other region are stopped, so that no
// message to them is answered. The other region has the majority of the oracle.
func TestLocalStatementsStayInTheirRegion(t *testing.T) {
	testcluster.Run(t, testLocalStatementsStayInTheirRegion)
}

func testLocalStatementsStayInTheirRegion(t *testing.T) {
	c := startRegions(t)
	c.assignPartitions()
	c.exec(`CREATE TABLE account (region text, tenant int, id int, n int, PRIMARY KEY (region, tenant, id), UNIQUE (region, tenant, n))
		WITH ('placement.group' = 'region, tenant', 'placement.group_name' = 'tenants', require_column = 'region')`)
	c.exec(`CREATE TABLE entry (region text, tenant int, id int, account int, PRIMARY KEY (region, tenant, id), FOREIGN KEY (region, tenant, account) REFERENCES account)
		WITH ('placement.group' = 'region, tenant', 'placement.group_name' = 'tenants', require_column = 'region')`)
	c.exec("ALTER TABLE entry RESET (require_column); ALTER TABLE account RESET (require_column)")
	c.fails("0A000", "ALTER TABLE account SET (require_column = 'region')")
	for _, table := range []string{"account", "entry"} {
		c.exec("ALTER TABLE %s SET (require_column = 'region', 'placement.group_name' = 'regional')", table)
	}
	c.exec("INSERT INTO account SELECT r, t, 1, 0 FROM unnest(ARRAY['eu', 'us']) r, generate_series(1, 2) t")
	for i, region := range []string{"eu", "eu", "us", "us"} {
		c.exec("MOVE GROUP regional WHERE region = '%s' AND tenant = %d TO PARTITION %d", region, i%2+1, i+1)
	}
	c.exec("CREATE TABLE person (region text, id int, n int, PRIMARY KEY (region, id)) WITH (require_column = 'region')")
	c.exec("INSERT INTO person VALUES ('eu', 1, 0), ('us', 1, 0)")
	statements := []string{
		"SELECT * FROM account WHERE region = $r AND tenant = 1 AND id = 1",
		"SELECT * FROM account WHERE region = $r AND tenant = 1 AND id = -1",
		"SELECT * FROM account WHERE region = $r AND tenant = 1 AND n = -1",
		"UPDATE account SET n = n + 1 WHERE region = $r AND tenant = 1 AND id = -1",
		"DELETE FROM entry WHERE region = $r AND tenant = 1 AND id IN (-1, -2)",
		"SELECT count(*) FROM account WHERE region = $r AND tenant = 2",
		"INSERT INTO account VALUES ($r, 1, $n, -$n)",
		"INSERT INTO account VALUES ($r, 2, 1, 0) ON CONFLICT (region, tenant, id) DO UPDATE SET n = account.n + 1",
		"INSERT INTO entry VALUES ($r, 1, $n, 1)",
		"UPDATE entry SET account = 1 WHERE region = $r AND tenant = 1",
		"SELECT * FROM account a JOIN entry e ON (e.region, e.tenant, e.account) = (a.region, a.tenant, a.id) WHERE a.region = $r AND a.tenant = 1",
		"DELETE FROM entry WHERE region = $r AND tenant = 1 AND id = $n",
		"DELETE FROM account WHERE region = $r AND tenant = 1 AND id = $n",
		"BEGIN; SELECT * FROM account WHERE region = $r AND tenant = 1 AND id = 1 FOR UPDATE; UPDATE account SET n = n + 1 WHERE region = $r AND tenant = 1 AND id = 1; " +
			"UPDATE account SET n = n + 1 WHERE region = $r AND tenant = 2 AND id = 1; COMMIT",
		"SELECT * FROM account WHERE region = $r AND tenant IN (1, 2) AND id = 1",
		"UPDATE account SET n = n + 1 WHERE region = $r AND tenant IN (1, 2) AND id = 1",
		"UPDATE entry SET account = 1 WHERE region = $r AND tenant IN (1, 2) AND id = 1",
		"BEGIN; INSERT INTO account VALUES ($r, 2, $n, -$n); SELECT * FROM account WHERE region = $r AND tenant = 2 AND n = -$n; SELECT * FROM entry WHERE region = $r AND tenant = 1; " +
			"DELETE FROM account WHERE region = $r AND tenant = 2 AND n = -$n; UPDATE entry SET account = 1 WHERE region = $r AND tenant = 1; COMMIT",
		"UPDATE person SET n = n + 1 WHERE region = $r AND id = 1",
		"SELECT * FROM person WHERE region = $r AND id = 1",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM account WHERE region = $r AND tenant = 1 AND id IN (1, -1); INSERT INTO entry VALUES ($r, 2, $n, 1); COMMIT",
	}
	local, remote := "eu", "us"
	if c.value("SELECT count(*) FROM ssmr.replicas WHERE partition = 0 AND node IN ('n1', 'n3', 'n5')") >= "2" {
		local, remote = remote, local
	}
	serial := 1
	// run returns the first statement that fails on a node while the other region is stopped, after all statements have
	// warmed the node's caches.
	run := func(through *harness.Node, list []string) (failed string) {
		c.moveOracleLeader(remote)
		conn := harness.Connect(t, through)
		expand := func(sql string) string {
			return strings.NewReplacer("$r", "'"+local+"'", "$n", fmt.Sprint(serial)).Replace(sql)
		}
		serial++
		for _, sql := range statements {
			harness.MustExec(t, conn, expand(sql))
		}
		for _, n := range c.nodes[remote] {
			n.Stop()
			defer n.Continue()
		}
		serial++
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		for _, sql := range list {
			if _, err := conn.Exec(ctx, expand(sql)); err != nil {
				return sql + ": " + err.Error()
			}
		}
		return ""
	}
	// The region has at most one replica of the oracle, so the nodes cover the cases with and without one.
	for _, n := range c.nodes[local] {
		if failed := run(n, statements); failed != "" {
			t.Fatalf("on %s, a statement needs the other region: %s", n.Name, failed)
		}
	}
	if run(c.nodes[local][0], []string{"SELECT * FROM account WHERE region = $r AND tenant = 99 AND id = 1"}) == "" {
		t.Error("a lookup in the directory succeeded although the oracle's leader was stopped")
	}
}

// moveOracleLeader drains the oracle's leader until a node of the region leads it. Those nodes stay drained.
func (c *regionCluster) moveOracleLeader(region string) {
	c.t.Helper()
	poll.Until(c.t, "the oracle's leader is in region "+region, func() bool {
		if other := c.value("SELECT min(node) FROM ssmr.nodes WHERE leads_oracle AND labels <> 'region=" + region + "'"); other != "" {
			c.exec("ALTER NODE %s DRAIN", other)
		}
		return c.value("SELECT min(labels) FROM ssmr.nodes WHERE leads_oracle") == "region="+region
	})
}

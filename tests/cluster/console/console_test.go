//go:build cluster

package console

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var warmUp = flag.Duration("warm-up", 0, "duration of the traffic before the first screenshot")

var tenants = []string{"globex", "initech", "hooli", "umbrella", "stark", "acme", "wayne", "wonka", "tyrell", "soylent", "aperture", "monarch"}

// shop runs traffic on all tenants. Half of it goes to the hot tenant, if there is one.
type shop struct{ hot atomic.Pointer[string] }

// openShop creates the tables and starts two clients on each node. A client stops when its node fails.
func openShop(t *testing.T, c *harness.Cluster) *shop {
	admin := harness.Connect(t, c.Nodes[0])
	const grouped = "WITH ('placement.group' = 'tenant', 'placement.group_name' = 'tenants')"
	harness.MustExec(t, admin, "CREATE TABLE orders (tenant text, id int, total bigint, PRIMARY KEY (tenant, id)) "+grouped)
	harness.MustExec(t, admin, "CREATE TABLE customers (tenant text, id int, name text, PRIMARY KEY (tenant, id)) "+grouped)
	harness.MustExec(t, admin, `CREATE TABLE warehouses (id int PRIMARY KEY, region text)
		WITH (placement = 'list', 'list.column' = 'region', 'list.map' = 'eu:1,us:2')`)
	harness.MustExec(t, admin, "INSERT INTO warehouses SELECT i, CASE WHEN i <= 30 THEN 'eu' ELSE 'us' END FROM generate_series(1, 40) i")
	for i, tenant := range tenants {
		harness.MustExec(t, admin, "INSERT INTO orders SELECT $1, i, 0 FROM generate_series(1, $2::int) i", tenant, 400-20*i)
		harness.MustExec(t, admin, "INSERT INTO customers SELECT $1, i, 'customer ' || i FROM generate_series(1, 50) i", tenant)
	}
	s := &shop{}
	var clients sync.WaitGroup
	for _, node := range slices.Repeat(c.Nodes, 2) {
		conn := harness.Connect(t, node)
		clients.Go(func() {
			for t.Context().Err() == nil && !conn.IsClosed() {
				tenant := tenants[int(testrand.Shared().ExpFloat64()*4)%len(tenants)]
				if hot := s.hot.Load(); hot != nil && testrand.Shared().IntN(2) == 0 {
					tenant = *hot
				}
				sql := "SELECT total FROM orders WHERE tenant = $1 AND id = $2"
				if testrand.Shared().IntN(4) == 0 {
					sql = "UPDATE orders SET total = total + 1 WHERE tenant = $1 AND id = $2"
				}
				_, _ = conn.Exec(t.Context(), sql, tenant, 1+testrand.Shared().IntN(100)) // statements fail while a node is killed
				time.Sleep(10 * time.Millisecond)
			}
		})
		t.Cleanup(clients.Wait) // before the connection is closed
	}
	return s
}

// TestConsole follows a hot tenant, its move and the loss of nodes.
func TestConsole(t *testing.T) {
	plugins := t.TempDir()
	if out, err := exec.Command("go", "build", "-o", filepath.Join(plugins, "geo"), "github.com/ssmr/ssmr/plugins/examples/geo").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c := harness.Start(t, 3, harness.Hash, "--raft-groups", "2", "--plugins-dir", plugins)
	admin := harness.Connect(t, c.Nodes[0])
	b := openBrowser(t, "http://"+c.Nodes[0].HTTP+"/")

	// The default trust rule admits a local browser without a form.
	b.see("#health", "All 3 nodes are healthy")
	b.open("placement")
	b.see("main", "No traffic on placement groups.*No tables in this database.*Nothing has moved.*No tables to search.*No plugins")
	b.screenshot("empty")

	harness.MustExec(t, admin, "CREATE PLACEMENT POLICY geo FROM 'geo'")
	b.see("#plugins", "n1 ready.*n2 ready.*n3 ready")
	s := openShop(t, c)
	b.see("#tables", `warehouses list .* P1 · 75% P2 · 25%`)
	time.Sleep(*warmUp / 5)
	s.hot.Store(&tenants[2])
	time.Sleep(*warmUp / 5)
	s.hot.Store(nil)
	time.Sleep(*warmUp / 10)

	s.hot.Store(new("acme"))
	b.see("#heat .heat-row", "acme")
	time.Sleep(*warmUp / 4)
	var from int
	if err := admin.QueryRow(harness.StepContext(t), "SELECT _partition FROM orders WHERE tenant = 'acme' AND id = 1").Scan(&from); err != nil {
		t.Fatal(err)
	}
	to := from%4 + 1
	harness.MustExec(t, admin, fmt.Sprintf("MOVE GROUP tenants WHERE tenant = 'acme' TO PARTITION %d", to))
	b.see("#moves", fmt.Sprintf("tenants P%d P%d done", from, to))
	b.see("#heat .heat-row", fmt.Sprintf("acme P%d → P%d P%[2]d", from, to))
	b.find("orders", "acme")
	b.see("#search", fmt.Sprintf("acme lives in P%d pinned Moved from P%d to P%[1]d", to, from))
	time.Sleep(*warmUp / 4)
	b.screenshot("placement")

	b.open("tenants")
	b.see("#usage", "12 tenants")
	b.see("#tenants", fmt.Sprintf("acme tenants P%d pinned .* 350 ", to))
	b.screenshot("tenants")

	b.open("locality")
	b.see("#share", `Most transactions stay in one partition .* one partition`)
	harness.MustExec(t, harness.Connect(t, c.Nodes[1]), "SELECT count(*) FROM customers")
	b.see("#crossings", `SELECT count\(\*\) FROM customers customers search 100%`)
	b.click("#advice button")
	b.see("#advice .advice-parts", ".")
	b.screenshot("locality")

	b.open("activity")
	b.see("#statements", `UPDATE orders SET total = total \+ \$`)
	b.see("#waits", "Nobody is waiting")
	holder, waiter, single := harness.Connect(t, c.Nodes[1]), harness.Connect(t, c.Nodes[2]), harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, holder, "BEGIN; UPDATE customers SET name = 'x' WHERE tenant = 'acme' AND id = 1; UPDATE warehouses SET region = 'eu' WHERE id = 1")
	var waiting sync.WaitGroup
	waiterPID := waiter.PgConn().PID()
	waiting.Go(func() {
		_, _ = waiter.Exec(t.Context(), "BEGIN; UPDATE customers SET name = 'y' WHERE tenant = 'acme' AND id = 1; COMMIT")
	})
	waiting.Go(func() { _, _ = single.Exec(t.Context(), "DELETE FROM warehouses WHERE id = 1") })
	b.see("#waits", fmt.Sprintf(`warehouses \(1\) \w+ %d`, holder.PgConn().PID()))
	b.see("#waits", fmt.Sprintf(`%d customers \('acme'.*, 1\) .* %d`, waiterPID, holder.PgConn().PID()))
	b.see("#sessions", "idle in transaction")
	b.screenshot("activity")
	harness.MustExec(t, holder, "COMMIT")
	waiting.Wait()

	b.open("cluster")
	b.see("[data-node=n3]", `[1-9][0-9.]*k? statements/s`)
	b.see("#health", `healthy .* [0-9.]+ m?s 99th percentile`)
	if over, beside := b.hover(".tiles > *"), b.hover("nav"); !strings.Contains(strings.ToLower(over), "partition") || beside != "" {
		t.Errorf("the tooltip is %q over a partition, and %q over the navigation", over, beside)
	}
	b.screenshot("cluster")
	c.Nodes[2].Kill()
	b.see("#health", "Node n3 is unreachable All data can still be read and written")
	b.see("[data-node=n3]", "unreachable")
	b.see("#map", "Raft group 0 2 of 3 replicas.*Leader.*No contact.*Raft group 1 2 of 3 replicas.*Leader.*No contact")
	time.Sleep(*warmUp / 10)
	b.screenshot("node-down")

	c.Nodes[1].Kill()
	b.see("#health", "Nodes n2 and n3 are unreachable, and the majority is lost")
	time.Sleep(*warmUp / 10)
	b.screenshot("majority-lost")
	b.open("placement")
	b.find("orders", "acme") // needs the oracle
	b.see("#search .failure", ".")
	b.screenshot("errors")
	c.Nodes[0].Kill()
	b.see("#offline", "This node does not respond")
}

// TestRecoveredCluster loses the leader and a follower, and then recovers the cluster on the third node.
func TestRecoveredCluster(t *testing.T) {
	c := harness.Start(t, 3)
	var name string
	if err := harness.Connect(t, c.Nodes[0]).QueryRow(harness.StepContext(t), "SELECT min(node) FROM ssmr.nodes WHERE NOT leads_oracle").Scan(&name); err != nil {
		t.Fatal(err)
	}
	survivor := c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Name == name })]
	conn := harness.Connect(t, survivor)
	harness.MustExec(t, conn, "CREATE TABLE t AS SELECT generate_series(1, 100) id")
	for _, n := range c.Nodes {
		if n != survivor {
			n.Kill()
		}
	}
	var leaders int
	if err := conn.QueryRow(harness.StepContext(t), "SELECT count(*) FROM ssmr.nodes WHERE NOT alive AND (leads > 0 OR leads_oracle)").Scan(&leaders); err != nil || leaders > 0 {
		t.Errorf("%d dead nodes are shown as leaders; error %v", leaders, err)
	}
	survivor.Kill()
	cmd := exec.Command(harness.Binary(t), "recover", "--yes", "--node", name, "--data-dir", survivor.Dir, "--cluster-nodes", survivor.Argument("--cluster-nodes"))
	cmd.Env = harness.Environ()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	survivor.Start()
	survivor.WaitReady(time.Minute)
	b := openBrowser(t, "http://"+survivor.HTTP+"/")
	b.see("#health", "are unreachable All data can still be read and written.*ssmr-server replace")
	b.see("#map", "1 of 3 replicas.*Leader")
}

// TestHostileDataAndPrivileges logs in with passwords over TLS, as a superuser and as roles that may not read keys.
func TestHostileDataAndPrivileges(t *testing.T) {
	config := filepath.Join(t.TempDir(), "ssmr.yaml")
	if err := os.WriteFile(config, []byte("access:\n  - hostnossl all postgres all trust\n  - hostssl all all all scram-sha-256\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := harness.Start(t, 1, "--config", config, "--tls-dir", harness.Certificates(t, []string{"n1"}, nil))
	admin := harness.Connect(t, c.Nodes[0])
	const (
		key   = `"><img src=x onerror=window.hacked=1><script>window.hacked=1</script>`
		table = `<img src=x onerror=window.hacked=1>`
	)
	harness.MustExec(t, admin, `ALTER ROLE postgres PASSWORD 'root'; CREATE USER ada PASSWORD 'secret'; CREATE USER watcher PASSWORD 'secret' IN ROLE pg_monitor`)
	harness.MustExec(t, admin, `CREATE TABLE "`+table+`" (tenant text, id int, PRIMARY KEY (tenant, id)) WITH ('placement.group' = 'tenant')`)
	harness.MustExec(t, admin, `INSERT INTO "`+table+`" VALUES ($1, 1)`, key)
	reader := harness.Connect(t, c.Nodes[0])
	harness.MustExec(t, reader, `SET application_name = '`+table+`'`)
	var reading sync.WaitGroup
	reading.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
			_, _ = reader.Exec(context.Background(), `SELECT id FROM "`+table+`" WHERE tenant = '`+key+`'`)
		}
	})
	t.Cleanup(reading.Wait)

	b := openBrowser(t, "https://"+c.Nodes[0].HTTP+"/")
	b.logIn("postgres", "wrong")
	b.see("#login-error", "password authentication failed")
	b.screenshot("login")
	b.logIn("postgres", "root")
	b.see("#health", "The node is healthy")
	b.screenshot("single-node")
	harmless := func() {
		t.Helper()
		if got := b.evaluate("[window.hacked, document.querySelectorAll('main img, main script').length]"); got != ",0" {
			t.Fatalf("data was parsed as markup: %s", got)
		}
	}
	b.open("placement")
	b.see("#heat", regexp.QuoteMeta(key))
	b.find(table, key)
	b.see("#search", regexp.QuoteMeta(key)+" lives in")
	harmless()
	b.open("activity")
	b.see("#statements", regexp.QuoteMeta(table))
	b.see("#sessions", regexp.QuoteMeta(key))
	harmless()

	for user, heat := range map[string]string{"ada": "Your role may not see this", "watcher": "hidden key"} {
		b.click("#logout")
		b.logIn(user, "secret")
		b.see("#identity", user)
		b.open("placement")
		b.see("#heat", heat)
		b.find(table, "guess")
		b.see("#search", "permission denied")
		b.screenshot("as-" + user)
		b.see("#tables", "Your role may not read this table")
		if user == "ada" { // pg_monitor may read the statements of other sessions, as in PostgreSQL
			b.open("activity")
			b.see("#sessions", "insufficient privilege")
		}
		if strings.Contains(b.evaluate("document.querySelector('main').outerHTML"), "/script") {
			t.Errorf("%s sees the key", user)
		}
	}

	harness.MustExec(t, admin, "ALTER ROLE ada PASSWORD 'new'; DROP ROLE watcher")
	b.see("#login-error", "your login has ended")
}

// TestJobProgress passes rows of ssmr.jobs directly to the Activity view, because a real job may end between two
// refreshes.
func TestJobProgress(t *testing.T) {
	b := openBrowser(t, "http://"+harness.Start(t, 1).Nodes[0].HTTP+"/")
	b.see("#health", "healthy")
	b.evaluate(`import('./activity.js').then(({activityView}) => {
		const view = activityView(), none = {rows: []};
		const job = {id: 12, database: 'd', waits_for: null, blocked_by: [], schema: null, table_name: null, partitions: null, partitions_done: null, pid: 7, phase: null, done: null, total: null, unit: null};
		view.update({statements: none, sessions: none, waits: none, short_queries: none, archive: {rows: [
			{node: 'n2', restorable_from: 1773453600000, restorable_until: 1773480413000, lag: 125000, failures: 3, error: 'access denied'},
		]}, jobs: {rows: [
			{...job, job: 'BACKUP', name: 'b1', phase: 'copying rows', done: 500, total: 2000, unit: 'rows'},
			{...job, job: 'CREATE INDEX', name: 'i', schema: 'public', table_name: 't', partitions: 4, partitions_done: 2},
			{...job, job: 'ADD CONSTRAINT', name: 'k', schema: 's', table_name: 't', partitions: 4, waits_for: 'a row lock', blocked_by: [8]},
		]}});
		document.body.append(...view.elements);
	})`)
	b.see("#archive", `failing access denied .*2026.* 2 min n2`)
	b.see("#jobs", `BACKUP b1 ID 12 in d – 25% copying rows: 500 rows – 7 CREATE INDEX i ID 12 in d t 50% 2 partitions – 7 `+
		`ADD CONSTRAINT k ID 12 in d s\.t running a row lock blocked by 8 7`)
}

// TestSpreadingAndFailingArchive adds rows to the responses of a real node, and passes them to the views.
func TestSpreadingAndFailingArchive(t *testing.T) {
	node := harness.Start(t, 1).Nodes[0]
	harness.MustExec(t, harness.Connect(t, node), "CREATE TABLE a (id int); CREATE TABLE b (id int)")
	b := openBrowser(t, "http://"+node.HTTP+"/")
	b.see("#health", "healthy")
	b.evaluate(`(async () => {
		const {call} = await import('./api.js');
		const complete = async name => { // a query may time out
			const data = await call(name).catch(error => ({request: {error}}));
			return Object.values(data).some(section => section?.error) ? complete(name) : data;
		};
		const cluster = await complete('cluster'), placement = await complete('placement');
		cluster.archive.rows.push({failures: 2, error: 'access denied'});
		placement.jobs.rows.push({job: 'AUTO SPREAD', name: 'c', pid: 7, phase: 'copying rows', done: 500, total: 2000, unit: 'rows',
			id: 12, database: 'shop', waits_for: 'a row lock', blocked_by: [9]});
		for (const t of placement.tables.rows) t.options = {spread_reason: 'Too large.', spread_at: new Date(placement.now - 120000).toISOString()};
		const views = [(await import('./cluster.js')).clusterView(), (await import('./placement.js')).placementView()];
		views[0].update(cluster);
		views[1].update(placement);
		document.getElementById('view').replaceChildren(views[0].elements[0], ...views[1].elements);
	})()`)
	b.see("#health.warn", "Changes are not being archived.*access denied")
	b.see("#placement-jobs", "AUTO SPREAD c ID 12 in shop 25% copying rows: 500 rows a row lock blocked by 9 7")
	b.see("#spreads", `a, b Too large\. 2 min ago`)
	b.screenshot("spreading")
}

// TestFullCatalogAndRelay fills a real catalog. The relay is added to a response.
func TestFullCatalogAndRelay(t *testing.T) {
	node := harness.Start(t, 1, "--limits-catalog", "1MiB").Nodes[0]
	conn, b := harness.Connect(t, node), openBrowser(t, "http://"+node.HTTP+"/")
	b.see("#health", "healthy")
	var err error
	for i := 0; err == nil && i < 1000; i++ {
		_, err = conn.Exec(t.Context(), fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY)", i))
	}
	if harness.SQLState(err) != "54000" {
		t.Fatalf("filling the catalog: %v", err)
	}
	b.see("#health.warn", "The catalog is almost full.*(9.|10.) % of limits.catalog")
	b.evaluate(`(async () => {
		const cluster = await (await import('./api.js')).call('cluster'), view = (await import('./cluster.js')).clusterView();
		cluster.own.relayed = ['n2'];
		view.update(cluster);
		document.getElementById('view').replaceChildren(view.elements[0]);
	})()`)
	b.see("#health.warn", "The direct link to n2 is broken")
}

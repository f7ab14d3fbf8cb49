//go:build cluster

package restore

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// createTenants creates tenants that have one project each, with the same ID. Tenant 7 also has 100 tasks.
func createTenants(t *testing.T, conn *pgx.Conn, count int) {
	query(t, conn, `CREATE TABLE tenant (id bigint PRIMARY KEY, writes int NOT NULL DEFAULT 0);
		CREATE TABLE project (id bigint PRIMARY KEY, tenant_id bigint NOT NULL REFERENCES tenant);
		CREATE TABLE task (id bigserial PRIMARY KEY, project_id bigint NOT NULL REFERENCES project ON DELETE CASCADE)`)
	query(t, conn, "APPLY PLACEMENT ADVICE FOR tenant")
	query(t, conn, "INSERT INTO tenant SELECT generate_series(1, %d)", count)
	query(t, conn, "INSERT INTO project SELECT g, g FROM generate_series(1, %d) g", count)
	query(t, conn, "INSERT INTO task (project_id) SELECT 7 FROM generate_series(1, 100)")
	harness.RequireSpread(t, conn, "project")
}

// TestRestoreOneOfManyTenants undoes one tenant's DELETE while the others write.
func TestRestoreOneOfManyTenants(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		const tenants = 10_000
		url := "file://" + t.TempDir()
		c := testcluster.Start(t, 6, "--partitions", "6", "--raft-groups", "6", "--backup-url", url, "--backup-archive")
		c.Network.SetRoundTrip(time.Millisecond)
		conn := connect(t, c.Nodes[0], "postgres")
		waitFor(t, conn, "SELECT restorable_from IS NOT NULL FROM ssmr.archive", "[t]")
		createTenants(t, conn, tenants)
		const own = "SELECT count(*), sum(task.id) FROM task JOIN project p ON p.id = project_id WHERE tenant_id = 7"
		want, instant := query(t, conn, own), now()
		query(t, conn, "DELETE FROM project WHERE id = 7")
		awaitArchived(t, conn, instant)
		const others = `SELECT md5(string_agg(concat_ws(' ', p.id, p._revision, CASE WHEN writes = 0 THEN t._revision END), ',' ORDER BY p.id))
			FROM project p JOIN tenant t ON t.id = tenant_id WHERE t.id <> 7`
		query(t, conn, "UPDATE tenant SET writes = 1 WHERE id BETWEEN 8 AND 19")
		before := query(t, conn, others)
		query(t, conn, "CREATE PUBLICATION p FOR ALL TABLES")
		query(t, conn, "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")

		var writers sync.WaitGroup
		var stop atomic.Bool
		var writes atomic.Int64
		for i := range 12 {
			writer := connect(t, c.Nodes[i%len(c.Nodes)], "postgres")
			sql := fmt.Sprintf("INSERT INTO task (project_id) VALUES (%[1]d); UPDATE tenant SET writes = writes + 1 WHERE id = %[1]d", 8+i)
			writers.Go(func() {
				for ; !stop.Load(); writes.Add(1) {
					if _, err := writer.Exec(t.Context(), sql); err != nil {
						t.Errorf("%s: %v", sql, err)
						return
					}
				}
			})
		}
		time.Sleep(20 * time.Millisecond)
		earlier := writes.Load()
		_, err := conn.Exec(t.Context(), fmt.Sprintf("RESTORE GROUP tenant WHERE id = 7 FROM '%s' AS OF '%s'", url, instant))
		during := writes.Load() - earlier
		stop.Store(true)
		writers.Wait()
		if err != nil || during == 0 {
			t.Fatalf("the restore returned %v after %d writes of other tenants", err, during)
		}
		expect(t, conn, own, want)
		expect(t, conn, others, before)
		expect(t, conn, "SELECT sum(writes) - 12, (SELECT count(*) - 100 FROM task) FROM tenant", fmt.Sprintf("[%[1]d %[1]d]", writes.Load()))
		if got := firstInsertsOfTenant(t, c.Nodes[1], "7"); got != 101 {
			t.Errorf("a transaction of the change stream inserts %d rows of the tenant, want its project and its 100 tasks", got)
		}
	})
}

// firstInsertsOfTenant reads the slot s until a transaction has inserted projects or tasks of a tenant, and returns their number.
func firstInsertsOfTenant(t *testing.T, n *harness.Node, tenant string) (inserts int) {
	ctx := harness.StepContext(t)
	conn := harness.Connect(t, n, func(c *pgx.ConnConfig) { c.RuntimeParams["replication"] = "database" }).PgConn()
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'p'"}}
	if err := pglogrepl.StartReplication(ctx, conn, "s", 0, options); err != nil {
		t.Fatal(err)
	}
	for {
		received, err := conn.ReceiveMessage(ctx)
		data, ok := received.(*pgproto3.CopyData)
		if !ok {
			t.Fatalf("got %+v, %v from the change stream", received, err)
		}
		if data.Data[0] != pglogrepl.XLogDataByteID {
			continue
		}
		x, _ := pglogrepl.ParseXLogData(data.Data[1:])
		message, _ := pglogrepl.Parse(x.WALData)
		switch m := message.(type) {
		case *pglogrepl.InsertMessage:
			if string(m.Tuple.Columns[1].Data) == tenant {
				inserts++
			}
		case *pglogrepl.CommitMessage:
			if inserts > 0 {
				return inserts
			}
		}
	}
}

// TestCrashDuringRestoreInPlace kills the restoring node before and after the commit point.
func TestCrashDuringRestoreInPlace(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		url := "file://" + t.TempDir()
		c := testcluster.Start(t, 3, "--partitions", "4", "--raft-groups", "2")
		conn, node := connect(t, c.Nodes[0], "postgres"), c.Nodes[1]
		createTenants(t, conn, 10)
		query(t, conn, "BACKUP GROUP tenant WHERE id = 7 TO '%s'", url)
		for step, want := range map[string]string{"before Prepare": "[1 0]", "before Finalize": "[0 100]"} {
			query(t, conn, "DELETE FROM project WHERE id = 7; UPDATE tenant SET writes = 1")
			c.Settle()
			node.SetCrashPoint("kill " + step)
			if _, err := connect(t, node, "postgres").Exec(t.Context(), "RESTORE GROUP tenant WHERE id = 7 FROM '"+url+"'"); err == nil && want == "[1 0]" {
				t.Errorf("the restore has succeeded despite a crash %s", step)
			}
			<-node.Exited()
			node.Start()
			c.Settle()
			expect(t, conn, "SELECT writes, (SELECT count(*) FROM task) FROM tenant WHERE id = 7 FOR UPDATE", want)
			expect(t, conn, "SELECT * FROM ssmr.check_table('task')", "")
		}
	})
}

func TestGroupKeyInAnotherOrder(t *testing.T) { testcluster.Run(t, testGroupKeyInAnotherOrder) }

func testGroupKeyInAnotherOrder(t *testing.T) {
	n, url := testcluster.Start(t, 1).Nodes[0], "file://"+t.TempDir()
	conn := connect(t, n, "postgres")
	query(t, conn, "CREATE DATABASE shop")
	shop := connect(t, n, "shop")
	query(t, shop, `CREATE TABLE shelf (a int, b int, note text, PRIMARY KEY (a, b)) WITH ('placement.group' = 'a,b');
		INSERT INTO shelf VALUES (1, 2, 'old'), (2, 1, 'old')`)
	backUp(t, shop, "BACKUP TO '%s'", url)
	query(t, shop, "UPDATE shelf SET note = 'new'")
	backUp(t, shop, "BACKUP GROUP shelf WHERE a = 1 AND b = 2 TO '%s'", url)

	// The session's database lacks the table, so only the backup knows the order and the types of the columns.
	for i, condition := range []string{"a = 1 AND b = 2", "b = 2 AND a = 1", "a = '01' AND b = 2"} {
		query(t, conn, "RESTORE GROUP shelf WHERE %s OF DATABASE shop AS copy%d FROM '%s'", condition, i, url)
		expect(t, connect(t, n, fmt.Sprint("copy", i)), "TABLE shelf", "[1 2 new]")
	}

	query(t, shop, `CREATE TABLE box (a int, b int, PRIMARY KEY (b, a)) WITH ('placement.group' = 'b,a', 'placement.group_name' = 'shelf')`)
	expectError(t, shop, "BACKUP GROUP shelf WHERE a = 1 AND b = 2 TO '"+url+"'", "42702", "public.shelf", "public.box")
	expectError(t, shop, "RESTORE GROUP shelf WHERE a = 1 AND b = 2 FROM '"+url+"'", "42702")
}

func TestGroupNameStaysUnique(t *testing.T) { testcluster.Run(t, testGroupNameStaysUnique) }

// The backup of a placement group would omit a table that has the same group name, but other placement groups.
func testGroupNameStaysUnique(t *testing.T) {
	n, url := testcluster.Start(t, 1).Nodes[0], "file://"+t.TempDir()
	conn, other := connect(t, n, "postgres"), connect(t, n, "postgres")
	const options = "('placement.group' = 'id', 'placement.group_name' = 'firms')"
	create := func(conn *pgx.Conn, table string) {
		query(t, conn, "CREATE TABLE %[1]s (id int PRIMARY KEY) WITH %[2]s; INSERT INTO %[1]s VALUES (1)", table, options)
	}
	expectRows := func(conn *pgx.Conn, want string) {
		t.Helper()
		if got := strings.Fields(value(t, conn, "BACKUP GROUP firms WHERE id = 1 TO '%s'", url))[2]; got != want {
			t.Errorf("the backup of a firm has %s rows, want %s", got, want)
		}
	}

	// A transaction and an online rewrite are about to use the name when another table takes it.
	query(t, conn, "CREATE TABLE staff AS SELECT generate_series(1, 5000) id; ALTER TABLE staff ADD PRIMARY KEY (id)")
	query(t, other, "BEGIN; LOCK staff IN ACCESS SHARE MODE")
	create(other, "late")
	rewriter, rewritten := connect(t, n, "postgres"), make(chan error)
	go func() {
		_, err := rewriter.Exec(t.Context(), "ALTER TABLE staff SET "+options)
		rewritten <- err
	}()
	waitFor(t, conn, "SELECT phase FROM ssmr.jobs", "[waiting for transactions]")
	create(conn, "firm")
	query(t, conn, "TRUNCATE firm; INSERT INTO firm VALUES (1)") // the table gets a later ID
	during := backUp(t, conn, "BACKUP TO '%s'", url)
	expectError(t, other, "COMMIT", "40001")
	if err := <-rewritten; err != nil {
		t.Fatal(err)
	}
	expectRows(conn, "2")

	for id, rows := range map[string]string{during: "2", backUp(t, conn, "BACKUP TO '%s'", url): "3"} {
		query(t, conn, "RESTORE DATABASE postgres AS copy%s FROM '%s' BACKUP '%s'", rows, url, id)
		restored := connect(t, n, "copy"+rows)
		create(restored, "asset")
		expectRows(restored, rows)
	}
}

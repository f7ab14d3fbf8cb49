//go:build cluster

package operations

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// jobCluster has the database shop, in which the role ada owns the table item. Jobs begin on the last node, and admin is a
// superuser's session in another database on the first node.
type jobCluster struct {
	*testcluster.Cluster
	t     *testing.T
	admin *pgx.Conn
}

func withJobCluster(t *testing.T, test func(*jobCluster), args ...string) {
	testcluster.Run(t, func(t *testing.T) {
		c := &jobCluster{Cluster: testcluster.Start(t, 3, args...), t: t}
		c.admin = harness.Connect(t, c.Nodes[0])
		c.exec(c.admin, "CREATE USER ada; CREATE USER boss SUPERUSER")
		c.exec(c.admin, "CREATE DATABASE shop OWNER ada")
		c.exec(c.connect(0, "ada"), `CREATE TABLE item (id int PRIMARY KEY, code int NOT NULL, n int);
			INSERT INTO item SELECT g, g FROM generate_series(1, 2100) g`)
		test(c)
	})
}

func (c *jobCluster) connect(node int, role string) *pgx.Conn {
	c.t.Helper()
	cfg, err := c.Nodes[node].ParseDSN(c.Nodes[node].DSN())
	if err != nil {
		c.t.Fatal(err)
	}
	cfg.User, cfg.Database = role, "shop"
	conn, err := pgx.ConnectConfig(c.t.Context(), cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (c *jobCluster) exec(conn *pgx.Conn, sql string) {
	c.t.Helper()
	harness.MustExec(c.t, conn, sql)
}

// start begins a statement. The returned function waits for it, and checks its SQLSTATE.
func (c *jobCluster) start(conn *pgx.Conn, sql string) (endsWith func(code string)) {
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		_, err = conn.Exec(c.t.Context(), sql)
	}()
	c.t.Cleanup(func() { <-done })
	return func(code string) {
		c.t.Helper()
		select {
		case <-done:
		case <-time.After(time.Minute):
			c.t.Fatalf("%s has not ended", sql)
		}
		if harness.SQLState(err) != code || code == "" && err != nil {
			c.t.Fatalf("%s: got %v, want SQLSTATE %q", sql, err, code)
		}
	}
}

func (c *jobCluster) await(conn *pgx.Conn, query, want string) {
	c.t.Helper()
	poll.Equal(c.t, query, want, func() (got string, err error) {
		time.Sleep(100 * time.Millisecond)
		err = conn.QueryRow(c.t.Context(), "SELECT coalesce(("+query+")::text, '')").Scan(&got)
		return got, err
	})
}

// awaitJob waits until there is exactly one job and its columns have the given values. It returns the statement that cancels the job.
func (c *jobCluster) awaitJob(columns, want string) (cancel string) {
	c.t.Helper()
	c.await(c.admin, "SELECT string_agg(concat_ws('|', "+columns+"), '; ') FROM ssmr.jobs", want)
	return fmt.Sprint("CANCEL JOB ", queryInt(c.t, c.Nodes[0], "SELECT id FROM ssmr.jobs"))
}

// holdRow returns a session whose open transaction has written a row.
func (c *jobCluster) holdRow(id int) *pgx.Conn {
	conn := c.connect(1, "ada")
	c.exec(conn, fmt.Sprint("BEGIN; UPDATE item SET n = 1 WHERE id = ", id))
	return conn
}

// awaitBlocked waits until holder blocks a job.
func (c *jobCluster) awaitBlocked(kind string, holder *pgx.Conn) (cancel string) {
	c.t.Helper()
	return c.awaitJob("kind, database, role, waits_for, blocked_by", fmt.Sprintf("%s|shop|ada|a lock on table item|{%d}", kind, holder.PgConn().PID()))
}

// wantUnchanged checks that the canceled jobs have left nothing.
func (c *jobCluster) wantUnchanged() {
	c.t.Helper()
	c.Settle()
	c.await(c.connect(0, "boss"), `SELECT concat_ws(' ', (SELECT count(*) FROM pg_indexes WHERE tablename = 'item'), (SELECT sum(objects) FROM ssmr.partitions),
		(SELECT count(*) FROM ssmr.change_log_consumers), (SELECT reloptions FROM pg_class WHERE relname = 'item'))`, "1 2100 0")
}

// resumableJobs has a statement for each kind, and a query that returns true after its success.
var resumableJobs = map[string][2]string{
	"build":   {"CREATE UNIQUE INDEX CONCURRENTLY made ON item (code)", "SELECT indisvalid FROM pg_index WHERE indexrelid = 'made'::regclass"},
	"rewrite": {"ALTER TABLE item SET ('placement.group' = 'code')", "SELECT reloptions IS NOT NULL FROM pg_class WHERE relname = 'item'"},
}

// startBlocked begins a job that has a record and waits for the transaction of holder.
func (c *jobCluster) startBlocked(kind string) (holder *pgx.Conn, cancel string, endsWith func(string)) {
	c.t.Helper()
	holder = c.holdRow(1)
	endsWith = c.start(c.connect(2, "ada"), resumableJobs[kind][0])
	if first := holder; kind == "build" { // the first transaction keeps the index from being published
		c.awaitBlocked("statement", first)
		holder = c.holdRow(2)
		c.exec(first, "COMMIT")
	}
	return holder, c.awaitBlocked(kind, holder), endsWith
}

func TestCancelResumableJob(t *testing.T) {
	for kind := range resumableJobs {
		for _, state := range []string{"running", "orphaned", "resumed"} {
			t.Run(kind+"/"+state, func(t *testing.T) {
				withJobCluster(t, func(c *jobCluster) {
					holder, cancel, endsWith := c.startBlocked(kind)
					if state != "running" {
						c.Nodes[2].Kill()
						c.awaitJob("kind, pid, waits_for", kind+"|a new owner")
					}
					if state == "resumed" {
						c.awaitBlocked(kind, holder)
					}
					c.exec(c.connect(0, "ada"), cancel)
					c.start(c.admin, cancel)("42704")
					if state == "running" {
						endsWith("57014")
					} else {
						c.Nodes[2].Start()
					}
					c.exec(holder, "COMMIT")
					c.wantUnchanged()
				})
			})
		}
	}
}

func TestJobSurvivesItsOwner(t *testing.T) {
	for kind, statements := range resumableJobs {
		t.Run(kind, func(t *testing.T) {
			withJobCluster(t, func(c *jobCluster) {
				const resumed = "SELECT sum(value) FROM ssmr.counters WHERE name = 'jobs_resumed'"
				holder, _, _ := c.startBlocked(kind)
				time.Sleep(20 * time.Second)
				c.await(c.admin, resumed, "0")
				c.Nodes[2].Kill()
				c.exec(holder, "ROLLBACK")
				c.await(holder, statements[1], "true")
				c.await(c.admin, "SELECT count(*) FROM ssmr.jobs", "0")
				c.await(c.admin, resumed, "1")
			})
		})
	}
}

func TestJobPrivileges(t *testing.T) {
	withJobCluster(t, func(c *jobCluster) {
		c.exec(c.admin, "CREATE USER stranger; CREATE USER watcher IN ROLE pg_monitor; CREATE USER signaler IN ROLE pg_signal_backend")
		holder, cancel, endsWith := c.startBlocked("build")
		for role, visible := range map[string]string{"ada": "1", "watcher": "1", "stranger": "0", "signaler": "0"} {
			c.await(c.connect(0, role), "SELECT count(*) FROM ssmr.jobs", visible)
		}
		c.start(c.connect(0, "stranger"), cancel)("42501")
		c.start(c.connect(0, "watcher"), cancel)("42501")
		c.start(c.connect(0, "ada"), "BEGIN; "+cancel)("25001")
		c.exec(c.connect(0, "signaler"), cancel)
		endsWith("57014")

		boss := c.connect(2, "boss")
		c.exec(boss, "SET ROLE ada")
		endsWith = c.start(boss, resumableJobs["rewrite"][0])
		cancel = c.awaitBlocked("rewrite", holder)
		c.start(c.connect(0, "ada"), cancel)("42501")
		c.start(c.connect(0, "signaler"), cancel)("42501")
		c.exec(c.admin, cancel)
		endsWith("57014")
	})
}

// cancelPaused cancels a job that is held at a step.
func (c *jobCluster) cancelPaused(pause *testcluster.Pause, kindAndJob string) {
	c.t.Helper()
	pause.Wait()
	endsWith := c.start(c.admin, c.awaitJob("kind, job", kindAndJob))
	time.Sleep(time.Second)
	pause.Resume()
	endsWith("")
}

func TestCancelStatementJob(t *testing.T) {
	dir := t.TempDir()
	withJobCluster(t, func(c *jobCluster) {
		boss, url := c.connect(2, "boss"), "'file://"+dir+"'"
		c.exec(boss, "BACKUP TO "+url)
		for _, j := range []struct{ job, rest, step string }{
			{"BACKUP", " TO " + url, "after CloseFile"},
			{"RESTORE", " DATABASE shop AS other FROM " + url, "at restore 3"},
			{"CREATE DATABASE", " other TEMPLATE shop", "at restore 3"},
		} {
			pause := c.PauseAt(j.step)
			endsWith := c.start(boss, j.job+j.rest)
			c.cancelPaused(pause, "statement|"+j.job)
			endsWith("57014")
		}
		if ids := backupsWith(dir, "started"); len(ids) != 1 {
			c.t.Errorf("the backups are %v, want only the first", ids)
		}

		c.exec(boss, "CREATE FUNCTION slow(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(1); RETURN n; END'")
		endsWith := c.start(boss, "ALTER TABLE item ALTER code TYPE bigint USING slow(code)")
		c.exec(c.admin, c.awaitJob("job, name, phase, unit", "ALTER TABLE|item|rewriting rows|rows"))
		endsWith("57014")
		c.wantUnchanged()
	})
}

func TestCancelScheduledBackupJob(t *testing.T) {
	dir := t.TempDir()
	withJobCluster(t, func(c *jobCluster) {
		c.cancelPaused(c.PauseAt("after CloseFile"), "scheduled backup|BACKUP")
		time.Sleep(10 * time.Second)
		if ids := backupsWith(dir, "started"); len(ids) != 0 {
			c.t.Errorf("the canceled backup has left %v", ids)
		}

		lost := c.PauseAt("after CloseFile").Wait()
		orphan := backupsWith(dir, "started")[0] // the killed node may still finish or remove its files
		lost.Kill()
		lost.Start()
		lost.WaitReady(startLimit)
		c.admin = harness.Connect(c.t, c.Nodes[0])
		c.exec(c.admin, c.awaitJob("kind, waits_for", "scheduled backup|a new owner"))
		c.await(c.admin, "SELECT count(*) FROM ssmr.jobs", "0")
		time.Sleep(10 * time.Second)
		if ids := backupsWith(dir, "started"); len(ids) > 0 && slices.Max(ids) > orphan {
			c.t.Errorf("the canceled backup %s was resumed: %v", orphan, ids)
		}
		poll.Until(c.t, "the schedule continues", func() bool {
			return slices.ContainsFunc(backupsWith(dir, "manifest.json"), func(id string) bool { return id > orphan })
		})
	}, "--backup-url", "file://"+dir, "--backup-schedule", "@every 20s")
}

func TestCancelLayoutJob(t *testing.T) {
	withJobCluster(t, func(c *jobCluster) {
		leader := queryNode(c.t, c.Cluster, "SELECT leader FROM ssmr.databases WHERE database = 'shop'")
		endsWith := c.start(c.connect(2, "boss"), "MOVE DATABASE shop TO NODE "+c.Others(leader)[0].Name)
		c.exec(c.admin, c.awaitJob("job", "MOVE DATABASE"))
		endsWith("55000")
		c.Settle()

		c.exec(c.admin, "ALTER CLUSTER SET (partitions = 500)")
		c.exec(c.admin, c.awaitJob("job, partitions", "ADD PARTITIONS|500"))
		c.wantUnchanged()
		c.await(c.admin, "SELECT count(*) < 50 FROM ssmr.partitions", "true")
	})
}

package execution

import (
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// forEachQueue runs a test with a queue of 200 jobs, on one node and spread over six. The sessions are on different nodes.
func forEachQueue(t *testing.T, test func(worker, other session)) {
	for nodes, args := range map[int][]string{1: nil, 6: {harness.Hash}} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, nodes, args...)
				worker, other := session{T: t, node: c.Nodes[nodes-1]}.another(), session{T: t, node: c.Nodes[0]}.another()
				worker.exec(`CREATE TABLE kind (id int PRIMARY KEY, paused boolean);
					CREATE TABLE job (id int PRIMARY KEY, kind int, state text, due int); CREATE INDEX ON job (state);
					CREATE FUNCTION wanted() RETURNS text LANGUAGE plpgsql STABLE AS $$ BEGIN RETURN 'new'; END $$`)
				worker.exec(`INSERT INTO kind VALUES (1, false); INSERT INTO job SELECT g, 1, 'new', g FROM generate_series(1, 200) g`)
				test(worker, other)
			})
		})
	}
}

// wantLockedJobs checks how many jobs other sessions have locked.
func (s session) wantLockedJobs(after string, want int) {
	s.Helper()
	got := s.exec("SELECT (SELECT count(*) FROM job) - count(*) FROM (SELECT FROM job FOR UPDATE SKIP LOCKED) free")
	if got != strconv.Itoa(want) {
		s.Errorf("%s: %s jobs are locked, want %d", after, got, want)
	}
}

var queueQueries = []string{
	"SELECT id FROM job FOR UPDATE SKIP LOCKED",
	"SELECT id FROM job ORDER BY id FOR UPDATE SKIP LOCKED",
	"SELECT id + 0 FROM job WHERE state = 'new' ORDER BY due DESC FOR UPDATE SKIP LOCKED",
	"SELECT id FROM job WHERE state = wanted() FOR NO KEY UPDATE SKIP LOCKED",
	"SELECT id FROM job WHERE id IN (3, 4, 5, 6, 7, 8, 9, 10) FOR UPDATE SKIP LOCKED",
	"SELECT j.id FROM job j JOIN kind k ON k.id = j.kind WHERE NOT k.paused ORDER BY j.due FOR UPDATE OF j SKIP LOCKED",
	"SELECT id FROM job j WHERE NOT EXISTS (SELECT FROM kind k WHERE k.id = j.kind AND paused) ORDER BY id FOR UPDATE SKIP LOCKED",
	"SELECT id FROM job WHERE id IN (3, 4, 5, 6, 7, 8, 9, 10) ORDER BY due DESC FOR UPDATE SKIP LOCKED",
}

func TestRoutineTakesOneJob(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		for _, query := range queueQueries {
			for _, body := range []string{
				query + " INTO j",
				"OPEN c FOR " + query + "; FETCH c INTO j; CLOSE c",
				"OPEN c FOR " + query + "; FETCH c INTO j",
				"OPEN c FOR EXECUTE $q$" + query + "$q$; FETCH c INTO j",
				"FOR j IN " + query + " LOOP EXIT; END LOOP",
				"FOR j IN EXECUTE $q$" + query + "$q$ LOOP EXIT; END LOOP",
			} {
				worker.exec("CREATE OR REPLACE FUNCTION take() RETURNS int LANGUAGE plpgsql AS $$ DECLARE j int; c refcursor; BEGIN " + body + "; RETURN j; END $$")
				for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
					worker.want("BEGIN ISOLATION LEVEL "+level+"; SELECT take() > 0", "t")
					other.wantLockedJobs(level+": "+body, 1)
					worker.exec("COMMIT")
				}
				worker.want("SELECT take() > 0", "t")
				other.wantLockedJobs("the commit of "+body, 0)
			}
		}
		worker.exec("CREATE FUNCTION take_sql() RETURNS int LANGUAGE sql AS 'SELECT id FROM job ORDER BY id LIMIT 50 OFFSET 1 FOR UPDATE SKIP LOCKED'")
		worker.want("BEGIN; SELECT take_sql()", "2")
		other.wantLockedJobs("an SQL function with OFFSET 1", 2)
	})
}

func TestCursorLocksRowsOnFetch(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		for _, query := range append([]string{"SELECT id FROM job ORDER BY id FOR UPDATE", "SELECT id FROM job FOR SHARE NOWAIT"}, queueQueries...) {
			worker.exec("BEGIN; DECLARE c CURSOR FOR " + query)
			other.wantLockedJobs("DECLARE "+query, 0)
			first := worker.exec("FETCH c")
			other.wantLockedJobs("FETCH from "+query, 1)
			worker.exec("UPDATE job SET due = due WHERE id = " + first)
			worker.exec("FETCH 3 c; MOVE 1 c")
			other.wantLockedJobs("five rows of "+query, 5)
			worker.exec("SAVEPOINT s; FETCH 2 c; ROLLBACK TO s")
			other.wantLockedJobs("ROLLBACK TO after "+query, 5)
			worker.exec("COMMIT")
		}
	})
}

// A fetch returns the latest version of a row that existed when the cursor was opened, if it still matches.
func TestFetchRechecksRows(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		worker.exec("DELETE FROM job WHERE id > 7")
		for _, condition := range []string{"id IN (1, 3, 5, 7)", "id % 2 = 1"} {
			worker.exec("BEGIN; DECLARE c CURSOR FOR SELECT id FROM job WHERE " + condition + " ORDER BY due % 4, id FOR UPDATE SKIP LOCKED")
			worker.want("FETCH ALL c", "1,5,3,7")
			worker.exec("COMMIT")
		}
		worker.exec("BEGIN; DECLARE c CURSOR FOR SELECT id, due FROM job WHERE state = 'new' ORDER BY id FOR UPDATE")
		worker.want("FETCH c", "1 1")
		other.exec("UPDATE job SET state = 'done' WHERE id = 2; DELETE FROM job WHERE id = 3; INSERT INTO job VALUES (8, 1, 'new', 8)")
		other.exec("BEGIN; UPDATE job SET due = 40 WHERE id = 4")
		fetched := make(chan string)
		go func() {
			got, _ := worker.query("FETCH c")
			fetched <- got
		}()
		synctest.Wait()
		other.exec("COMMIT")
		if got := <-fetched; got != "4 40" {
			worker.Errorf("the fetch that waited returned %q, want the new version of job 4", got)
		}
		worker.exec("UPDATE job SET due = 0 WHERE CURRENT OF c; UPDATE job SET due = 0 WHERE id = 5; INSERT INTO job VALUES (9, 1, 'new', 9)")
		worker.want("FETCH ALL c", "6 6,7 7")
		worker.exec("COMMIT")
	})
}

func TestFetchFindsRekeyedRows(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		worker.exec(`CREATE FUNCTION visit() RETURNS SETOF int LANGUAGE plpgsql AS $$ DECLARE j job; BEGIN
			FOR j IN SELECT * FROM job WHERE kind = 1 FOR UPDATE LOOP RETURN NEXT j.due; END LOOP; END $$`)
		for _, test := range []struct{ change, query, want string }{
			{"UPDATE job SET id = 500 WHERE id = 2", "DECLARE c CURSOR FOR SELECT due FROM job WHERE due < 4 ORDER BY due FOR UPDATE; FETCH ALL c", "1,3,2"},
			{"UPDATE job SET id = id + 1000 WHERE id > 5", "SELECT count(*), sum(v) FROM visit() v", "200 20100"},
			{"UPDATE job SET id = id + 1", "SELECT count(*), sum(v) FROM visit() v", "200 20100"},
			{"DELETE FROM job WHERE due = 100", "SELECT count(*), sum(v) FROM visit() v", "199 20000"},
		} {
			other.exec("BEGIN; " + test.change)
			fetched := make(chan string)
			go func() {
				got, _ := worker.query("BEGIN; " + test.query)
				fetched <- got
			}()
			time.Sleep(time.Second)
			other.exec("COMMIT")
			if got := <-fetched; got != test.want {
				worker.Errorf("%s returned %q after waiting for %s, want %q", test.query, got, test.change, test.want)
			}
			worker.exec("COMMIT")
		}
	})
}

func TestFetchFindsRowsRekeyedWithoutWait(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		worker.exec("DELETE FROM job WHERE id > 5; CREATE UNIQUE INDEX ON job (due)")
		for _, delegation := range []string{"off", "always"} {
			other.exec("SET ssmr.delegation = " + delegation)
			for _, query := range []string{"due < 4 ORDER BY due FOR UPDATE", "due IN (0, 1, 2, 3) FOR UPDATE", "due IN (0, 1, 2, 3) ORDER BY due FOR SHARE NOWAIT"} {
				for _, change := range []string{"UPDATE job SET id = 20, kind = 2 WHERE id = 2", "BEGIN; UPDATE job SET id = 20 WHERE id = 2; COMMIT"} {
					worker.exec("BEGIN; DECLARE c CURSOR FOR SELECT id FROM job WHERE " + query)
					other.exec(change)
					other.exec("INSERT INTO job VALUES (9, 1, 'new', 0)")
					if got := worker.exec("FETCH ALL c"); got != "1,3,20" {
						t.Errorf("%s returned %q after %s, want 1,3,20", query, got, change)
					}
					worker.exec("UPDATE job SET id = 2 WHERE id = 20; COMMIT; DELETE FROM job WHERE id = 9")
				}
			}
		}
	})
}

// A later update removes the mark that the change of a key leaves in a row.
func TestFetchFindsRekeyedRowAfterUpdate(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		for _, delegation := range []string{"off", "always"} {
			other.exec("SET ssmr.delegation = " + delegation)
			time.Sleep(time.Second) // since the previous change of a key
			worker.want("BEGIN; DECLARE c CURSOR FOR SELECT id FROM job WHERE due < 6 ORDER BY id FOR UPDATE; FETCH c", "1")
			other.exec("UPDATE job SET id = 400 WHERE id = 4")
			other.exec("UPDATE job SET kind = 2 WHERE id = 400")
			worker.want("FETCH ALL c", "2,3,5,400")
			worker.exec("UPDATE job SET id = 4 WHERE id = 400; COMMIT")
		}
	})
}

func TestDeletionRevealsNoNewRows(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		time.Sleep(time.Second) // a node does not know what it has committed before its start
		worker.want("BEGIN; DECLARE c CURSOR FOR SELECT id FROM job WHERE due < 6 ORDER BY id FOR UPDATE; FETCH c", "1")
		other.exec("INSERT INTO job VALUES (0, 1, 'new', 0), (900, 1, 'new', 0) RETURNING xmin")
		other.exec("UPDATE kind SET id = 2")
		other.exec("BEGIN; DELETE FROM job WHERE id = 3")
		fetched := make(chan string)
		go func() {
			got, _ := worker.query("FETCH ALL c")
			fetched <- got
		}()
		time.Sleep(time.Second)
		other.exec("COMMIT")
		if got := <-fetched; got != "2,4,5" {
			worker.Errorf("the cursor returned %q after it had waited for a deletion, want 2,4,5", got)
		}
		worker.exec("COMMIT")
	})
}

func TestCurrentOfUnlockedRow(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		const open = "BEGIN; DECLARE c CURSOR FOR SELECT due FROM job WHERE due = 1; FETCH c"
		for _, write := range []string{"UPDATE job SET kind = 5 WHERE CURRENT OF c", "DELETE FROM job USING kind WHERE CURRENT OF c"} {
			for _, change := range []string{"UPDATE job SET id = 500 WHERE id = 1; INSERT INTO job VALUES (1, 1, 'new', 0)", "UPDATE job SET id = 500 WHERE id = 1"} {
				for _, before := range []string{"", "UPDATE job SET kind = 1 WHERE id = 1; "} {
					worker.exec(open)
					other.exec(change)
					worker.want(before+write, "40001")
					worker.exec("ROLLBACK; DELETE FROM job WHERE id = 1; UPDATE job SET id = 1 WHERE id = 500")
				}
			}
			for _, before := range []string{"", "BEGIN; UPDATE job SET kind = 1 WHERE id = 1; "} {
				worker.exec(before + open)
				other.exec("UPDATE job SET kind = 1 WHERE id = 2")
				worker.exec("UPDATE job SET kind = 2 WHERE CURRENT OF c")
				worker.want(write+" RETURNING job.id", "1")
				worker.exec("ROLLBACK")
			}
		}
	})
}

func TestSubqueryLocksOnlyNeededRows(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		for _, query := range append([]string{"SELECT id FROM job ORDER BY id LIMIT 10 FOR UPDATE SKIP LOCKED"}, queueQueries...) {
			with := "WITH s (id) AS (" + query + ") "
			for sql, want := range map[string]int{
				with + "SELECT id FROM s LIMIT 1":                                        1,
				with + "SELECT id + 1 FROM s LIMIT 2 OFFSET 1":                           3,
				with + "SELECT EXISTS (SELECT FROM s)":                                   1,
				with + "UPDATE job SET kind = 1 WHERE id IN (SELECT id FROM s LIMIT 2)":  2,
				"SELECT id FROM (" + query + ") s (id) LIMIT 1":                          1,
				"SELECT WHERE EXISTS (" + query + ")":                                    1,
				"SELECT FROM kind WHERE EXISTS (SELECT FROM (" + query + ") s OFFSET 1)": 2,
			} {
				for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
					worker.exec("BEGIN ISOLATION LEVEL " + level + "; " + sql)
					other.wantLockedJobs(level+": "+sql, want)
					worker.exec("ROLLBACK")
				}
			}
		}
		for _, query := range []string{queueQueries[1], queueQueries[5], "SELECT id FROM job ORDER BY due FOR UPDATE SKIP LOCKED"} {
			next := "BEGIN; WITH s AS (" + query + ") SELECT id FROM s WHERE id % 2 = 0 LIMIT 1"
			worker.want(next, "2")
			other.want(next, "4")
			other.exec("ROLLBACK")
			worker.exec("ROLLBACK")
			worker.want("BEGIN; WITH s AS ("+query+") SELECT (SELECT id FROM s LIMIT 1), (SELECT count(*) FROM s)", "1 200")
			worker.want("WITH s AS ("+query+") SELECT (SELECT count(*) FROM (TABLE s LIMIT n) f) FROM (VALUES (1), (3)) v (n)", "1,3")
			worker.exec("ROLLBACK")
		}
		for sql, want := range map[string]int{
			"SELECT FROM (SELECT FROM job ORDER BY due FOR UPDATE) s LIMIT 3":                            3,
			"SELECT FROM (SELECT due FROM job ORDER BY id FOR UPDATE) s ORDER BY due LIMIT 1":            200,
			"SELECT FROM kind k WHERE EXISTS (SELECT FROM job WHERE kind = k.id FOR UPDATE SKIP LOCKED)": 1,
		} {
			worker.exec("BEGIN; " + sql)
			other.wantLockedJobs(sql, want)
			worker.exec("ROLLBACK")
		}
	})
}

func TestWorkersShareQueueThroughCursors(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		for _, query := range []string{queueQueries[1], queueQueries[5]} {
			worker.exec("BEGIN; DECLARE c CURSOR FOR " + query)
			other.exec("BEGIN; DECLARE c CURSOR FOR " + query)
			worker.want("FETCH c", "1")
			other.want("FETCH 2 c", "2,3")
			worker.want("FETCH c", "4")
			worker.exec("COMMIT")
			other.want("FETCH c", "4")
			other.exec("COMMIT")
		}
	})
}

func TestLoopOverLockedRows(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		worker.exec("BEGIN; DO $$ DECLARE j int; BEGIN FOR j IN SELECT id FROM job ORDER BY id FOR UPDATE LOOP EXIT WHEN j = 11; END LOOP; END $$")
		other.wantLockedJobs("eleven rows of a loop that reads ahead as PostgreSQL does", 60)
		worker.exec("COMMIT")
		for i, loop := range []string{"r IN SELECT id FROM job ORDER BY id FOR UPDATE", "r IN " + queueQueries[1], "r IN " + queueQueries[5], "r IN c"} {
			worker.exec(`DO $$ DECLARE r record; c CURSOR FOR SELECT id FROM job FOR UPDATE SKIP LOCKED; BEGIN FOR ` + loop + ` LOOP
				UPDATE job SET due = due + 1 WHERE id = r.id; IF r.id % 40 = 3 THEN COMMIT; END IF; END LOOP; END $$`)
			other.want("SELECT DISTINCT due - id FROM job", strconv.Itoa(i+1))
		}
	})
}

// An exception handler must not swallow a conflict that a loop meets when it locks its next row.
func TestLoopReportsConflict(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		worker.exec("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM job")
		other.exec("UPDATE job SET due = 0 WHERE id = 100")
		worker.want(`DO $$ DECLARE j int; BEGIN FOR j IN SELECT id FROM job ORDER BY id FOR UPDATE LOOP END LOOP;
			EXCEPTION WHEN others THEN END $$`, "40001")
	})
}

func TestPortalLocksRowsOnFetch(t *testing.T) {
	forEachQueue(t, func(worker, other session) {
		worker.exec("BEGIN")
		client := worker.conn.Frontend()
		client.Send(&pgproto3.Parse{Query: queueQueries[1]})
		client.Send(&pgproto3.Bind{DestinationPortal: "p"})
		for _, locked := range []int{3, 6} {
			client.Send(&pgproto3.Execute{Portal: "p", MaxRows: 3})
			client.Send(&pgproto3.Sync{})
			err := client.Flush()
			for ready := false; !ready && err == nil; {
				var message pgproto3.BackendMessage
				message, err = client.Receive()
				_, ready = message.(*pgproto3.ReadyForQuery)
			}
			if err != nil {
				worker.Fatal(err)
			}
			other.wantLockedJobs("Execute with a row limit", locked)
		}
	})
}

func TestRowLimitBoundsCalls(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(`CREATE TABLE letter (id int PRIMARY KEY); INSERT INTO letter SELECT generate_series(1, 50); CREATE TABLE sent (id int);
			CREATE FUNCTION send(int) RETURNS int LANGUAGE sql AS 'INSERT INTO sent VALUES ($1) RETURNING id'`)
		for _, before := range []string{"", "SELECT 1", "BEGIN"} {
			f := s.conn.Frontend()
			for i, sql := range []string{before, "SELECT send(id) FROM letter ORDER BY id"} {
				if sql != "" {
					f.Send(&pgproto3.Parse{Query: sql})
					f.Send(&pgproto3.Bind{})
					f.Send(&pgproto3.Execute{MaxRows: uint32(2 * i)})
				}
			}
			f.Send(&pgproto3.Sync{})
			err := f.Flush()
			for ready := false; !ready && err == nil; {
				var m pgproto3.BackendMessage
				m, err = s.conn.ReceiveMessage(t.Context())
				_, ready = m.(*pgproto3.ReadyForQuery)
			}
			if err != nil {
				t.Fatal(err)
			}
			s.exec("COMMIT")
			s.want("WITH gone AS (DELETE FROM sent RETURNING id) SELECT id FROM gone ORDER BY id", "1,2")
		}
	})
}

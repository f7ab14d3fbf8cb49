package execution

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const routineSchema = `
CREATE TABLE shop (id int PRIMARY KEY, sales int NOT NULL DEFAULT 0);
CREATE TABLE item (id int PRIMARY KEY, shop_id int NOT NULL REFERENCES shop, stock int NOT NULL, changed timestamptz);
CREATE TABLE sale (id bigserial PRIMARY KEY, item_id int NOT NULL REFERENCES item);
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.changed := now(); RETURN NEW; END';
CREATE TRIGGER touch BEFORE UPDATE ON item FOR EACH ROW EXECUTE FUNCTION touch();
CREATE FUNCTION count_sale() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	UPDATE shop SET sales = sales + 1 WHERE id = (SELECT shop_id FROM item WHERE id = NEW.item_id); RETURN NULL; END $$;
CREATE TRIGGER count_sale AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION count_sale();
CREATE FUNCTION sell(what int, noisy bool = false) RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE added bigint; BEGIN
	UPDATE item SET stock = stock - 1 WHERE id = what;
	INSERT INTO sale (item_id) VALUES (what) RETURNING id INTO added;
	IF noisy THEN RAISE NOTICE 'sold'; END IF;
	RETURN added; END $$;
INSERT INTO shop SELECT generate_series(1, 8);
INSERT INTO item SELECT g, g, 1000 FROM generate_series(1, 8) g`

// startRoutineTest returns a session at each node of a cluster that has routineSchema.
func startRoutineTest(t *testing.T, nodes int) (c *testcluster.Cluster, sessions []session) {
	c = testcluster.Start(t, nodes, "--cluster-leadership", "stay")
	for _, n := range c.Nodes {
		sessions = append(sessions, session{T: t, node: n, conn: harness.Connect(t, n).PgConn()})
	}
	sessions[0].exec(routineSchema)
	return c, sessions
}

// remoteSession returns a session whose node does not lead the rows of routineSchema, and the index of the one that does.
func remoteSession(sessions []session) (remote session, leader int) {
	name := sessions[0].exec("SELECT ssmr.leader('shop', 1)")
	for i, s := range sessions {
		if s.node.Name == name {
			leader = i
		}
	}
	return sessions[(leader+1)%len(sessions)], leader
}

func TestRoutinesCrossTheNetworkOnce(t *testing.T) {
	testcluster.Run(t, testRoutinesCrossTheNetworkOnce)
}

func testRoutinesCrossTheNetworkOnce(t *testing.T) {
	const roundTrip = 10 * time.Millisecond
	c, sessions := startRoutineTest(t, 6)
	sessions[0].exec("ALTER SEQUENCE sale_id_seq CACHE 100") // otherwise the delegate also asks the oracle
	for _, placement := range []string{"SELECT", "APPLY PLACEMENT ADVICE FOR shop"} {
		c.Network.SetRoundTrip(0)
		sessions[0].exec(placement)
		c.Network.SetRoundTrip(roundTrip)
		for _, x := range []struct {
			begin, sql string
			// The statement takes one round trip. A commit takes another one, for replication.
			want time.Duration
		}{
			{"SELECT", "UPDATE item SET stock = 1000 WHERE id = 1", 2},
			{"SELECT", "INSERT INTO sale (item_id) VALUES (2)", 2},
			{"SELECT", "SELECT sell(3)", 2},
			{"BEGIN", "UPDATE item SET stock = 1000 WHERE id = 4", 1},
			{"BEGIN", "SELECT sell(5)", 1},
			{"BEGIN; SELECT sell(6)", "SELECT sell(6)", 1},
		} {
			for _, s := range sessions {
				best := time.Hour // the others have warmed the caches, or have refilled the sequence
				for i := 0; i < 10 && best >= (x.want+1)*roundTrip; i++ {
					s.exec(x.begin)
					best = min(best, s.timeOf(x.sql))
					s.exec("COMMIT")
				}
				if best >= (x.want+1)*roundTrip {
					t.Errorf("after %s, at %s: %s; %s took %d round trips, want %d", placement, s.node.Name, x.begin, x.sql, best/roundTrip, x.want)
				}
			}
		}
	}
	sessions[0].want("SELECT sum(sales) = (SELECT count(*) FROM sale) FROM shop", "t")
}

func TestRoutineThatComesBackSkipsNoID(t *testing.T) {
	testcluster.Run(t, testRoutineThatComesBackSkipsNoID)
}

func testRoutineThatComesBackSkipsNoID(t *testing.T) {
	_, sessions := startRoutineTest(t, 3)
	s, _ := remoteSession(sessions)
	var notices []string
	s = s.withNotices(&notices)
	s.exec("SET ssmr.delegation = always") // otherwise the node would soon stop trying
	for id := 1; id <= 40; id++ {
		s.want(fmt.Sprintf("SELECT sell(1, %t)", id%3 == 1), fmt.Sprint(id))
	}
	if len(notices) != 14 {
		t.Errorf("got %d notices, want 14", len(notices))
	}
	s.want("SELECT sum(value) FROM ssmr.counters WHERE name = 'delegation_fallbacks'", "14")
}

func TestDelegatedRoutineLocksItsTables(t *testing.T) {
	testcluster.Run(t, testDelegatedRoutineLocksItsTables)
}

func testDelegatedRoutineLocksItsTables(t *testing.T) {
	_, sessions := startRoutineTest(t, 3)
	s, leader := remoteSession(sessions)
	other := sessions[leader]
	other.exec("SET lock_timeout = '2s'")
	s.exec("BEGIN; SELECT sell(1)")
	s.want("SELECT sum(value) FROM ssmr.counters WHERE name = 'statements_delegated'", "1")
	for _, sql := range []string{"ALTER TABLE shop ADD x int", "TRUNCATE sale", "ALTER SEQUENCE sale_id_seq RESTART", "UPDATE shop SET sales = 5 WHERE id = 1"} {
		other.want(sql, "55P03")
	}
	s.exec("COMMIT")

	// A routine waits for a table on its session's node, where the deadlock detector knows it.
	other.exec("BEGIN; LOCK TABLE sale")
	result := s.start("SELECT sell(1)")
	time.Sleep(time.Second)
	other.exec("COMMIT")
	if got := <-result; got != "" {
		t.Errorf("after the wait, the routine failed with %s", got)
	}
	s.want("SELECT max(id) FROM sale", "2")
}

func TestDelegatedRoutineSurvivesFailover(t *testing.T) {
	testcluster.Run(t, testDelegatedRoutineSurvivesFailover)
}

func testDelegatedRoutineSurvivesFailover(t *testing.T) {
	c, sessions := startRoutineTest(t, 3)
	s, leader := remoteSession(sessions)
	s.exec("BEGIN; SELECT sell(1); SELECT FROM item WHERE id = 2 FOR UPDATE")
	time.Sleep(time.Second)
	c.Nodes[leader].Kill()
	s.exec("SELECT sell(1); COMMIT")
	c.Nodes[leader].Start()
	c.Nodes[leader].WaitReady(time.Minute)
	s.want("SELECT stock, sales FROM item JOIN shop ON shop.id = shop_id WHERE item.id = 1", "998 2")
}

func TestDeadlockOfDelegatedRoutinesIsRetried(t *testing.T) {
	testcluster.Run(t, testDeadlockOfDelegatedRoutinesIsRetried)
}

func testDeadlockOfDelegatedRoutinesIsRetried(t *testing.T) {
	_, sessions := startRoutineTest(t, 3)
	s, leader := remoteSession(sessions)
	holder := sessions[leader]
	holder.exec("BEGIN; SELECT FROM item WHERE id = 2 FOR UPDATE")
	result := s.start("SELECT sell(1) < sell(2)")
	time.Sleep(10 * time.Millisecond)
	got, _ := holder.query("SELECT FROM item WHERE id = 1 FOR UPDATE")
	holder.exec("COMMIT")
	if strings.HasPrefix(got, "40") && got != "40P01" {
		t.Errorf("the holder failed with %s", got)
	}
	if got := <-result; got != "" {
		t.Errorf("the statement failed with %s", got)
	}
	s.want("SELECT string_agg(stock::text, ' ') FROM item WHERE id <= 2", "999 999")
}

func TestRedundantUniqueIndexKeepsPlacement(t *testing.T) {
	testcluster.Run(t, testRedundantUniqueIndexKeepsPlacement)
}

func testRedundantUniqueIndexKeepsPlacement(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE TABLE firm (id int PRIMARY KEY); CREATE TABLE job (id int PRIMARY KEY, firm_id int NOT NULL, n int);
		CREATE UNIQUE INDEX ON job (id);
		CREATE TABLE step (id bigserial PRIMARY KEY, job_id int NOT NULL REFERENCES job); CREATE INDEX ON step (job_id);
		INSERT INTO firm SELECT generate_series(1, 20); INSERT INTO job SELECT id, id FROM firm`)
	s.exec("APPLY PLACEMENT ADVICE FOR firm")
	s.exec("SELECT FROM job WHERE id IN (1, 2, 3, 4, 5, 6)") // loads the hints
	s.wantLocal("INSERT INTO step (job_id) VALUES (#); UPDATE job SET n = 1 WHERE id = #; SELECT FROM step WHERE job_id = #")
}

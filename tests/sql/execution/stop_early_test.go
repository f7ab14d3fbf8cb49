package execution

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startForum returns a session with 40 forums. Each has 100 topics, which an index finds, and 100 visits, which the primary key
// finds. Each topic of the first forums has two replies.
func startForum(t *testing.T, args ...string) session {
	s := startNode(t, args...)
	s.exec(`CREATE TABLE forum (id int PRIMARY KEY, name text);
		CREATE TABLE topic (id int PRIMARY KEY, forum_id int, at int, title text); CREATE INDEX ON topic (forum_id, at); CREATE INDEX ON topic (at);
		CREATE TABLE visit (forum_id int, no int, PRIMARY KEY (forum_id, no));
		CREATE TABLE reply (id int PRIMARY KEY, topic_id int, forum_id int); CREATE INDEX ON reply (topic_id)`)
	s.exec(`INSERT INTO forum SELECT g, 'forum' || g FROM generate_series(1, 41) g;
		INSERT INTO topic SELECT g, 1 + g % 40, g, 'topic' || g FROM generate_series(1, 4000) g;
		INSERT INTO visit SELECT forum_id, id FROM topic;
		INSERT INTO reply SELECT g, 1 + (g - 1) / 2, 1 + g % 40 FROM generate_series(1, 8000) g`)
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	return s
}

// wantAtMost checks a figure that EXPLAIN ANALYZE reports for a query.
func (s session) wantAtMost(sql, figure string, limit int) {
	s.Helper()
	plan := s.exec("EXPLAIN ANALYZE " + sql)
	m := regexp.MustCompile(`,` + figure + `: (\d+)`).FindStringSubmatch(plan)
	if m == nil {
		s.Fatalf("%s: the plan has no %s: %s", sql, figure, plan)
	}
	if n, _ := strconv.Atoi(m[1]); n > limit {
		s.Errorf("%s: %s is %d, want at most %d: %s", sql, figure, n, limit, plan)
	}
}

// forEachForum runs a test on tables in one partition, and on tables that are spread over two.
func forEachForum(t *testing.T, test func(s session, partitions int)) {
	for partitions, args := range map[int][]string{1: nil, 2: {harness.Hash, "--partitions", "2"}} {
		t.Run(fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { test(startForum(t, args...), partitions) })
		})
	}
}

func TestExistsStopsAtFirstMatch(t *testing.T) {
	forEachForum(t, func(s session, partitions int) {
		for _, child := range []string{"topic", "visit"} {
			for _, c := range [][2]string{
				{"SELECT count(*) FROM forum f WHERE id = 1 AND EXISTS (SELECT FROM %s WHERE forum_id = f.id)", "1"},
				{"SELECT count(*) FROM forum f WHERE id = 1 AND id IN (SELECT forum_id FROM %s)", "1"},
				{"SELECT count(*) FROM forum f WHERE id > 20 AND EXISTS (SELECT FROM %s WHERE forum_id = f.id)", "20"},
				{"SELECT count(*) FROM forum f WHERE EXISTS (SELECT FROM (SELECT * FROM %s) v WHERE forum_id = f.id AND forum_id = 7)", "1"},
				{"SELECT id FROM forum f WHERE NOT EXISTS (SELECT FROM %s WHERE forum_id = f.id)", "41"},
				{"SELECT EXISTS (SELECT 1 FROM %s WHERE forum_id = f.id LIMIT 1) FROM forum f WHERE id > 38 ORDER BY id", "t,t,f"},
				{"SELECT id FROM forum f WHERE name = 'forum3' OR NOT EXISTS (SELECT FROM %s WHERE forum_id = f.id) ORDER BY id", "3,41"},
			} {
				sql := fmt.Sprintf(c[0], child)
				s.want(sql, c[1])
				s.wantAtMost(sql, "Rows Scanned", 41+41*partitions)
				s.wantAtMost(sql, "Round Trips", 5)
			}
		}
	})
}

// The queries have the forms in which Prisma, PostgREST and Drizzle load related rows.
func TestCorrelatedScansAreBatched(t *testing.T) {
	const latest = `SELECT json_agg(t.id) AS list FROM (SELECT * FROM topic WHERE forum_id = f.id ORDER BY at DESC LIMIT 2) t`
	const nested = `SELECT COALESCE(jsonb_agg(data), '[]') AS list FROM (SELECT jsonb_build_object('replies', r.list) AS data
		FROM (SELECT * FROM topic WHERE forum_id = f.id ORDER BY at LIMIT 3) t
		LEFT JOIN LATERAL (SELECT jsonb_agg(data) AS list FROM (SELECT jsonb_build_object('id', r.id, 'forum', p.data) AS data
			FROM (SELECT * FROM reply WHERE topic_id = t.id) r
			LEFT JOIN LATERAL (SELECT jsonb_build_object('name', name) AS data FROM forum WHERE id = r.forum_id LIMIT 1) p ON true) x) r ON true) y`
	forEachForum(t, func(s session, partitions int) {
		for _, c := range []struct {
			sql, want    string
			rows, rounds int
		}{
			{"SELECT max(length(list::text)) FROM forum f LEFT JOIN LATERAL (" + latest + ") l ON true", "12", 82, 4},
			{"SELECT (" + latest + ") FROM forum f WHERE id > 39 ORDER BY id DESC LIMIT 2", ",3999, 3959", 2, 2},
			{"SELECT sum((SELECT no FROM visit WHERE forum_id = f.id ORDER BY no DESC LIMIT 1 OFFSET 1)) FROM forum f", "157620", 82, 4},
			{"SELECT sum(jsonb_array_length(list -> 2 -> 'replies')) FROM forum f LEFT JOIN LATERAL (" + nested + ") l ON true", "80", 600, 20},
		} {
			s.want(c.sql, c.want)
			s.wantAtMost(c.sql, "Rows Scanned", 41+c.rows*partitions)
			s.wantAtMost(c.sql, "Round Trips", c.rounds)
		}
	})
}

func TestCorrelatedJoinsAreBatched(t *testing.T) {
	const latest = `SELECT t.at FROM reply r JOIN topic t ON t.id = r.id WHERE r.topic_id = o.id ORDER BY r.id DESC LIMIT 1`
	forEachForum(t, func(s session, _ int) {
		for _, c := range [][2]string{
			{"SELECT sum((SELECT sum(t.at) FROM reply r JOIN topic t ON t.id = r.id WHERE r.topic_id = o.id AND r.forum_id > o.forum_id)) FROM topic o WHERE id <= 200", "35490"},
			{"SELECT sum(l.at) FROM topic o, LATERAL (" + latest + ") l WHERE o.id <= 200", "40200"},
		} {
			s.want(c[0], c[1])
			s.wantAtMost(c[0], "Round Trips", 25)
			s.wantAtMost(c[0], "Rows Scanned", 1200)
		}
		// The join drops the latest reply of each topic, so each execution needs more rows than its batch has.
		s.exec("DELETE FROM topic WHERE id % 2 = 0 AND id <= 400")
		s.want("SELECT sum(l.at) FROM topic o, LATERAL ("+latest+") l WHERE o.id <= 200", "19900")
	})
}

func TestCorrelatedColocatedJoinIsBatched(t *testing.T) {
	testcluster.Run(t, testCorrelatedColocatedJoinIsBatched)
}

func testCorrelatedColocatedJoinIsBatched(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE TABLE shelf (id int PRIMARY KEY) WITH ('placement.group' = 'id');
		CREATE TABLE box (id int PRIMARY KEY, shelf int NOT NULL CONSTRAINT on_shelf REFERENCES shelf) WITH ('placement.follow' = 'on_shelf');
		CREATE TABLE item (id int PRIMARY KEY, box int NOT NULL CONSTRAINT in_box REFERENCES box) WITH ('placement.follow' = 'in_box');
		CREATE INDEX ON item (box)`)
	s.exec(`INSERT INTO shelf SELECT generate_series(0, 9); INSERT INTO box SELECT g, g % 10 FROM generate_series(1, 2000) g;
		INSERT INTO item SELECT g, (g + 1) / 2 FROM generate_series(1, 4000) g`)
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	const sql = `SELECT sum(l.shelf) FROM generate_series(1, 200) g,
		LATERAL (SELECT b.shelf FROM item i JOIN box b ON b.id = i.box WHERE i.box = g ORDER BY i.id DESC LIMIT 1) l`
	s.want(sql, "900")
	s.wantAtMost(sql, "Round Trips", 40)
}

// The outer rows have two distinct values, and no index serves the condition.
func TestLateralRowsAreCached(t *testing.T) {
	forEachForum(t, func(s session, _ int) {
		const forums = " FROM (SELECT id % 2 AS odd FROM forum OFFSET 0) f, LATERAL "
		const repeated = "SELECT sum(n)" + forums + "(SELECT count(*) AS n FROM topic WHERE at % 2 = f.odd OR id < 0) t"
		s.want(repeated, "82000")
		s.wantAtMost(repeated, "Rows Scanned", 41+2*4000)
		s.want("SELECT count(DISTINCT r)"+forums+"(SELECT random() + f.odd AS r FROM topic LIMIT 1) t", "41")
	})
}

// The search for the parents has a condition that applies only for some parameters, and which repeats the batch's key.
func TestBatchOfFollowingTable(t *testing.T) { testcluster.Run(t, testBatchOfFollowingTable) }

func testBatchOfFollowingTable(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE TABLE shelf (room int, no int, PRIMARY KEY (room, no)) WITH ('placement.group' = 'room');
		CREATE TABLE label (room int, no int, PRIMARY KEY (room, no), CONSTRAINT on_shelf FOREIGN KEY (room, no) REFERENCES shelf)
			WITH ('placement.follow' = 'on_shelf');
		CREATE TABLE search (room int PRIMARY KEY, any_shelf bool)`)
	s.exec(`INSERT INTO shelf SELECT room, no FROM generate_series(1, 200) room, generate_series(1, 9) no; INSERT INTO label TABLE shelf;
		INSERT INTO search VALUES (1, false), (2, true)`)
	s.want(`SELECT (SELECT sum((SELECT count(*) FROM label WHERE room = shelf.no AND (no = 4 OR any_shelf))) FROM shelf WHERE room = search.room)
		FROM search ORDER BY room`, "9,81")
}

func TestBatchedScansSeeOwnWrites(t *testing.T) {
	forEachForum(t, func(s session, _ int) {
		for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
			s.exec("BEGIN ISOLATION LEVEL " + level)
			s.exec(`DELETE FROM topic WHERE forum_id = 1 AND at > 40 OR forum_id = 2; INSERT INTO topic VALUES (5000, 41, 1), (5001, 3, 9000);
				DELETE FROM visit WHERE forum_id = 1 AND no > 40 OR forum_id = 2; INSERT INTO visit VALUES (41, 5000), (3, 5001)`)
			const forums = " FROM forum f WHERE id IN (1, 2, 3, 4, 41) ORDER BY f.id"
			s.want("SELECT (SELECT id FROM topic WHERE forum_id = f.id ORDER BY at DESC LIMIT 1)"+forums, "40,,5001,3963,5000")
			s.want("SELECT (SELECT no FROM visit WHERE forum_id = f.id ORDER BY no DESC LIMIT 1)"+forums, "40,,5001,3963,5000")
			s.want("SELECT id FROM forum f WHERE id < 9 AND NOT EXISTS (SELECT FROM topic WHERE forum_id = f.id)", "2")
			s.want("SELECT id FROM forum f WHERE id < 9 AND NOT EXISTS (SELECT FROM visit WHERE forum_id = f.id)", "2")
			s.want("SELECT id FROM topic ORDER BY at LIMIT 2 OFFSET 40", "42,43")
			s.exec("ROLLBACK")
		}
	})
}

func TestPartitionSkipsOffset(t *testing.T) {
	forEachForum(t, func(s session, partitions int) {
		for _, c := range [][2]string{
			{"ORDER BY at LIMIT 2 OFFSET 3000", "topic3001,topic3002"},
			{"ORDER BY at DESC LIMIT 2 OFFSET 3000", "topic1000,topic999"},
			{"ORDER BY at LIMIT 2 OFFSET 3999", "topic4000"},
			{"ORDER BY at LIMIT 2 OFFSET 4000", ""},
			{"ORDER BY id LIMIT 2 OFFSET 3000", "topic3001,topic3002"},
			{"ORDER BY id DESC LIMIT 2 OFFSET 30", "topic3970,topic3969"},
			{"WHERE forum_id = 1 ORDER BY at LIMIT 2 OFFSET 90", "topic3640,topic3680"},
			{"WHERE at > 100 AND title LIKE '%0' ORDER BY at LIMIT 2 OFFSET 100", "topic1110,topic1120"},
		} {
			sql := "SELECT title FROM topic " + c[0]
			s.want(sql, c[1])
			if partitions == 1 {
				s.wantAtMost(sql, "Rows Sent By Partitions", 2)
			}
		}
		s.want("SELECT 1 / (at - 5) FROM topic ORDER BY at LIMIT 1 OFFSET 10", "22012")
	})
}

func TestPageJoinsOnlyItsRows(t *testing.T) {
	forEachForum(t, func(s session, partitions int) {
		s.exec("CREATE INDEX ON reply (forum_id, id)")
		s.awaitIndexBuilds()
		const page = "SELECT r.id, t.title FROM reply r JOIN topic t ON t.id = r.topic_id WHERE r.forum_id = 2 ORDER BY r.id LIMIT 3"
		s.want(page, "1 topic1,41 topic21,81 topic41")
		s.wantAtMost(page, "Rows Scanned", 3*partitions+3)
		s.wantAtMost(page, "Round Trips", 2)
		s.exec("DELETE FROM topic WHERE id < 50") // the join no longer keeps all rows
		s.want(page, "121 topic61,161 topic81,201 topic101")
	})
}

func TestCorrelatedAggregatesAreBatched(t *testing.T) {
	forEachForum(t, func(s session, _ int) {
		const topics = "SELECT count(*) FROM (SELECT id FROM topic WHERE id <= 250 UNION ALL SELECT -1) t WHERE "
		for condition, want := range map[string]string{
			"1 > (SELECT coalesce(sum(id), 0) FROM reply WHERE topic_id = t.id)":                       "1",
			"1 > coalesce((SELECT sum(id) FROM reply WHERE topic_id = t.id), 0)":                       "1",
			"CASE WHEN id = 7 THEN 9 ELSE (SELECT count(*) FROM reply WHERE topic_id = t.id) END = 2":  "249",
			"CASE WHEN id = 7 THEN 9 ELSE (SELECT count(*) FROM reply WHERE topic_id = t.id) END = 0":  "1",
			"CASE WHEN id = 7 THEN 9 ELSE (SELECT avg(id) FROM reply WHERE topic_id = t.id) END = 3.5": "1",
		} {
			s.want(topics+condition, want)
			s.wantAtMost(topics+condition, "Round Trips", 20)
		}
	})
}

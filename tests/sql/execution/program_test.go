package execution

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// boardTables has three teams. Each has two boards with three cards each. The points of each board add up to 6.
const boardTables = `CREATE TABLE team (id int PRIMARY KEY, name text);
	CREATE TABLE label (id int PRIMARY KEY, name text);
	CREATE TABLE board (id int PRIMARY KEY, team int NOT NULL CONSTRAINT of_team REFERENCES team, slug text UNIQUE);
	CREATE TABLE card (id int PRIMARY KEY, board int NOT NULL CONSTRAINT of_board REFERENCES board, label int REFERENCES label, points int, title text);
	CREATE INDEX ON board (team); CREATE INDEX ON card (board, points)`

const boardRows = `INSERT INTO team SELECT g, 't' || g FROM generate_series(1, 3) g;
	INSERT INTO label VALUES (1, 'bug'), (2, 'idea');
	INSERT INTO board SELECT g, (g + 1) / 2, 'b' || g FROM generate_series(1, 6) g;
	INSERT INTO card SELECT g, (g + 2) / 3, nullif(g % 3, 0), 1 + g % 3, 'c' || g FROM generate_series(1, 18) g`

// createBoards creates the tables in the session's database, and places them by team if placed is true.
func (s session) createBoards(placed bool) {
	s.exec(boardTables)
	s.exec(boardRows)
	if placed {
		s.exec("ALTER TABLE label SET (placement = 'replicated')")
		s.exec("ALTER TABLE team SET ('placement.group' = 'id')")
		s.exec("ALTER TABLE board SET ('placement.follow' = 'of_team')")
		s.exec("ALTER TABLE card SET ('placement.follow' = 'of_board')")
	}
	s.exec("ANALYZE")
}

func forEachBoardLayout(t *testing.T, test func(t *testing.T, placed bool)) {
	for name, placed := range map[string]bool{"unplaced": false, "placed": true} {
		t.Run(name, func(t *testing.T) { testcluster.Run(t, func(t *testing.T) { test(t, placed) }) })
	}
}

// programsDuring returns the number of queries that run as programs in the cluster during f, and the number that decline.
func (s session) programsDuring(f func()) (run, declined int) {
	count := func(name string) int {
		n, _ := strconv.Atoi(s.exec("SELECT sum(value) FROM ssmr.counters WHERE name = '" + name + "'"))
		return n
	}
	run, declined = count("programs_run"), count("programs_declined")
	f()
	return count("programs_run") - run, count("programs_declined") - declined
}

func TestShortQueriesRunAsPrograms(t *testing.T) {
	forEachBoardLayout(t, func(t *testing.T, placed bool) {
		s := startNode(t)
		s.createBoards(placed)
		// With only three teams, some plans would read the cards of all of them.
		s.exec(`INSERT INTO team SELECT generate_series(100, 199); INSERT INTO board SELECT g, g / 2 FROM generate_series(200, 399) g;
			INSERT INTO card SELECT g, g / 3, 1, g % 3 FROM generate_series(600, 1199) g`)
		s.exec("ANALYZE")
		s.exec(`CREATE FUNCTION points_of(b int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT sum(points) FROM card WHERE board = b); END $$;
			PREPARE titles (int) AS SELECT title FROM card WHERE board = $1 ORDER BY id`)
		observer := s.another()
		for _, c := range []struct{ sql, want string }{
			{"SELECT id FROM card WHERE board = 2", "4,5,6"},
			{"SELECT id FROM card WHERE board = 2 AND points > 1 ORDER BY points DESC", "5,4"},
			{"SELECT id FROM card WHERE board = 2 ORDER BY label NULLS FIRST LIMIT 2 OFFSET 1", "4,5"},
			{"SELECT title FROM card WHERE id IN (6, 4)", "c4,c6"},
			{"SELECT count(*) FROM card WHERE board = ANY ('{1,2}')", "6"},
			{"SELECT c.id, l.name FROM card c JOIN label l ON l.id = c.label WHERE c.board = 2 ORDER BY c.id LIMIT 20", "4 bug,5 idea"},
			{"SELECT c.id, coalesce(l.name, '-') FROM card c LEFT JOIN label l ON l.id = c.label WHERE c.board = 2 ORDER BY c.id", "4 bug,5 idea,6 -"},
			{"SELECT count(*), max(c.title) FROM card c JOIN board b ON b.id = c.board WHERE b.team = 1", "6 c6"},
			{"SELECT slug FROM board b WHERE team = 2 AND EXISTS (SELECT FROM card WHERE board = b.id AND title = 'c10')", "b4"},
			{"SELECT slug FROM board b WHERE team = 2 AND NOT EXISTS (SELECT FROM card WHERE board = b.id AND title = 'c10')", "b3"},
			{"SELECT slug, (SELECT max(id) FROM card WHERE board = b.id) FROM board b WHERE team = 2 ORDER BY id", "b3 9,b4 12"},
			{"SELECT points > 1, count(*) FROM card WHERE board = 2 GROUP BY 1 ORDER BY 1", "f 1,t 2"},
			{"SELECT DISTINCT points / 2 FROM card WHERE board = 2 ORDER BY 1 DESC LIMIT 2", "1,0"},
			{"SELECT id, rank() OVER (ORDER BY points) FROM card WHERE board = 2 ORDER BY id", "4 2,5 3,6 1"},
			{"EXECUTE titles (3)", "c7,c8,c9"},
			{"SELECT points_of(3)", "6"},
		} {
			s.want(c.sql, c.want) // teaches the hints
			if run, _ := observer.programsDuring(func() { s.want(c.sql, c.want) }); run != 1 {
				t.Errorf("%s ran %d programs, want 1", c.sql, run)
			}
			for setting, want := range map[string]int{"delegation = off": 1, "delegation = always": 1, "direct_execution = off": 0} {
				s.exec("BEGIN; SET LOCAL ssmr." + setting)
				if run, _ := observer.programsDuring(func() { s.want(c.sql, c.want) }); run != want {
					t.Errorf("%s ran %d programs in a transaction with %s, want %d", c.sql, run, setting, want)
				}
				s.exec("ROLLBACK")
			}
		}
	})
}

func TestProgramObeysRowSecurity(t *testing.T) {
	forEachBoardLayout(t, func(t *testing.T, placed bool) {
		s := startNode(t)
		s.createBoards(placed)
		s.exec(`CREATE ROLE member; GRANT SELECT ON board, card TO member; ALTER TABLE board ENABLE ROW LEVEL SECURITY;
			CREATE POLICY own ON board USING (team = current_setting('app.team')::int); SET ROLE member`)
		const sql = "SELECT min(c.id) FROM board b JOIN card c ON c.board = b.id"
		run, _ := s.another().programsDuring(func() {
			for team, want := range map[string]string{"1": "1", "2": "7", "3": "13"} {
				s.exec("SET app.team = " + team)
				s.want(sql, want)
			}
		})
		if run != 3 {
			t.Errorf("%d queries ran as programs, want 3", run)
		}
		s.exec("SET app.team = 'none'")
		s.want(sql, "22P02")
		s.want("SELECT name FROM team WHERE id < 3", "42501")
	})
}

func TestDeclinedProgramLeavesNoTrace(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.createBoards(false)
		s.exec("INSERT INTO card SELECT g, 1, 1, 0 FROM generate_series(100, 5099) g")
		s.exec("PREPARE titles (int) AS SELECT count(title) FROM card WHERE board = $1")
		observer := s.another()
		run, declined := observer.programsDuring(func() {
			for range 40 {
				s.want("EXECUTE titles (1)", "3")
			}
		})
		if run != 0 || declined == 0 || declined > 12 {
			t.Errorf("of 40 large queries, %d ran as programs and %d declined; want none, and only a few", run, declined)
		}
		s.want("SELECT 1 / (points - 2) FROM card WHERE board = 2", "22012")

		s.exec("BEGIN; UPDATE card SET points = 10 WHERE id = 4")
		s.want("SELECT sum(points) FROM card WHERE board = 2", "14")
		observer.want("SELECT sum(points) FROM card WHERE board = 2", "6")
		s.exec("ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM team")
		observer.exec("UPDATE card SET points = 10 WHERE id = 4")
		s.want("SELECT sum(points) FROM card WHERE board = 2", "6")
	})
}

// TestProgramsMatchGeneralPath repeats random queries without programs, between random writes and moves.
func TestProgramsMatchGeneralPath(t *testing.T) {
	forEachBoardLayout(t, func(t *testing.T, placed bool) {
		s := startNode(t)
		s.createBoards(placed)
		general := s.another()
		general.exec("SET ssmr.direct_execution = off")
		random := testrand.New(t)
		const rounds, queries = 60, 10
		run, _ := general.programsDuring(func() {
			for round := 0; round < rounds && !t.Failed(); round++ {
				_, _ = general.query(randomStatementOf(random, boardWrites)) // some violate a constraint
				s.exec(fmt.Sprintf("SET ssmr.distortion_seed = %d", round%3))
				for range queries {
					sql := randomStatementOf(random, boardQueries)
					want, _ := general.query(sql)
					s.want(sql, want)
				}
			}
		})
		if run < rounds*queries/4 {
			t.Errorf("only %d of %d queries ran as programs", run, rounds*queries)
		}
	})
}

var boardWrites = []string{
	"INSERT INTO card VALUES (1#, #, nullif(# % 3, 0), #, 'new')",
	"INSERT INTO card SELECT ##0 + g, #, 1, nullif(g, #), 'many' FROM generate_series(0, 9) g ON CONFLICT DO NOTHING",
	"INSERT INTO board VALUES (#, 1 + # % 3, 'b#')",
	"UPDATE card SET board = # WHERE id = #",
	"UPDATE board SET team = 1 + # % 3 WHERE id = #",
	"UPDATE board SET slug = 'b#' WHERE id = #",
	"DELETE FROM card WHERE board = # AND points < #",
	"MOVE GROUP team WHERE id = 1 + # % 3 TO PARTITION 1",
	"MOVE GROUP team WHERE id = 1 + # % 3 TO PARTITION 2",
}

var boardQueries = []string{
	"SELECT * FROM card WHERE board = # ORDER BY id",
	"SELECT * FROM card WHERE id IN (#, #, 1#) ORDER BY id DESC",
	"SELECT id FROM card WHERE board = # AND points >= # / 2 ORDER BY points DESC, id LIMIT # OFFSET # / 4",
	"SELECT id FROM card WHERE board IN (#, #) ORDER BY points NULLS FIRST, id DESC LIMIT #",
	"SELECT DISTINCT points FROM card WHERE board = # ORDER BY 1 LIMIT #",
	"SELECT label, count(*), sum(points), min(title) FROM card WHERE board = # GROUP BY 1 ORDER BY 1",
	"SELECT 6 / points FROM card WHERE board = # ORDER BY id",
	"SELECT c.id, l.name FROM card c LEFT JOIN label l ON l.id = c.label AND c.points > # / 3 WHERE c.board = # ORDER BY c.id LIMIT #",
	"SELECT c.id, t.name FROM card c JOIN board b ON b.id = c.board JOIN team t ON t.id = b.team WHERE c.board = # ORDER BY c.id",
	"SELECT c.id FROM board b JOIN card c ON c.board = b.id WHERE b.slug = 'b#' ORDER BY c.id LIMIT #",
	"SELECT c.id FROM card c JOIN board b ON b.id = c.board AND b.slug < 'b#' WHERE c.id > # ORDER BY c.id LIMIT #",
	"SELECT count(*), avg(points) FROM card c JOIN board b ON b.id = c.board WHERE b.team = 1 + # % 3",
	"SELECT id FROM board b WHERE team = 1 + # % 3 AND NOT EXISTS (SELECT FROM card WHERE board = b.id AND points = #) ORDER BY id",
	"SELECT id, (SELECT id FROM card WHERE board = b.id ORDER BY points DESC, id LIMIT 1) FROM board b WHERE team = 1 + # % 3 ORDER BY id",
	"SELECT id FROM card WHERE board = (SELECT max(id) FROM board WHERE team = 1 + # % 3) ORDER BY id",
}

// randomStatementOf chooses one of the statements, and replaces each # by a digit.
func randomStatementOf(random *rand.Rand, statements []string) string {
	sql := statements[random.IntN(len(statements))]
	for strings.Contains(sql, "#") {
		sql = strings.Replace(sql, "#", strconv.Itoa(random.IntN(10)), 1)
	}
	return sql
}

// TestProgramsReadOneCurrentState reads on leaders and followers while transactions change two Raft groups, and while a team moves.
func TestProgramsReadOneCurrentState(t *testing.T) {
	forEachBoardLayout(t, func(t *testing.T, placed bool) {
		nodes := startNodes(t, 3, "--partitions", "2", "--raft-groups", "2")
		writer := nodes[0].another()
		writer.createBoards(placed)
		writer.exec("CREATE TABLE tally (id int PRIMARY KEY, n int) WITH (placement = 'hash'); INSERT INTO tally SELECT generate_series(1, 8), 0")
		var acknowledged atomic.Int64
		var stop atomic.Bool
		// Each transaction adds 1 to the points of card 1, and subtracts 1 from a card of the team's other board.
		check := func(s session) {
			least := acknowledged.Load()
			got, err := s.query("SELECT sum(points), max(points) FILTER (WHERE c.id = 1) - 2 FROM board b JOIN card c ON c.board = b.id WHERE b.team = 1")
			var sum, seen int64
			if _, _ = fmt.Sscan(got, &sum, &seen); sum != 12 || seen < least {
				t.Errorf("got %q (%v), want the sum 12 and at least %d transactions", got, err, least)
			}
		}
		run, _ := nodes[0].another().programsDuring(func() {
			var readers sync.WaitGroup
			defer readers.Wait()
			defer stop.Store(true)
			for _, s := range nodes {
				readers.Go(func() {
					for !stop.Load() && !t.Failed() {
						check(s)
						_, _ = s.query("SELECT pg_sleep(0.002)")
					}
				})
			}
			for i := range 40 {
				writer.exec("UPDATE card SET points = points + 1 WHERE id = 1; UPDATE card SET points = points - 1 WHERE id = 4; UPDATE tally SET n = n + 1")
				acknowledged.Add(1)
				check(writer)
				if placed && i%8 == 0 {
					writer.exec(fmt.Sprintf("MOVE GROUP team WHERE id = 1 TO PARTITION %d", 1+i/8%2))
				}
			}
		})
		if run == 0 {
			t.Error("no query ran as a program")
		}
	})
}

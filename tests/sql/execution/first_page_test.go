package execution

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// wantFirstPage checks the result of a statement, and that it examines far fewer rows than a table of these tests has. It
// undoes the statement's changes.
func (s session) wantFirstPage(level, sql, want string) {
	s.Helper()
	begin := "BEGIN ISOLATION LEVEL " + level
	s.exec(begin)
	s.want(sql, want)
	s.exec("ROLLBACK")
	if s.wantScanned(begin, sql, 1500) == 0 {
		s.Errorf("%s: %s: no row was scanned", level, sql)
	}
}

func TestFirstPagesStopEarly(t *testing.T) { testcluster.Run(t, testFirstPagesStopEarly) }

func testFirstPagesStopEarly(t *testing.T) {
	if testing.Short() {
		t.Skip("many plans in one session")
	}
	s := startIndexTest(t)
	s.exec(`CREATE TABLE author (id int PRIMARY KEY, joined int, name text NOT NULL UNIQUE); CREATE INDEX ON author (joined);
		CREATE INDEX ON author (upper(name));
		CREATE TABLE post (id int PRIMARY KEY, author int, at int); CREATE INDEX ON post (author, at);
		CREATE TABLE tag (post int, no int, PRIMARY KEY (post, no))`)
	s.exec(`INSERT INTO author SELECT g, nullif(g / 2, 0), 'n' || g FROM generate_series(1, 4000) g;
		INSERT INTO post SELECT g, (g + 1) / 2, g FROM generate_series(1, 7000) g;
		INSERT INTO tag SELECT g / 2, g % 2 FROM generate_series(2, 8001) g`)
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	const counts = "SELECT a.id || ':' || count(p.id) FROM author a LEFT JOIN post p ON p.author = a.id GROUP BY a.id "
	const union = "(SELECT id FROM author UNION ALL SELECT id FROM post) u"
	for _, c := range [][2]string{
		{counts + "ORDER BY a.id LIMIT 2", "1:2,2:2"},
		{counts + "ORDER BY a.id DESC LIMIT 2 OFFSET 1", "3999:0,3998:0"},
		{counts + "HAVING count(p.id) > 1 ORDER BY a.joined, a.id DESC LIMIT 2", "3:2,2:2"},
		{counts + "ORDER BY a.joined NULLS FIRST, a.id LIMIT 2", "1:2,2:2"},
		{counts + "ORDER BY a.name LIMIT 2", "1:2,10:2"},
		{counts + "LIMIT 1", "1:2"},
		{"SELECT DISTINCT a.id FROM author a JOIN post p ON p.author = a.id ORDER BY a.id LIMIT 2", "1,2"},
		{"SELECT t.no FROM post p JOIN tag t ON t.post = p.id JOIN author a ON a.id = p.author ORDER BY p.id, t.no DESC LIMIT 3", "1,0,1"},
		{"SELECT id FROM author a WHERE EXISTS (SELECT FROM post WHERE author = a.id) ORDER BY id LIMIT 2", "1,2"},
		{"SELECT id FROM author a WHERE NOT EXISTS (SELECT FROM post WHERE author = a.id) ORDER BY id DESC LIMIT 2", "4000,3999"},
		{"SELECT id FROM author WHERE id IN (SELECT author FROM post) ORDER BY id LIMIT 2", "1,2"},
		{"SELECT (SELECT max(at) FROM post WHERE author = a.id) FROM author a JOIN tag t ON t.post = a.id ORDER BY a.id LIMIT 3", "2,2,4"},
		{"SELECT p.id FROM author a JOIN post p ON p.id BETWEEN a.id AND a.id + 1 ORDER BY a.id, p.id DESC LIMIT 3", "2,1,3"},
		{"SELECT a.id FROM author a JOIN post p ON p.author = a.id ORDER BY upper(a.name), a.id LIMIT 3", "1,1,10"},
		{"SELECT a.id FROM author a LEFT JOIN post p ON p.author = a.id ORDER BY upper(a.name) DESC LIMIT 3", "999,999,998"},
		{counts + "ORDER BY upper(a.name) LIMIT 2", "1:2,10:2"},
		{"SELECT u.id FROM " + union + " JOIN post p ON p.id = u.id ORDER BY u.id LIMIT 4", "1,1,2,2"},
		{"SELECT count(*) FROM (SELECT author FROM post UNION ALL SELECT id FROM author) u GROUP BY author ORDER BY author LIMIT 2", "3,3"},
		{"SELECT DISTINCT id FROM " + union + " ORDER BY id DESC LIMIT 2", "7000,6999"},
		{"SELECT max(id) FROM " + union, "7000"},
		{"SELECT min(at) FROM (SELECT joined AS at FROM author UNION SELECT id + 5 FROM post WHERE id = 1) u", "1"},
		{"SELECT id FROM post WHERE NOT (id > 2 OR at IS NULL)", "1,2"},
		{"SELECT id FROM author WHERE id = (SELECT 5) OR name = (SELECT 'n7') ORDER BY 1", "5,7"},
		{"SELECT 1 FROM post p JOIN tag t ON t.post = p.id LIMIT 1", "1"},
		{"SELECT 1 WHERE EXISTS (SELECT FROM post p JOIN author a ON a.id = p.author)", "1"},
		{"SELECT 1 WHERE EXISTS (SELECT FROM post GROUP BY author HAVING count(*) > 1)", "1"},
		{"SELECT count(*) FROM tag GROUP BY post ORDER BY post LIMIT 2", "2,2"},
		{"SELECT sum(at) FROM post GROUP BY author ORDER BY author DESC LIMIT 1", "13999"},
		{"SELECT DISTINCT author FROM post ORDER BY author LIMIT 2", "1,2"},
		{"SELECT count(*) FROM (SELECT DISTINCT author FROM post LIMIT 2) d", "2"},
		{"SELECT DISTINCT ON (author) id FROM post ORDER BY author, at DESC LIMIT 2", "2,4"},
		{"SELECT row_number() OVER (ORDER BY id) FROM post ORDER BY id LIMIT 2", "1,2"},
		{"SELECT lead(id, 2) OVER w + sum(id) OVER w FROM post WINDOW w AS (ORDER BY id) LIMIT 2", "4,7"},
		{"SELECT rank() OVER (ORDER BY joined) AS r FROM author ORDER BY r LIMIT 3", "1,1,3"},
		{"SELECT count(*) OVER (PARTITION BY author) FROM post ORDER BY author DESC LIMIT 1", "2"},
		{"SELECT id FROM (SELECT id, row_number() OVER (ORDER BY id DESC) AS n FROM post) p WHERE n BETWEEN 2 AND 3", "6999,6998"},
		{"SELECT id FROM (SELECT *, row_number() OVER (PARTITION BY author ORDER BY at) AS n FROM post) p WHERE n <= 1 LIMIT 2", "1,3"},
		{"SELECT joined FROM author ORDER BY joined FETCH FIRST 1 ROW WITH TIES", "1,1"},
		{"SELECT a.id FROM author a, (SELECT joined FROM author WHERE id = 100) c WHERE a.joined < c.joined ORDER BY a.joined DESC, a.id LIMIT 2", "98,99"},
		{"SELECT id FROM post ORDER BY author DESC, at DESC LIMIT 1 OFFSET 500", "6500"},
		{"SELECT id FROM author WHERE (joined, id) < (1500, 3001) ORDER BY joined DESC, id DESC LIMIT 2", "3000,2999"},
		{"SELECT id FROM author WHERE joined < 1500 OR joined = 1500 AND id < 3001 ORDER BY joined DESC, id DESC LIMIT 2", "3000,2999"},
	} {
		for _, level := range isolationLevels {
			s.wantFirstPage(level, c[0], c[1])
		}
	}

	// The first batches are not enough, and the transaction has written rows among them.
	for _, level := range isolationLevels {
		s.exec("BEGIN ISOLATION LEVEL " + level + "; DELETE FROM author WHERE id = 3499; UPDATE author SET joined = 0 WHERE id = 3500")
		s.want("SELECT a.id FROM author a JOIN post p ON p.author = a.id ORDER BY a.joined DESC NULLS LAST, p.id LIMIT 3", "3498,3498,3496")
		s.want(counts+"HAVING min(p.id) IN (1, 99, 6995) ORDER BY a.id LIMIT 4", "1:2,50:2,3498:2")
		s.exec("INSERT INTO author SELECT -g, -g, 'm' || g FROM generate_series(1, 900) g")
		s.want("SELECT id FROM author ORDER BY joined LIMIT 1 OFFSET 800", "-100")
		s.want(counts+"HAVING a.id % 250 = 0 ORDER BY a.id LIMIT 4", "-750:0,-500:0,-250:0,250:2")
		s.exec("ROLLBACK")
	}
}

func TestQueuesSkipTies(t *testing.T) { testcluster.Run(t, testQueuesSkipTies) }

func testQueuesSkipTies(t *testing.T) {
	s := startIndexTest(t)
	s.exec(`CREATE TABLE job (id int PRIMARY KEY, queue int NOT NULL, priority int NOT NULL, run_at int, done bool NOT NULL);
		CREATE INDEX ON job (priority); CREATE INDEX ON job (queue, priority DESC, run_at)`)
	s.exec("INSERT INTO job SELECT g, g % 2, 0, 0, false FROM generate_series(1, 6000) g")
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	for _, c := range [][2]string{
		{"SELECT priority FROM job ORDER BY priority LIMIT 1", "0"},
		{"SELECT priority FROM job ORDER BY priority DESC LIMIT 1", "0"},
		{"SELECT id FROM job ORDER BY priority DESC, id LIMIT 2", "1,2"},
		{"SELECT priority FROM job WHERE priority = 0 LIMIT 1", "0"},
		{"SELECT id FROM job WHERE priority = 0 ORDER BY id DESC LIMIT 1", "6000"},
		{"SELECT id FROM job WHERE queue = 0 ORDER BY priority DESC, run_at, id LIMIT 1", "2"},
		{"SELECT id FROM job WHERE queue IN (0, 1) AND NOT done ORDER BY priority, run_at, id LIMIT 3", "1,2,3"},
		{"SELECT id FROM job WHERE queue = ANY ('{1,5}') ORDER BY priority, run_at NULLS FIRST, id DESC LIMIT 1", "5999"},
	} {
		for _, level := range isolationLevels {
			s.wantFirstPage(level, c[0], c[1])
			s.wantFirstPage(level, c[0]+" FOR UPDATE SKIP LOCKED", c[1])
		}
	}
	const next = "SELECT id FROM job ORDER BY priority, id LIMIT %d FOR UPDATE SKIP LOCKED"
	worker := s.another()
	worker.exec("BEGIN")
	if taken := worker.exec(fmt.Sprintf(next, 20)); !strings.HasSuffix(taken, ",20") {
		t.Fatalf("the first worker took %s", taken)
	}
	for _, level := range isolationLevels {
		one := fmt.Sprintf(next, 1)
		s.wantFirstPage(level, "UPDATE job SET done = true WHERE id = ("+one+") RETURNING id", "21")
		s.wantFirstPage(level, "DELETE FROM job WHERE id IN ("+one+") RETURNING id", "21")
		s.wantFirstPage(level, "WITH n AS ("+one+") UPDATE job SET done = true FROM n WHERE job.id = n.id RETURNING job.id", "21")
	}
	worker.exec("ROLLBACK")
}

// A search for unlocked rows divides its limit among the partitions. It must return the next rows in order, wherever the
// locked rows end, and must not miss the last rows.
func TestSkipLockedKeepsOrder(t *testing.T) { testcluster.Run(t, testSkipLockedKeepsOrder) }

func testSkipLockedKeepsOrder(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE TABLE queued (id int PRIMARY KEY, due int, tied int); CREATE INDEX ON queued (due); CREATE INDEX ON queued (tied)")
	s.exec("INSERT INTO queued SELECT g, -g, g / 40 FROM generate_series(0, 199) g")
	s.awaitIndexBuilds()
	for order, want := range map[string]func(int) int{
		"id FROM queued ORDER BY id":     func(n int) int { return n },
		"id FROM queued ORDER BY due":    func(n int) int { return 199 - n },
		"tied FROM queued ORDER BY tied": func(n int) int { return n / 40 },
		"0 FROM queued":                  func(int) int { return 0 },
	} {
		worker := s.another()
		worker.exec("BEGIN")
		for locked := range 200 {
			s.want("SELECT "+order+" LIMIT 1 FOR UPDATE SKIP LOCKED", fmt.Sprint(want(locked)))
			worker.exec(fmt.Sprintf("ROLLBACK; BEGIN; SELECT %s LIMIT %d FOR UPDATE SKIP LOCKED", order, locked+1))
		}
		s.want("SELECT "+order+" LIMIT 1 FOR UPDATE SKIP LOCKED", "")
		worker.exec("ROLLBACK")
	}
}

//go:build cluster

package consistency

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestIndexesHaveSizes(t *testing.T) { testcluster.Run(t, testIndexesHaveSizes) }

func testIndexesHaveSizes(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 3).Nodes[1])
	answerOf(t, conn, `CREATE TABLE t (id int PRIMARY KEY, a text, b text UNIQUE, tags int[]); CREATE INDEX whole ON t (a);
		CREATE INDEX partial ON t (a) WHERE id <= 50; CREATE INDEX terms ON t USING gin (tags); CREATE INDEX computed ON t (lower(a))`)
	wantAnswer(t, conn, "SELECT pg_total_relation_size('t')", "0")
	answerOf(t, conn, "INSERT INTO t SELECT g, md5(g::text), md5(g::text), ARRAY[g, -g, 0] FROM generate_series(1, 500) g")
	time.Sleep(time.Second)
	for range 2 {
		wantAnswer(t, conn, `SELECT min(size) > 0, sum(size) = pg_indexes_size('t'), sum(size) + pg_table_size('t') = pg_total_relation_size('t'),
			pg_database_size(current_database()) = pg_total_relation_size('t'), pg_relation_size('t', 'vm')
			FROM pg_index, pg_relation_size(indexrelid) size WHERE indrelid = 't'::regclass`, "t t t t 0")
		answerOf(t, conn, "ANALYZE t")
	}
	wantAnswer(t, conn, `SELECT pg_relation_size('whole') / 500 BETWEEN 40 AND 55, pg_relation_size('whole') / pg_relation_size('partial') BETWEEN 8 AND 12,
		pg_relation_size('terms') / 1500 BETWEEN 14 AND 30, pg_relation_size('t_b_key') / 500 > 64`, "t t t t")
	wantAnswer(t, conn, "SELECT min(relpages) > 0, min(reltuples) FROM pg_class WHERE relname IN ('t', 't_pkey', 'whole')", "t 500")
}

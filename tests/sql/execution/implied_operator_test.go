package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestConstructsDoNotIgnoreUserOperators(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(`CREATE TYPE amount AS (n numeric, unit text);
			CREATE TABLE t (id int, a amount, b amount); INSERT INTO t VALUES (1, (1, 'kg'), (1, 'KG'));
			CREATE VIEW earlier AS SELECT a IN (b) AS same FROM t;
			CREATE FUNCTION same(a amount, b amount) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT a.n = b.n';
			CREATE OPERATOR = (leftarg = amount, rightarg = amount, function = same);
			CREATE OPERATOR <= (leftarg = amount, rightarg = amount, function = same)`)
		s.want("SELECT a = b, id IN (1, 2), nullif(id, 2), (SELECT same FROM earlier) FROM t", "t t 1 f")
		for _, item := range []string{
			"a IN (b)", "a IN (SELECT b FROM t)", "(id, a) IN ((1, b))", "(id, a) = (id, b)", "(id, a) = (SELECT id, b FROM t)",
			"CASE a WHEN b THEN 1 END", "nullif(a, b)", "a IS DISTINCT FROM b", "a BETWEEN b AND b",
			"(SELECT 1 FROM t x JOIN t y USING (a))",
		} {
			s.want("SELECT "+item+" FROM t", "0A000")
		}
	})
}

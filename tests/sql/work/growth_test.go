//go:build integration && linux

package work

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// growingStatement is a statement of any size n. In its text, "«item|separator»" stands for n items, in which "#" counts from 1.
// Elsewhere "#" is n. An item with "$#" makes the statement take the parameters 1 to n.
type growingStatement struct {
	name, sql string
	maxSize   int
}

var growingStatements = []growingStatement{
	{"literal list", "SELECT sum(n) FROM item WHERE parent IN («#|,»)", 32000},
	{"parameter list", "SELECT sum(n) FROM item WHERE parent IN («$#|,»)", 32000},
	{"key list", "SELECT sum(n) FROM item WHERE id IN («$#|,»)", 32000},
	{"text list", "SELECT sum(n) FROM item WHERE code IN («$#|,»)", 32000},
	{"cast list", "SELECT sum(n) FROM item WHERE parent IN («$#::bigint|,»)", 32000},
	{"negated list", "SELECT sum(n) FROM item WHERE id <= # AND n NOT IN («$#|,»)", 32000},
	{"list in the output", "SELECT n IN («$#|,») FROM item WHERE id <= #", 32000},
	{"list with a limit", "SELECT id FROM item WHERE parent IN («$#|,») ORDER BY id DESC LIMIT 10", 32000},
	{"list in a join", "SELECT sum(b.n) FROM item a JOIN item b ON b.parent = a.id WHERE a.id IN («$#|,»)", 32000},
	{"two lists", "SELECT count(*) FROM pair WHERE a IN («$#|,») AND b IN («$#|,»)", 32000},
	{"lists on one column", "SELECT count(*) FROM item WHERE id IN («#|,») AND id IN («#|,») AND id NOT IN («-#|,»)", 32000},
	{"array constructor", "SELECT sum(n) FROM item WHERE parent = ANY (ARRAY[«$#::int|,»])", 32000},
	{"negated array", "SELECT sum(n) FROM item WHERE id <= # AND n <> ALL ('{«#|,»}')", 32000},
	{"array from a subquery", "SELECT sum(n) FROM item WHERE parent = ANY (ARRAY(SELECT generate_series(1, #)))", 32000},
	{"row list", "SELECT count(*) FROM pair WHERE (a, b) IN («($#, #)|,»)", 16000},
	{"row list on an index", "SELECT count(*) FROM item WHERE (parent, n) IN («($#, #)|,»)", 16000},
	{"OR", "SELECT sum(n) FROM item WHERE «parent = $#| OR »", 16000},
	{"OR of pairs", "SELECT count(*) FROM pair WHERE «a = # AND b = $#| OR »", 16000},
	{"OR of ranges", "SELECT sum(n) FROM item WHERE «id BETWEEN # AND # + 1| OR »", 16000},
	{"OR of two columns", "SELECT sum(n) FROM item WHERE «id = # OR parent = #| OR »", 16000},
	{"AND", "SELECT n FROM item WHERE id = 1 AND «parent <> -#| AND »", 16000},
	{"AND of ORs", "SELECT n FROM item WHERE id = 1 AND «(parent > -# OR n = #)| AND »", 16000},
	{"CASE", "SELECT CASE «WHEN n = -# THEN $#| » END FROM item WHERE id = 1", 16000},
	{"IN VALUES", "SELECT sum(n) FROM item WHERE parent IN (VALUES «($#::int)|,»)", 32000},
	{"NOT IN VALUES", "SELECT sum(n) FROM item WHERE id <= # AND n NOT IN (VALUES «($#::int)|,»)", 32000},
	{"join with VALUES", "SELECT sum(n) FROM item JOIN (VALUES «($#::int, 'x')|,») v (parent, x) USING (parent)", 32000},
	{"INSERT", "INSERT INTO item VALUES «(-#, $#, 0, 'new#')|,» RETURNING id", 16000},
	{"upsert", "INSERT INTO item VALUES «(#, $#, 0, '#')|,» ON CONFLICT (code) DO UPDATE SET n = excluded.n", 16000},
	{"UPDATE from VALUES", "UPDATE item SET n = v.n FROM (VALUES «($#::int, 0)|,») v (id, n) WHERE item.id = v.id", 16000},
	{"UPDATE of a list", "UPDATE item SET n = 0 WHERE parent IN («$#|,»)", 16000},
	{"DELETE of a list", "DELETE FROM item WHERE code IN («$#|,»)", 16000},
	{"locked list", "SELECT id FROM item WHERE parent IN («$#|,») ORDER BY id FOR UPDATE", 16000},
	{"UNION ALL", "«SELECT n FROM item WHERE id = #| UNION ALL »", 800},
	{"WITH queries", "WITH «w# AS (SELECT n FROM item WHERE id = #)|,» SELECT «(TABLE w#)|,»", 1600},
	{"subqueries", "SELECT «(SELECT count(*) FROM item WHERE parent = i.id AND n <> #)|,» FROM item i WHERE id = 1", 200},
	{"EXISTS", "SELECT 1 FROM item i WHERE id = 1 AND «EXISTS (SELECT FROM item WHERE parent = i.id AND n <> -#)| AND »", 200},
	{"joins", "SELECT 1 FROM item i «JOIN item j# ON j#.id = i.parent| » WHERE i.id = 1", 100},
	{"left joins", "SELECT «j#.n|,» FROM item i «LEFT JOIN item j# ON j#.id = i.parent| » WHERE i.id = 1", 200},
	{"document keys", `SELECT count(*) FROM jsonb_each('{«"k#": #|,»}'::jsonb || '{«"j#": #|,»}')`, 64000},
	{"document elements", `SELECT sum((e ->> 'n')::int) FROM json_array_elements('[«{"n": #}|,»]') e`, 64000},
	{"document records", `SELECT sum(n) FROM jsonb_to_recordset('[«{"id": #}|,»]') r (id int) JOIN item USING (id)`, 32000},
	{"document subscripts", `SELECT count(d -> g) FROM (SELECT '[«#|,»]'::jsonb AS d OFFSET 0) s, generate_series(1, #) g`, 64000},
	{"document lookups", `SELECT count('{«"#": #|,»}'::jsonb ->> code) FROM item WHERE id <= #`, 32000},
	{"nested document lookups", `SELECT count(('{"a": [{«"#": #|,»}]}'::jsonb)['a'][0][code]) FROM item WHERE id <= #`, 32000},
	{"document path", `SELECT count(*) FROM jsonb_path_query('[«{"n": #}|,»]', '$[*] ? (@.n > 0).n')`, 64000},
	{"document containment", `SELECT '{«"k#": #|,»}'::jsonb @> '{«"k#": #|,»}'`, 64000},
	{"nested document containment", `SELECT '{"a": [{«"k#": #|,»}]}'::jsonb @> '{"a": [{«"k#": #|,»}]}'`, 64000},
	{"document aggregate", "SELECT jsonb_object_agg(code, n) IS NULL, json_agg(item) IS NULL FROM item WHERE id <= #", 32000},
	{"array subscripts", "SELECT sum(a[g]) FROM (SELECT '{«#|,»}'::int[] AS a OFFSET 0) s, generate_series(1, #) g", 64000},
}

var repetition = regexp.MustCompile(`«([^|]*)\|([^»]*)»`)

func (g growingStatement) ofSize(n int) (s statement) {
	s.sql = repetition.ReplaceAllStringFunc(g.sql, func(text string) string {
		parts := repetition.FindStringSubmatch(text)
		items := make([]string, n)
		for i := range items {
			items[i] = strings.ReplaceAll(parts[1], "#", fmt.Sprint(i+1))
		}
		return strings.Join(items, parts[2])
	})
	s.sql = strings.ReplaceAll(s.sql, "#", fmt.Sprint(n))
	for i := 0; i < n && strings.Contains(g.sql, "$#"); i++ {
		s.args = append(s.args, fmt.Append(nil, i+1))
	}
	return s
}

// TestGrowth doubles the size of statements, and fails if their cost grows quadratically. No counter covers all work, so the cost is
// the server's CPU time. Only its ratio between two sizes matters.
func TestGrowth(t *testing.T) {
	const (
		// Three doublings multiply a linear cost by 8 and a quadratic one by 64.
		sizeRatio, maxCostRatio = 8, 24
		// A lower cost cannot be measured accurately.
		minCost = 400 * time.Millisecond
	)
	node := harness.Start(t, 1).Nodes[0]
	setup := connect(t, node.DSN())
	setup.exec("CREATE TABLE item (id int PRIMARY KEY, parent int, n int, code text UNIQUE); CREATE INDEX ON item (parent)")
	setup.exec("INSERT INTO item SELECT g, g, g, g FROM generate_series(1, 32000) g")
	setup.exec("CREATE TABLE pair (a int, b int, PRIMARY KEY (a, b)); INSERT INTO pair SELECT id, id FROM item")
	setup.exec("ANALYZE")
	for _, g := range growingStatements {
		t.Run(g.name, func(t *testing.T) {
			m := costMeter{db: connect(t, node.DSN()), node: node}
			size := g.maxSize / sizeRatio
			large := m.cost(g, size, 1)
			for large < minCost && size < g.maxSize {
				size *= 2
				large = m.cost(g, size, 1)
			}
			if large < minCost {
				return
			}
			large = min(large, m.cost(g, size-1, 1)) // background work may have added to one measurement
			small := m.cost(g, size/sizeRatio+1, sizeRatio)
			if large > maxCostRatio*small {
				t.Errorf("size %d costs %v, and size %d costs %v: %s", size/sizeRatio, small, size, large, g.sql)
			}
		})
	}
}

type costMeter struct {
	db   database
	node *harness.Node
}

// cost returns the mean CPU time that the server takes to plan and execute a statement. Each execution has one more item than
// the previous one, because the server's caches would otherwise favour the small statements.
func (m costMeter) cost(g growingStatement, size, executions int) time.Duration {
	before := m.node.ProcessorTime()
	for i := range executions {
		s := g.ofSize(size + i)
		m.db.exec(fmt.Sprintf("BEGIN; SET LOCAL search_path = public, absent%d", rand.Int())) // defeats the plan cache
		if _, err := m.db.conn.ExecParams(m.db.t.Context(), s.sql, s.args, nil, nil, nil).Close(); err != nil {
			m.db.t.Fatalf("%.200s (%d bytes): %v", s.sql, len(s.sql), err)
		}
		m.db.exec("ROLLBACK")
	}
	return (m.node.ProcessorTime() - before) / time.Duration(executions)
}

package lexer

import (
	"strings"
	"testing"
)

func TestNormalize(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT a, 'x' FROM t\n  WHERE id = -5 AND n - 1 > 2.5 LIMIT 3":     "SELECT a, $1 FROM t\n  WHERE id = $2 AND n - $3 > $4 LIMIT $5",
		"SELECT 1 FROM t WHERE a = $2 AND b = $1":                           "SELECT $3 FROM t WHERE a = $2 AND b = $1",
		"INSERT INTO t VALUES (NULL, true, E'\\'', $x$a$x$, B'1', X'f')":    "INSERT INTO t VALUES ($1, $2, $3, $4, $5, $6)",
		"SELECT a IS NULL, b IS NOT TRUE, date '2020-01-01', U&'a'":         "SELECT a IS NULL, b IS NOT TRUE, date $1, $2",
		"SELECT a::numeric(9, 2), 7 FROM t GROUP BY 1, 2 ORDER BY 2 DESC":   "SELECT a::numeric(9, 2), $1 FROM t GROUP BY 1, 2 ORDER BY 2 DESC",
		"SELECT a FROM t ORDER BY 4711 - a, f(a, 4711), ARRAY[1, 2, 3]":     "SELECT a FROM t ORDER BY $1 - a, f(a, $2), ARRAY[$3, $4, $5]",
		"SELECT a, b FROM t GROUP BY a, b UNION SELECT a, 4711":             "SELECT a, b FROM t GROUP BY a, b UNION SELECT a, $1",
		"SELECT rank() OVER (ORDER BY a), f(a, 4711)":                       "SELECT rank() OVER (ORDER BY a), f(a, $1)",
		"/* 'a' */ ALTER ROLE r /* was 'b' */ PASSWORD 'c'\n'd' -- and 'e'": "ALTER ROLE r PASSWORD $1",
		"DO $$ BEGIN CREATE ROLE r PASSWORD 'a'; END $$":                    "DO $1",
		`SET app.key TO secret, "other"`:                                    "SET app.key TO $1, $2",
		"ALTER ROLE r SET app.key = secret":                                 "ALTER ROLE r SET app.key = $1",
		"CREATE PLACEMENT POLICY p FROM 'p' WITH (token = secret)":          "CREATE PLACEMENT POLICY p FROM $1 WITH (token = $2)",
		"CREATE POLICY p PROGRAM 'p' WITH (fast = on, token = secret)":      "CREATE POLICY p PROGRAM $1 WITH (fast = $2, token = $3)",
		"CREATE POLICY p ON t TO r USING (a = b)":                           "CREATE POLICY p ON t TO r USING (a = b)",
		"UPDATE t SET a = b, c = d":                                         "UPDATE t SET a = b, c = d",
		"SELECT 'no end":                                                    "SELECT",
	} {
		if got, _ := Normalize(t.Context(), text, 1000); got != want {
			t.Errorf("%q is\n%q, want\n%q", text, got, want)
		}
	}
}

func TestStatementIDs(t *testing.T) {
	seen, long := make(map[int64]string), "SELECT 1"+strings.Repeat(", 1", maxNormalizeTokens)
	for _, same := range [][]string{
		{"SELECT a FROM t WHERE id = 1", `select  "a" from T /* x */ where id=-2`, "SELECT a FROM t WHERE id = $1"},
		{"SELECT a FROM t WHERE id = 1 ORDER BY 1", "SELECT a FROM t WHERE id = 2 ORDER BY 1;"},
		{"SELECT a FROM t WHERE id = 1 ORDER BY 2"},
		{"SELECT a b FROM t"},
		{"SELECT ab FROM t"},
		{long, long + ", $7 FROM t"},
	} {
		_, id := Normalize(t.Context(), same[0], 8) // the id covers the truncated part too
		if other, taken := seen[id]; taken {
			t.Errorf("%q has the same ID as %q", same[0], other)
		}
		seen[id] = same[0]
		for _, text := range same {
			if _, got := Normalize(t.Context(), text, 1000); got != id {
				t.Errorf("%q has a different ID than %q", text, same[0])
			}
		}
	}
	if got, _ := Normalize(t.Context(), "SELECT éé, b", 10); got != "SELECT é" {
		t.Errorf("cut to %q", got)
	}
}

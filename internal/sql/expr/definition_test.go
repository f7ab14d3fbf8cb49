package expr_test

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Conditions are formatted as by PostgreSQL 15's pg_get_expr, both with and without its pretty argument.
func TestDefinition(t *testing.T) {
	columns := map[string]expr.Expr{"n": expr.NewColumn(0, datum.Int4, "n"), "b": expr.NewColumn(1, datum.Numeric, "b"), "t": expr.NewColumn(2, datum.Text, "t")}
	for _, c := range []struct{ sql, want, pretty string }{
		{"b >= 0::numeric", "(b >= (0)::numeric)", "b >= 0::numeric"},
		{"(n + 1) * 2 < 10 and n > 0 or t <> ''", "(((((n + 1) * 2) < 10) AND (n > 0)) OR (t <> ''::text))", "((n + 1) * 2) < 10 AND n > 0 OR t <> ''::text"},
		{"n - 1 - 2 = 3", "(((n - 1) - 2) = 3)", "(n - 1 - 2) = 3"},
		{"n in (1, 2)", "(n = ANY (ARRAY[1, 2]))", "n = ANY (ARRAY[1, 2])"},
		{"n in (1, 2) and t = 'a'", "((n = ANY (ARRAY[1, 2])) AND (t = 'a'::text))", "(n = ANY (ARRAY[1, 2])) AND t = 'a'::text"},
		{"n between 1 and 5", "((n >= 1) AND (n <= 5))", "n >= 1 AND n <= 5"},
		{"t is not null", "(t IS NOT NULL)", "t IS NOT NULL"},
		{"not (n = 1 and n = 2)", "(NOT ((n = 1) AND (n = 2)))", "NOT (n = 1 AND n = 2)"},
		{"length(t || 'x') > 0", "(length((t || 'x'::text)) > 0)", "length(t || 'x'::text) > 0"},
	} {
		e, err := parse(c.sql, columns, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := expr.Definition(e, false, nil); got != c.want {
			t.Errorf("%s\n  is %s\nwant %s", c.sql, got, c.want)
		}
		if got := expr.Definition(e, true, nil); got != c.pretty {
			t.Errorf("%s\n  is %s\nwant %s", c.sql, got, c.pretty)
		}
	}
}

package bind_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// TestPlansAreLinear binds random nested expressions. The encoded expressions that are sent to partitions or stored
// in the catalog must be linear in the length of the text, at any nesting depth.
func TestPlansAreLinear(t *testing.T) {
	const rounds, maximum = 300, 12 // maximum is the limit on encoded bytes per byte of text
	const seed = 1                  // fixed, so that failures are reproducible
	g := &nested{rng: rand.New(rand.NewPCG(seed, 1))}
	for i := range rounds {
		c := bindtest.NewCatalog()
		if _, err := c.Run("create table t (id bigint primary key, n int, m int)", nil); err != nil {
			t.Fatal(err)
		}
		x := g.number(10)
		check := func(what string, made int) {
			if made > maximum*(len(x)+100) {
				t.Fatalf("seed %d round %d: %d bytes of %s for %d bytes: %s", seed, i, made, what, len(x), x)
			}
		}
		p, err := c.Bind("select 1 from t where "+x+" = 1 group by n + 1, "+x+" order by "+x, nil)
		if err != nil {
			t.Fatalf("%s: %v", x, err)
		}
		scan, _ := plan.FirstScan(p.Root.(*plan.Query).Stage)
		check("program", len(scan.Program.Encoded)/3)
		if _, err := c.Run("create table u (id bigint primary key, n int, m int, check ("+x+" > 0))", nil); err != nil {
			t.Fatalf("%s: %v", x, err)
		}
		check("CHECK", len(c.Snapshot.Relation("public", "u").Checks[0].Expr))
	}
}

// nested generates expressions in which one operand is another nested expression.
type nested struct{ rng *rand.Rand }

func (g *nested) number(depth int) string {
	if depth == 0 {
		return "n"
	}
	forms := []string{
		"(%s between 0 and 1)::int", "(%s not between symmetric n and 5)::int", "(m between symmetric %s and 1)::int",
		"(m between symmetric 1 and %s)::int", "(0 between %s and m)::int",
		"((%s, 1) in ((1, 2), (3, 4), (m, n)))::int", "((1, %s) not in ((1, 2), (3, 4)))::int", "((1, m) in ((1, 2), (3, %s)))::int",
		"(%s in (1, 2, m))::int", "(n in (1, %s))::int", "((%s, n) < (m, 1))::int", "((n, m) >= (1, %s))::int",
		"case %s when 1 then 2 when n then 3 else 4 end", "case m when 1 then %s end", "case n when %s then 1 end",
		"coalesce(%s, 1)", "nullif(%s, 1)", "nullif(n, %s)", "greatest(%s, n, m)", "least(1, %s)",
		"(%s is distinct from 1)::int", "((%s)::text like 'a!%%' escape '!')::int", "((%s, n) is null)::int",
		"(%s = any (array[1, n]))::int", "-%s", "(%s + 1)",
	}
	form := forms[g.rng.IntN(len(forms))]
	if strings.HasPrefix(form, "-") {
		form = "- " + form[1:]
	}
	return fmt.Sprintf(form, g.number(depth-1))
}

// TestNestedRecursionIsBoundOnce nests recursive queries in the recursive terms of others. If each level were bound
// twice, the statement would exceed the limit on expressions.
func TestNestedRecursionIsBoundOnce(t *testing.T) {
	for _, form := range []string{
		"with recursive t as (select 1 as n union all select t.n + 1 from (%s) as inside, t where t.n < 3) select n from t",
		"with recursive t as (select 1 as n union all (with recursive u as (%s) select t.n + u.n from u, t where t.n < 3)) select n from t",
		"with recursive t as (select n from (%s) as inside union select 2) select n from t",
	} {
		text := "select 1 as n"
		for range 24 {
			text = fmt.Sprintf(form, text)
		}
		if _, err := bindtest.NewCatalog().Bind(text, nil); err != nil {
			t.Errorf("%s: %v", form, err)
		}
	}
}

// WITH queries that refer to one another are evaluated inside one another, so their nesting depths add up.
func TestCTENestingDepthAccumulates(t *testing.T) {
	for queries, want := range map[int]string{8: "", 12: "54001"} {
		text := "with c0 as (select 1 as n)"
		for i := range queries {
			text += fmt.Sprintf(", c%d as materialized (select %s (select n from c%d) as n)", i+1, strings.Repeat("- ", 1000), i)
		}
		_, err := bindtest.NewCatalog().Bind(fmt.Sprintf("%s select n from c%d", text, queries), nil)
		if e := pgerror.As(err); (err == nil) != (want == "") || e != nil && e.Code != want {
			t.Errorf("%d queries: %v, want %q", queries, err, want)
		}
	}
}

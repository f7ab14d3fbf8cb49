//go:build integration

package pgcompare

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestDisabledRulesReachRoutinesAndDelegates(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		conn := harness.Connect(t, testcluster.Start(t, 1).Nodes[0])
		const query = "SELECT count(*) FROM t a WHERE EXISTS (SELECT FROM t b WHERE b.id = a.id + 1)"
		harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
		harness.MustExec(t, conn, "CREATE FUNCTION f() RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RETURN ("+query+"); END $$")
		harness.MustExec(t, conn, "SET ssmr.delegation = always")
		for _, disabled := range []string{"", "SemiJoin"} {
			harness.MustExec(t, conn, "SET ssmr.disabled_rules = '"+disabled+"'")
			joins, delegated := rule.SemiJoin.Firings(), counter(t, conn, "statements_delegated")
			harness.MustExec(t, conn, query)
			if counter(t, conn, "statements_delegated") == delegated {
				t.Fatal("the query was not delegated")
			}
			afterQuery := rule.SemiJoin.Firings()
			harness.MustExec(t, conn, "SELECT f()")
			inQuery, inFunction := afterQuery > joins, rule.SemiJoin.Firings() > afterQuery
			if want := disabled == ""; inQuery != want || inFunction != want {
				t.Errorf("with %q disabled, SemiJoin fired in the query: %t, and in the function: %t; want %t", disabled, inQuery, inFunction, want)
			}
		}
	})
}

func TestReleaseCannotDisableRules(t *testing.T) {
	t.Parallel()
	conn := dial(t, harness.Start(t, 1).Nodes[0].DSN())
	for _, name := range []string{settings.DisabledRules, settings.DistortionSeed} {
		if got := rowsOf(t, conn, "SET "+name+" = '1'"); !strings.HasPrefix(got, "ERROR 42704") {
			t.Errorf("SET %s returned %q, want the error 42704", name, got)
		}
	}
}

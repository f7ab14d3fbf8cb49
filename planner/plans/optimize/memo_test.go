package optimize_test

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// Nested joins are planned on trial many times. That must not repeat the comparison of a table's indexes.
func TestTrialsCompareIndexesOnce(t *testing.T) {
	const report = `WITH buyer AS (SELECT e.visit, max(e.at) AS at FROM event e JOIN visit v ON v.id = e.visit
			WHERE e.site = 1 AND e.at BETWEEN 100 AND 900 AND e.kind = 2 AND v.country = 3 GROUP BY 1),
		origin AS (SELECT e.visit, min(e.at) AS at FROM buyer b JOIN event e ON e.visit = b.visit AND e.at < b.at
			WHERE e.site = 1 AND e.at BETWEEN 100 AND 900 GROUP BY 1)
		SELECT e.kind, count(*) FROM origin o JOIN event e ON e.visit = o.visit AND e.at = o.at JOIN visit v ON v.id = o.visit
		WHERE e.site = 1 AND e.at BETWEEN 100 AND 900 GROUP BY 1`
	c, stats := bindtest.NewCatalog(), map[string]*statistics.Table{}
	c.Base.Role = catalog.BootstrapRole
	c.Base.Statistics = func(t *catalog.Table) *statistics.Table { return stats[t.Name] }
	c.Base.Rows = func(*catalog.Table) (int64, bool) { return 10_000, true }
	run := func(sql string) {
		t.Helper()
		if _, err := c.Run(sql, nil); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	run("CREATE TABLE visit (id int PRIMARY KEY, country int)")
	run("CREATE TABLE event (id int PRIMARY KEY, site int, visit int, at int, kind int, label int)")
	run("CREATE INDEX ON event (site, visit, at)")
	run("CREATE INDEX ON event (site, at)")
	for name, distinct := range map[string][]string{"visit": {"country=5"}, "event": {"site=10", "visit=2000", "kind=4"}} {
		var err error
		if stats[name], err = analyze(c.Snapshot.Relation("public", name), "10000", distinct); err != nil {
			t.Fatal(err)
		}
	}

	few := testing.AllocsPerRun(1, func() { run(report) })
	const more = 12
	for i := range more {
		run(fmt.Sprintf("CREATE INDEX extra%d ON event (site, at, label)", i))
	}
	many := testing.AllocsPerRun(1, func() { run(report) })
	t.Logf("%.0f allocations, and %.0f with %d more indexes", few, many, more)
	if many > 1.5*few {
		t.Errorf("%d more indexes made planning %.1f times dearer, want at most 1.5", more, many/few)
	}
}

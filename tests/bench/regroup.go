package main

import (
	"context"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const regroupedRows = 1_000_000

// runRegroup prints the longest pause of any client while a table is spread by tenant.
func runRegroup(r *reporter, o options) {
	c := &keyCluster{r: r, Cluster: harness.Start(r, o.nodes, o.serverFlags("--default-placement", "auto")...)}
	conn := harness.Connect(r, c.Nodes[0])
	exec := func(sql string) func() {
		return func() {
			if _, err := conn.Exec(context.Background(), sql); err != nil {
				r.Fatalf("%s: %v", sql, err)
			}
		}
	}
	exec(fmt.Sprintf(`CREATE TABLE tenant (id bigint PRIMARY KEY);
		CREATE TABLE item (id bigint PRIMARY KEY, tenant_id bigint NOT NULL REFERENCES tenant, n bigint, filler text);
		INSERT INTO tenant SELECT generate_series(0, 999);
		INSERT INTO item SELECT g, g %% 1000, 0, repeat('x', 80) FROM generate_series(1, %d) g`, regroupedRows))()
	const update = "UPDATE item SET n = n + 1 WHERE id = $1"
	printPauseHeader(regroupedRows, 100)
	c.printPauseOf(update, "none", c.Nodes, func() { time.Sleep(pauseMargin) })
	c.printPauseOf(update, "APPLY PLACEMENT ADVICE", c.Nodes, exec("APPLY PLACEMENT ADVICE FOR tenant"))
}

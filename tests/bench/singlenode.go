package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// singleNodeStep is a statement or a program that the singlenode workload times.
type singleNodeStep struct {
	name string
	run  func(system) error
}

// runSingleNode compares one ssmr node with one PostgreSQL server, both with default settings. It times pgbench's
// initialization, runs TPC-B, and then builds indexes on the idle accounts table.
func runSingleNode(r *reporter, o options) {
	o.nodes = 1
	postgres := system{name: "postgres", host: harness.StartDefaultPostgres(r), user: "postgres", database: "postgres", protocol: o.protocol}
	postgres.pids = harness.PostgresPids(r, postgres.host)
	c := comparison{r: r, o: o, systems: []system{postgres, startCluster(r, o, "")}}
	if o.against != "" {
		c.systems[0] = startCluster(r, o, o.against)
	}
	fmt.Printf("# one server each, default settings, pgbench scale %d\n", o.pgbenchScale)
	c.timeSteps(singleNodeStep{"pgbench -i", func(s system) error { return loadTPCB(s, o.pgbenchScale) }})
	c.printHeader()
	c.runTPCB(o.pgbenchScale)
	c.timeSteps(
		statementStep("CREATE INDEX", "CREATE INDEX ON pgbench_accounts (abalance)"),
		statementStep("ADD FOREIGN KEY", "ALTER TABLE pgbench_accounts ADD FOREIGN KEY (bid) REFERENCES pgbench_branches"),
		statementStep("CREATE UNIQUE INDEX", "CREATE UNIQUE INDEX ON pgbench_accounts (bid, aid)"), // last, because ssmr continues in the background
	)
}

func statementStep(name, sql string) singleNodeStep {
	return singleNodeStep{name, func(s system) error {
		return withConnection(s, func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, sql)
			return err
		})
	}}
}

// timeSteps runs each step once on each system, and prints ssmr's speed relative to the baseline.
func (c *comparison) timeSteps(steps ...singleNodeStep) {
	fmt.Printf("%-20s %12s %12s %8s %12s\n", "", c.systems[0].name+" s", "ssmr s", "ratio", "ssmr CPU s")
	for _, step := range steps {
		var took [2]time.Duration
		var cpu time.Duration
		for i, s := range c.systems {
			began, before := time.Now(), harness.ProcessorTime(s.pids)
			if err := step.run(s); err != nil {
				c.r.Fatalf("%s: %s: %v", s.name, step.name, err)
			}
			took[i], cpu = time.Since(began), harness.ProcessorTime(s.pids)-before
		}
		fmt.Printf("%-20s %12.1f %12.1f %8.2f %12.1f\n", step.name, took[0].Seconds(), took[1].Seconds(), took[0].Seconds()/took[1].Seconds(), cpu.Seconds())
	}
}

package main

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"

	"github.com/jackc/pgx/v5"
)

// The tpcb workload runs pgbench's built-in script statement by statement. Like many applications written for
// PostgreSQL, it does not retry failed transactions. At scale 1, all transactions update the same row.

// tpcbScales lists the scale factors to run. The scale factor is the number of branches.
var tpcbScales = []int{1, 10}

func (c *comparison) tpcb() {
	for _, scale := range tpcbScales {
		for _, s := range c.systems {
			if err := loadTPCB(s, scale); err != nil {
				c.r.Fatalf("loading tpcb into %s: %v", s.name, err)
			}
		}
		c.runTPCB(scale)
	}
}

// runTPCB compares the systems and then checks that the balances in each are consistent.
func (c *comparison) runTPCB(scale int) {
	sc := script{name: fmt.Sprintf("tpcb%d", scale), builtin: "tpcb-like"}
	for _, s := range c.systems {
		if _, err := pgbench(c.r, s, sc, 8, warmUp/2); err != nil {
			c.r.Fatalf("warming up %s: %v", s.name, err)
		}
	}
	c.run(sc)
	for _, s := range c.systems {
		if err := checkTPCB(s); err != nil {
			c.r.Fatalf("%s: %v", s.name, err)
		}
	}
}

// loadTPCB runs pgbench to create and fill its tables.
func loadTPCB(s system, scale int) error {
	if out, err := exec.Command("pgbench", "-i", "-q", "-s", strconv.Itoa(scale), s.dsn()).CombinedOutput(); err != nil {
		return fmt.Errorf("pgbench -i: %w\n%s", err, out)
	}
	return nil
}

// checkTPCB checks that the accounts, tellers, branches and history tables have the same total.
func checkTPCB(s system) error {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, s.dsn())
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var sums [4]int64
	for i, sum := range []string{
		"sum(abalance) FROM pgbench_accounts", "sum(tbalance) FROM pgbench_tellers",
		"sum(bbalance) FROM pgbench_branches", "sum(delta) FROM pgbench_history",
	} {
		if err := conn.QueryRow(ctx, "SELECT "+sum).Scan(&sums[i]); err != nil {
			return fmt.Errorf("%s: %w", sum, err)
		}
	}
	if sums[1] != sums[0] || sums[2] != sums[0] || sums[3] != sums[0] {
		return fmt.Errorf("totals of accounts, tellers, branches and history differ: %v", sums)
	}
	return nil
}

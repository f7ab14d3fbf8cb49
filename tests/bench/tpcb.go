package main

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"

	"github.com/jackc/pgx/v5"
)

// tpcb is pgbench's own script, statement by statement, as applications work that were written
// for PostgreSQL: nobody begins a transaction again that has failed. With scale 1 all transactions
// update one row.

// tpcbScales are the numbers of branches.
var tpcbScales = []int{1, 10}

// tpcb compares the systems, and holds that each has kept its money.
func (c *comparison) tpcb() {
	for _, scale := range tpcbScales {
		for _, s := range c.systems {
			if err := loadTPCB(s, scale); err != nil {
				c.r.Fatalf("loading tpcb into %s: %v", s.name, err)
			}
		}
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
}

// loadTPCB has pgbench make and fill its tables.
func loadTPCB(s system, scale int) error {
	if out, err := exec.Command("pgbench", "-i", "-q", "-s", strconv.Itoa(scale), s.dsn()).CombinedOutput(); err != nil {
		return fmt.Errorf("pgbench -i: %w\n%s", err, out)
	}
	return nil
}

// checkTPCB holds that accounts, tellers, branches and history tell of the same money.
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
		return fmt.Errorf("accounts, tellers, branches and history tell of %v", sums)
	}
	return nil
}

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The transfer workloads move money between two accounts. An account belongs to a branch, and ssmr keeps each
// branch in one partition. A script can therefore control how many partitions its transactions touch, and both
// systems run the same script.

const (
	accountsPerBranch = 10_000
	contended         = 10 // number of accounts in the contended workloads
)

const createAccounts = "CREATE TABLE account (branch integer, id integer, balance bigint NOT NULL, payload text NOT NULL, PRIMARY KEY (branch, id))"

// loadAccounts creates and fills the accounts of the given branches, and returns the branch numbers. If branches is
// nil, it finds one branch for each ssmr partition.
func loadAccounts(s system, branches []int) ([]int, error) {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, s.dsn())
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	create := createAccounts
	if branches == nil {
		create += " WITH (placement = 'column', placement.columns = 'branch')"
	}
	for _, ddl := range []string{"DROP TABLE IF EXISTS account", create} {
		if _, err := conn.Exec(ctx, ddl); err != nil {
			return nil, fmt.Errorf("%s: %w", ddl, err)
		}
	}
	if branches == nil {
		if branches, err = findBranches(ctx, conn); err != nil {
			return nil, err
		}
	}
	payload := strings.Repeat("x", 80)
	for _, b := range branches {
		for first := 1; first <= accountsPerBranch; first += 1000 {
			_, err := conn.Exec(ctx, fmt.Sprintf("INSERT INTO account SELECT %d, g, 1000, '%s' FROM generate_series(%d, %d) AS s(g)",
				b, payload, first, first+999))
			if err != nil {
				return nil, err
			}
		}
	}
	return branches, nil
}

// findBranches returns one branch number for each partition.
func findBranches(ctx context.Context, conn *pgx.Conn) ([]int, error) {
	var partitions int
	if err := conn.QueryRow(ctx, "SELECT count(*) FROM ssmr.partitions").Scan(&partitions); err != nil {
		return nil, err
	}
	if _, err := conn.Exec(ctx, "INSERT INTO account SELECT g, 0, 0, '' FROM generate_series(1, 200) AS s(g)"); err != nil {
		return nil, err
	}
	rows, err := conn.Query(ctx, "SELECT _partition, min(branch) FROM account GROUP BY _partition ORDER BY _partition")
	if err != nil {
		return nil, err
	}
	var branches []int
	var partition, branch int
	if _, err := pgx.ForEachRow(rows, []any{&partition, &branch}, func() error {
		branches = append(branches, branch)
		return nil
	}); err != nil {
		return nil, err
	}
	if len(branches) != partitions {
		return nil, fmt.Errorf("200 branches cover only %d of %d partitions", len(branches), partitions)
	}
	_, err = conn.Exec(ctx, "DELETE FROM account WHERE id = 0")
	return branches, err
}

// chooseAccounts returns the part of a script that chooses account a in branch ba and account b in branch bb. The
// two branches differ in the given percentage of the transactions.
func chooseAccounts(branches []int, percent int, accounts int) string {
	n := len(branches)
	var b strings.Builder
	fmt.Fprintf(&b, "\\set p random(0, %d)\n", n-1)
	fmt.Fprintf(&b, "\\set d random(1, %d)\n", max(1, n-1))
	fmt.Fprintf(&b, "\\set q case when random(1, 100) <= %d then mod(:p + :d, %d) else :p end\n", percent, n)
	pick := func(from string) string {
		var c strings.Builder
		c.WriteString("case")
		for i, branch := range branches {
			fmt.Fprintf(&c, " when :%s = %d then %d", from, i, branch)
		}
		return c.String() + " end"
	}
	fmt.Fprintf(&b, "\\set ba %s\n\\set bb %s\n", pick("p"), pick("q"))
	// The two account numbers always differ.
	fmt.Fprintf(&b, "\\set a random(1, %d)\n\\set b 1 + mod(:a + random(0, %d), %d)\n", accounts, accounts-2, accounts)
	return b.String()
}

// inTransaction is a transfer written as an explicit transaction with two updates.
const inTransaction = `BEGIN;
UPDATE account SET balance = balance - 1 WHERE branch = :ba AND id = :a;
UPDATE account SET balance = balance + 1 WHERE branch = :bb AND id = :b;
END;
`

// inStatement is a transfer written as a single statement.
const inStatement = `UPDATE account SET balance = balance + CASE WHEN branch = :ba AND id = :a THEN -1 ELSE 1 END WHERE (branch, id) IN ((:ba, :a), (:bb, :b));
`

// transfers returns the scripts of the transfer workloads.
func transfers(branches []int) []script {
	return []script{
		{name: "transfer1", text: chooseAccounts(branches, 0, accountsPerBranch) + inTransaction},
		{name: "transfer2", text: chooseAccounts(branches, 100, accountsPerBranch) + inTransaction},
		{name: "transfer1s", text: chooseAccounts(branches, 0, accountsPerBranch) + inStatement},
		{name: "transfer2s", text: chooseAccounts(branches, 100, accountsPerBranch) + inStatement},
		{name: "contended", text: chooseAccounts(branches[:1], 0, contended) + inTransaction},
		{name: "contendeds", text: chooseAccounts(branches[:1], 0, contended) + inStatement},
	}
}

// crossPartitionPercents lists the percentages of two-partition transfers that the shares workload compares.
var crossPartitionPercents = []int{0, 1, 5, 10, 50, 100}

// runShares prints how throughput drops as the percentage of two-partition transfers grows.
func runShares(r *reporter, s system, branches []int, o options) {
	fmt.Printf("\n# throughput by percentage of two-partition transfers (one statement each), %s\n", s.name)
	fmt.Printf("%8s %8s %14s %14s\n", "clients", "share %", "tps", "vs 0%")
	for _, n := range o.clients {
		var alone float64
		for _, percent := range crossPartitionPercents {
			sc := script{name: fmt.Sprintf("share%d", percent), text: chooseAccounts(branches, percent, accountsPerBranch) + inStatement}
			var best result
			for range o.rounds {
				got, err := pgbench(r, s, sc, n, o.time)
				if err != nil {
					r.Fatalf("%s, share %d, %d clients: %v", s.name, percent, n, err)
				}
				if got.tps > best.tps {
					best = got
				}
			}
			if percent == 0 {
				alone = best.tps
			}
			fmt.Printf("%8d %8d %14.0f %14.2f\n", n, percent, best.tps, best.tps/alone)
		}
	}
}

// wantsAccounts reports whether any selected workload needs the account table.
func wantsAccounts(only []string) bool {
	return slices.ContainsFunc(only, func(name string) bool {
		return name == "shares" || strings.HasPrefix(name, "transfer") || strings.HasPrefix(name, "contended")
	})
}

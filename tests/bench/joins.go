package main

import (
	"context"
	"fmt"
	"time"
)

// Sizes for the join benchmark, which joins orders with their lines for one tenant and for all tenants.
const (
	joinTenants      = 1000
	ordersPerTenant  = 100
	linesPerOrder    = 10
	tenantsPerInsert = 50
)

var joinPlacements = []struct{ suffix, with string }{
	{"hash", "placement = 'hash'"},
	{"group", "placement = 'least_loaded', 'placement.group' = 'tenant', 'placement.group_name' = 'tenants'"},
}

// joins prints the speedup from colocating the joined tables.
func (p *placementBench) joins() {
	names := make([]string, len(joinPlacements))
	for i, placement := range joinPlacements {
		names[i] = placement.suffix
		p.exec("CREATE TABLE orders_" + names[i] + " (tenant integer, id integer, customer integer NOT NULL, PRIMARY KEY (tenant, id)) WITH (" + placement.with + ")")
		p.exec("CREATE TABLE line_" + names[i] + " (tenant integer, orders integer, id integer, amount integer NOT NULL, PRIMARY KEY (tenant, orders, id)) WITH (" + placement.with + ")")
		p.Logf("loading %d orders and %d lines, %s", joinTenants*ordersPerTenant, joinTenants*ordersPerTenant*linesPerOrder, names[i])
		for from := 1; from <= joinTenants; from += tenantsPerInsert {
			tenants := fmt.Sprintf("generate_series(%d, %d) t", from, from+tenantsPerInsert-1)
			p.exec(fmt.Sprintf("INSERT INTO orders_%s SELECT t, o, o %% 17 FROM %s, generate_series(1, %d) o", names[i], tenants, ordersPerTenant))
			p.exec(fmt.Sprintf("INSERT INTO line_%s SELECT t, o, l, o + l FROM %s, generate_series(1, %d) o, generate_series(1, %d) l", names[i], tenants, ordersPerTenant, linesPerOrder))
		}
		p.exec("ANALYZE orders_" + names[i] + ", line_" + names[i])
	}
	fmt.Printf("\n# join of %d orders and %d lines of %d tenants, one cluster of %d nodes, %s per measurement, mean of %d\n",
		joinTenants*ordersPerTenant, joinTenants*ordersPerTenant*linesPerOrder, joinTenants, p.options.nodes, p.options.time, p.options.rounds)
	fmt.Printf("%-12s %8s %-8s %10s %8s %10s\n", "of", "clients", "table", "tps", "vs hash", "ms")
	show := func(of string, clients int, means []result) {
		for i, b := range means {
			fmt.Printf("%-12s %8d %-8s %10.2f %8.2f %10.2f\n", of, clients, names[i], b.tps, b.tps/means[0].tps, b.latency)
		}
	}
	for _, n := range p.options.clients {
		show("one order", n, p.compareJoins(names, "SELECT l.id, l.amount, o.customer FROM %s WHERE o.tenant = :t AND o.id = :o", n))
		show("one tenant", n, p.compareJoins(names, "SELECT o.customer, sum(l.amount) FROM %s WHERE o.tenant = :t GROUP BY o.customer", n))
	}
	show("all", 1, p.compare(names, func(i int) (result, error) {
		return p.repeat(fmt.Sprintf("SELECT o.customer, sum(l.amount) FROM %s GROUP BY o.customer", joinOf(names[i])))
	}, func(int) func() { return func() {} }))
}

func joinOf(suffix string) string {
	return fmt.Sprintf("orders_%s o JOIN line_%[1]s l ON l.tenant = o.tenant AND l.orders = o.id", suffix)
}

func (p *placementBench) compareJoins(names []string, query string, clients int) []result {
	return p.compare(names, func(i int) (result, error) {
		text := fmt.Sprintf("\\set t random(1, %d)\n\\set o random(1, %d)\n"+query+";\n", joinTenants, ordersPerTenant, joinOf(names[i]))
		return pgbench(p.reporter, p.system, script{name: "join_" + names[i], text: text}, clients, p.options.time)
	}, func(int) func() { return func() {} })
}

// repeat runs a query in a loop for the measurement time, and at least three times.
func (p *placementBench) repeat(sql string) (result, error) {
	start, count := time.Now(), 0
	for time.Since(start) < p.options.time || count < 3 {
		if _, err := p.conn.Exec(context.Background(), sql); err != nil {
			return result{}, err
		}
		count++
	}
	each := time.Since(start) / time.Duration(count)
	return result{tps: 1 / each.Seconds(), latency: float64(each) / float64(time.Millisecond)}, nil
}

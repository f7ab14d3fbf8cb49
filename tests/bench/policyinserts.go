package main

import (
	"context"
	"fmt"
	"strings"
)

// insertPlacements lists the placements that the insert benchmark compares. The built-in "list" policy needs a round
// trip to the oracle but no plugin call. The difference between insert_hash and insert_list is therefore the cost of
// that round trip, and the difference between insert_list and insert_home is the cost of the plugin call. In
// insert_tenant, all rows of a statement belong to one tenant and thus to one partition.
var insertPlacements = []struct {
	table, policy, with string
	tenant              bool
}{
	{"insert_hash", "", "placement = 'hash'", false},
	{"insert_list", "", "placement = 'list', list.column = 'country', list.map = 'nowhere:1'", false},
	{"insert_home", "home", "placement = 'home'", false},
	{"insert_geo", "geo", "placement = 'geo', geo.map = 'de=eu, fr=eu, us=na, ca=na'", false},
	{"insert_tenant", "tenant", "placement = 'tenant', tenant.column = 'country'", true},
}

// inserts prints the insert performance of each placement policy relative to hash placement.
func (p *placementBench) inserts() {
	for i, id := range p.partitions() {
		p.exec(fmt.Sprintf("ALTER PARTITION %d SET (labels = 'region=%s')", id, []string{"eu", "na"}[i%2]))
	}
	var tables []string
	for _, t := range insertPlacements {
		tables = append(tables, t.table)
		p.exec("CREATE TABLE " + t.table + " (id bigserial PRIMARY KEY, country text NOT NULL, payload text NOT NULL) WITH (" + t.with + ")")
	}
	fmt.Printf("\n# inserts by placement, one cluster of %d nodes, %s per measurement, mean of %d\n", p.options.nodes, p.options.time, p.options.rounds)
	fmt.Printf("%8s %8s %-14s %10s %8s %10s %10s %12s %10s\n", "rows", "clients", "table", "tps", "vs hash", "ms", "extra ms", "policy ms", "calls")
	for _, rows := range []int{1, 100} {
		for _, n := range p.options.clients {
			asked := make([]policyCallStats, len(tables))
			means := p.compare(tables, func(i int) (result, error) {
				return pgbench(p.reporter, p.system, insertScript(tables[i], rows, insertPlacements[i].tenant), n, p.options.time)
			}, func(i int) func() {
				before := p.policyCalls(insertPlacements[i].policy)
				return func() { asked[i] = asked[i].plus(p.policyCalls(insertPlacements[i].policy).minus(before)) }
			})
			for i, b := range means {
				fmt.Printf("%8d %8d %-14s %10.0f %8.2f %10.2f %10.2f %12.3f %10d\n", rows, n, tables[i],
					b.tps, b.tps/means[0].tps, b.latency, b.latency-means[0].latency, asked[i].mean(), asked[i].n)
			}
		}
	}
	for _, t := range insertPlacements {
		if t.policy == "" {
			continue
		}
		var errors, fallbacks int64
		err := p.conn.QueryRow(context.Background(), "SELECT sum(errors), sum(fall_backs) FROM ssmr.policies WHERE name = $1", t.policy).Scan(&errors, &fallbacks)
		if err != nil {
			p.Fatal(err)
		}
		fmt.Printf("# %s: %d errors, %d fall-backs\n", t.policy, errors, fallbacks)
	}
}

// insertScript returns a script that inserts several rows in one statement. The rows belong to one tenant if tenant
// is set, and otherwise to customers in four countries.
func insertScript(table string, rows int, tenant bool) script {
	countries := []string{"'de'", "'us'", "'fr'", "'ca'"}
	var b strings.Builder
	if tenant {
		countries = []string{":t"}
		fmt.Fprintf(&b, "\\set t random(1, %d)\n", tenantCount)
	}
	payload := strings.Repeat("x", 100)
	fmt.Fprintf(&b, "INSERT INTO %s (country, payload) VALUES ", table)
	for i := range rows {
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "(%s, '%s')", countries[i%len(countries)], payload)
	}
	b.WriteString(";\n")
	return script{name: fmt.Sprintf("%s_%d", table, rows), text: b.String()}
}

// policyCallStats counts the calls to a placement policy and their total duration.
type policyCallStats struct {
	n     int64
	spent float64 // milliseconds
}

func (c policyCallStats) minus(d policyCallStats) policyCallStats {
	return policyCallStats{c.n - d.n, c.spent - d.spent}
}
func (c policyCallStats) plus(d policyCallStats) policyCallStats {
	return policyCallStats{c.n + d.n, c.spent + d.spent}
}

func (c policyCallStats) mean() float64 { return c.spent / float64(max(c.n, 1)) }

// policyCalls returns the call statistics of a placement policy, summed over all nodes. It returns zero if the name
// is empty.
func (p *placementBench) policyCalls(policy string) policyCallStats {
	if policy == "" {
		return policyCallStats{}
	}
	var c policyCallStats
	err := p.conn.QueryRow(context.Background(),
		"SELECT sum(calls), sum(calls * mean_latency) FROM ssmr.policies WHERE name = $1", policy).Scan(&c.n, &c.spent)
	if err != nil {
		p.Fatal(err)
	}
	return c
}

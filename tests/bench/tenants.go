package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// Sizes for the tenant benchmark. Each transaction updates five objects of one tenant, in one of three forms:
// several statements sent one by one, several statements sent in one message, or a single statement.
const (
	tenantCount           = 200
	objectsPerTenant      = 100
	objectsPerTransaction = 5
)

var tenantPlacements = []struct{ table, with string }{
	{"tenant_hash", "placement = 'hash'"},
	{"tenant_column", "placement = 'column', placement.columns = 'tenant'"},
	{"tenant_plugin", "placement = 'tenant'"},
}

// tenants prints the performance of single-tenant transactions under each placement. If near is false, all clients
// connect to one node, which then leads all partitions. If near is true, the clients of each partition's tenants
// share a node, and the partition's leadership moves to that node.
func (p *placementBench) tenants(near bool) {
	p.loadTenants()
	var tables []string
	var sites [][]clientSite // indexed like tables
	for _, t := range tenantPlacements {
		tables = append(tables, t.table)
		sites = append(sites, p.sites(t.table, near))
	}
	where := "all clients at one node"
	if near {
		where = "clients at all nodes, near their tenants"
	}
	fmt.Printf("\n# %d objects of one tenant by placement, %s, one cluster of %d nodes, %s per measurement, mean of %d\n",
		objectsPerTransaction, where, p.options.nodes, p.options.time, p.options.rounds)
	fmt.Printf("%-12s %8s %-14s %10s %8s %10s %10s %16s\n", "as one", "clients", "table", "tps", "vs hash", "ms", "retries", "one partition %")
	for _, kind := range []struct {
		name   string
		script func(table string, tenants []int) script
	}{{"transaction", tenantTransaction}, {"message", tenantMessage}, {"statement", tenantStatement}} {
		for _, n := range p.options.clients {
			touched := make([]partitionTouchCounts, len(tables))
			means := p.compare(tables, func(i int) (result, error) {
				return p.measureAtSites(sites[i], n, func(tenants []int) script { return kind.script(tables[i], tenants) }, near)
			}, func(i int) func() {
				before := p.touchCounts()
				return func() { touched[i] = touched[i].plus(p.touchCounts().minus(before)) }
			})
			for i, b := range means {
				fmt.Printf("%-12s %8d %-14s %10.0f %8.2f %10.2f %10.2f %16.1f\n", kind.name, n, tables[i],
					b.tps, b.tps/means[0].tps, b.latency, b.retries, touched[i].singlePartitionPercent())
			}
		}
	}
}

func (p *placementBench) loadTenants() {
	for _, t := range tenantPlacements {
		p.exec("DROP TABLE IF EXISTS " + t.table)
		p.exec("CREATE TABLE " + t.table + " (tenant integer, id integer, n bigint NOT NULL, payload text NOT NULL, PRIMARY KEY (tenant, id)) WITH (" + t.with + ")")
		p.Logf("loading %s", t.table)
		for tenant := 1; tenant <= tenantCount; tenant++ {
			p.exec(fmt.Sprintf("INSERT INTO %s SELECT %d, g, 0, '%s' FROM generate_series(1, %d) AS s(g)",
				t.table, tenant, strings.Repeat("x", 80), objectsPerTenant))
		}
	}
}

// clientSite is a node together with the tenants whose clients connect to it.
type clientSite struct {
	system  system
	tenants []int
}

// sites assigns each tenant's clients to a node. If near is false, all clients use the same node. If it is true, the
// node is chosen by the tenant's partition. Hash placement spreads a tenant over all partitions, so the hash-placed
// table borrows the assignment of the column-placed table.
func (p *placementBench) sites(table string, near bool) []clientSite {
	if !near {
		all := make([]int, tenantCount)
		for i := range all {
			all[i] = i + 1
		}
		return []clientSite{{p.system, all}}
	}
	if table == tenantPlacements[0].table {
		table = tenantPlacements[1].table
	}
	rows, err := p.conn.Query(context.Background(), "SELECT tenant, _partition FROM "+table+" WHERE id = 1 ORDER BY tenant")
	if err != nil {
		p.Fatal(err)
	}
	sites := make([]clientSite, len(p.nodes))
	for i, s := range p.nodes {
		sites[i].system = s
	}
	var tenant, partition int
	_, err = pgx.ForEachRow(rows, []any{&tenant, &partition}, func() error {
		at := (partition - 1) % len(sites)
		sites[at].tenants = append(sites[at].tenants, tenant)
		return nil
	})
	if err != nil {
		p.Fatal(err)
	}
	return slices.DeleteFunc(sites, func(s clientSite) bool { return len(s.tenants) == 0 })
}

// leaderMigrationTime is the time that leadership needs to move to the clients' node.
const leaderMigrationTime = 8 * time.Second

// measureAtSites runs a script at each site for that site's tenants, dividing the clients among the sites. If near
// is set, a warm-up run first lets leadership move.
func (p *placementBench) measureAtSites(sites []clientSite, clients int, scriptOf func(tenants []int) script, near bool) (result, error) {
	if near {
		if _, err := p.runAtSites(sites, clients, scriptOf, leaderMigrationTime); err != nil {
			return result{}, err
		}
	}
	return p.runAtSites(sites, clients, scriptOf, p.options.time)
}

func (p *placementBench) runAtSites(sites []clientSite, clients int, scriptOf func(tenants []int) script, length time.Duration) (result, error) {
	results, errs := make([]result, len(sites)), make([]error, len(sites))
	var done sync.WaitGroup
	for i, s := range sites {
		share := clients*(i+1)/len(sites) - clients*i/len(sites)
		if share == 0 {
			continue
		}
		sc := scriptOf(s.tenants)
		sc.name = fmt.Sprintf("%s_%d", sc.name, i)
		done.Go(func() { results[i], errs[i] = pgbench(p.reporter, s.system, sc, share, length) })
	}
	done.Wait()
	var sum result
	for _, r := range results {
		sum.tps += r.tps
		sum.latency += r.latency * r.tps
		sum.retries += r.retries * r.tps
	}
	sum.latency /= max(sum.tps, 1)
	sum.retries /= max(sum.tps, 1)
	return sum, errors.Join(errs...)
}

// chooseTenantObjects returns the part of a script that chooses a tenant and distinct objects of that tenant.
func chooseTenantObjects(tenants []int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\\set i random(1, %d)\n\\set t %s\n", len(tenants), pick(tenants, 1))
	const each = objectsPerTenant / objectsPerTransaction
	for i := range objectsPerTransaction {
		fmt.Fprintf(&b, "\\set o%d random(%d, %d)\n", i, i*each+1, (i+1)*each)
	}
	return b.String()
}

// pick returns a pgbench expression that selects an element of list by the pgbench variable :i. It selects list[0]
// if :i equals the argument named first, list[1] if :i is one higher, and so on. The list must be sorted.
func pick(list []int, first int) string {
	if list[len(list)-1]-list[0] == len(list)-1 { // the values are consecutive
		return fmt.Sprintf(":i + %d", list[0]-first)
	}
	half := len(list) / 2
	return fmt.Sprintf("case when :i < %d then %s else %s end", first+half, pick(list[:half], first), pick(list[half:], first+half))
}

// tenantTransaction returns a script that updates five rows of one tenant in a transaction of seven statements, each
// with its own round trip.
func tenantTransaction(table string, tenants []int) script {
	return script{name: table + "_transaction", text: chooseTenantObjects(tenants) + strings.Join(updates(table), ";\n") + ";\n"}
}

// tenantMessage is like tenantTransaction but sends all statements in one message.
func tenantMessage(table string, tenants []int) script {
	return script{name: table + "_message", text: chooseTenantObjects(tenants) + strings.Join(updates(table), "\\;\n") + ";\n", simple: true}
}

func updates(table string) []string {
	list := []string{"BEGIN"}
	for i := range objectsPerTransaction {
		list = append(list, fmt.Sprintf("UPDATE %s SET n = n + 1 WHERE tenant = :t AND id = :o%d", table, i))
	}
	return append(list, "END")
}

// tenantStatement returns a script that updates the objects in one statement.
func tenantStatement(table string, tenants []int) script {
	var b strings.Builder
	fmt.Fprintf(&b, "%sUPDATE %s SET n = n + 1 WHERE tenant = :t AND id IN (", chooseTenantObjects(tenants), table)
	for i := range objectsPerTransaction {
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, ":o%d", i)
	}
	return script{name: table + "_statement", text: b.String() + ");\n"}
}

// partitionTouchCounts counts write commands that touched one partition and those that touched several.
type partitionTouchCounts struct{ one, several int64 }

func (c partitionTouchCounts) minus(d partitionTouchCounts) partitionTouchCounts {
	return partitionTouchCounts{c.one - d.one, c.several - d.several}
}
func (c partitionTouchCounts) plus(d partitionTouchCounts) partitionTouchCounts {
	return partitionTouchCounts{c.one + d.one, c.several + d.several}
}

// singlePartitionPercent returns the percentage of commands that touched only one partition.
func (c partitionTouchCounts) singlePartitionPercent() float64 {
	return 100 * float64(c.one) / float64(max(c.one+c.several, 1))
}

// touchCounts returns the counts summed over all nodes.
func (p *placementBench) touchCounts() partitionTouchCounts {
	count := func(name string) (n int64) {
		if err := p.conn.QueryRow(context.Background(), "SELECT sum(value) FROM ssmr.counters WHERE name = $1", name).Scan(&n); err != nil {
			p.Fatal(err)
		}
		return n
	}
	return partitionTouchCounts{count("commands_one_partition"), count("commands_several_partitions")}
}

package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// The systems under test.
const (
	postgres = "PostgreSQL"
	citus    = "Citus"
	ssmr     = "ssmr"
)

// replicas is the number of servers that store each row, in all systems.
const replicas = 3

// cluster is a running system.
type cluster struct {
	r        harness.Reporter
	system   string
	machines []*machine
	// gateways are the addresses of the servers that accept clients.
	gateways []string
	nodes    []*harness.Node // ssmr only
}

func dsn(address string) string {
	return "postgres://postgres@" + address + "/postgres?sslmode=disable"
}

func startCluster(r harness.Reporter, o options, system string, size int) *cluster {
	c := &cluster{r: r, system: system, machines: newMachines(r, o.cgroup, size)}
	switch system {
	case postgres:
		c.startPrimary(0, "max_connections = 1000")
	case citus:
		c.startCitus()
	case ssmr:
		c.startSSMR(o)
	}
	r.Cleanup(func() { c.setQuota(0) })
	return c
}

func (c *cluster) startSSMR(o options) {
	program := o.server
	if program == "" {
		program = harness.Binary(c.r)
	}
	nodes := harness.Prepare(c.r, len(c.machines), "--limits-memory", "1500MiB")
	for i, n := range nodes.Nodes {
		n.UseBinary(c.machines[i].launcher(program))
		if o.profileDir != "" {
			n.Configure("--debug-listen", harness.FreePorts(c.r, 1)[0])
		}
	}
	nodes.Start()
	for i, n := range nodes.Nodes {
		c.machines[i].pids = []int{n.Pid()}
		c.gateways = append(c.gateways, n.SQL)
	}
	c.nodes = nodes.Nodes
}

// startPrimary starts a PostgreSQL primary on one machine, and its standbys on the next ones.
func (c *cluster) startPrimary(machine int, settings ...string) {
	address := harness.StartPostgres(c.r, replicas, settings...)
	for i, pid := range harness.PostgresPids(c.r, address) {
		c.machines[(machine+i)%len(c.machines)].adopt(pid)
	}
	c.gateways = append(c.gateways, address)
}

// startCitus starts a primary on each machine. All of them hold shards and accept clients.
func (c *cluster) startCitus() {
	for i := range c.machines {
		c.startPrimary(i, "shared_preload_libraries = 'citus'", "shared_buffers = '128MB'", "max_connections = 1000",
			"citus.shard_count = 48", "citus.node_conninfo = 'sslmode=disable'", "citus.enable_local_reference_table_foreign_keys = off")
		c.execAt(i, "CREATE EXTENSION citus")
	}
	for i, address := range c.gateways {
		host, port, _ := net.SplitHostPort(address)
		node := fmt.Sprintf("'%s', %s", host, port)
		if i == 0 {
			c.exec("SELECT citus_set_coordinator_host("+node+")", "SELECT citus_set_node_property("+node+", 'shouldhaveshards', true)")
		} else {
			c.exec("SELECT citus_add_node(" + node + ")")
		}
	}
}

// hasCitus reports whether the PostgreSQL of the cluster has the extension.
func (c *cluster) hasCitus() (found bool) {
	c.scan("SELECT EXISTS (SELECT FROM pg_available_extensions WHERE name = 'citus')", &found)
	return found
}

// setupTimeout limits each group of statements that prepares a measurement.
const setupTimeout = 10 * time.Minute

func (c *cluster) withConnection(gateway int, use func(context.Context, *pgx.Conn) error) {
	ctx, cancel := context.WithTimeout(context.Background(), setupTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, dsn(c.gateways[gateway]))
	if err == nil {
		defer conn.Close(ctx)
		err = use(ctx, conn)
	}
	if err != nil {
		c.r.Fatalf("%s: %v", c.system, err)
	}
}

func (c *cluster) exec(statements ...string) { c.execAt(0, statements...) }

func (c *cluster) execAt(gateway int, statements ...string) {
	c.withConnection(gateway, func(ctx context.Context, conn *pgx.Conn) error {
		for _, sql := range statements {
			if _, err := conn.Exec(ctx, sql); err != nil {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
		return nil
	})
}

// scan runs a query that returns one row.
func (c *cluster) scan(query string, into ...any) {
	c.withConnection(0, func(ctx context.Context, conn *pgx.Conn) error { return conn.QueryRow(ctx, query).Scan(into...) })
}

// leaders returns the gateway that leads the rows of each tenant, in the order of the tenants' numbers.
func (c *cluster) leaders(w workload) (gateways []int) {
	var names []string
	switch c.system {
	case ssmr:
		c.scan(fmt.Sprintf("SELECT array_agg(ssmr.leader('%s', id) ORDER BY %s) FROM %[1]s", w.tenantTable, w.tenantOrder), &names)
		for _, name := range names {
			gateways = append(gateways, slices.IndexFunc(c.nodes, func(n *harness.Node) bool { return n.Name == name }))
		}
	case citus:
		c.scan(`WITH t AS MATERIALIZED (SELECT id FROM tenant OFFSET 0) SELECT array_agg(nodename || ':' || nodeport ORDER BY id)
			FROM t JOIN pg_dist_shard_placement ON shardid = get_shard_id_for_distribution_column('tenant', id)`, &names)
		for _, name := range names {
			gateways = append(gateways, slices.Index(c.gateways, name))
		}
	}
	return gateways
}

func (c *cluster) setQuota(cores float64) {
	for _, m := range c.machines {
		m.setQuota(cores)
	}
}

// startClocks begins a measurement. The result ends it, and returns the cores that each machine has used.
func (c *cluster) startClocks() (stop func() []float64) {
	began, before := time.Now(), make([]time.Duration, len(c.machines))
	for i, m := range c.machines {
		before[i] = m.cpuTime()
	}
	return func() (cores []float64) {
		elapsed := time.Since(began)
		for i, m := range c.machines {
			cores = append(cores, float64(m.cpuTime()-before[i])/float64(elapsed))
		}
		return cores
	}
}

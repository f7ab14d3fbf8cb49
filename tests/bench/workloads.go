package main

import (
	"fmt"
	"strings"
)

// standaloneWorkloads lists the workloads that start their own servers, and so cannot be combined with others.
var standaloneWorkloads = []struct {
	name, description string
	run               func(*reporter, options)
}{
	{"requests", "CPU time and throughput of an application's requests, on one server each", runRequests},
	{"tpch", "reporting queries modeled on TPC-H", runTPCH},
	{"plans", "statements that ORMs and job queues send, on tables of 100,000 rows and more", runPlans},
	{"queue", "taking 48,000 jobs from a queue, and importing 20,000 rows in one transaction", runQueue},
	{"textindexes", "CPU time of building indexes on collated text and on an expression, on one server each", runTextIndexes},
	{"cascade", "deleting 10,000 parent rows, with and without children", runCascade},
	{"largeupdate", "updating 10,000,000 rows in a transaction block, with concurrent reads", runLargeUpdate},
	{"copy", "COPY of 1,000,000 rows, in and out", runCopy},
	{"backup", "BACKUP and RESTORE against pg_dump and pg_restore", runBackup},
	{"changelog", "TPC-B with and without a replication slot or the archive, and their lag", runChangeLog},
	{"migrate", "migrating pgbench's database from PostgreSQL while eight clients write", runMigrate},
	{"regroup", "the longest pause of a client while 1,000,000 rows are placed by tenant", runRegroup},
	{"singlenode", "pgbench -i, TPC-B and index builds on one server each, with default settings", runSingleNode},
	{"schema", "creating and dumping 500 tables, and temporary tables, in an empty and a large catalog", runSchema},
	{"catalog", "creating a schema, connecting, planning, restarting and memory, with 100 and with -schemas schemas of 10 tables", runCatalog},
	{"scans", "statements that read 500,000 rows", runScans},
	{"gin", "selective lookups in gin and expression indexes on 100,000 rows", runGIN},
	{"vectors", "exact search for nearest neighbours, compared with pgvector", runVectors},
	{"subtables", "a query on one of 1,000 subtables of a partitioned table, and the time to drop one", runSubtables},
	{indexBuilds, "index builds on 1,000,000 rows under load (ssmr only)", runIndexBuilds},
	{"noisytenant", "the latency of tenants while another one scans, with and without a rate limit (ssmr only)", runNoisyTenant},
	{"pauses", "the longest client pause during a join, splits and an election (ssmr only)", runPauses},
	{"loadtraffic", "the rate of point updates during bulk loads into their table (ssmr only)", runLoadTraffic},
	{"smallmemory", "loading, backing up and moving 5 GB on nodes with 512 MiB (ssmr only)", runSmallMemory},
	{"placement", "the latency of an ORM's transaction with and without placement, at several round-trip times (ssmr only)", runPlacementLatency},
	{"colocate", "the policy colocate on a social graph, against hash and METIS (ssmr only)", runColocate},
}

// workloadsHelp returns the help text of the flag -only.
func workloadsHelp() string {
	var b strings.Builder
	b.WriteString(`comma-separated workloads. Others are:
  read_only, read_write: sysbench OLTP
  tpcc: TPC-C transactions
  neworder: TPC-C's New-Order as one PL/pgSQL function
  trigger, trigger_if: update, with a trigger that sets updated_at always or under a condition
  tpcb: pgbench's tpcb-like at scales 1 and 10
  transfer1, transfer2: transactions on one partition and on two
  transfer1s, transfer2s: the same as a single statement
  contended, contendeds: transfers among 10 accounts
  shares: varying percentages of two-partition transfers
  tls: reads with and without TLS, for each system
These run without PostgreSQL:
  policyinserts: inserts, by placement policy
  tenants, tenantsnear: transactions on five objects of a tenant, with all clients on one node or near their tenants
  rooms: a chat application, by placement policy
  joins: orders and their lines, by placement policy
  indexes: overhead of a local index
  groupmove: moving a large placement group under load
These must be given alone:
`)
	for _, w := range standaloneWorkloads {
		fmt.Fprintf(&b, "  %s: %s\n", w.name, w.description)
	}
	return b.String()
}

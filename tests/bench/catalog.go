package main

import (
	"fmt"
	"strings"
	"time"
)

const (
	fewSchemas      = 100
	tablesPerSchema = 10
	schemasPerLoad  = 20 // in one transaction
	catalogSamples  = 50
)

// tenantSchema returns the statements that create a tenant's schema and its tables.
func tenantSchema(name string) string {
	var sql strings.Builder
	fmt.Fprintf(&sql, "CREATE SCHEMA %s;", name)
	for i := range tablesPerSchema {
		fmt.Fprintf(&sql, "CREATE TABLE %s.t%d (id bigint PRIMARY KEY, owner bigint NOT NULL, name text, amount numeric, created timestamptz DEFAULT now());", name, i)
	}
	return sql.String()
}

// catalogOperation returns the statements of one sample. If it is nil, the sample is a new connection with a trivial query.
type catalogOperation func(sample int) string

// runCatalog compares a small and a large catalog with a schema per tenant. Each has its own node, and the samples alternate.
func runCatalog(r *reporter, o options) {
	o.nodes = 1
	sizes := []int{fewSchemas, o.schemas}
	var systems []system
	for _, schemas := range sizes {
		s := startCluster(r, o, o.against, "--limits-memory", "4GiB")
		r.Logf("loaded %d schemas in %v", schemas, loadSchemas(r, s, schemas).Round(time.Second))
		systems = append(systems, s)
	}
	fmt.Printf("# one node with 4 GiB, and %d tables in each schema; the target for the first three ratios is at most 2\n", tablesPerSchema)
	fmt.Printf("%-36s %10d %10d %8s\n", "schemas", sizes[0], sizes[1], "ratio")
	report := func(name string, measure func(i int) float64) {
		few, many := measure(0), measure(1)
		fmt.Printf("%-36s %10.2f %10.2f %8.2f\n", name, few, many, many/few)
	}
	for _, op := range []struct {
		name string
		sql  catalogOperation
	}{
		{"create a schema with its tables, ms", func(n int) string { return tenantSchema(fmt.Sprint("new", n)) }},
		{"connect, ms", nil},
		{"plan and run a join, ms", func(n int) string {
			return fmt.Sprintf("SET search_path = s%d; SELECT a.name FROM t1 a JOIN t2 b ON b.id = a.owner WHERE a.id = 1", n%fewSchemas)
		}},
	} {
		took := sampleAlternately(r, systems, op.sql)
		report(op.name, func(i int) float64 { return ms(median(took[i])) })
	}
	report("idle CPU, % of a core", func(i int) float64 {
		n, period := systems[i].nodes[0], 2*o.time
		before := n.ProcessorTime()
		time.Sleep(period)
		return 100 * float64(n.ProcessorTime()-before) / float64(period)
	})
	report("peak memory, MiB", func(i int) float64 { return float64(systems[i].nodes[0].PeakMemory() >> 20) })
	report("restart, s", func(i int) float64 {
		n := systems[i].nodes[0]
		n.Terminate()
		begun := time.Now()
		n.Start()
		n.WaitReady(5 * time.Minute)
		timeScript(r, systems[i], "SELECT * FROM s0.t0")
		return time.Since(begun).Seconds()
	})
	report("CPU time of the restart, s", func(i int) float64 { return systems[i].nodes[0].ProcessorTime().Seconds() })
}

func loadSchemas(r *reporter, s system, schemas int) time.Duration {
	script := make([]string, (schemas+schemasPerLoad-1)/schemasPerLoad)
	for i := range schemas {
		script[i/schemasPerLoad] += tenantSchema(fmt.Sprint("s", i))
	}
	return timeScript(r, s, script...)
}

// sampleAlternately returns the durations of catalogSamples operations on each system.
func sampleAlternately(r *reporter, systems []system, op catalogOperation) [][]time.Duration {
	took := make([][]time.Duration, len(systems))
	for sample := range catalogSamples {
		for i, s := range systems {
			took[i] = append(took[i], timeOperation(r, s, op, sample))
		}
	}
	return took
}

func timeOperation(r *reporter, s system, op catalogOperation, sample int) time.Duration {
	if op != nil {
		return timeScript(r, s, op(sample))
	}
	begun := time.Now()
	timeScript(r, s, "SELECT 1")
	return time.Since(begun)
}

package main

import (
	"fmt"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// runTLS measures point reads with and without TLS on the client connection.
func runTLS(r *reporter, o options) {
	dir := harness.Certificates(r, []string{"n1", "n2", "n3"}, nil)
	pg := startPostgres(r, o)
	harness.SecurePostgres(r, pg.host, dir, "n1", "host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust")
	cluster := harness.Start(r, min(o.nodes, 3), o.serverFlags("--tls-dir", dir)...)
	ssmr := system{name: "ssmr", host: cluster.Nodes[0].SQL, user: "postgres", database: "postgres", protocol: o.protocol}
	prepare(r, []system{pg, ssmr})
	fmt.Printf("%8s %-10s %12s %12s %8s\n", "clients", "system", "plain tps", "TLS tps", "ratio")
	for _, n := range o.clients {
		for _, s := range []system{pg, ssmr} {
			var plain, encrypted float64
			for range o.rounds {
				plain = max(plain, pointReadTPS(r, s, "disable", n, o))
				encrypted = max(encrypted, pointReadTPS(r, s, "require", n, o))
			}
			fmt.Printf("%8d %-10s %12.0f %12.0f %8.2f\n", n, s.name, plain, encrypted, encrypted/plain)
		}
	}
}

func pointReadTPS(r *reporter, s system, sslmode string, clients int, o options) float64 {
	s.sslmode = sslmode
	got, err := pgbench(r, s, scripts[0], clients, o.time)
	if err != nil {
		r.Fatalf("%s, %d clients: %v", s.name, clients, err)
	}
	return got.tps
}

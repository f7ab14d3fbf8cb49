// Command capacity measures the saturated throughput of ssmr clusters, relative to a PostgreSQL primary with quorum commit to two
// standbys. It also measures Citus on the workload "keyed", if PostgreSQL has that extension.
//
//	go run ./tests/bench/capacity                                      # 3, 6 and 12 nodes, after the placement advice
//	go run ./tests/bench/capacity -workloads uuid,routines -skew 3     # the busiest of 600 tenants gets 12 % of the requests
//	go run ./tests/bench/capacity -nodes 12 -clients 16,128            # overload
//	go run ./tests/bench/capacity -nodes 12 -placement automatic
//	go run ./tests/bench/capacity -nodes 12 -requests write -profile-dir /tmp
//
// Each server runs in its own control group, and all have the same CPU quota. The quotas and the clients must fit into this machine
// together. A larger cluster then really has more CPU time. The servers still share the disk, the loopback interface and the
// processors' caches, and a throttled server stops for most of each period. The command needs root, and the cpu controller of
// cgroup version 1 or 2.
//
// A client sends each request to a random node, for a random tenant. "busy" is the share of its quota that the idlest and the busiest
// server used. If no server is near 100 %, the result shows a limit of the clients or of latency, and not of capacity.
//
//	serial    an ORM's schema with generated keys, whose grandchildren have no tenant column
//	uuid      UUIDs that the client generates, and a tenant column in every table
//	keyed     the schema as Citus needs it, with the tenant in every key
//	routines  serial, with two triggers, and with the write as a PL/pgSQL function
//	miniflux  the feed reader Miniflux, through its API; ".ci/install" installs it, and ". .ci/env" finds it
package main

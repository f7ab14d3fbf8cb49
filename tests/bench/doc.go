// Command bench compares the performance of ssmr and PostgreSQL on this machine. It runs the same pgbench scripts
// alternately against a three-node ssmr cluster and against a PostgreSQL primary with quorum commit to two
// standbys.
//
//	go run ./tests/bench                    # point read, update, hot row, insert at 1, 16, 64 and 256 clients
//	go run ./tests/bench -clients 16,64 -time 10s -only update,hot
//	go run ./tests/bench -only tpcb         # pgbench's built-in transaction, without retries; 1, 8 and 64 clients
//	go run ./tests/bench -clients 16,64 -only transfer1,transfer2,contended,shares
//	go run ./tests/bench -clients 1,16,64 -against /tmp/ssmr-server.old  # another version instead of PostgreSQL
//	go run ./tests/bench -clients 16,64 -time 3s -only policyinserts,tenants
//	go run ./tests/bench -clients 16,64 -raft-groups 4 -only rooms
//	go run ./tests/bench -clients 16,64 -only read_only,read_write,tpcc  # sysbench OLTP and TPC-C transactions
//	go run ./tests/bench -only requests -rounds 3  # CPU time per request of an application, on one server each
//	go run ./tests/bench -only tpch -scale 0.1  # reporting queries modeled on TPC-H, on one server each
//	go run ./tests/bench -only plans -rounds 9  # statements of ORMs and job queues, on one server each
//	go run ./tests/bench -only catalog          # a node with 100 schemas of 10 tables against one with 20,000
//	go run ./tests/bench -only schema           # creating and dumping 500 tables, and temporary tables, on one server each
//	go run ./tests/bench -only queue            # a job queue and an import, at their start and at their end
//	go run ./tests/bench -only backup           # BACKUP and RESTORE of 1 GB, against pg_dump and pg_restore
//	go run ./tests/bench -only changelog        # TPC-B with and without a replication slot or the archive, and their lag
//	go run ./tests/bench -only migrate -pgbench-scale 10  # lag, memory and pause of a migration under TPC-B
//	go run ./tests/bench -only copy             # COPY of 1,000,000 rows of 100 bytes, in and out
//	go run ./tests/bench -only singlenode -pgbench-scale 50  # pgbench -i, TPC-B and index builds, with default settings
//	go run ./tests/bench -only scans -rounds 5  # statements that read 500,000 rows, on one server each
//	go run ./tests/bench -clients 8 -nodes 1 -only joins
//	go run ./tests/bench -clients 16 -only tls  # each system with and without TLS
//	go run ./tests/bench -only placement        # an ORM's transaction and writes to a reference table, with round trips of 0, 2 and 20 ms between nodes
//	go run ./tests/bench -only pauses           # the longest client pause during a join, splits and an election
//	go run ./tests/bench -only noisytenant -nodes 6  # the latency of tenants while another one scans, with and without a limit
//	go run ./tests/bench -only loadtraffic      # point updates with and without bulk loads into their table
//	go run ./tests/bench -only smallmemory      # times and peak memory with 5 GB on nodes of 512 MiB; needs 30 GB of disk
//	go run ./tests/bench -only regroup -nodes 6 # the longest client pause while 1,000,000 rows are placed by tenant
//	go run ./tests/bench -only colocate -graph edges.csv  # learned placement on a social graph
//
// It needs pgbench and a PostgreSQL server (Debian: postgresql, postgresql-contrib). All systems in a run use the
// same isolation level, which is printed on the first line. It is READ COMMITTED unless -isolation serializable is
// given. With 64 or more clients, PostgreSQL is also measured behind pgbouncer, if installed (-M extended, 16
// connections, transaction pooling).
//
// "make figures" runs the workloads of docs/reference/performance.md three times each, through the command repeat.
//
// Absolute numbers mean little on a shared machine, so compare the ratios within one run. "CPU ms" is the CPU time
// that all servers of a system used per transaction. It is more reliable than latency on a busy machine. "retries"
// is the average number of times that pgbench retried a transaction because ssmr returned 40001.
//
// The following workloads compare ssmr's placement policies with each other and need no PostgreSQL server:
//
//   - policyinserts inserts 1 or 100 rows per statement. It compares hash placement, the built-in list policy, and
//     the plugins home (which does nothing) and geo. The extra cost of list is a round trip to the oracle. The
//     further cost of a plugin is the plugin call, whose mean latency is reported as "policy ms".
//   - tenants updates five objects of one tenant: with seven statements sent one by one, with seven statements in
//     one message, and with a single statement. It also reports how many transactions touched only one partition.
//     Placement only speeds up the commit, because seven round trips cost the same under every policy.
//   - tenantsnear is like tenants, but each tenant's clients connect to the node that leads the tenant's objects,
//     instead of all connecting to one node.
//   - rooms reads the latest messages of a chat room and posts a new one. Messages are placed by hash, individually
//     by a plugin, or in placement groups. Clients connect to one node or to all nodes. "CPU ms" is the total for
//     all nodes.
//   - joins joins orders with their lines, for one tenant and for all tenants. It compares hash placement with one
//     placement group per tenant.
//
// With -raft-groups 4, each partition has its own Raft group. If partitions share a Raft group, even a transaction that
// spans them commits in a single log entry.
//
// The workload colocate needs neither PostgreSQL nor pgbench. It uses four Raft groups and one placement group per
// person. Each transaction updates two friends, two friends after all friendships have changed (shift), a person and all
// of their friends (posts), or two random people. Each variant runs until the policy has stopped moving, for at most 34
// measurements. The cooldown of moves is two measurements. If gpmetis is installed (Debian: metis), the policy must
// reach 80 % of its single-partition share between friends, before and after the shift.
//
// The command in the directory capacity measures how the throughput grows with the cluster.
package main

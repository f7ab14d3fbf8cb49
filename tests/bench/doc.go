// Command bench runs the same pgbench scripts against a cluster of three ssmr
// nodes and against PostgreSQL with quorum commit to two standbys, in turns on
// this machine, and prints how they compare.
//
//	go run ./tests/bench                      # point read, update, hot row, insert at 1, 16, 64 and 256 clients
//	go run ./tests/bench -clients 16,64 -time 10s -only update,hot
//	go run ./tests/bench -only tpcb           # pgbench's own transactions, none begun again; 1, 8 and 64 clients
//	go run ./tests/bench -clients 16,64 -only transfer1,transfer2,contended,shares
//	go run ./tests/bench -clients 1,16,64 -against /tmp/ssmr-server.old   # another version, in place of PostgreSQL
//	go run ./tests/bench -clients 16,64 -time 3s -only policyinserts,tenants
//	go run ./tests/bench -clients 16,64 -raft-groups 4 -only rooms
//	go run ./tests/bench -clients 16,64 -only read_only,read_write,tpcc   # sysbench's OLTP, and TPC-C's transactions
//	go run ./tests/bench -only tpch -scale 0.1   # TPC-H's queries, on one server each
//	go run ./tests/bench -only copy              # COPY of 1,000,000 rows of 100 bytes, in and out
//	go run ./tests/bench -only scans -rounds 5   # statements that read 500,000 rows, on one server each
//	go run ./tests/bench -clients 8 -nodes 1 -only joins
//	go run ./tests/bench -clients 16 -only tls   # with TLS and without, each system against itself
//
// All systems of a run have the same isolation level, which the first line of the output names. It is
// READ COMMITTED unless -isolation serializable is given.
//
// policyinserts, tenants and rooms compare placements of ssmr with each other, and need no
// PostgreSQL server. policyinserts: inserts of 1 and of 100 rows by hash, by the built-in
// list (its extra is the oracle's round), and by the programs home (which does nothing)
// and geo (their extra beyond that is the call, whose mean time is "policy ms"). tenants:
// transactions over five objects of one tenant, of seven statements that are sent one by one
// or in one message, and of one statement, and how many of them touched one partition. What
// they gain by their placement they gain of the commit: to send and answer seven messages
// costs the same everywhere. In tenantsnear the clients of each tenant are at the node that
// leads its objects, in place of all at one. -raft-groups 4 has a Raft group for each partition;
// in one group a transaction over partitions is one log entry, too. rooms: the last messages of a room are read, and one is
// posted, where messages are placed by hash, by a policy one by one, and as groups; with all clients at one node, and at all
// nodes. "processor ms" is what a transaction has cost all nodes together. joins: orders
// and their lines, of one tenant and of all, where they are placed by hash, and where each tenant is a group.
//
// From 64 clients on, PostgreSQL is also measured behind pgbouncer (-M extended, a pool of 16
// connections by transaction), if that is installed.
//
// CPU ms is the processor time that all servers of a system have used for each transaction, which
// says more than times do while the machine is busy with other things. retries is how often ssmr
// answered 40001 for each transaction, and pgbench began it again. It needs pgbench and a PostgreSQL
// server (Debian: postgresql, postgresql-contrib). Absolute figures of a shared machine say little;
// the ratios of one run do.
package main

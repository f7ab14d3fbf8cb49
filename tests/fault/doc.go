// Command fault runs workloads against a local cluster of ssmr-server processes while it injects failures. It
// records the results that clients observed and checks them for consistency.
//
//	go run ./tests/fault -traffic bank -failure kill,pause,netsplit -duration 10m -seed 7
//	go run ./tests/fault -traffic all -failure all -moves -policies -schema
//	go run ./tests/fault -combination -seed 7
//	go run ./tests/fault -plant double-move -traffic register -moves -failure none -duration 10s
//
// It prints its actions, the seed, and a verdict with a minimal explanation of each violation. The exit code is 0
// if there is no violation, 1 if there is one, and 2 if the run is inconclusive. The history file has one JSON
// object per line. It lists every client operation with its call and return times, and every injected failure.
//
// The same seed repeats the same random choices, but the timing of processes and the network varies. Reproducing a
// violation may therefore take several runs, or may not succeed at all.
//
// README.md describes the combination test, and lists the workloads and failures. To add one, add a file and an
// entry to the table in traffic.go or failure.go.
//
// # Fault injection
//
// Each node listens (cluster.listen) behind its own proxy, through which the other nodes reach it. The proxy
// identifies the calling node from the connection's handshake, so each direction between two nodes can be cut or
// delayed separately. Disk failures are injected by a file system layer under Pebble (internal/storage), which
// exists only in binaries built with the tag fault. Clock jumps patch the process's private copy of the kernel's
// vDSO, so they need no support in the binary. The failure skew uses a hook in server/cluster/clocksync instead.
//
// # Outcomes
//
// The checks hold ssmr to its documented guarantees. Only SQLSTATE 40003, a lost connection or a timeout leaves the
// outcome of an operation unknown. Every other SQLSTATE means that the operation had no effect. Some errors are
// violations in themselves: an internal error, a deadlock reported to a single statement, and any error that
// neither a failure nor a concurrent client can explain.
package main
